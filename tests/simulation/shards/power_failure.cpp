// A power failure of the whole site. Each server's file has the data of another moment, and the
// servers boot in any order. The promise of `all`: the shard goes on with the newest file, and a
// server that an operator has given up keeps its newer writes.
#include <algorithm>

#include "consensus/base/error.h"
#include "tests/simulation/shards/world.h"

namespace quorate::shard_simulation {
namespace {

constexpr Duration kLongestBoot = 3s;

}  // namespace

void World::fail_power() {
  const bool is_alone = !scheduler_.one_in(3);
  if (is_alone) await_calm();
  for (size_t i = 0; is_alone && i < 2 * server_count_; ++i) {
    site_.servers[scheduler_.below(server_count_)]->save();
    scheduler_.run_for(scheduler_.between({}, 150ms));
  }
  const cluster::Shard& shard = shard_in(site_.map);
  const bool may_wait_for_priority = std::ranges::count(site_.servers, 0U, &Server::priority) != 0;
  // After a restart a forged mark may look foreign, and a saved REPLICAOF replaces the data.
  const bool may_look_foreign = std::ranges::any_of(site_.servers, [this](const Server* one) {
    return one->stored_mark().is_forged || one->saved_mark().is_forged ||
           one->starts_as_replica_of_stranger() ||
           (one->saved_view() == 0 && one->saved_elements()[kForeignKeys] &&
            one != site_.servers.back());
  });
  if (!is_alone || may_wait_for_priority || may_look_foreign ||
      site_.mode() != cluster::Consistency::kAll || !shard.is_open() ||
      pool_in(site_.map).spec.is_becoming_none || shard.is_fencing ||
      !site_.oracle.has_guarantee()) {
    // Only the oracle judges these.
    for (Server* server : cut_power())
      start_at(*server, scheduler_.now() + scheduler_.between(1ms, kLongestBoot), true);
    return;
  }
  // Logs without a sequence number cannot be compared, so they are protected.
  const bool was_healthy =
      flaw() == nullptr && (shard.sequence_since != 0 || !site_.primary().appends());
  // An earlier power failure may have taken acknowledged writes, and a file may still have those.
  const Elements served = site_.primary().elements() & site_.oracle.acknowledged();
  std::vector<Server*> in_sync;
  for (size_t i = 0; i < server_count_; ++i) {
    Server* server = site_.servers[i];
    const cluster::Backend* backend = site_.backend_of(*server);
    if (backend != nullptr && shard.is_in_sync_set(backend->serial)) in_sync.push_back(server);
  }
  cut_power();

  Server* late = scheduler_.one_in(4) ? site_.servers[scheduler_.below(server_count_)] : nullptr;
  // `pool recover` needs another server that has had the shard's data.
  if (shard_in(site_.map).managed.size() < 2) late = nullptr;
  Elements durable;
  for (Server* server : in_sync) {
    if (server != late) durable |= site_.counted_in_file(*server) & served;
  }
  // Keys without a mark, and those that the shard has given up, are protected.
  std::vector<bool> is_protected;
  for (const Server* server : site_.servers) {
    is_protected.push_back(server->saved_elements().any() &&
                           (server->saved_view() == 0 || site_.has_given_up_file(*server)));
  }
  // Nothing orders the append-only files of a view in which the sequence number or the mark was
  // lost.
  uint32_t newest_view = 0;
  for (const Server* server : in_sync) {
    if (server != late) newest_view = std::max(newest_view, server->saved_view());
  }
  const auto is_uncounted = [&](const Server* one) {
    return (one->uncounted_view() != 0 && one->uncounted_view() >= newest_view) ||
           (std::ranges::count(in_sync, one) != 0 && one->has_log_without_mark());
  };
  const bool has_order = std::ranges::none_of(site_.servers, is_uncounted);
  for (size_t i = 0; i < server_count_; ++i) {
    Server* server = site_.servers[i];
    if (server != late)
      start_at(*server, scheduler_.now() + scheduler_.between({}, kLongestBoot), true);
  }
  scheduler_.run_for(kLongestBoot + 1500ms);
  if (late != nullptr) give_up_missing();
  if (!await_primary(2s)) return scheduler_.violate("after a power failure no server is primary");
  // Without an order, or if the newest file lacks a skipped command, the others keep their keys.
  for (const Server* server : in_sync) {
    if (!has_order || site_.primary().has_diverged()) durable &= ~server->elements();
  }
  if (!includes(site_.primary().elements(), durable))
    return scheduler_.violate("after a power failure an older file has won");
  if (late == nullptr) {
    // A release that was installed takes effect now, and a server with an older one cannot join.
    const bool can_join =
        !site_.primary().has_diverged() && std::ranges::all_of(in_sync, [&](const Server* one) {
          // The two oldest rollbacks may just have been merged, with the views between them.
          const auto& rollbacks = shard_in(site_.map).rollbacks;
          const bool is_merged = rollbacks.size() == cluster::kRollbacksKept &&
                                 one->view() > rollbacks[0].to_view &&
                                 one->view() <= rollbacks[0].from_view;
          return one->release() >= site_.primary().release() && !is_protected[one->number()] &&
                 !is_merged;
        });
    for (Duration left = 30s; was_healthy && can_join && has_order && flaw() != nullptr;
         left -= 50ms) {
      if (left <= 0s) return scheduler_.violate("an older file keeps a server from joining");
      scheduler_.run_for(50ms);
    }
    return;
  }
  const Elements only_there = site_.counted_in_file(*late) & served & ~site_.primary().elements();
  late->start(true);
  scheduler_.run_for(1500ms);
  if (!includes(late->elements(), only_there))
    scheduler_.violate("a server that was given up has lost writes that only it had");
}

std::vector<Server*> World::cut_power() {
  scheduler_.say("the site loses power");
  leaders_.back().stop();
  for (Proxy& proxy : proxies_) proxy.freeze(scheduler_.now() + 50ms);
  std::vector<Server*> stopped;
  for (size_t i = 0; i < server_count_; ++i) {
    Server& server = *site_.servers[i];
    if (server.process() != 0) stopped.push_back(&server);
    scheduler_.one_in(2) ? server.lose_power() : server.kill();
  }
  scheduler_.run_for(50ms);
  for (Proxy& proxy : proxies_) proxy.restart();
  elect();
  leaders_.back().freeze(scheduler_.now() + scheduler_.between({}, kLongestBoot));
  return stopped;
}

void World::give_up_missing() {
  cluster::Shard next = shard_in(site_.map);
  for (const auto& [serial, backend] : site_.map->backends) {
    const std::string words = leaders_.back().report_of(serial).join_refusal;
    if (base::tells_of(words, base::ErrorKind::kIsWaitedFor)) next.given_up.push_back(serial);
  }
  if (!next.given_up.empty()) site_.commit(cluster::SetShard{pool_in(site_.map).serial, next});
}

bool World::await_primary(Duration longest) {
  for (; longest > 0s; longest -= 50ms) {
    const Server& primary = site_.primary();
    if (primary.process() != 0 && primary.run_id() == shard_in(site_.map).primary.run_id)
      return true;
    scheduler_.run_for(50ms);
  }
  return false;
}

}  // namespace quorate::shard_simulation
