// Tracking: what a session has once it said CLIENT TRACKING ON: how its keys are to be tracked, and
// connections of its own to the backends, which track them. Monitor: the same of one that said
// MONITOR. How they are used is told in relay/invalidations.h and relay/monitors.h.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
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
  std::vector<std::string> prefixes;  ///< of BCAST; "": all keys
  uint64_t redirect = 0;              ///< the client that is told of changes; 0: the session itself
  ClientPlace target;                 ///< where that client is
};

struct Tracking {
  struct Connection {
    link::Link* link = nullptr;
    uint32_t told = 0;      ///< the `version` that the backend has confirmed; 0: none
    uint32_t asked = 0;     ///< the one that it was asked for last
    bool is_asked = false;  ///< something that it has not answered
  };
  /// The session's connections to one backend.
  struct Source {
    uint32_t backend = 0;
    Connection resp2;       ///< what the session says in RESP2; its changes come on the other one
    Connection resp3;       ///< what it says in RESP3, and where all changes are told
    uint64_t resp3_id = 0;  ///< what the backend calls that; 0: it is yet to say so
    std::optional<uint32_t> last_slot;   ///< of the last reply that came from there
    std::optional<uint64_t> caching_at;  ///< where CLIENT CACHING ends in what was said there
    bool is_deaf = false;                ///< BCAST: changes there are told to nobody
    std::string held;                    ///< a message that comes in pieces

    bool is_asked() const { return resp2.is_asked || resp3.is_asked; }
    bool has(const link::Link& link) const { return resp2.link == &link || resp3.link == &link; }
  };
  /// An invalidation that must not leave before a reply which may have what it is about.
  struct Invalidation {
    uint32_t behind;
    std::string keys;  ///< an array of RESP; empty: all keys
  };
  /// A CLIENT TRACKING ON that not all backends have confirmed.
  struct Change {
    TrackingOptions options;
    std::vector<std::string> prefixes;  ///< that it adds
  };

  TrackingOptions options;
  uint32_t version = 0;      ///< of the options, with those of `change`
  bool is_on = false;        ///< the client has been told so
  bool caching = false;      ///< CLIENT CACHING was said: of the next command, or transaction
  bool lost_target = false;  ///< the client that was to be told is gone
  bool keeps_exec = false;   ///< a reply of EXEC has come that its client has yet to be told
  std::vector<Source> sources;
  std::deque<Invalidation> waiting;
  size_t waiting_bytes = 0;
  std::unique_ptr<Change> change;
  std::string refusal;  ///< why the command at hand cannot be sent: an error without its "-"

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
    bool is_told = false;  ///< the backend has confirmed MONITOR
    std::string held;      ///< a line that comes in pieces
  };
  std::vector<Feed> feeds;
  std::string refusal;     ///< a backend's: an error without its "-"
  bool has_begun = false;  ///< the client was told so
};

}  // namespace quorate::session
