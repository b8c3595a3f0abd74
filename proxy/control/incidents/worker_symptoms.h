// WorkerSymptoms: the problems that only the workers see, because the health checks pass: refused
// writes and requests, refused connections, damaged data, values that cannot be decoded, slots
// without an owner, and garbage that is not freed. Pure.
//
// The workers report about once a second. A refusal shows only while clients send commands, so it
// is kept for kKeptMs after the last one.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/incidents/cache_symptoms.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

/// Returns "slot 12: …", and names the key if that is known.
std::string damage_text(const quorum::ServerDamage& damage);

struct WriteRefusal {
  std::string_view code;  ///< such as "OOM"
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  /// False for a code that may concern only some commands of a quorum pool, such as NOPERM.
  bool hits_all_writes = true;

  /// Returns "answers writes with OOM" and the like.
  std::string text() const;
};

class WorkerSymptoms {
 public:
  static constexpr uint64_t kKeptMs = 10'000;

  void on_reports(const std::vector<relay::WorkerReport>& reports, const relay::ServingPlan& plan,
                  const BackendTracker& tracker, uint64_t now_ms);

  /// Returns nullptr unless the server has lately refused writes.
  const WriteRefusal* write_refusal(cluster::BackendId id) const;
  /// Returns why commands fail for lack of a connection, although the health checks pass, or
  /// nullopt.
  std::optional<std::string> connection_problem(cluster::BackendId id) const;
  /// Returns nullptr if no worker has found damage. Other damage goes before that of a drill.
  const quorum::ServerDamage* damage_at(cluster::BackendSerial serial) const;
  uint32_t unowned_slots(cluster::PoolId pool) const;
  /// Returns the highest quorum::Alarms::gc_lag of the workers.
  base::Duration gc_lag(cluster::PoolId pool) const;
  /// Returns the time of the last error with this codec::DecodeError, or 0 if none is recent.
  uint64_t last_decode_error_ms(cluster::PoolId pool, size_t reason) const;
  /// Returns nullptr unless the pool has had leases or a near cache.
  const CacheSymptoms* of_caches(cluster::PoolId pool) const;

 private:
  /// The sums of all workers.
  struct Counts {
    std::array<uint64_t, link::kErrorCodeNames.size()> refusals{};  ///< by link::ErrorCode
    uint64_t failures = 0;  ///< of commands that got no connection, and of connections
    bool is_down = false;   ///< true if some worker cannot connect
    std::string refusal;
  };
  struct Backend {
    Counts counts;
    bool was_out = false;  ///< true if the backend was not in use at the last report
    WriteRefusal writes;   ///< its code is empty while the refusals may pass
    std::string connection_problem;
    uint64_t connection_problem_ms = 0;
  };

  struct Unowned {
    uint32_t slots = 0;
    uint32_t reports = 0;  ///< in a row, that had such slots
  };

  struct DecodeErrors {
    uint64_t count = 0;
    uint64_t last_ms = 0;
  };

  void note_policy_counts(const std::vector<relay::WorkerReport>& reports,
                          const relay::ServingPlan& plan, uint64_t now_ms);
  static void compare(Backend& backend, Counts counts, bool is_in_use, bool may_fail_over,
                      uint64_t now_ms);

  std::map<cluster::BackendId, Backend> backends_;
  std::map<cluster::BackendSerial, quorum::ServerDamage> damage_;
  std::map<cluster::PoolId, Unowned> unowned_;
  std::map<cluster::PoolId, base::Duration> gc_lags_;
  std::map<cluster::PoolId, std::array<DecodeErrors, link::kDecodeErrorNames.size()>>
      decode_errors_;
  std::map<cluster::PoolId, CacheSymptoms> caches_;
};

}  // namespace quorate::control
