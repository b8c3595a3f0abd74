#include "proxy/control/persistence/persistence_check.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/redis/busy_threshold.h"
#include "backends/redis/info.h"
#include "backends/redis/persistence/persistence.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"

namespace quorate::control {
namespace {

/// Each record reaches every proxy, so a server whose settings keep changing must wait for a raise.
/// A lower value never waits.
constexpr base::Duration kTimePerRaise = std::chrono::seconds(30);
constexpr int kRaisesAtOnce = 8;
constexpr base::Duration kBetweenFailedSaves = std::chrono::seconds(10);
/// Each save costs a fork, and the server may have failed for lack of memory.
constexpr base::Duration kLongestBetweenFailedSaves = std::chrono::seconds(60);

/// Returns false if too many records have come lately.
bool pay_for_record(base::Instant& paid_until, base::Instant now) {
  if (paid_until > now + kRaisesAtOnce * kTimePerRaise) return false;
  paid_until = std::max(paid_until, now) + kTimePerRaise;
  return true;
}

}  // namespace

cluster::Persistence configured_persistence(std::span<const std::string> replies) {
  return redis::persistence_of([replies](size_t i) { return wire::tree_of(replies[i]); });
}

redis::Pipeline ask_for_persistence(const redis::CommandNames& names) {
  redis::Pipeline commands{.renamed = &names};
  for (const std::string_view name : redis::kPersistenceSettings)
    commands.add({"CONFIG", "GET", name});
  // INFO comes last, so that it shows the rewrite that `appendonly yes` has begun.
  commands.add({wire::own_spelling("INFO"), "server"});
  commands.add({wire::own_spelling("INFO"), "persistence"});
  commands.renamed = nullptr;
  return commands;
}

bool PersistenceCheck::repeats_save(base::Instant now) {
  if (!std::exchange(has_failed_save_, false) || now < next_save_) return false;
  save_backoff_ = std::clamp<base::Duration>(2 * save_backoff_, kBetweenFailedSaves,
                                             kLongestBetweenFailedSaves);
  next_save_ = now + save_backoff_;
  return true;
}

std::optional<cluster::NotePersistence::Server> PersistenceCheck::on_look(
    const cluster::ClusterMap& map, const cluster::Backend& backend,
    std::span<const std::string> replies, base::Instant now) {
  if (std::ranges::any_of(replies, redis::is_transient_error)) return std::nullopt;
  const size_t settings = std::size(redis::kPersistenceSettings);
  cluster::Persistence seen = configured_persistence(replies);
  is_refused_ = seen == cluster::Persistence::kUnknown;
  redis::Info info(replies[settings]);
  info.add(replies[settings + 1]);
  has_failed_save_ = seen == cluster::Persistence::kSnapshots &&
                     info["rdb_last_bgsave_status"] == "err" &&
                     info["rdb_bgsave_in_progress"] == "0";
  if (info["rdb_last_bgsave_status"] == "ok") save_backoff_ = {};
  if (redis::run_id_of(backend.run_id) != info["run_id"] || info["loading"] == "1")
    return std::nullopt;
  if (has_log(seen)) {
    const bool is_rewriting =
        info["aof_rewrite_in_progress"] == "1" || info["aof_rewrite_scheduled"] == "1";
    if (is_rewriting && !has_log(backend.persistence)) return std::nullopt;
    if (info["aof_last_write_status"] == "err") seen = cluster::Persistence::kUnsyncedLog;
  }
  cluster::NotePersistence::Server note{backend.serial, backend.run_id, seen};
  if (!changes_record(map, note)) return std::nullopt;
  if (seen > backend.persistence && !pay_for_record(raises_paid_until_, now)) return std::nullopt;
  return note;
}

std::optional<uint32_t> PersistenceCheck::on_busy_threshold(const cluster::Backend& backend,
                                                            const std::string& reply,
                                                            base::Instant now) {
  if (redis::is_transient_error(reply)) return std::nullopt;
  uint32_t seen =
      redis::usable_busy_threshold_ms(wire::tree_of(reply).text_of(redis::kBusyThreshold));
  // A threshold that keeps changing counts as unknown, which is always safe.
  if (seen != 0 && seen != backend.busy_threshold_ms &&
      !pay_for_record(thresholds_paid_until_, now))
    seen = 0;
  return seen != backend.busy_threshold_ms ? std::optional(seen) : std::nullopt;
}

}  // namespace quorate::control
