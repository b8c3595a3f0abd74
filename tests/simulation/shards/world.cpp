#include "tests/simulation/shards/world.h"

#include <algorithm>

#include "consensus/cluster/changes/adoption.h"

namespace quorate::shard_simulation {
namespace {

using cluster::BackendState;
using cluster::Consistency;

constexpr Duration kBetweenProbes = 200ms;
/// Enough for several failed joins with their pauses.
constexpr Duration kLongestRepair = 200s;
constexpr size_t kElementsForProofs = 40;

}  // namespace

World::World(Scheduler& scheduler, const Mix& mix, cluster::ClusterVersion cluster_version)
    : scheduler_(scheduler),
      mix_(mix),
      server_count_(mix.min_servers + scheduler.below(mix.max_servers - mix.min_servers + 1)),
      site_(scheduler, server_count_, cluster_version),
      health_(server_count_) {
  site_.listeners = {
      .published =
          [this](Server& server, const Entry& entry) {
            proxies_[entry.proxy].on_published(server, entry.message);
          },
      .died =
          [this](Server& server) {
            for (Proxy& proxy : proxies_) proxy.on_died(server);
            written_outside_.erase(&server);
            // Nothing would show that this file lacks a command.
            if (server.is_file_diverged() && !site_.is_known_as_diverged(server))
              server.lose_file();
            site_.review();
          },
      .empties = [this](Server& server, const Server& source) { on_emptying(server, source); },
      .took_write = [this](Server& server, size_t element) { site_.note_written(server, element); },
      .skipped = [this](Server&) { site_.review(); },
      .killed_clients =
          [this](Server&) { std::ranges::for_each(proxies_, &Proxy::on_killed_clients); }};
  site_.on_commit = [this] {
    if (site_.mode() == Consistency::kNone) written_outside_.clear();
    for (Leader& leader : leaders_) leader.on_commit();
    for (Proxy& proxy : proxies_) proxy.on_commit();
    if (tampering_client_) tampering_client_->on_commit();
  };
  set_up_servers();
  spec_.name = "p";
  spec_.bounded_loss = scheduler.one_in(4);
  // Half of these pools keep the default.
  const bool has_choice = server_count_ > 2 || mix.has(Fault::kOutliveReplicas);
  if (cluster_version >= 4 && has_choice && scheduler.one_in(2))
    spec_.min_copies = static_cast<uint32_t>(1 + scheduler.below(server_count_));
  define_pool(Consistency::kAll);
  if (mix.has(Fault::kBreakReplicas) || mix.has(Fault::kKeepBreakingReplicas) ||
      mix.has(Fault::kForgeMark) || mix.has(Fault::kOutliveSnapshot)) {
    tampering_client_.emplace(site_);
  }
  for (size_t i = 0; i < 3; ++i) proxies_.emplace_back(site_, i);
  elect();
}

std::string World::setting() const {
  std::string text = std::string(mix_.name) + ", " + std::to_string(server_count_) + " servers";
  for (const Fault fault : struck_) text.append(", ").append(to_string(fault));
  return text;
}

void World::set_up_servers() {
  const bool appends = mix_.always_appends || scheduler_.one_in(3);
  for (Server* server : site_.servers) {
    // Each draw is a statement, because compilers evaluate arguments in different orders.
    const bool is_full = scheduler_.one_in(4);
    const bool serves_stale = !scheduler_.one_in(4);
    const bool is_read_only = !scheduler_.one_in(4);
    server->set_up(appends, is_full, serves_stale, is_read_only);
  }
  // The file may list an empty server first.
  needs_calm_start_ = scheduler_.one_in(16);
  site_.servers[needs_calm_start_ ? 1 : 0]->add(kOriginalKeys);
  site_.servers.back()->add(kForeignKeys);
  if (needs_calm_start_) {
    if (scheduler_.one_in(2)) site_.servers[1]->set_mark({7, 5, Whose::kLostCluster});
  } else if (scheduler_.one_in(16)) {
    site_.servers[1]->add(kForeignKeys);
    site_.oracle.protect(site_.servers[1]);
  } else if (scheduler_.one_in(8)) {
    // The first two servers have been a primary and its replica, perhaps in another group.
    const size_t source = scheduler_.below(2);
    site_.servers[source]->add(kOriginalKeys);
    needs_calm_start_ = scheduler_.one_in(2);
    if (needs_calm_start_) site_.servers[source]->set_mark({7, 5, Whose::kLostCluster});
    site_.servers[1 - source]->replicate(site_.servers[source]);
    scheduler_.run_for(200ms);
  }
  const bool demands_replica = scheduler_.one_in(8);
  for (Server* server : site_.servers) {
    if (demands_replica) server->demand_replica();
    own_limits_.push_back(server->limits());
  }
}

void World::define_pool(Consistency mode) {
  cluster::DefinePool change{spec_};
  change.spec.consistency = mode;
  change.spec.bounded_loss = spec_.bounded_loss && mode == Consistency::kAsync;
  // A leader proposes this only for a healthy shard, but any fault may come before the commit.
  if (mode == Consistency::kNone && site_.mode() != mode && shard_in(site_.map).is_open()) {
    if (site_.map->cluster_version < 4) return;
    change.spec.consistency = site_.mode();
    change.spec.is_becoming_none = true;
  }
  for (size_t i = 0; i < server_count_; ++i) {
    if (!site_.map->pools.empty() && site_.backend_of(*site_.servers[i]) == nullptr) continue;
    change.backends.push_back(Site::spec_of(*site_.servers[i]));
  }
  if (!site_.commit(change)) scheduler_.violate("the pool cannot be defined");
}

void World::on_emptying(const Server& server, const Server& source) {
  if (site_.map->pools.empty()) return;
  // The cluster cannot guard a server that an operator has made a replica.
  if (!server.poll().settings.is_ours || &source == site_.servers.back()) return site_.review();
  if (tampering_client_) tampering_client_->on_emptying(server);
  if ((server.elements() & of_lost_majority_ & ~source.elements()).any())
    scheduler_.violate("a join has deleted writes that a forced recovery has missed");
  if (const auto outside = written_outside_.extract(&server);
      outside && server.elements()[outside.mapped()] && !source.elements()[outside.mapped()]) {
    scheduler_.violate("a join has deleted a write from outside the shard");
  }
  // A join gives the server's data up. It goes on if an operator replaces the source's data, or
  // has saved the password there before a restart.
  const cluster::Backend* backend = site_.backend_of(server);
  const bool is_in_sync = backend != nullptr && &server != &site_.primary() &&
                          shard_in(site_.map).is_in_sync_set(backend->serial);
  const bool is_replaced = source.is_spoiled() || source.elements()[kForeignKeys];
  if ((source.has_password_from_file() || is_replaced) && !is_in_sync)
    site_.oracle.forget_original();
  site_.oracle.judge_emptying(server, source);
  site_.review();
}

void World::elect() { leaders_.emplace_back(site_, leaders_.size()); }

void World::check_health() {
  scheduler_.after(kBetweenProbes, [this] { check_health(); });
  for (size_t i = 0; i < server_count_; ++i) {
    const Server& server = *site_.servers[i];
    Health& health = health_[i];
    const bool answers = server.process() != 0 &&
                         std::max(server.reads_at(), health.suspected_until) <= scheduler_.now();
    health.failures = answers ? 0 : health.failures + 1;
    const cluster::Backend* backend = site_.backend_of(server);
    if (backend == nullptr) continue;
    const bool waits =
        backend->state == BackendState::kEjected || backend->state == BackendState::kJoining;
    const std::vector agreeing_voters{cluster::MemberId{1}};
    if (answers && !waits && backend->run_id != server.run_id()) {
      site_.commit(cluster::NoteIdentity{backend->serial, backend->run_id, server.run_id()});
    } else if (answers && waits) {
      site_.commit(
          cluster::ReadyBackend{backend->serial, cluster::Cause::kEvidence, agreeing_voters});
    } else if (health.failures >= 2 && !waits) {
      site_.commit(cluster::EjectBackend{backend->serial, cluster::Cause::kEvidence, false,
                                         agreeing_voters});
    }
  }
  const Map map = site_.map;
  for (const cluster::Loss& loss : pool_in(map).losses.records) {
    if (loss.findings.is_final()) continue;
    Server& former = site_.server_at(loss.former_address);
    // The read-back waits until the leader has stopped the writes.
    if (former.run_id() == loss.former.run_id && &former != &site_.primary() &&
        !former.is_replica() && shard_in(map).find_managed(loss.former.backend) != nullptr &&
        former.process() != 0 && !former.refuses_writes())
      continue;
    site_.commit(cluster::NoteLoss{
        pool_in(map).serial, loss.number, {.stage = cluster::LossStage::kEstimated}});
  }
}

void World::send_command() {
  if (!has_clients_) return;
  scheduler_.after(scheduler_.between(1ms, 90ms), [this] { send_command(); });
  begin_command(proxies_[scheduler_.below(proxies_.size())]);
}

void World::begin_command(Proxy& proxy) {
  const bool writes =
      !scheduler_.one_in(3) && next_element_ + kElementsForProofs < Elements().size();
  proxy.begin(writes ? std::optional(next_element_++) : std::nullopt);
}

void World::run() {
  check_health();
  send_command();
  if (mix_.is_one_at_a_time || needs_calm_start_ || !scheduler_.one_in(4)) repair();
  const Duration pause = scheduler_.one_in(2) ? 150ms : 600ms;
  const size_t faults = mix_.is_one_at_a_time ? 2 : 4 + scheduler_.below(10);
  for (size_t i = 0; i < faults; ++i) {
    // A third of the faults follow closely on the last one, or on what the leader makes of it.
    scheduler_.run_for(scheduler_.between({}, scheduler_.one_in(3) ? 20ms : pause));
    if (scheduler_.one_in(2)) {  // the fault finds commands in flight
      for (Proxy& proxy : proxies_) begin_command(proxy);
      scheduler_.run_for(scheduler_.between({}, 1500us));
    }
    strike(mix_.faults[scheduler_.below(mix_.faults.size())]);
    if (!mix_.is_one_at_a_time) continue;
    repair();
    if (!site_.oracle.has_guarantee()) scheduler_.violate("one fault has left no complete copy");
  }
  await_calm();
  scheduler_.run_for(100ms);
  has_clients_ = false;
  if (site_.mode() == Consistency::kNone) scheduler_.count(kEndedWithoutCopies);
  repair();
  prove_service();
  if (tampering_client_ && site_.mode() != Consistency::kNone && scheduler_.violation().empty())
    prove_surrender();
}

void World::await_calm() {
  // The end of one fault may begin another.
  do {
    scheduler_.run_until(std::max(faults_end_, scheduler_.now()));
  } while (scheduler_.now() < faults_end_);
}

void World::repeat_operators_changes() {
  for (size_t i = 0; i < server_count_; ++i) {
    const cluster::Backend* backend = site_.backend_of(*site_.servers[i]);
    if (backend == nullptr) {
      site_.commit(
          cluster::AddBackend{pool_in(site_.map).serial, Site::spec_of(*site_.servers[i])});
    } else if (backend->state == BackendState::kDraining) {
      site_.commit(cluster::ReadyBackend{backend->serial, cluster::Cause::kOperator});
    }
  }
}

void World::repair() {
  await_calm();
  if (scheduler_.counts()[kRecoveries] != 0) repeat_operators_changes();
  const Instant deadline = scheduler_.now() + kLongestRepair;
  while (scheduler_.violation().empty()) {
    scheduler_.run_for(50ms);
    const char* found = flaw();
    if (found == nullptr) return;
    if (scheduler_.now() >= deadline) {
      for (const auto& [serial, backend] : site_.map->backends) {
        scheduler_.say("server %s %s", backend.spec.address.c_str(),
                       leaders_.back().report_of(serial).join_refusal.c_str());
      }
      return scheduler_.violate(std::string("after the calm ") + found);
    }
    act_on_join_refusals();
    // A protected server is not released, so the operator goes back, as the status advises.
    const cluster::Shard& shard = shard_in(site_.map);
    if (pool_in(site_.map).spec.is_becoming_none &&
        (!shard.rollbacks.empty() || shard.recovery.generation != 0) &&
        deadline - scheduler_.now() < kLongestRepair - 10s) {
      define_pool(site_.mode());
    }
  }
}

/// Does what the leader's reports ask of an operator.
void World::act_on_join_refusals(bool may_empty) {
  for (size_t i = 0; i < server_count_; ++i) {
    Server& server = *site_.servers[i];
    const cluster::Backend* backend = site_.backend_of(server);
    if (backend == nullptr || server.process() == 0) continue;
    const failover::ServerReport report = leaders_.back().report_of(backend->serial);
    const auto says = [&](const char* words) {
      return report.join_refusal.find(words) != std::string::npos;
    };
    // An operator's own replica may have copied a neighbour's data, which nobody adopts.
    if (says("pool adopt") && report.foreign.origin.part == shard_in(site_.map).name)
      return adopt_servers();
    if (says("replica-priority")) server.set_priority(100);
    if (says("delete its key") && server.stored_mark().is_forged &&
        (server.has_started_with_forgery() || shard_in(site_.map).has_pending_rollback() ||
         shard_in(site_.map).primary.run_id.empty() ||
         !shard_in(site_.map).is_in_sync_set(backend->serial))) {
      server.replicate(nullptr);
      server.evict_view();
    }
    // The shard's own server has copied a neighbour. An empty server takes its place.
    if (says("use another server") && server.is_neighbour() && !server.has_started_as_neighbour() &&
        !server.is_replica()) {
      server.allow_writes();
      server.flush_all();
    }
    if (says("replica of") && says("send it REPLICAOF NO ONE")) server.replicate(nullptr);
    if (&server == &site_.primary() || shard_in(site_.map).find_replica(backend->serial)) continue;
    if (says("the primary's release") && server.release() < site_.primary().release()) {
      server.install(site_.primary().release());
      restart(server);
    }
    if (says("use another server") && !says("delete its key") && server.stored_mark().is_forged) {
      server.allow_writes();
      server.flush_all();
    }
    if (may_empty && (says("FLUSHALL") || says("its primary has none")) &&
        server.elements().any()) {
      scheduler_.say("an operator empties server %zu, which %s", i, report.join_refusal.c_str());
      scheduler_.count(kFlushedByOperator);
      if (i == 1) site_.oracle.protect(nullptr);
      // The status has reported these writes of a cut-off proxy, and the server has kept them.
      if (says("outside its shard")) site_.oracle.note_given_up(server);
      if ((says("min-replicas-to-write") || says("its primary has none")) &&
          !shard_in(site_.map).find_managed(backend->serial))
        server.allow_writes();
      server.flush_all();
    }
  }
}

void World::adopt_servers() {
  const cluster::PoolSerial pool = pool_in(site_.map).serial;
  for (size_t i = 0; i < server_count_; ++i) {
    const cluster::BackendSerial backend = site_.backend_of(*site_.servers[i])->serial;
    site_.commit(
        cluster::NoteJoinRefusal{backend, {.foreign = leaders_.back().report_of(backend).foreign}});
  }
  if (site_.commit(cluster::AdoptServers{pool, foreign_servers(*site_.map, pool)})) {
    scheduler_.count(kAdoptions);
  }
}

const char* World::flaw() {
  const cluster::Shard& shard = shard_in(site_.map);
  const Server& primary = site_.primary();
  if (pool_in(site_.map).spec.is_becoming_none) return "the pool has not become none";
  if (site_.mode() == Consistency::kNone) {
    if (!shard.primary.run_id.empty() && primary.run_id() != shard.primary.run_id)
      return "the map names a process that has ended";
    if (!shard.replicas.empty()) return "a pool without copies has replicas";
  } else if (primary.run_id() != shard.primary.run_id || primary.is_replica() ||
             primary.view() != shard.view) {
    return "no server is primary";
  } else if (shard.is_fencing || primary.mark()->fence != shard.fence ||
             std::ranges::count(shard.managed, 0U, &cluster::ManagedServer::fence) !=
                 std::ssize(shard.managed)) {
    return "a fence is not complete";
  }
  if (shard.failover_target != cluster::BackendSerial{}) return "a switchover has not ended";
  if (shard.mark_key && site_.mode() != Consistency::kNone && !primary.poll().settings.is_locked)
    return "a REPLICAOF could replace the primary's data";
  if (primary.writes_at() > scheduler_.now()) return "the primary holds writes back";
  for (size_t i = 0; i < server_count_; ++i) {
    if (const char* found = flaw_of(*site_.servers[i])) return found;
  }
  return tampering_client_ ? tampering_client_->flaw() : nullptr;
}

bool World::has_own_settings(const Server& server) const {
  return server.limits() == own_limits_[server.number()] && !server.poll().settings.is_ours;
}

const char* World::flaw_of(const Server& server) {
  const cluster::Backend* backend = site_.backend_of(server);
  if (backend == nullptr || backend->state != BackendState::kUp) return "a server is not up";
  if (server.diskless_load() == failover::kSafeDisklessLoad && !site_.may_keep_settings)
    return "a server has not got its own repl-diskless-load back";
  const failover::ServerState seen = server.poll();
  if (site_.mode() == Consistency::kNone) {
    if (shard_in(site_.map).find_managed(backend->serial) == nullptr) {
      return has_own_settings(server) || site_.may_keep_settings
                 ? nullptr
                 : "a server has kept the group's settings";
    }
    if (&server == &site_.primary()) return "the primary is not released";
    const auto covers = [&](const cluster::Rollback& one) {
      if (server.view() == one.to_view) return server.appends() && seen.keys > one.keys;
      return server.view() > one.to_view && server.view() <= one.from_view;
    };
    const bool is_protected =
        shard_in(site_.map).find_managed(backend->serial)->protected_above !=
            cluster::ManagedServer::kNotProtected ||
        (server.view() != 0 && server.view() <= shard_in(site_.map).recovery.last_view) ||
        std::ranges::any_of(shard_in(site_.map).rollbacks, covers);
    return is_protected && !seen.settings.is_ours ? nullptr : "a server is not released";
  }
  if (&server == &site_.primary()) {
    const cluster::ManagedServer* known = shard_in(site_.map).find_managed(backend->serial);
    const cluster::ServerLimits& own =
        site_.may_keep_settings && known != nullptr ? known->own : own_limits_[server.number()];
    const uint32_t wanted = pool_in(site_.map).spec.bounded_loss ? 1 : own.min_replicas;
    return server.limits().min_replicas == wanted ? nullptr : "min-replicas-to-write is wrong";
  }
  const cluster::ShardReplica* replica = shard_in(site_.map).find_replica(backend->serial);
  const bool counts = replica != nullptr && replica->stage == cluster::ReplicaStage::kInSync &&
                      replica->server.run_id == server.run_id();
  return counts && seen.is_linked && seen.replid == site_.primary().poll().replid
             ? nullptr
             : "a server is not in sync";
}

void World::prove_service() {
  site_.oracle.judge_primary(site_.primary());
  // Without copies an operator's REPLICAOF stands.
  if (site_.mode() == Consistency::kNone) return;
  const Instant began = scheduler_.now();
  for (Proxy& proxy : proxies_) {
    for (size_t tries = 0; proxy.last_written() < began && scheduler_.violation().empty();
         ++tries) {
      if (tries == 10) return scheduler_.violate("after the calm a proxy cannot write");
      if (tries > 0) {
        scheduler_.run_for(300ms);
        repair();
      }
      proxy.begin(next_element_++);
      scheduler_.run_for(20ms);
    }
  }
  site_.oracle.judge_primary(site_.primary());
  site_.oracle.judge_acknowledged(site_.primary());
  for (size_t i = 0; i < server_count_; ++i) {
    const Server& server = *site_.servers[i];
    if (server.has_diverged() && !site_.primary().has_diverged()) {
      scheduler_.violate("a replica is in sync, and lacks a command that it has skipped");
    }
  }
}

/// A true mark of others must stay, although the servers' processes and data are unchanged.
void World::prove_surrender() {
  const bool is_newer_generation = scheduler_.one_in(2);
  Server& primary = site_.primary();
  const Mark mark = tampering_client_->take_over(is_newer_generation);
  // The replicas have no claim of the others, so only the MAC then shows that their mark is true.
  if (is_newer_generation && scheduler_.one_in(2)) {
    leaders_.back().cut(primary, scheduler_.now() + 3s);
    scheduler_.run_for(100ms);
    strike_server(Fault::kEjectPrimary, primary, scheduler_.now() + 3s);
  }
  scheduler_.run_for(1500ms);
  for (size_t i = 0; i < server_count_; ++i) {
    const Server& server = *site_.servers[i];
    if (server.stored_mark() != mark || server.is_replica() == (&server == &primary))
      scheduler_.violate("the cluster fights over a server that others have taken");
  }
}

}  // namespace quorate::shard_simulation
