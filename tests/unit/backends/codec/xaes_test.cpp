// The vectors are those of https://c2sp.org/XAES-256-GCM.
#include "backends/codec/xaes.h"

#include <doctest/doctest.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string>

using namespace quorate::codec;

namespace {

std::string hex_of(std::string_view bytes) {
  std::string hex;
  for (const char byte : bytes) {
    for (const int shift : {4, 0}) hex += "0123456789abcdef"[byte >> shift & 15];
  }
  return hex;
}

std::string shake128(std::string_view input, size_t size) {
  std::string output(size, '\0');
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  EVP_DigestInit_ex(context, EVP_shake128(), nullptr);
  EVP_DigestUpdate(context, input.data(), input.size());
  EVP_DigestFinalXOF(context, reinterpret_cast<uint8_t*>(output.data()), size);
  EVP_MD_CTX_free(context);
  return output;
}

/// Returns the ciphertext with its tag, and checks that it decrypts.
std::string xaes_of(std::string_view key, std::string_view nonce, std::string_view data,
                    std::string_view plaintext) {
  KeyBytes bytes;
  std::ranges::copy(key, bytes.begin());
  Xaes xaes(bytes);
  std::string ciphertext(plaintext.size() + Xaes::kTagBytes, '\0');
  xaes.encrypt(nonce, {data}, plaintext, ciphertext.data());
  std::string again(plaintext.size(), '\0');
  REQUIRE(xaes.decrypt(nonce, {data.substr(0, data.size() / 2), data.substr(data.size() / 2)},
                       ciphertext, again.data()));
  REQUIRE(again == plaintext);
  return ciphertext;
}

}  // namespace

TEST_CASE("XAES-256-GCM gives the published ciphertexts") {
  constexpr std::string_view kNonce = "ABCDEFGHIJKLMNOPQRSTUVWX";
  CHECK(hex_of(xaes_of(std::string(32, 1), kNonce, "", "XAES-256-GCM")) ==
        "ce546ef63c9cc60765923609b33a9a1974e96e52daf2fcf7075e2271");
  CHECK(hex_of(xaes_of(std::string(32, 3), kNonce, "c2sp.org/XAES-256-GCM", "XAES-256-GCM")) ==
        "986ec1832593df5443a179437fd083bf3fdb41abd740a21f71eb769d");
}

TEST_CASE("XAES-256-GCM gives the published hash of 10,000 random messages") {
  constexpr size_t kMessages = 10'000;
  const std::string random = shake128("", kMessages * (32 + 24 + 256 + 256));
  std::string_view rest = random;
  const auto take = [&rest](size_t size) {
    const std::string_view bytes = rest.substr(0, size);
    rest.remove_prefix(size);
    return bytes;
  };
  std::string all;
  for (size_t i = 0; i < kMessages; ++i) {
    const std::string_view key = take(32);
    const std::string_view nonce = take(24);
    const std::string_view plaintext = take(static_cast<uint8_t>(take(1)[0]));
    const std::string_view data = take(static_cast<uint8_t>(take(1)[0]));
    all += xaes_of(key, nonce, data, plaintext);
  }
  CHECK(hex_of(shake128(all, 32)) ==
        "e6b9edf2df6cec60c8cbd864e2211b597fb69a529160cd040d56c0c210081939");
}
