#include "proxy/control/shards/io/progress_watch.h"

#include <chrono>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"

namespace quorate::control {

namespace {

/// A connection ends if a poll gets no answer within this time.
constexpr base::Duration kWatchTimeout = std::chrono::seconds(5);
constexpr base::Duration kIdleWatchTimeout = std::chrono::minutes(1);
constexpr base::Duration kWatchDialPause = std::chrono::milliseconds(250);
/// Keeps a proxy below 500 polls a second.
constexpr base::Duration kTimeForOnePoll = std::chrono::milliseconds(2);

}  // namespace

void ProgressWatch::on_tick(const Topology& topology, base::Duration interval, base::Instant now) {
  if (now - last_round_ < base::paced(interval, watched_.size(), kTimeForOnePoll)) return;
  last_round_ = now;
  std::map<cluster::BackendSerial, Watched> left = std::exchange(watched_, {});
  for (const auto& server : topology.plan().backends) {
    if (server == nullptr) continue;
    const auto agreed = topology.map().backends.find(server->serial);
    if (agreed == topology.map().backends.end()) continue;
    const cluster::Pool& pool = topology.map().pools.at(agreed->second.pool);
    if (pool.shards.empty() || pool.spec.protocol != cluster::Protocol::kRedis ||
        agreed->second.state == cluster::BackendState::kRemoved) {
      continue;
    }
    watched_.insert(left.extract(server->serial));
    Watched& watched = watched_[server->serial];
    const std::string& address = agreed->second.spec.address;
    if (watched.address != address) async_client_.end(watched.connection);
    poll(*server, watched, now);
    watched.address = address;
  }
  for (const auto& [serial, gone] : left) async_client_.end(gone.connection);
  table_.keep_only(topology.map());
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
  async_client_.set_timeout(watched.connection, kWatchTimeout);
  async_client_.ask(watched.connection, redis::kAskProgress, 2,
                    [this, serial, now](const client::AsyncClient::Replies& replies) {
                      Watched& answered = watched_.at(serial);
                      answered.is_asked = false;
                      async_client_.set_timeout(answered.connection, kIdleWatchTimeout);
                      redis::ServerProgress progress =
                          redis::read_progress(replies[0] + replies[1]);
                      if (!progress.run_id.empty()) table_.saw(serial, std::move(progress), now);
                    });
}

}  // namespace quorate::control
