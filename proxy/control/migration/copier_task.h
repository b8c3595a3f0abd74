// The tasks that a MigrationRunner gives to its copier, and their results. The copier does one task
// at a time, at the servers of MigrationRoutes::nodes(). In a shard, that is the primary. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "consensus/base/time.h"
#include "consensus/cluster/persistence.h"
#include "consensus/cluster/shard.h"
#include "consensus/cluster/topology.h"

namespace quorate::control {

enum class CopierStep : uint8_t {
  /// Connects under a name with `epoch`. A lost connection is never replaced: the task then fails.
  kConnect,
  kFenceRunners,  ///< ends the connections of copiers whose name has an older epoch
  kCheckTargets,  ///< is impossible if a target has a key that it would receive
  kKeepOrphans,   ///< copies such keys to their owners, except where the owner has one
  kDeleteCopies,  ///< deletes the migrating keys at the ends of the routes
  kStartFeed,     ///< from now on, the names of changed keys are collected
  kCopyAll,       ///< leaves the large keys to the next round
  /// One round: copies or deletes each key that has changed before the task. In a pause, it ends
  /// with kNotYet if the copy of a large key would exceed the timeout, or is not certainly
  /// complete.
  kCopyChanges,
  kRaiseFence,      ///< raises the fence of the proxies to `epoch`
  kAwaitProxies,    ///< until no proxy has a connection with an older epoch
  kKillProxies,     ///< ends those connections
  kWriteEpoch,      ///< writes `epoch` into the data of the targets, behind the last copy
  kAwaitReplicas,   ///< until each of `replicas` has all that its primary had before the task
  kKillAtReplicas,  ///< like kKillProxies, at those replicas
  /// Waits until the files of `target` have what it had at the first such task. The text of kNotYet
  /// is empty, unless the server has a problem.
  kSave,
  kRenewGuards,  ///< fits the guards in the libraries of functions to the ring in use
  kCleanUp,      ///< like kDeleteCopies, but fails as soon as an owner does not answer
  // Only for memcached (cache_attempt.h). There, kCopyAll also lets the workers copy.
  kStopCopies,       ///< deletes the copy mark at the targets
  kLookForDoubts,    ///< fails after a flush since kRaiseFence, or a report since kDeleteCopies
  kFlushIfReported,  ///< after the cutover: flushes the new owners if a source has a new report
};

struct CopierTask {
  CopierStep step{};
  uint64_t epoch = 0;
  base::Duration timeout{};  ///< of the steps that wait
  base::Duration grace{};    ///< kAwaitProxies ends earlier if no connection has paused for so long
  /// kConnect: the nodes that take part, and their servers. Later tasks leave out all other nodes.
  std::map<size_t, cluster::BackendSerial> servers{};
  /// kAwaitReplicas, by node. From then on, kAwaitProxies includes these replicas.
  std::multimap<size_t, cluster::BackendSerial> replicas{};
  bool is_paused = false;  ///< kCopyChanges: this is the last round before the cutover
  /// kSave: a server of kConnect, or a replica for which the last kAwaitReplicas has waited.
  cluster::ShardServer target{};
};

struct CopierResult {
  enum class End : uint8_t {
    kDone,
    kNotYet,      ///< a step that waits has reached its timeout
    kFailed,      ///< the attempt cannot go on, but another one may succeed
    kImpossible,  ///< no attempt will succeed unless an operator changes something
  };
  End end = End::kDone;
  /// Why the task is not done. After a round, what it has copied; after kCleanUp, a remark or
  /// nothing.
  std::string text{};
  std::map<size_t, std::string> run_ids{};  ///< kConnect, by node
  std::string client_data{};                ///< belongs to `text`; see base::Problem
  std::map<size_t, uint64_t> epochs{};      ///< kConnect, by node: what kWriteEpoch has left, or 0
  cluster::Persistence persistence = cluster::Persistence::kUnknown;  ///< kSave, if it is done
};

/// Decides when kAwaitProxies gives up. A large fleet takes longer to pause than any one proxy. So
/// the wait goes on while connections still pause, and a frozen proxy costs only the grace period.
class ProxyWait {
 public:
  ProxyWait(const CopierTask& task, base::Instant now)
      : grace_(task.grace), began_(now), deadline_(now + task.timeout), last_progress_(now) {}

  /// `older` is the number of connections with an older epoch that a server has now. The caller
  /// asks one server until that is 0, and then the next. Returns true if it must ask again.
  bool goes_on(size_t older, base::Instant now);
  /// Returns how long the caller waits before it asks again. The interval grows, because CLIENT
  /// LIST takes milliseconds at a server with a large fleet, and delays the proxies.
  base::Duration interval(base::Instant now) const;

 private:
  base::Duration grace_;
  base::Instant began_;
  base::Instant deadline_;
  base::Instant last_progress_;
  size_t older_ = 0;
};

/// The keys that a copier has handled so far.
struct CopierCounts {
  uint64_t to_scan = 0;
  uint64_t scanned = 0;
  uint64_t copied = 0;
  uint64_t deleted = 0;
};

/// Carries out CopierStep::kRenewGuards for one library, whose code was `expected`. `exchange`
/// gives the server a code, or deletes the library for "", and returns the code that this has
/// replaced. Without a `placement`, the guard is removed.
void renew_guard(std::string expected, const ring::PlacementSpec* placement,
                 const std::function<std::string(const std::string&)>& exchange);

}  // namespace quorate::control
