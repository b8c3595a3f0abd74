#include "proxy/control/persistence/io/persistence_watch.h"

#include <chrono>
#include <utility>
#include <variant>

#include "backends/redis/busy_threshold.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {
namespace {

constexpr base::Duration kBetweenPersistenceLooks = std::chrono::seconds(1);
/// Each refusal is an error in the server's statistics.
constexpr base::Duration kAfterRefusedLook = std::chrono::minutes(1);
/// Keeps the leader below 200 looks a second.
constexpr base::Duration kTimePerPersistenceLook = std::chrono::milliseconds(5);
constexpr base::Duration kPersistenceLookTimeout = std::chrono::seconds(2);
constexpr size_t kMaxPersistenceNotes = 256;

bool has_persistence_record(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Pool& pool = map.pools.at(backend.pool);
  return pool.spec.protocol == cluster::Protocol::kRedis && !pool.is_released() &&
         backend.state != cluster::BackendState::kRemoved;
}

/// A synced log decides whether a quorum pool recovers by itself.
void log_synced_logs(const cluster::ClusterMap& before, const cluster::NotePersistence& change) {
  for (const cluster::NotePersistence::Server& server : change.servers) {
    if (!changes_record(before, server)) continue;
    const cluster::Backend& backend = before.backends.at(server.backend);
    const cluster::PoolSpec& pool = before.pools.at(backend.pool).spec;
    const bool syncs = server.persistence == cluster::Persistence::kAlways;
    if (!pool.is_quorum() || syncs == (backend.persistence == cluster::Persistence::kAlways))
      continue;
    common::log_info(
        syncs ? "backend syncs every write" : "backend has stopped syncing every write",
        {{"pool", pool.name}, {"backend", backend.spec.address}});
  }
}

}  // namespace

void PersistenceWatch::on_tick(const Tick& tick) {
  const cluster::ClusterMap& map = topology_.map();
  const bool is_on_duty = tick.is_serving && settings_.cluster.grouped() &&
                          map.cluster_version >= 4 && tick.membership.member_status().leads;
  std::erase_if(servers_, [&](const auto& entry) {
    const auto backend = map.backends.find(entry.first);
    const bool stays = is_on_duty && backend != map.backends.end() &&
                       has_persistence_record(map, backend->second) &&
                       backend->second.spec.address == entry.second.address;
    if (!stays) async_client_.end(entry.second.connection);
    return !stays;
  });
  if (!is_on_duty) {
    busy_thresholds_.clear();
    return notes_.clear();
  }
  for (const auto& [serial, backend] : map.backends) {
    if (has_persistence_record(map, backend)) visit(backend, servers_[serial], tick.now);
  }
  propose(tick.membership);
}

void PersistenceWatch::visit(const cluster::Backend& backend, Server& server, base::Instant now) {
  const bool is_admitted = static_cast<bool>(backend.incarnation);
  const bool has_changed = server.run_id != backend.run_id || server.is_admitted != is_admitted;
  if (server.next_look == base::kNever || (now < server.next_look && !has_changed)) return;
  server.address = backend.spec.address;
  server.run_id = backend.run_id;
  server.is_admitted = is_admitted;
  const cluster::Pool& pool = topology_.map().pools.at(backend.pool);
  const config::PoolSettings* own = settings_.find_pool(pool.spec.name);
  if (own == nullptr && !pool.is_plain_text) {
    // This leader can never look, so it would not notice that the server stops syncing.
    if (backend.persistence == cluster::Persistence::kAlways)
      notes_[backend.serial] = {backend.serial, backend.run_id, cluster::Persistence::kUnknown};
    if (backend.busy_threshold_ms != 0) busy_thresholds_[backend.serial] = 0;
    return rest(server);
  }
  const relay::BackendPlan plan = server_plan(own, backend.spec.address, backend.spec.name);
  async_client_.renew_login(server.connection, plan);
  if (!async_client_.is_open(server.connection)) {
    server.connection = async_client_.open_redis(
        plan, kPersistenceLookTimeout, [this, &server](const base::Error&) { rest(server); });
  }
  const auto names =
      own != nullptr ? redis::CommandNames{own->rename_commands} : redis::CommandNames();
  redis::Pipeline commands = ask_for_persistence(names);
  if (server.check.repeats_save(now)) commands.add({"BGSAVE"});
  const bool asks_threshold = cluster::has_shard_replicas(pool.spec.consistency);
  if (asks_threshold) commands.add({names("CONFIG"), "GET", redis::kBusyThreshold});
  server.next_look = base::kNever;
  async_client_.set_timeout(server.connection, kPersistenceLookTimeout);
  async_client_.ask(
      server.connection, commands.bytes, commands.count(),
      [this, &server, asks_threshold, serial = backend.serial](const auto& replies) {
        const cluster::ClusterMap& map = topology_.map();
        notes_.erase(serial);
        busy_thresholds_.erase(serial);
        if (const auto found = map.backends.find(serial); found != map.backends.end()) {
          auto note = server.check.on_look(map, found->second, replies, common::monotonic_now());
          if (note) notes_[serial] = std::move(*note);
          if (asks_threshold) {
            const auto time_ms = server.check.on_busy_threshold(found->second, replies.back(),
                                                                common::monotonic_now());
            if (time_ms) busy_thresholds_[serial] = *time_ms;
          }
        }
        rest(server);
      });
}

void PersistenceWatch::rest(Server& server) {
  const base::Duration pause =
      base::paced(server.check.is_refused() ? kAfterRefusedLook : kBetweenPersistenceLooks,
                  servers_.size(), kTimePerPersistenceLook);
  server.next_look = common::monotonic_now() + pause;
  async_client_.set_timeout(server.connection, pause + kPersistenceLookTimeout);
}

void PersistenceWatch::propose(member::Membership& membership) {
  if (is_proposing_ || (notes_.empty() && busy_thresholds_.empty())) return;
  cluster::NotePersistence change;
  while (!notes_.empty() && change.servers.size() < kMaxPersistenceNotes)
    change.servers.push_back(std::move(notes_.extract(notes_.begin()).mapped()));
  while (!busy_thresholds_.empty() && change.busy_thresholds.size() < kMaxPersistenceNotes) {
    const auto entry = busy_thresholds_.extract(busy_thresholds_.begin());
    change.busy_thresholds.push_back({entry.key(), entry.mapped()});
  }
  is_proposing_ = true;
  membership.request(cluster::Change(change), [this, change, before = topology_.shared_map()](
                                                  const group::Outcome& outcome) {
    is_proposing_ = false;
    if (std::holds_alternative<group::Done>(outcome)) log_synced_logs(*before, change);
  });
}

}  // namespace quorate::control
