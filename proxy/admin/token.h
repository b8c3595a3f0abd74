// The token that authorizes changes through the admin port. A proxy writes its token to a
// file that only its user can read. So `quorate reload` needs no setup, and a web page is refused.
// Proxies that have one port number at several addresses share the file. Each holds a shared lock
// on it, and the last one deletes it.
// An operator's token comes from the configuration instead, and also works from other hosts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "proxy/common/descriptor.h"

namespace quorate::admin {

struct Token {
  std::string text;
  common::Descriptor lock{};  ///< keeps other proxies from replacing or deleting the file
};

/// Returns the token for the admin port `port`, or an error message. Writes a new token file,
/// unless a running proxy has locked the present one.
base::Result<Token, std::string> acquire_token(uint16_t port);
/// Returns a lock on the token file. It is not open if the file is missing.
common::Descriptor lock_token(uint16_t port);
/// Returns the token of the local proxy with the admin port `port`, or an error message.
base::Result<std::string, std::string> read_token(uint16_t port);
/// Also removes the note. Returns false, and removes nothing, if a proxy has locked the file.
bool remove_token(uint16_t port);

/// Replaces the note beside the token (tls_note.h) in one step; an empty `text` removes it. Returns
/// an error message, or nullopt.
std::optional<std::string> write_note(uint16_t port, std::string_view text);
/// Returns the note beside the token that read_token() finds, or an empty string.
std::string read_note(uint16_t port);

/// Returns the value of the header Authorization for a connection that ends at `ip` and `port`. The
/// value is an HMAC of that address, so another program that listens on this host learns nothing
/// that the proxy would accept.
std::string authorization_for(std::string_view token, std::string_view ip, uint16_t port);

/// The value of Authorization for an operator's token begins with this. Then come the time in Unix
/// seconds, a blank, and an HMAC of the time and the request. So whoever reads plain HTTP does not
/// learn the token, and can only repeat the same request while that time is recent.
inline constexpr std::string_view kSigned = "Quorate-Signature ";
/// Returns that value. `head` is the method, a blank, and the path with its query.
std::string signed_authorization(std::string_view token, uint64_t unix_seconds,
                                 std::string_view head, std::string_view body);

bool same_token(std::string_view given, std::string_view token);

}  // namespace quorate::admin
