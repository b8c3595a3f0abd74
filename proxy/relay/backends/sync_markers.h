// SyncMarkers: sends the sync markers (backends/link/sync_marker.h) that check the order of replies
// on a link. ReplyGuard (reply_guard.h) checks their replies, and explains where sync markers are
// needed.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/base/byte_chain.h"
#include "consensus/base/random.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class SyncMarkers {
 public:
  SyncMarkers(base::ChunkPool& chunks, Turn& turn, Backends& backends, uint64_t seed)
      : chunks_(chunks), turn_(turn), backends_(backends), nonces_(seed) {}

  /// Queues a sync marker behind the requests of a shared link, unless a sync marker is already
  /// there. kCommand and kBatch hold the replies to all requests since the last sync marker.
  void add(link::Link& link, link::SyncPurpose purpose);
  /// Queues a sync marker in the given form, without any condition.
  link::SyncMarker& queue(link::Link& link, link::SyncPurpose purpose, link::SyncForm form);
  /// Queues a sync marker on a lent link that its client gives back. The sync marker leaves with
  /// the next client's first request, or when the interval is over.
  void on_given_back(link::Link& lent);
  void on_sent(const link::Link& link) {
    if (!is_timed_) [[unlikely]]
      start_interval_for(link);
  }
  /// Records that the live session `client` gets a reply from `link`. If the link's next sync
  /// marker is wrong, that client is closed.
  [[gnu::always_inline]] static void note_answered(link::Link& link, base::SlabId client) {
    if (!link.sync.answered.contains(client) && !link.is_lent()) [[unlikely]]
      add_answered(link, client);
  }
  /// Returns true if the link is the proxy's own at a Redis server of several users.
  bool serves_several_users(const link::Link& link) const {
    return backends_.of(link).separates_users() && link.user == link::kNoUser && link.speaks_resp();
  }
  /// Starts the interval at whose end every link with unchecked requests gets a sync marker.
  void start_interval();
  /// Returns true if the interval has ended, and sends the sync markers then.
  bool on_time();

 private:
  static void add_answered(link::Link& link, base::SlabId client);
  link::SyncForm form_for(const link::Link& link, link::SyncPurpose purpose) const;
  void start_interval_for(const link::Link& link);

  base::ChunkPool& chunks_;
  Turn& turn_;
  Backends& backends_;
  base::Random nonces_;
  bool is_timed_ = false;  // an interval runs until due_
  base::Instant due_{};
  std::string scratch_;
};

/// A scope guard: if `is_needed`, sends a sync marker before and after the requests that the scope
/// queues on `link`. A lent link gets no sync markers, because it has only one client.
class SyncScope {
 public:
  SyncScope(SyncMarkers& sync_markers, link::Link& link, bool is_needed)
      : sync_markers_(sync_markers), link_(is_needed ? &link : nullptr) {
    if (link_ != nullptr) sync_markers_.add(*link_, link::SyncPurpose::kCheck);
  }
  /// For a request of the proxy that has a known form, but contains a client's bytes, such as a
  /// key. It gets sync markers only if the link serves several users.
  static SyncScope if_shared_by_users(SyncMarkers& sync_markers, link::Link& link) {
    return {sync_markers, link, sync_markers.serves_several_users(link)};
  }
  ~SyncScope() {
    if (link_ != nullptr) sync_markers_.add(*link_, link::SyncPurpose::kCommand);
  }
  SyncScope(const SyncScope&) = delete;
  SyncScope& operator=(const SyncScope&) = delete;

 private:
  SyncMarkers& sync_markers_;
  link::Link* link_;
};

}  // namespace quorate::relay
