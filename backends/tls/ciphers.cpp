#include "backends/tls/ciphers.h"

#include <algorithm>

namespace quorate::tls {

namespace {

constexpr const char* kDefault13 =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* kDefault12 = "ECDHE+AES128:ECDHE+AES256:ECDHE+CHACHA20";

void add_to_list(std::string& list, const std::string& name) {
  list += (list.empty() ? "" : ":") + name;
}

/// Returns the names of the suites that the list selects and quorate has. Changes `context`.
std::string selection_of(SSL_CTX* context, const std::string& list, Version version) {
  const bool is_13 = version == Version::k13;
  const auto select = is_13 ? SSL_CTX_set_ciphersuites : SSL_CTX_set_cipher_list;
  if (select(context, list.c_str()) != 1) return {};
  std::string names;
  const STACK_OF(SSL_CIPHER)* suites = SSL_CTX_get_ciphers(context);
  for (int i = 0; i < sk_SSL_CIPHER_num(suites); ++i) {
    const SSL_CIPHER* suite = sk_SSL_CIPHER_value(suites, i);
    if (cipher_of(suite) && (SSL_CIPHER_get_kx_nid(suite) == NID_kx_any) == is_13) {
      add_to_list(names, SSL_CIPHER_get_name(suite));
    }
  }
  return names;
}

}  // namespace

std::optional<Cipher> cipher_of(const SSL_CIPHER* suite) {
  const int exchange = SSL_CIPHER_get_kx_nid(suite);
  const int signature = SSL_CIPHER_get_auth_nid(suite);
  const bool is_signed = signature == NID_auth_ecdsa || signature == NID_auth_rsa;
  if (exchange != NID_kx_any && !(exchange == NID_kx_ecdhe && is_signed)) return std::nullopt;
  switch (SSL_CIPHER_get_cipher_nid(suite)) {
    case NID_aes_128_gcm: return Cipher::kAes128Gcm;
    case NID_aes_256_gcm: return Cipher::kAes256Gcm;
    case NID_chacha20_poly1305: return Cipher::kChaCha20;
    default: return std::nullopt;
  }
}

void refuse_slow_groups(SSL_CTX* context) {
  static const auto by_level = SSL_CTX_get_security_callback(context);
  SSL_CTX_set_security_callback(context, [](const SSL* ssl, const SSL_CTX* own, int subject,
                                            int bits, int nid, void* other, void* data) {
    const bool is_group = (subject & SSL_SECOP_OTHER_TYPE) == SSL_SECOP_OTHER_CURVE;
    if (is_group && nid >= NID_ffdhe2048 && nid <= NID_ffdhe8192) return 0;
    return by_level(ssl, own, subject, bits, nid, other, data);
  });
}

std::optional<std::string> choose_ciphers(SSL_CTX* context, const std::string& list) {
  std::string wanted_13;
  std::string wanted_12;
  for (size_t at = 0; at < list.size();) {
    const size_t end = std::min(list.find_first_of(":, ", at), list.size());
    const std::string name = list.substr(at, end - at);
    at = end + 1;
    if (name.empty()) continue;
    const Version version = name.starts_with("TLS_") ? Version::k13 : Version::k12;
    // OpenSSL ignores a name that it does not know, so each name is tried alone.
    const bool selects = name.find_first_of("!-+") != 0 && name != "@STRENGTH";
    if (selects && (name.starts_with('@') || selection_of(context, name, version).empty())) {
      return '"' + name +
             "\" is not a cipher that quorate has. It has AES-GCM and ChaCha20 with ECDHE, such as "
             "TLS_AES_128_GCM_SHA256 for TLS 1.3 and ECDHE-ECDSA-AES128-GCM-SHA256 for TLS 1.2";
    }
    add_to_list(version == Version::k13 ? wanted_13 : wanted_12, name);
  }
  const std::string for_13 =
      selection_of(context, wanted_13.empty() ? kDefault13 : wanted_13, Version::k13);
  const std::string for_12 =
      selection_of(context, wanted_12.empty() ? kDefault12 : wanted_12, Version::k12);
  if (SSL_CTX_set_ciphersuites(context, for_13.c_str()) != 1 ||
      SSL_CTX_set_cipher_list(context, for_12.c_str()) != 1) {
    return "these names leave no cipher for TLS 1.2. To refuse that version, use min_version";
  }
  return std::nullopt;
}

}  // namespace quorate::tls
