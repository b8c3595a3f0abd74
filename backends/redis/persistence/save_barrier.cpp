#include "backends/redis/persistence/save_barrier.h"

#include <algorithm>
#include <utility>

namespace quorate::redis {

namespace {

/// Each save costs a fork. But after a failed one, Redis refuses writes until a save succeeds, so
/// the barrier never stops trying.
constexpr std::chrono::seconds kLongestSaveBackoff{60};
constexpr size_t kLongestSaveRefusal = 100;
constexpr const char* kRewriteHasFailed =
    "has failed to rewrite its append-only file; its log says why";

}  // namespace

SaveBarrier::SaveBarrier(cluster::Persistence persistence, std::string run_id)
    : persistence_(persistence), run_id_(std::move(run_id)) {}

SaveBarrier::Action SaveBarrier::on_info(const Info& info, base::Instant now) {
  if (run_id_.empty()) run_id_ = info["run_id"];
  if (!info["run_id"].starts_with(run_id_)) return Action::kRestarted;
  // A replica turns its log off while it loads its primary's data.
  const bool is_loading = info.number("loading") != 0 || info.number("async_loading") != 0 ||
                          info.number("master_sync_in_progress") != 0;
  const bool has_log = info.number("aof_enabled") != 0;
  if (std::exchange(has_log_, has_log) != has_log || is_loading) {
    baseline_.reset();
    has_begun_ = false;
  }
  if (is_loading) return Action::kWait;
  if (!has_log && persistence_ == cluster::Persistence::kNone) return Action::kDone;
  const bool is_saving =
      has_log ? info.number("aof_rewrite_in_progress") + info.number("aof_rewrite_scheduled") != 0
              : info.number("rdb_bgsave_in_progress") != 0;
  if (is_saving) {
    has_begun_ = baseline_.has_value();
    // Redis itself repeats a first rewrite that fails.
    if (has_log && info["aof_last_bgrewrite_status"] == "err") problem_ = kRewriteHasFailed;
    return Action::kWait;
  }
  if (!(has_log ? has_synced_log(info) : has_snapshot(info))) return ask_for_save(info, now);
  problem_.reset();
  return Action::kDone;
}

bool SaveBarrier::has_snapshot(const Info& info) {
  // The status does not show a save that was killed. This time has whole seconds, so a save in the
  // second of the last one shows only if the number of changes falls. Otherwise it is repeated.
  const uint64_t saved_at = info.number("rdb_last_save_time");
  if (std::exchange(baseline_, saved_at).value_or(saved_at) != saved_at) return true;
  const uint64_t changes = info.number("rdb_changes_since_last_save");
  const bool has_fallen = changes < std::exchange(changes_, changes);
  if (!std::exchange(has_begun_, false)) return false;
  if (info["rdb_last_bgsave_status"] == "ok") return has_fallen;
  problem_ = "has failed to save; its log says why";
  return false;
}

bool SaveBarrier::has_synced_log(const Info& info) {
  if (persistence_ == cluster::Persistence::kAlways && info["aof_last_write_status"] == "ok")
    return true;
  const uint64_t rewrites = info.number("aof_rewrites");  // since Redis 7.0
  const bool has_counted = std::exchange(baseline_, rewrites).value_or(rewrites) < rewrites;
  if (!std::exchange(has_begun_, false) && !has_counted) return false;
  if (info["aof_last_bgrewrite_status"] == "ok") return true;
  problem_ = kRewriteHasFailed;
  return false;
}

SaveBarrier::Action SaveBarrier::ask_for_save(const Info& info, base::Instant now) {
  // A server without persistence would start from that snapshot ever after.
  if (!has_log_ && persistence_ == cluster::Persistence::kUnknown) {
    problem_ = "does not answer CONFIG GET, so it is not asked to save; a BGSAVE of yours counts";
    return Action::kWait;
  }
  // Redis has one child process at a time.
  const bool has_child = info.number("rdb_bgsave_in_progress") != 0 ||
                         info.number("aof_rewrite_in_progress") != 0 ||
                         info.number("module_fork_in_progress") != 0;
  if (has_child || now < next_command_) return Action::kWait;
  next_command_ = now + backoff_;
  backoff_ = std::min<base::Duration>(2 * backoff_, kLongestSaveBackoff);
  return Action::kSend;
}

void SaveBarrier::on_reply(std::optional<std::string_view> error) {
  has_begun_ = !error;
  // The server may have begun a save by itself just before.
  if (!error || error->find("in progress") != std::string_view::npos) return;
  problem_ = "refuses " + std::string(command()) + " (" +
             std::string(error->substr(0, kLongestSaveRefusal)) + "); a save of its own counts";
}

}  // namespace quorate::redis
