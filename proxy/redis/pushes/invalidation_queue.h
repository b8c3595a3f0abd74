// InvalidationQueue: sends invalidations to the clients of CLIENT TRACKING. It keeps one rule:
//
//   The client receives an invalidation after the reply that carried the old value.
//
// Otherwise the client would cache the old value forever. So each invalidation names a reply slot,
// and waits until that reply has left. Waiting invalidations above a subscriber's output limit are
// merged into one invalidation of all keys.
//
// The REDIRECT target may be a client of any worker (relay/shared/remote_invalidation.h). As with a
// Redis server, the target may get an invalidation before the tracking client gets its reply.
// In an upgrade, the two clients move one by one. While they are in different processes, no
// invalidation is sent. The arrival of each invalidates all keys instead.
//
// NOLOOP reaches the servers only with BCAST. Otherwise a server would also hide the keys that it
// evicts from a full tracking table during a command of that client, and never report them again.
// This queue drops the invalidation of a key that the client's very last command has changed.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/tracked_keys.h"
#include "proxy/relay/shared/remote_invalidation.h"

namespace quorate::redis {

class InvalidationQueue final : public Receiver {
 public:
  explicit InvalidationQueue(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  // These three functions require session.tracking.

  /// Invalidates `keys` after the reply in the slot `behind`. `keys` is a RESP array, or empty for
  /// all keys.
  void add(Session& session, std::optional<uint32_t> behind, std::string_view keys);
  void add_key(Session& session, std::optional<uint32_t> behind, std::string_view key);
  /// Invalidates all keys after the replies of all commands in flight, except a blocked command.
  void add_all(Session& session);
  /// Like add_key(), for a session that may be gone.
  void add_read(TrackedKeys::Read read, std::string_view key);

  /// Returns true if note_write() must see the replies to the session's writes.
  static bool hides_own_writes(const Session& session) {
    return session.tracking != nullptr && session.tracking->options.skips_own &&
           !session.tracking->options.broadcasts;
  }
  /// Takes the reply to the link's oldest request. REQUIRES: hides_own_writes(session).
  void note_write(Session& session, link::Link& link, std::string_view reply);

  /// Takes an invalidation from another worker.
  void on_remote(const relay::RemoteInvalidation& remote);
  /// Returns true if invalidations still wait. Sends the invalidations whose replies have left.
  bool after_event() override;
  void on_session_imported(Session& session, const session::MovedClient& client) override;
  void on_session_exported(Session& session) override;

 private:
  static bool may_leave(const Session& session, std::optional<uint32_t> behind);
  void send(Session& session, std::string_view keys);
  bool send_to_target(uint64_t client_id, base::SlabId target, std::string_view keys);
  void on_target_lost(Session& session);

  Core& relay_;
  std::vector<base::SlabId> waiting_;  // sessions with waiting invalidations
  // The REDIRECT targets that an upgrade has moved, by client id; no session for those that left.
  std::map<uint64_t, base::SlabId> moved_targets_;
  std::string bytes_;
};

}  // namespace quorate::redis
