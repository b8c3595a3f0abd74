#include "proxy/peer/seal.h"

#include <openssl/evp.h>

#include <cstring>

#include "consensus/base/assert.h"
#include "proxy/peer/proof.h"

namespace quorate::peer {

Seal::Seal(std::string_view key) : cipher_(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free) {
  ASSERT(cipher_ != nullptr && key.size() == kProofBytes);
  ASSERT(EVP_EncryptInit_ex(cipher_.get(), EVP_aes_256_gcm(), nullptr,
                            reinterpret_cast<const unsigned char*>(key.data()), nullptr) == 1);
}

std::array<char, kTagBytes> Seal::next_tag(std::string_view bytes) {
  std::array<unsigned char, 12> iv{};
  std::memcpy(iv.data(), &counter_, sizeof counter_);
  ++counter_;
  std::array<char, kTagBytes> tag{};
  unsigned char no_output = 0;
  int size = 0;
  ASSERT(EVP_EncryptInit_ex(cipher_.get(), nullptr, nullptr, nullptr, iv.data()) == 1);
  ASSERT(EVP_EncryptUpdate(cipher_.get(), nullptr, &size,
                           reinterpret_cast<const unsigned char*>(bytes.data()),
                           static_cast<int>(bytes.size())) == 1);
  ASSERT(EVP_EncryptFinal_ex(cipher_.get(), &no_output, &size) == 1);
  ASSERT(EVP_CIPHER_CTX_ctrl(cipher_.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag.data()) == 1);
  return tag;
}

std::string Seal::close(std::string_view bytes) {
  ASSERT(bytes.size() <= kRecordBytes);
  std::string record;
  record.reserve(kFrameHeaderBytes + bytes.size() + kTagBytes);
  append_frame_header(FrameKind::kRecord, bytes.size() + kTagBytes, record);
  record.append(bytes).append(next_tag(bytes).data(), kTagBytes);
  return record;
}

std::optional<std::string_view> Seal::open(const Frame& record) {
  if (record.kind != FrameKind::kRecord || record.payload.size() < kTagBytes) return std::nullopt;
  const std::string_view bytes = record.payload.substr(0, record.payload.size() - kTagBytes);
  const auto tag = next_tag(bytes);
  if (!same_proof(record.payload.substr(bytes.size()), {tag.data(), tag.size()})) {
    return std::nullopt;
  }
  return bytes;
}

}  // namespace quorate::peer
