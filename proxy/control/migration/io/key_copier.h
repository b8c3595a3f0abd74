// KeyCopier: the copier's steps that read, write and delete keys. They block. Failures are thrown
// as keys::Error.
//
// Invariant: after a round, the targets have every change that the sources made before the round
// began. The feeds listen before any key is read, so a key that changes afterwards is copied again.
//
// Only the rounds copy large keys, in parts and under their own names: no client uses a key at its
// target before the cutover. A write can tear such a copy, but the next round then replaces it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "consensus/base/problem.h"
#include "proxy/client/keys/change_feed.h"
#include "proxy/client/keys/dumps.h"
#include "proxy/client/keys/key_reader.h"
#include "proxy/control/migration/io/expiry_watch.h"
#include "proxy/control/migration/io/proxy_fence.h"
#include "proxy/control/migration/server_activity.h"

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
  /// round. REQUIRES: the last round of the pause `epoch` is done.
  void hand_over_events(uint64_t epoch, base::Instant deadline);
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
  struct NodeState {
    ServerActivity activity{};
    std::optional<ServerActivity> since_first_copy{};
    bool has_exact_expiry = true;
    bool has_max_memory = false;
    int64_t clock_ms = 0;  ///< how far the server's clock is ahead of this proxy's
    std::string usage_kind{};
  };
  struct LargeCopy {
    bool has_changed = true;
    bool may_have_changed = false;  ///< in its consumer groups
    bool is_of_this_round = false;
    bool has_expiring_fields = false;
    keys::Digest digest{};  ///< only of a stream
    base::Duration took{};
    uint64_t bytes = 0;
  };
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
    bool has_refused_dumps = false;  ///< some target cannot read them
    /// By database and key. Each entry stands for more than 512 KiB at the server.
    std::map<std::pair<uint32_t, std::string>, LargeCopy> large{};
  };
  using Visit = std::function<void(size_t node, uint32_t database, keys::Words&)>;

  /// Visits the keys whose route has the node at its `end`. With `shows_progress`, counts them.
  void scan(size_t MigrationRoutes::Route::*end, bool shows_progress, const Visit& visit);
  /// Throws if the copies at the node, or from it, have become useless.
  ServerActivity::Changes look_at(size_t node);
  /// Calls `visit` with groups of keys that fit into memory together.
  void in_groups(size_t node, uint32_t database, keys::Words keys,
                 const std::function<void(std::span<const keys::KeyFacts>)>& visit);
  bool is_large(const keys::KeyFacts& facts) const {
    return facts.bytes > large_bytes_ && keys::has_parts(facts.type);
  }
  keys::KeyReader& reader_at(size_t node);
  void keep_large_orphan(size_t node, uint32_t database, const keys::KeyFacts& facts);
  /// Of a large key, it only sets the `flag`.
  void copy(size_t node, uint32_t database, keys::Words keys,
            bool LargeCopy::*flag = &LargeCopy::has_changed);
  void copy_large_keys(size_t node, base::Instant deadline);
  void copy_large_key(size_t node, uint32_t database, const std::string& key);
  void copy_parts(size_t node, uint32_t database, const keys::KeyFacts& facts, LargeCopy& state);
  void note_streams(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys);
  /// Throws if the target has evicted keys since its first copy.
  void require_no_evictions(size_t node);
  void require_room(std::span<const keys::KeyFacts> keys);
  void copy_group(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys);
  /// Returns the keys that must be copied by commands instead.
  keys::Words copy_dumps(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys);
  void write(size_t node, uint32_t database, std::vector<keys::Record>& records);
  void copy_changed_keys(size_t node);
  /// Keeps the feeds from overflowing during a long step.
  void relieve_feeds();
  void copy_functions();
  /// Returns the code of each library of functions, by its name.
  std::map<std::string, std::string> libraries_at(size_t node);
  /// Returns the code that was replaced, in one transaction. An empty code stands for no library.
  std::string exchange_library(size_t node, const std::string& name, const std::string& code);
  /// Tells the targets of the misses that a source has not counted (docs/internals/leases.md).
  void copy_uncounted_misses(size_t source);
  /// Returns how much an expiry must grow on its way between two nodes.
  int64_t clock_shift_ms(size_t from, size_t to) const;
  /// Waits until `keys` further keys keep the rate.
  void pace(size_t keys);

  const MigrationSite& site_;
  NodeConnections& nodes_;
  keys::RetryPolicy& retry_policy_;
  keys::RetryPolicy reader_policy_;
  SharedCopierCounts& counts_;
  std::map<size_t, NodeState> states_;
  std::map<size_t, Source> sources_;
  std::map<size_t, keys::KeyReader> readers_;
  uint64_t large_bytes_;  // a key above this size moves in parts
  ExpiryWatch expiries_{site_, nodes_};
  keys::KeyFacts largest_;  // of this round
  base::Instant paced_until_{};
  base::Instant next_ping_{};
  std::vector<std::string> full_servers_;  // their addresses; they have refused new guards
};

}  // namespace quorate::control
