#include "proxy/peer/proof.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "consensus/base/assert.h"
#include "consensus/base/bytes.h"

namespace quorate::peer {

namespace {

std::string hmac_of_hellos(std::string_view secret, std::string_view label,
                           std::string_view dialer_hello, std::string_view listener_hello) {
  std::string proven(label);
  base::put_bytes(proven, dialer_hello);
  base::put_bytes(proven, listener_hello);
  std::string proof(kProofBytes, '\0');
  unsigned size = 0;
  const unsigned char* done =
      HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
           reinterpret_cast<const unsigned char*>(proven.data()), proven.size(),
           reinterpret_cast<unsigned char*>(proof.data()), &size);
  ASSERT(done != nullptr && size == kProofBytes);
  return proof;
}

}  // namespace

std::string prove(std::string_view secret, Side side, std::string_view dialer_hello,
                  std::string_view listener_hello) {
  if (secret.empty()) return {};
  return hmac_of_hellos(secret, side == Side::kDialer ? "quorate dialer" : "quorate listener",
                        dialer_hello, listener_hello);
}

std::string record_key(std::string_view secret, Side side, std::string_view dialer_hello,
                       std::string_view listener_hello) {
  return hmac_of_hellos(secret, side == Side::kDialer ? "records of dialer" : "records of listener",
                        dialer_hello, listener_hello);
}

bool same_proof(std::string_view given, std::string_view wanted) {
  return given.size() == wanted.size() &&
         CRYPTO_memcmp(given.data(), wanted.data(), wanted.size()) == 0;
}

}  // namespace quorate::peer
