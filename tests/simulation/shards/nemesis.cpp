// The faults of a world. Each fault ends by itself, at the latest at World::faults_end_.
#include <algorithm>
#include <memory>
#include <utility>

#include "tests/simulation/shards/world.h"

namespace quorate::shard_simulation {

Duration World::fault_length() {
  return scheduler_.one_in(2) ? scheduler_.between(1ms, 400ms) : scheduler_.between(400ms, 2s);
}

void World::strike(Fault fault) {
  if (!scheduler_.violation().empty()) return;
  struck_.push_back(fault);
  const Instant until = scheduler_.now() + fault_length();
  faults_end_ = std::max(faults_end_, until);
  const bool is_at_primary = fault == Fault::kKillPrimary || fault == Fault::kEjectPrimary ||
                             fault == Fault::kEvictView ||
                             (fault == Fault::kDrain && !scheduler_.one_in(4));
  Server& server =
      is_at_primary ? site_.primary() : *site_.servers[scheduler_.below(server_count_)];
  const size_t number = scheduler_.below(proxies_.size());
  Proxy& proxy = proxies_[number];
  scheduler_.say("FAULT %s, server %zu or proxy %zu, for %lld ms", to_string(fault),
                 server.number(), number, static_cast<long long>((until - scheduler_.now()) / 1ms));
  switch (fault) {
    case Fault::kDrain: return drain(server, until, false);
    case Fault::kReplace: return drain(server, until, true);
    case Fault::kChangeMode:
      return define_pool(static_cast<cluster::Consistency>(scheduler_.below(3)));
    case Fault::kKillLeader:
    case Fault::kDeposeLeader:
    case Fault::kFreezeLeader:
    case Fault::kCutLeader: return strike_leader(fault, server, until);
    case Fault::kDeafenProxy: {
      const Instant end = until + fault_length();
      faults_end_ = std::max(faults_end_, end);
      return proxy.deafen(end);
    }
    case Fault::kFreezeProxy: proxy.deafen(until); return proxy.freeze(until);
    case Fault::kLoseLink: return proxy.lose_link();
    case Fault::kLoseFeeds: return proxy.lose_feeds();
    case Fault::kDelayRequests:
      faults_end_ = std::max(faults_end_, until + 1s);
      proxy.delay_requests(until + 1s);
      return begin_command(proxy);
    case Fault::kDeadlyRequest: return send_deadly_request(proxy);
    case Fault::kHideResync: return hide_resync(server, proxy);
    case Fault::kNameLaggingPrimary:
      server.cut(scheduler_.now() + 20ms);
      leaders_.back().freeze(scheduler_.now() + 40ms);
      begin_command(proxy);
      return give_up_primary(server);
    case Fault::kDenyClientList:
      faults_end_ = std::max(faults_end_, until + 3s);
      for (Server* one : site_.servers) one->deny_client_list(until + 3s);
      return;
    case Fault::kCutLinkOfJoiner: return ambush_joiner(server);
    case Fault::kOutliveReplicas: return outlive_replicas();
    case Fault::kKillUnseen: return kill_unseen(server);
    case Fault::kKillFailoverTarget: return kill_failover_target();
    case Fault::kGiveUpPrimary: return give_up_primary(server);
    case Fault::kPowerFailure: return fail_power();
    case Fault::kLoseMajority: return lose_majority();
    case Fault::kRecover: return recover();
    case Fault::kSwapWithNeighbour: return swap_addresses(server, nullptr, until);
    case Fault::kSwapInShard: return swap_addresses(server, &site_.primary(), until);
    case Fault::kCutOffProxy: {
      const Instant end = until + scheduler_.between(2s, 6s);
      faults_end_ = std::max(faults_end_, end);
      return proxy.deafen(end);
    }
    case Fault::kLongDrain: return drain_for_long();
    case Fault::kStrengthen: return strengthen();
    case Fault::kMissFence: return miss_fence(proxy);
    case Fault::kBreakReplicas: return tampering_client_->break_replicas();
    case Fault::kKeepBreakingReplicas: return tampering_client_->keep_breaking_replicas();
    case Fault::kForgeMark: return tampering_client_->forge_mark();
    case Fault::kOutliveSnapshot: return tampering_client_->outlive_snapshot();
    default: return strike_server(fault, server, until);
  }
}

void World::strike_server(Fault fault, Server& server, Instant until) {
  if (server.process() == 0) return;
  switch (fault) {
    case Fault::kKill:
    case Fault::kKillPrimary:
      if (server.is_neighbour()) return;
      server.kill();
      scheduler_.at(until,
                    [this, &server] { start_at(server, scheduler_.now(), scheduler_.one_in(2)); });
      if (mix_.is_one_at_a_time && &server == &site_.primary()) time_failover();
      return;
    case Fault::kUpgrade: server.install(808); return strike_server(Fault::kKill, server, until);
    case Fault::kSkipCommands: return server.skip_commands(until);
    case Fault::kForbidPromotion:
      // A promotion that has begun is finished.
      if (!server.is_replica() || site_.primary().process() == 0 ||
          leaders_.back().frozen_until() > scheduler_.now() ||
          health_[site_.primary().number()].failures != 0 ||
          site_.backend_of(site_.primary())->state != cluster::BackendState::kUp ||
          site_.primary().run_id() != shard_in(site_.map).primary.run_id ||
          site_.primary().is_replica() ||
          shard_in(site_.map).failover_target != cluster::BackendSerial{}) {
        return;
      }
      server.set_priority(0);
      return scheduler_.run_for(250ms);
    case Fault::kFreeze: return server.freeze(until);
    case Fault::kCutLink: return server.cut(until);
    case Fault::kBreakLink: return server.break_link();
    case Fault::kEjectPrimary:
      if (site_.backend_of(server) == nullptr) return;
      health_[server.number()] = {2, until};
      site_.commit(cluster::EjectBackend{site_.backend_of(server)->serial,
                                         cluster::Cause::kEvidence,
                                         false,
                                         {cluster::MemberId{1}}});
      return;
    case Fault::kEvictView:
      if (!server.is_neighbour()) server.evict_view();
      return;
    case Fault::kFillDisk: return server.fill_disk(until);
    case Fault::kSave: return server.save();
    case Fault::kRewriteConfig:
      // The operator has made the group's settings the server's own.
      site_.may_keep_settings = true;
      return server.rewrite_config();
    case Fault::kLoadUsers: return server.load_users();
    case Fault::kReplicaOfNoOne: site_.cases.on_detaching(server); return server.replicate(nullptr);
    case Fault::kReplicaOfStranger:
      // A plain REPLICAOF. The other half of the operators first remove the cluster's login.
      if (server.poll().settings.is_ours && scheduler_.one_in(2))
        return server.replicate(site_.servers.back(), /*keeps_login=*/true);
      // A replica that is detached twice cannot show any more where its data is from.
      if (!server.is_replica() &&
          (&server != &site_.primary() || shard_in(site_.map).has_pending_rollback()))
        server.spoil();
      site_.review();
      return server.replicate(site_.servers.back());
    default: ASSERT(false);
  }
}

void World::strike_leader(Fault fault, const Server& server, Instant until) {
  Leader& leader = leaders_.back();
  if (fault == Fault::kFreezeLeader) return leader.freeze(until);
  if (fault == Fault::kCutLeader) return leader.cut(server, until);
  leader.depose();
  if (fault == Fault::kKillLeader) leader.stop();
  if (scheduler_.one_in(2)) leader.freeze(scheduler_.now() + (until - scheduler_.now()) * 3 / 4);
  scheduler_.at(until, [&leader] { leader.stop(); });
  elect();
  leaders_.back().freeze(scheduler_.now() + scheduler_.between({}, 300ms));
}

void World::drain(const Server& server, Instant until, bool replaces) {
  const cluster::Backend* backend = site_.backend_of(server);
  if (backend == nullptr) return;
  const cluster::BackendSerial serial = backend->serial;
  const bool is_primary = &server == &site_.primary();
  if (!site_.commit(cluster::DrainBackend{serial, /*force=*/true})) return;
  if (mix_.is_one_at_a_time && is_primary) {
    scheduler_.run_for(500ms);
    if (&server == &site_.primary()) scheduler_.violate("a drain has not changed the primary");
    if (!pool_in(site_.map).losses.records.empty() &&
        pool_in(site_.map).losses.records.back().view == shard_in(site_.map).since) {
      scheduler_.violate("a drain has ended as a failover");
    }
  }
  scheduler_.at(until, [=, this, &server] {
    if (!replaces || !site_.commit(cluster::RemoveBackend{serial})) {
      site_.commit(cluster::ReadyBackend{serial, cluster::Cause::kOperator});
      return;
    }
    if (site_.map->cluster_version < 4) written_outside_.erase(&server);
    const Instant back = scheduler_.now() + fault_length();
    faults_end_ = std::max(faults_end_, back);
    scheduler_.at(back, [this, &server] {
      // A server that was not released in time returns with the group's settings as its own.
      site_.may_keep_settings = site_.may_keep_settings || !has_own_settings(server);
      site_.commit(cluster::AddBackend{pool_in(site_.map).serial, Site::spec_of(server)});
    });
  });
}

void World::ambush_joiner(Server& server) {
  if (&server == &site_.primary() || site_.backend_of(server) == nullptr) return;
  const cluster::BackendSerial backend = site_.backend_of(server)->serial;
  const auto stage = static_cast<cluster::ReplicaStage>(scheduler_.below(3));
  server.break_link();

  // The proxy that falls asleep knows the shard without the replica.
  bool was_dropped = false;
  for (Duration waited{}; waited < 500ms; waited += 1ms) {
    scheduler_.run_for(1ms);
    const cluster::ShardReplica* replica = shard_in(site_.map).find_replica(backend);
    if (replica == nullptr) continue;
    if (replica->stage == cluster::ReplicaStage::kJoining && !std::exchange(was_dropped, true))
      strike(Fault::kDeafenProxy);
    if (was_dropped && replica->stage == stage) break;
  }
  strike_server(Fault::kCutLink, server, scheduler_.now() + 500ms);
  for (Proxy& proxy : proxies_) begin_command(proxy);
  scheduler_.run_for(scheduler_.between({}, 50ms));
  strike(Fault::kEjectPrimary);
}

void World::send_deadly_request(Proxy& proxy) {
  const bool writes = scheduler_.one_in(2) && next_element_ < Elements().size() / 2;
  const auto kills = std::make_shared<size_t>(0);
  proxy.begin_deadly(writes ? std::optional(next_element_++) : std::nullopt,
                     [this, kills](Server& server) {
                       if (++*kills > 1) scheduler_.violate("one request has killed two servers");
                       const Instant until = scheduler_.now() + 500ms + fault_length();
                       faults_end_ = std::max(faults_end_, until);
                       strike_server(Fault::kKill, server, until);
                     });
  scheduler_.run_for(scheduler_.between({}, 1s));
}

void World::hide_resync(Server& server, Proxy& proxy) {
  if (&server == &site_.primary()) return;
  proxy.deafen(scheduler_.now() + 600ms);
  server.replicate(nullptr);
  begin_command(proxy);
  scheduler_.run_for(5ms);
  proxy.delay_requests(scheduler_.now() + 700ms);  // no later round releases the reply
  faults_end_ = std::max(faults_end_, scheduler_.now() + 700ms);
  scheduler_.run_for(620ms);
  strike(Fault::kEjectPrimary);
}

void World::kill_unseen(Server& server) {
  strike_server(Fault::kSave, server, scheduler_.now());
  scheduler_.run_for(200ms);
  faults_end_ = std::max(faults_end_, scheduler_.now() + 1s);
  strike_server(Fault::kFreeze, site_.primary(), scheduler_.now() + 1s);
  strike_server(Fault::kKill, server, scheduler_.now() + 100ms);
}

void World::outlive_replicas() {
  // Only a shard that was healthy must fail over. In half of the cases, other faults still last.
  const bool is_calm = scheduler_.one_in(2);
  if (is_calm) repair();
  const cluster::Shard before = shard_in(site_.map);
  const auto earlier_losses = pool_in(site_.map).losses.count;  // another mode may have had some
  faults_end_ = std::max(faults_end_, scheduler_.now() + 4s);
  for (size_t i = 0; i < server_count_; ++i) {
    if (site_.servers[i] != &site_.primary()) site_.servers[i]->cut(scheduler_.now() + 3s);
  }
  scheduler_.run_for(2s);
  strike_server(Fault::kKillPrimary, site_.primary(), scheduler_.now() + 1500ms);
  if (!is_calm || before.min_copies < 2 ||
      std::ranges::count(site_.servers, 0U, &Server::priority) != 0)
    return;
  scheduler_.run_for(1200ms);
  if (shard_in(site_.map).since == before.since)
    scheduler_.violate("a shard waits for its primary, although a replica has all writes");
  if (pool_in(site_.map).losses.count > earlier_losses &&
      pool_in(site_.map).losses.records.back().findings.stage != cluster::LossStage::kHarmless)
    scheduler_.violate("trouble on one host is recorded as a loss");
}

void World::kill_failover_target() {
  Server& primary = site_.primary();
  const cluster::BackendSerial serial = site_.backend_of(primary)->serial;
  if (!site_.commit(cluster::DrainBackend{serial, /*force=*/true})) return;
  for (Duration waited{}; waited < 1s && !primary.is_replica(); waited += 100us)
    scheduler_.run_for(100us);
  if (primary.poll().is_switching_over &&
      shard_in(site_.map).failover_target != cluster::BackendSerial{}) {
    faults_end_ = std::max(faults_end_, scheduler_.now() + 5s);
    strike_server(Fault::kKill, site_.server_of(site_.map, shard_in(site_.map).failover_target),
                  faults_end_);
    for (Duration left = 4s; site_.primary().is_replica(); left -= 10ms) {
      if (left <= 0s) return scheduler_.violate("a shard waits for a failover target that is dead");
      scheduler_.run_for(10ms);
    }
  }
  site_.commit(cluster::ReadyBackend{serial, cluster::Cause::kOperator});
}

void World::give_up_primary(const Server& successor) {
  const cluster::Backend* backend = site_.backend_of(successor);
  cluster::Shard next = shard_in(site_.map);
  if (backend == nullptr || &successor == &site_.primary() || !next.is_open()) return;
  next.primary = {backend->serial};
  next.replicas.clear();
  next.failover_target = {};
  next.since = ++next.view;
  site_.commit(cluster::SetShard{pool_in(site_.map).serial, next});
}

void World::restart(Server& server) {
  server.save();
  server.kill();
  server.start(true);
}

void World::start_at(Server& server, Instant when, bool with_file) {
  if (when > scheduler_.now()) {
    faults_end_ = std::max(faults_end_, when);
    return scheduler_.at(when, [=, this, &server] { start_at(server, when, with_file); });
  }
  if (server.process() != 0) return;
  scheduler_.say("server %zu starts %s", server.number(), with_file ? "with its file" : "empty");
  server.start(with_file);
}

void World::swap_addresses(Server& server, Server* other, Instant until) {
  const auto is_at_own_address = [](const Server& one) {
    return one.process() != 0 && !one.is_neighbour();
  };
  if (!is_at_own_address(server) ||
      (other != nullptr && (other == &server || !is_at_own_address(*other))))
    return;
  scheduler_.count(kSwaps);
  server.save();
  server.kill();
  if (other != nullptr) {
    other->save();
    other->kill();
    server.swap_files(*other);
    other->start(true);
    return server.start(true);
  }
  server.swap_with_neighbour();
  server.start(true);
  scheduler_.at(until, [&server] {
    server.kill();
    server.swap_with_neighbour();
    server.start(true);
  });
}

void World::drain_for_long() {
  Server& server = site_.primary();
  const Instant until = scheduler_.now() + 5s;
  faults_end_ = std::max(faults_end_, until);
  drain(server, until, false);
  scheduler_.run_for(scheduler_.between(2s, 4s));
  if (site_.backend_of(server) == nullptr) return;
  const cluster::ManagedServer* known =
      shard_in(site_.map).find_managed(site_.backend_of(server)->serial);
  if (known == nullptr || !known->released.is_set || !has_shard_replicas(site_.mode())) return;
  if (scheduler_.one_in(3)) {
    scheduler_.say("an operator empties server %zu", server.number());
    server.flush_all();
  } else if (scheduler_.one_in(2) && next_element_ < Elements().size() / 2 &&
             server.add(next_element_)) {
    written_outside_[&server] = next_element_++;
  }
}

void World::strengthen() {
  define_pool(cluster::Consistency::kAsync);
  scheduler_.run_for(100ms);
  if (scheduler_.one_in(2)) strike(Fault::kCutOffProxy);
  const bool is_early = scheduler_.one_in(2);
  const auto cut_links = [this] {
    faults_end_ = std::max(faults_end_, scheduler_.now() + 400ms);
    for (size_t i = 0; i < server_count_; ++i) site_.servers[i]->cut(scheduler_.now() + 400ms);
    for (Proxy& proxy : proxies_) begin_command(proxy);
    scheduler_.run_for(20ms);
  };
  if (is_early) cut_links();
  define_pool(cluster::Consistency::kAll);
  for (Duration left = scheduler_.between({}, 3s); left > 0s && shard_in(site_.map).is_fencing;
       left -= 5ms) {
    scheduler_.run_for(5ms);
  }
  if (!is_early) cut_links();
  strike(Fault::kKillPrimary);
}

void World::miss_fence(Proxy& proxy) {
  define_pool(cluster::Consistency::kNone);
  for (Duration waited{}; waited < 5s && site_.mode() != cluster::Consistency::kNone;
       waited += 50ms)
    scheduler_.run_for(50ms);
  scheduler_.run_for(50ms);
  faults_end_ = std::max(faults_end_, scheduler_.now() + 5s);
  proxy.deafen(scheduler_.now() + 5s);
  proxy.freeze(scheduler_.now() + 2s);
  define_pool(cluster::Consistency::kAll);
  scheduler_.run_for(2s);
  strike(Fault::kEvictView);
  begin_command(proxy);
  scheduler_.run_for(scheduler_.between({}, 2s));
  for (size_t i = 0; i < server_count_; ++i) site_.servers[i]->cut(scheduler_.now() + 400ms);
  for (int i = 0; i < 3; ++i) begin_command(proxy);
  scheduler_.run_for(20ms);
  strike(Fault::kKillPrimary);
}

void World::time_failover() {
  const uint32_t since = shard_in(site_.map).since;
  // The health checks take up to 400 ms of this.
  scheduler_.run_for(650ms);
  if (shard_in(site_.map).since == since) scheduler_.violate("a failover takes too long");
}

void World::recover() {
  const Map earlier = site_.map;
  const Instant until = scheduler_.now() + 500ms + fault_length();
  faults_end_ = std::max(faults_end_, until);
  strike_server(scheduler_.one_in(2) ? Fault::kEjectPrimary : Fault::kKillPrimary, site_.primary(),
                until);
  scheduler_.run_for(fault_length());
  recover_by_force(earlier);
}

void World::recover_by_force(const Map& earlier) {
  // All members are stopped for a recovery.
  leaders_.back().stop();
  for (Proxy& proxy : proxies_) proxy.freeze(scheduler_.now() + 50ms);
  scheduler_.run_for(50ms);
  for (Proxy& proxy : proxies_) proxy.restart();
  // The old map may not know a server's own settings.
  for (const cluster::ManagedServer& one : shard_in(site_.map).managed) {
    const cluster::ManagedServer* known = shard_in(earlier).find_managed(one.server.backend);
    if (known == nullptr || known->own_diskless_load != one.own_diskless_load ||
        (!one.own_diskless_load.empty() && known->server != one.server))
      site_.may_keep_settings = true;
  }
  site_.recover(earlier);
  elect();
}

}  // namespace quorate::shard_simulation
