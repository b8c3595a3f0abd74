// KeyCopier: the copier's steps that scan the servers, follow their changes and delete copies. They
// block. Failures are thrown as keys::Error. KeyTransfer moves the keys.
//
// Invariant: after a round, the targets have every change that the sources made before the round
// began. The feeds listen before any key is read, so a key that changes afterwards is copied again.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "consensus/base/problem.h"
#include "proxy/client/keys/change_feed.h"
#include "proxy/control/migration/io/expiry_watch.h"
#include "proxy/control/migration/io/key_transfer.h"
#include "proxy/control/migration/large_keys.h"

namespace quorate::control {

/// CopierCounts, for two threads.
struct SharedCopierCounts {
  std::atomic<uint64_t> to_scan{0};
  std::atomic<uint64_t> scanned{0};
  std::atomic<uint64_t> copied{0};
  std::atomic<uint64_t> deleted{0};
};

class KeyCopier {
 public:
  /// `nodes` are connected. The references must outlive the object.
  KeyCopier(const MigrationSite& site, NodeConnections& nodes, keys::RetryPolicy& retry_policy,
            SharedCopierCounts& counts);

  // See CopierStep.
  void check_targets();
  void keep_orphans();
  void delete_copies(bool is_cleanup);
  void start_feed();
  void copy_all();
  /// Returns what the round has copied. It leaves out a large key that would not be ready at
  /// `deadline`, judged by its last copy.
  base::Problem copy_changes(base::Instant deadline = base::kNever);
  /// Returns a large key that the last round has left out, or that has changed since its copy
  /// began.
  std::optional<base::Problem> late_large_key();
  /// Publishes the markers behind which the next ring judges keyspace events. It may repeat the
  /// round. REQUIRES: the last round of the pause `epoch` is done. Returns false if a source has
  /// not noticed an expiry in time.
  bool hand_over_events(uint64_t epoch, base::Instant deadline);
  /// Follows the last round. REQUIRES: the proxies are fenced.
  void prepare_cutover();
  /// Leaves out a full server, which takes no library.
  void renew_guards();
  /// Deletes the copies. Then it renews the guards that a full server has refused. Returns a remark
  /// for the operator if that fails again, and else an empty text.
  std::string clean_up();

  /// Takes the names that the feeds have received, so that the servers need not hold them. Also
  /// keeps the connections in use, because a server may close idle ones.
  void listen();

 private:
  struct Source {
    Source(const keys::Endpoint& endpoint, size_t backlog, keys::RetryPolicy& retry_policy)
        : feed(endpoint, keys::ChangeFeed::Side::kSource, backlog, "a sixteenth of max_memory",
               retry_policy),
          streams(backlog),
          streams_with_groups(backlog) {}

    keys::ChangeFeed feed;
    keys::StreamNames streams;
    keys::StreamNames streams_with_groups;
    std::set<uint32_t> databases{};  ///< those that have had keys
    LargeKeys large{};
  };
  using Group = KeyTransfer::Group;
  using Visit = std::function<void(size_t node, uint32_t database, keys::Words&)>;

  /// Visits the keys whose route has the node at its `end`. With `shows_progress`, counts them.
  void scan(size_t MigrationRoutes::Route::* end, bool shows_progress, const Visit& visit);
  /// Throws if the copies at the node, or from it, have become useless.
  ServerActivity::Changes look_at(size_t node);
  /// Of a large key, it only notes the `change`.
  void copy(size_t node, uint32_t database, keys::Words keys,
            LargeKeys::Change change = LargeKeys::Change::kValue);
  void copy_large_keys(size_t node, base::Instant deadline);
  void copy_group(size_t node, uint32_t database, Group keys);
  void copy_parts(size_t node, uint32_t database, const keys::KeyFacts& facts);
  void note_streams(size_t node, uint32_t database, Group keys);
  void copy_changed_keys(size_t node);
  /// Keeps the feeds from overflowing during a long step.
  void relieve_feeds();
  void copy_functions();
  /// Waits until `keys` further keys keep the rate.
  void pace(size_t keys);

  const MigrationSite& site_;
  NodeConnections& nodes_;
  keys::RetryPolicy& retry_policy_;
  SharedCopierCounts& counts_;
  KeyTransfer transfer_{site_, nodes_, [this] { listen(); }};
  std::map<size_t, ServerActivity> activities_;
  std::map<size_t, Source> sources_;
  ExpiryWatch expiries_{site_, nodes_};
  keys::KeyFacts largest_;  // of this round
  base::Instant paced_until_{};
  base::Instant next_ping_{};
  std::vector<std::string> full_servers_;  // their addresses; they have refused new guards
};

}  // namespace quorate::control
