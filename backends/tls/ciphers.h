// The ciphers that quorate has: AES-GCM and ChaCha20-Poly1305, with a key exchange that keeps past
// connections secret (ECDHE).
#pragma once

#include <openssl/ssl.h>

#include <optional>
#include <string>

#include "backends/tls/traffic_key.h"

namespace quorate::tls {

/// Returns nothing for a suite that quorate does not have.
std::optional<Cipher> cipher_of(const SSL_CIPHER* suite);

/// Restricts `context` to `list`: names in OpenSSL's syntax, separated by colons, the preferred one
/// first. The names that begin with "TLS_" are for TLS 1.3. A version without any name keeps its
/// default. Returns an error message, or nullopt.
std::optional<std::string> choose_ciphers(SSL_CTX* context, const std::string& list);

/// Removes the finite-field groups from the groups that the system allows. A client could choose
/// the largest one, and make a handshake a hundred times as expensive.
void refuse_slow_groups(SSL_CTX* context);

}  // namespace quorate::tls
