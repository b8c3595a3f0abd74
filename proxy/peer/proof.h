// A proof shows that a peer knows the cluster's secret, without revealing the secret. The proof is
// an HMAC-SHA256 over both hellos, which prevents replay on another connection, and over the
// sender's side, which prevents reflecting the proof back to its sender.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quorate::peer {

inline constexpr size_t kProofBytes = 32;

enum class Side : bool { kDialer, kListener };

/// Returns the proof of `side`, or an empty string if `secret` is empty.
std::string prove(std::string_view secret, Side side, std::string_view dialer_hello,
                  std::string_view listener_hello);

/// Returns the key, of kProofBytes, for the records that `side` sends on this connection.
std::string record_key(std::string_view secret, Side side, std::string_view dialer_hello,
                       std::string_view listener_hello);

/// Compares two proofs in constant time.
bool same_proof(std::string_view given, std::string_view wanted);

}  // namespace quorate::peer
