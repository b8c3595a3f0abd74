// Scans: SCAN over several backends.
//
// A SCAN visits the backends in the order of their numbers. Its cursor names a backend and a
// position there. The cursor has 53 bits, because some clients store cursors as floating point:
//
//   bits 43..52  1 + the backend's number in the process      bits 0..42  the backend's own cursor
//
// The SCAN skips a removed backend, and an ejected backend whose keys have other owners. Any other
// unavailable backend causes an error, so that no key is missed. Numbers follow the configuration,
// so proxies with the same configuration accept each other's cursors.
//
// With one backend, cursors pass unchanged. The exception is Sentinel, where a new primary has its
// keys in another order. There the number is a hash of the address, so a failover restarts the
// SCAN.
//
// In a pool with shards, the number is the shard's place, and the top ten of the 43 bits are a tag
// of its name and its primary's primary term. A cursor with another tag restarts the SCAN.
// From the first pause of a migration on, every pool has such tags, and each pause changes them.
//
// A backend's cursor that does not fit, such as one of Kvrocks, causes an error.
// warning_of_cursors() (proxy/control/fleet/server_differences.h) predicts that.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"

namespace quorate::redis {

class Scans {
 public:
  Scans(Core& relay, OwnReplies& replies, Databases& databases, Forwarder& forwarder)
      : relay_(relay), replies_(replies), databases_(databases), forwarder_(forwarder) {}

  DispatchResult send(const Command& command);
  /// Appends the backend's reply with the proxy's cursor, or nothing if that reply is malformed.
  void render(const Join& join, std::string& out);

 private:
  DispatchResult send_with_tag(const Command& command);
  /// Sends the command with the backend's own cursor. The join gets `shard` and `tag`.
  DispatchResult send_part(const Command& command, link::Backend& backend, uint64_t place,
                           uint16_t shard = 0, uint32_t tag = 0);

  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  Forwarder& forwarder_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
