// Tracking: a session's state after CLIENT TRACKING ON: the options, and the session's own backend
// connections, on which the servers track its keys (proxy/redis/pushes/invalidations.h).
// Monitor: a session's state after MONITOR (proxy/redis/pushes/monitors.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backends/link/link.h"
#include "proxy/session/client_filter.h"

namespace quorate::session {

struct TrackingOptions {
  bool broadcasts = false;  ///< BCAST
  bool opts_in = false;
  bool opts_out = false;
  bool skips_own = false;             ///< NOLOOP
  std::vector<std::string> prefixes;  ///< for BCAST; "" matches all keys
  uint64_t redirect = 0;              ///< the client that gets the invalidations; 0 for this client
  ClientPlace target;                 ///< the worker and session of the `redirect` client
};

struct Tracking {
  struct Connection {
    link::Link* link = nullptr;
    uint32_t confirmed = 0;  ///< the `version` that the backend has confirmed, or 0
    uint32_t asked = 0;      ///< the `version` that was last sent to the backend
    bool is_asked = false;   ///< a setup request is in flight
  };
  /// The session's connections to one backend.
  struct Source {
    uint32_t backend = 0;
    Connection resp2;       ///< carries RESP2 commands; their invalidations arrive on `resp3`
    Connection resp3;       ///< carries RESP3 commands and all invalidations
    uint64_t resp3_id = 0;  ///< the backend's CLIENT ID for `resp3`; 0 until known
    std::optional<uint32_t> last_slot;   ///< slot of the last reply from this backend
    std::optional<uint64_t> caching_at;  ///< request offset just behind CLIENT CACHING
    bool is_untracked = false;           ///< BCAST: this backend sends no invalidations now
    std::string held;                    ///< a message that arrives in pieces

    bool is_asked() const { return resp2.is_asked || resp3.is_asked; }
    bool has(const link::Link& link) const { return resp2.link == &link || resp3.link == &link; }
  };
  /// An invalidation that waits behind a reply, because that reply may carry the old value.
  struct Invalidation {
    uint32_t behind;
    std::string keys;  ///< a RESP array; empty means all keys
  };
  /// A CLIENT TRACKING ON that not all backends have confirmed.
  struct Change {
    TrackingOptions options;
    std::vector<std::string> prefixes;  ///< the prefixes that the command adds
  };

  /// A SET of this client in a quorum pool (pushes/replica_broadcasts.h).
  struct OwnWrite {
    uint64_t value_hash = 0;
    std::vector<uint32_t> reported_by;  ///< the backends that have reported the key since then
  };

  TrackingOptions options;
  uint32_t version = 0;      ///< counts changes of the options, including `change`
  bool is_on = false;        ///< the client has received the OK for CLIENT TRACKING ON
  bool caching = false;      ///< CLIENT CACHING applies to the next command or transaction
  bool lost_target = false;  ///< the `redirect` client is gone
  bool keeps_exec = false;   ///< a reply to EXEC has arrived and is not yet passed on
  std::vector<Source> sources;
  std::deque<Invalidation> waiting;
  size_t waiting_bytes = 0;
  std::unique_ptr<Change> change;
  std::map<uint64_t, OwnWrite> own_writes;  ///< BCAST with NOLOOP: by the hash of the key
  Invalidation own_change{};  ///< NOLOOP: the last command that has changed a key, and that key
  std::string refusal;        ///< the error for the current command, without its "-"

  /// Returns the approximate memory of the tracking state.
  size_t held_bytes() const {
    size_t bytes = sizeof(Tracking) + waiting_bytes + waiting.size() * sizeof(Invalidation);
    bytes += own_writes.size() * 128;  // a node and its vector
    bytes += own_change.keys.size();
    for (const Source& source : sources) bytes += sizeof(Source) + source.held.size();
    for (const std::string& prefix : options.prefixes) bytes += sizeof(std::string) + prefix.size();
    return bytes;
  }

  /// Records that `link` has brought a reply, or a part of a reply, for `slot`.
  void note_reply(const link::Link& link, uint32_t slot) {
    if (Source* source = find(link)) source->last_slot = slot;
  }

  Source* find(const link::Link& link) {
    for (Source& source : sources) {
      if (source.has(link)) return &source;
    }
    return nullptr;
  }
};

struct Monitor {
  struct Feed {
    link::Link* link = nullptr;
    bool is_confirmed = false;  ///< the backend has confirmed MONITOR
    bool is_flushing = false;   ///< see Monitors::has_received_all()
    std::string held;           ///< a line that arrives in pieces
  };
  std::vector<Feed> feeds;
  std::string refusal;     ///< a backend's error, without its "-"
  bool has_begun = false;  ///< the client has received the OK for MONITOR
  bool is_flushing = false;
};

}  // namespace quorate::session
