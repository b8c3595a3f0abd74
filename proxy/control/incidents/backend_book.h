// BackendBook: what this proxy knows about each backend that it serves: whether the server answers,
// whether it is in use, why not, and since when. The book also tells the story of an outage:
//
//   down ─► connected ─► resyncing ─► in use
//
// A *connected* server answers this proxy. A server *in use* also serves keys, or counts as a copy.
// Invariant: an outage has one line of each step, however many workers and probes see it. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/incidents/imitated.h"
#include "proxy/control/incidents/news.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// What the map expects of a backend.
enum class Duty : uint8_t {
  kServes,   ///< it has keys, or counts as a copy
  kEjected,  ///< it is out of service
  kWaits,    ///< it has not been admitted yet
  kFills,    ///< it receives its data
  kSpare,    ///< it stands by
  kRests,    ///< it has been drained, or its shard needs no follower
};

/// What the health checks of this proxy say.
enum class Reach : uint8_t { kUnknown, kAnswers, kSilent, kFails };

struct BackendSight {
  cluster::PoolId pool_id{};
  cluster::BackendSerial serial{};
  std::string pool;
  std::string address;
  Duty duty = Duty::kServes;
  bool by_operator = false;
  Reach reach = Reach::kUnknown;
  std::string failure;    ///< why the last check failed; printable
  std::string objection;  ///< why the server is not admitted, or is not filled
  /// True if the server has restarted, and the map still names its former process.
  bool is_stranger = false;
  /// True if the server is foreign, or is the first of a new shard that the leader cannot open.
  bool is_barred = false;
  std::string_view resync_obstacle;  ///< why no slot is copied to it, or ""; a string literal
  bool in_use = false;
  bool is_away = false;           ///< true from the beginning of an outage until it is in use again
  uint64_t since_ms = 0;          ///< the beginning of the outage, or of the present duty
  uint64_t missing_since_ms = 0;  ///< the first sign of the latest failure or silence
  uint64_t unable_since_ms = 0;   ///< when is_unable() became true
  uint64_t checked_ms = 0;        ///< the end of the last health check, or the backend's arrival
  uint64_t drill = 0;             ///< the drill that has caused the outage, or 0

  /// Returns true if commands that need this server cannot succeed.
  bool is_unable() const {
    return reach == Reach::kFails || duty == Duty::kEjected || is_stranger || is_barred;
  }
  bool is_missing() const { return reach == Reach::kFails || reach == Reach::kSilent; }
  /// Returns since when reason() holds. A server may fail again before it is in use.
  uint64_t trouble_since_ms() const { return is_missing() ? missing_since_ms : since_ms; }
  /// Returns true if the operator should know about this backend.
  bool is_troubled() const;
  /// Returns why the backend is not in use, or "".
  std::string reason() const;
};

/// The result of one health check.
struct Check {
  enum class End : uint8_t { kAnswered, kUndecided, kFailed };
  End end{};
  std::string_view failure{};
  std::string_view run_id{};  ///< empty if unknown
};

/// Returns true if the backend was drained, and its pool needs it no more.
bool is_drained(const cluster::ClusterMap& map, const cluster::Backend& backend);

class BackendBook {
 public:
  /// Adopts a new plan. Without `is_news` the plan is history, and tells no story.
  void on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan, bool is_news,
               uint64_t now_ms, News& news);
  void on_check(cluster::BackendId id, const Check& check, uint64_t now_ms, News& news);
  /// Notes that a worker has no connection to the backend. `refusal` is the server's answer to the
  /// handshake, or empty. The outage begins only if the next check fails, too.
  void on_no_connection(cluster::BackendId id, std::string_view refusal, uint64_t now_ms,
                        News& news);
  void set_objection(cluster::BackendId id, std::string objection);
  /// Outages of the targets that begin from now on are the drill's.
  void set_imitated(Imitated imitated) { imitated_ = std::move(imitated); }

  /// Returns nullptr for a placeholder, and for a backend that the plan does not have.
  const BackendSight* find(cluster::BackendId id) const;
  /// Returns true if every backend of the pool is in use, or is not meant to be.
  bool is_whole(cluster::PoolId pool) const;
  /// Returns the backends whose health checks fail.
  std::set<cluster::BackendSerial> failing() const;

 private:
  struct Entry {
    BackendSight sight;
    bool needs_same_process = false;
    std::string agreed_run_id;
    std::string run_id;
    uint32_t answers = 0;        ///< in a row, up to kAnswersForIdentity
    uint64_t first_sign_ms = 0;  ///< the first sign of trouble since the last answer, or 0
    bool has_missed = false;
    bool lacks_connection = false;
    bool was_unable = false;
    bool is_arriving = false;     ///< true from a change of its duty to kServes until it is in use
    uint64_t imitated_at_ms = 0;  ///< the last failed check under a drill's fault
  };

  void set_duty(Entry& entry, Duty duty, bool is_news, uint64_t now_ms, News& news);
  void begin_outage(Entry& entry, uint64_t began_ms);
  void lose(Entry& entry, Reach reach, News& news);
  static void regain(Entry& entry, uint64_t now_ms, News& news);
  static void settle(Entry& entry, uint64_t now_ms, News& news);

  std::map<cluster::BackendId, Entry> entries_;
  Imitated imitated_;
};

/// Returns the reason of a failed check as people see it. The next two functions take this text.
std::string failure_text(std::string_view failure);
/// Returns true if the reason of a failed check says that the server has refused the login.
bool is_about_login(std::string_view failure);
/// Returns true if the server runs, and its login, protocol or certificate does not fit the pool.
bool is_mismatch(std::string_view failure);

}  // namespace quorate::control
