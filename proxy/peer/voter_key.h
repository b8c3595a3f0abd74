// The voter key lets an observer distinguish a voter from other holders of observer_secret.
//
// All observers know observer_secret, so it cannot prove who is a voter. Voters derive an X25519
// key pair (RFC 7748) from `secret`; its public half is the voter key. An observer draws a pair for
// each connection. Their shared value goes into the listener's proof and into the record keys, so
// another observer can neither pose as a voter nor change a connection that passes through it.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::peer {

using Key = std::array<uint8_t, 32>;

/// Derives the voters' private key from `secret`, which takes some milliseconds.
Key voters_private_key(std::string_view secret);
Key public_key_of(const Key& private_key);
/// Returns the 32 bytes that both sides compute, or nothing if `public_key` is a weak point.
std::optional<std::string> shared_value(const Key& private_key, const Key& public_key);
/// Returns 64 hexadecimal digits in lower case, as `voter_key` is written.
std::string key_text(const Key& key);
/// REQUIRES: `text` has that form.
Key key_of_text(std::string_view text);

}  // namespace quorate::peer
