#include "proxy/control/shards/io/progress_watch.h"

#include <chrono>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/pacing.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/background.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/substitution.h"

namespace quorate::control {

namespace {

/// A connection ends if a poll gets no answer within this time.
constexpr base::Duration kWatchTimeout = std::chrono::seconds(5);
constexpr base::Duration kIdleWatchTimeout = std::chrono::minutes(1);
constexpr base::Duration kWatchDialPause = std::chrono::milliseconds(250);
/// A member that does not lead polls at every round, which is a little longer.
constexpr base::Duration kPauseWithoutShards = std::chrono::milliseconds(900);
/// Keeps a proxy below 500 polls a second.
constexpr base::Duration kTimeForOnePoll = std::chrono::milliseconds(2);
constexpr base::Duration kHistoryWritePause = std::chrono::seconds(5);
constexpr base::Duration kHistoryTimePerServer = std::chrono::milliseconds(20);
constexpr size_t kMaxHistoryBytes = size_t{64} << 20;

uint64_t calendar_ms() {
  return static_cast<uint64_t>(
      std::chrono::floor<std::chrono::milliseconds>(common::wall_now()).count());
}

}  // namespace

void ProgressWatch::keep_history_in(const std::string& data_dir) {
  history_file_ = data_dir + "/progress";
  if (const auto bytes = config::read_file(history_file_, kMaxHistoryBytes)) {
    history_ = ProgressHistory::decode(bytes.value());
  }
}

void ProgressWatch::on_tick(const Topology& topology, base::Duration interval, base::Instant now) {
  if (now - last_round_ < base::paced(interval, watched_.size(), kTimeForOnePoll)) return;
  last_round_ = now;
  std::map<cluster::BackendSerial, Watched> left = std::exchange(watched_, {});
  for (const auto& server : topology.plan().backends) {
    if (server == nullptr) continue;
    const auto agreed = topology.map().backends.find(server->serial);
    if (agreed == topology.map().backends.end()) continue;
    const cluster::Pool& pool = topology.map().pools.at(agreed->second.pool);
    const bool needs_bounds = !history_file_.empty() && (pool.spec.is_quorum() || pool.migration);
    if ((pool.shards.empty() && !needs_bounds) || pool.spec.protocol != cluster::Protocol::kRedis ||
        agreed->second.state == cluster::BackendState::kRemoved) {
      continue;
    }
    watched_.insert(left.extract(server->serial));
    Watched& watched = watched_[server->serial];
    const std::string& address = agreed->second.spec.address;
    if (watched.address != address) async_client_.end(watched.connection);
    if (now >= watched.next_poll) {
      poll(*server, watched, now);
      watched.next_poll = pool.shards.empty() ? now + kPauseWithoutShards : now;
    }
    watched.address = address;
    watched.persistence = agreed->second.persistence;
  }
  for (const auto& [serial, gone] : left) async_client_.end(gone.connection);
  table_.keep_only(topology.map());
  history_.keep_only(topology.map());
  if (history_.server_count() == 0 || now < next_write_) return;
  history_.count_quorum_pools(topology.map());
  write_history(now);
}

void ProgressWatch::write_history(base::Instant now) {
  using Problem = std::optional<std::string>;
  next_write_ = base::kNever;
  common::run_in_background<Problem>(
      loop_,
      [file = history_file_, history = history_] {
        return common::write_atomically(file, history.encode(), 0600, common::Durability::kContent);
      },
      [this, now](const Problem& problem) {
        next_write_ =
            now + base::paced(kHistoryWritePause, history_.server_count(), kHistoryTimePerServer);
        if (!std::exchange(has_write_failed_, problem.has_value()) && problem) {
          common::log_warn("file cannot be written", {{"file", history_file_}, {"why", *problem}});
        }
      });
}

void ProgressWatch::poll(const relay::BackendPlan& server, Watched& watched, base::Instant now) {
  const cluster::BackendSerial serial = server.serial;
  if (!async_client_.is_open(watched.connection)) {
    if (now < watched.next_dial) return;
    const auto on_failure = [this, serial](const base::Error&) {
      table_.missed(serial, common::monotonic_now());
    };
    watched = {.connection = async_client_.open_redis(server, kWatchTimeout, on_failure),
               .next_dial = now + kWatchDialPause};
  }
  if (std::exchange(watched.is_asked, true)) return;
  async_client_.renew_login(watched.connection, server);
  async_client_.set_timeout(watched.connection, kWatchTimeout);
  async_client_.ask(
      watched.connection, redis::kAskProgress, 2,
      [this, serial, now, asked_ms = calendar_ms()](const client::AsyncClient::Replies& replies) {
        Watched& answered = watched_.at(serial);
        answered.is_asked = false;
        async_client_.set_timeout(answered.connection, kIdleWatchTimeout);
        redis::ServerProgress progress = redis::read_progress(replies[0] + replies[1]);
        if (progress.run_id.empty()) return;
        if (!history_file_.empty()) {
          history_.saw(serial, answered.persistence, progress, asked_ms, calendar_ms());
        }
        table_.saw(serial, std::move(progress), now);
      });
}

}  // namespace quorate::control
