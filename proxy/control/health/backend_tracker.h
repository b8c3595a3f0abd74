// BackendTracker: what this proxy knows about each backend that it serves: whether the server
// answers, whether it is in use, why not, and since when. It also reports each step of an outage:
//
//   down ─► connected ─► resyncing ─► in use
//
// A *connected* server answers this proxy. A server *in use* also serves keys, or is in sync.
// Invariant: an outage has one line of each step, however many workers and probes see it. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/faults/fault_targets.h"
#include "proxy/control/timeline/event_batch.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// What the map expects of a backend.
enum class Assignment : uint8_t {
  kServing,            ///< it has keys, or is a replica in sync
  kEjected,            ///< it is out of service
  kAwaitingAdmission,  ///< it has not been admitted yet
  kResyncing,          ///< it receives its data
  kSpare,              ///< it stands by
  kIdle,               ///< it has been drained, or its shard needs no replica
};

/// What the health checks of this proxy say.
enum class Reachability : uint8_t { kUnknown, kAnswers, kSilent, kFails };

struct BackendCondition {
  cluster::PoolId pool_id{};
  cluster::BackendSerial serial{};
  std::string pool;
  std::string address;
  Assignment assignment = Assignment::kServing;
  bool by_operator = false;
  Reachability reach = Reachability::kUnknown;
  bool is_checked_by_voters = false;  ///< an observer has `reach` from them
  std::string failure;                ///< why the last check failed; printable
  std::string refusal;                ///< why the server is not admitted, or is not filled
  /// True if the server has restarted, and the map still names its former process.
  bool has_new_run_id = false;
  /// True from the start of this proxy until its checks can tell whether the server has restarted.
  bool is_unchecked = false;
  /// True if the server is foreign, or is the first of a new shard that the leader cannot open.
  bool is_refused = false;
  std::string_view resync_blocker;  ///< why no slot is copied to it, or ""; a string literal
  bool in_use = false;
  bool is_in_outage = false;      ///< true from the beginning of an outage until it is in use again
  uint64_t since_ms = 0;          ///< the beginning of the outage, or of the present assignment
  uint64_t missing_since_ms = 0;  ///< the first sign of the latest failure or silence
  uint64_t unusable_since_ms = 0;  ///< when is_unusable() became true
  uint64_t checked_ms = 0;         ///< the end of the last health check, or the backend's arrival
  uint64_t drill = 0;              ///< the drill that has caused the outage, or 0

  /// Returns true if commands that need this server cannot succeed.
  bool is_unusable() const {
    return reach == Reachability::kFails || assignment == Assignment::kEjected || has_new_run_id ||
           is_refused;
  }
  bool is_missing() const {
    return reach == Reachability::kFails || reach == Reachability::kSilent;
  }
  /// Returns since when reason() holds. A server may fail again before it is in use.
  uint64_t problem_since_ms() const { return is_missing() ? missing_since_ms : since_ms; }
  /// Returns true if the operator should know about this backend.
  bool has_problem() const;
  /// Returns why the backend is not in use, or nullopt.
  std::optional<std::string> reason() const;
};

/// The result of one health check.
struct CheckResult {
  enum class End : uint8_t { kAnswered, kUndecided, kFailed };
  End end{};
  std::string_view failure{};
  std::string_view run_id{};  ///< empty if unknown
  bool is_of_voters = false;
};

/// Returns true if the backend was drained, and its pool needs it no more.
bool is_drained(const cluster::ClusterMap& map, const cluster::Backend& backend);

class BackendTracker {
 public:
  /// Adopts a new plan. Without `is_live` the plan is history, and causes no events.
  void on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan, bool is_live,
               uint64_t now_ms, EventBatch& batch);
  void on_check(cluster::BackendId id, const CheckResult& check, uint64_t now_ms,
                EventBatch& batch);
  /// Notes that a worker has no connection to the backend. `refusal` is the server's answer to the
  /// handshake, or empty. The outage begins only if the next check fails, too.
  void on_no_connection(cluster::BackendId id, std::string_view refusal, uint64_t now_ms,
                        EventBatch& batch);
  void set_refusal(cluster::BackendId id, std::string refusal);
  /// Outages of the targets that begin from now on are the drill's.
  void set_injected(FaultTargets injected) { injected_ = std::move(injected); }

  /// Returns nullptr for a placeholder, and for a backend that the plan does not have.
  const BackendCondition* find(cluster::BackendId id) const;
  /// Returns true if every backend of the pool is in use, or is not meant to be.
  bool is_healthy(cluster::PoolId pool) const;
  /// Returns the backends whose health checks fail.
  std::set<cluster::BackendSerial> failing() const;

 private:
  struct Entry {
    BackendCondition condition;
    bool needs_same_process = false;
    std::string agreed_run_id;
    std::string run_id;
    uint32_t answers = 0;        ///< in a row, up to kAnswersForIdentity
    uint64_t first_sign_ms = 0;  ///< the first sign of trouble since the last answer, or 0
    bool has_missed = false;
    bool lacks_connection = false;
    bool was_unusable = false;
    bool is_arriving =
        false;  ///< true from a change of its assignment to kServing until it is in use
    uint64_t injected_at_ms = 0;  ///< the last failed check under a drill's fault
  };

  void set_assignment(Entry& entry, Assignment assignment, bool is_live, uint64_t now_ms,
                      EventBatch& batch);
  void begin_outage(Entry& entry, uint64_t began_ms);
  void lose(Entry& entry, Reachability reach, EventBatch& batch);
  static void regain(Entry& entry, uint64_t now_ms, EventBatch& batch);
  static void settle(Entry& entry, uint64_t now_ms, EventBatch& batch);

  std::map<cluster::BackendId, Entry> entries_;
  FaultTargets injected_;
};

/// Returns the reason of a failed check as people see it. The next two functions take this text.
std::string failure_text(std::string_view failure);
/// Returns true if the reason of a failed check says that the server has refused the login.
bool is_about_login(std::string_view failure);
/// Returns true if the server runs, and its login, protocol or certificate does not fit the pool.
bool is_mismatch(std::string_view failure);

}  // namespace quorate::control
