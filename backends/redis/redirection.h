// Redirection: what a server of a Redis Cluster, or one that is not (any more) the primary, says in
// place of a reply when the command is to be asked elsewhere, or later. None of them was executed.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::redis {

struct Redirection {
  enum class Kind : uint8_t {
    kNone,     ///< an ordinary reply
    kMoved,    ///< MOVED: `host` and `port` have the slot
    kAsk,      ///< ASK: this key may be at `host` and `port` already; say ASKING there
    kLater,    ///< TRYAGAIN, CLUSTERDOWN: the same again, after a while
    kPrimary,  ///< READONLY; UNBLOCKED by force: only the primary takes writes, and this is not it
    kNotHere,  ///< LOADING, MASTERDOWN: this replica has nothing to say now
  };
  Kind kind = Kind::kNone;
  std::string_view host;  ///< empty: the one that said so
  uint16_t port = 0;
};

/// `reply` begins with '-'. What looks like a redirection and cannot be read is kLater.
Redirection redirection_of(std::string_view reply);

/// Whether the redirection that answers a script or a function is the server's. What a script
/// returns may look like one, and it may have written before: only the server's own words count.
/// `slot`: of its keys, if it has any.
bool is_servers_word(std::string_view reply, std::optional<uint16_t> slot);

/// Returns true if `replies` contain an error by which a server says that it is a replica, also
/// inside the error of a script or the reply of EXEC. Values are skipped, so `replies` must begin
/// where a reply begins. A script can imitate the error: this is a hint.
bool has_replica_error(std::string_view replies);

}  // namespace quorate::redis
