// Broadcast: a memcached command for all backends of a pool, stats or flush_all, and what becomes
// of it where some of them are unavailable. The others get it all the same: what only reads leaves
// out who does not answer; of what changes something the client hears who was not reached.
//
// A backend whose keys have other owners while it is ejected counts for nothing. Called by the
// memcached dialects.
#pragma once

#include <string_view>
#include <vector>

#include "proxy/relay/core.h"
#include "proxy/relay/join.h"

namespace quorate::relay {

class Broadcast {
 public:
  explicit Broadcast(Core& relay) : relay_(relay) {}

  /// kUnavailable: none of the backends can be reached.
  Pick pick(Session& session, bool is_write);
  /// One to be named if none can be reached. REQUIRES: pick() said so.
  const link::Backend& first() const { return *recipients_.front().backend; }

  /// REQUIRES: pick() said kLink.
  Join& open(Session& session, JoinKind kind, bool is_write, bool is_silent);
  void send(Session& session, Join& join, std::string_view bytes, bool needs_fences);

 private:
  struct Recipient {
    link::Backend* backend;
    link::Link* link;  ///< nullptr: it is unavailable
  };

  Core& relay_;
  std::vector<Recipient> recipients_;
};

/// What those backends said that answered.
std::vector<std::string_view> replies_of(const Join& join);

}  // namespace quorate::relay
