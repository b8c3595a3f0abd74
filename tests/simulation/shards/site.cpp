#include "tests/simulation/shards/site.h"

#include <algorithm>
#include <span>
#include <utility>

namespace quorate::shard_simulation {
namespace {

using cluster::ReplicaStage;

constexpr Duration kUntilNextPoll = 200ms;

void count_change(Scheduler& scheduler, const cluster::Shard& before, const cluster::Shard& after) {
  if (before.is_open() && before.since != after.since) {
    const cluster::ShardReplica* replica = before.find_replica(after.primary.backend);
    const bool counted = replica != nullptr && replica->stage == ReplicaStage::kInSync;
    scheduler.count(!counted                                          ? kFreshStarts
                    : before.failover_target == after.primary.backend ? kSwitchovers
                                                                      : kFailovers);
    return;
  }
  const auto counting = [](const cluster::Shard& shard) {
    return std::ranges::count(shard.replicas, ReplicaStage::kInSync, &cluster::ShardReplica::stage);
  };
  if (counting(after) != counting(before)) {
    scheduler.count(counting(after) > counting(before) ? kJoins : kDrops);
  }
}

std::string text_of(const Map& map) {
  const cluster::Shard& shard = shard_in(map);
  std::string text = std::string(to_string(pool_in(map).spec.consistency)) + ", view " +
                     std::to_string(shard.view) + " since " + std::to_string(shard.since) + ", " +
                     shard.primary.run_id + " is primary";
  for (const cluster::ShardReplica& replica : shard.replicas) {
    text += ", " + replica.server.run_id + " " + to_string(replica.stage);
    if (replica.server.backend == shard.failover_target) text += " as failover target";
  }
  for (const cluster::ShardServer& server : shard.eligible)
    text += ", " + server.run_id + " eligible";
  text += "; min_copies " + std::to_string(shard.min_copies);
  if (pool_in(map).spec.is_becoming_none) text += "; becoming none";
  if (shard.has_pending_rollback())
    text += "; rollback to " + std::to_string(shard.rollbacks.back().to_view);
  text += "; losses " + std::to_string(pool_in(map).losses.count);
  if (shard.is_fencing) text += "; fencing " + std::to_string(shard.fence);
  for (const auto& [serial, backend] : map->backends) {
    if (backend.state == cluster::BackendState::kUp) continue;
    text += "; " + backend.spec.address + " is " + to_string(backend.state);
  }
  return text;
}

std::string text_of(const Server& server) {
  const Mark& mark = server.stored_mark();
  const uint64_t sequence = server.sequence() % cluster::kFirstSequence;
  return server.run_id() + (server.process() == 0 ? " dead" : "") +
         (server.is_replica() ? " replica" : "") + " view=" + std::to_string(mark.view) +
         " fence=" + std::to_string(mark.fence) + (mark.is_forged ? " forged" : "") +
         (server.sequence() >= cluster::kFirstSequence ? " seq=" + std::to_string(sequence) : "") +
         " keys=" + std::to_string(server.elements().count());
}

}  // namespace

Site::Site(Scheduler& of_world, size_t server_count, cluster::ClusterVersion cluster_version)
    : scheduler(of_world), oracle(of_world) {
  for (size_t i = 0; i <= server_count; ++i) {
    servers.push_back(&storage_.emplace_back(scheduler, servers, listeners, i));
  }
  auto first = std::make_shared<cluster::ClusterMap>();
  first->cluster = kCluster;
  first->cluster_version = cluster_version;
  map = std::move(first);
}

cluster::BackendSpec Site::spec_of(const Server& server) {
  const std::string name = std::to_string(server.number());
  return {.name = name, .address = name, .shard = "s"};
}

const cluster::Backend* Site::backend_of(const Server& server) const {
  return map->find_backend(pool_in(map).serial, std::to_string(server.number()));
}

bool Site::commit(const cluster::Change& change) {
  if (cluster::validate(*map, change)) return false;
  auto next = std::make_shared<cluster::ClusterMap>(*map);
  if (!cluster::apply(*next, map->index + 1, change)) return false;
  if (!map->pools.empty()) {
    const Map changed = next;
    const cluster::Shard& shard = shard_in(changed);
    const Server& primary = server_of(changed, shard.primary.backend);
    count_change(scheduler, shard_in(map), shard);
    cases.on_commit(pool_in(next));
    oracle.note_losses(pool_in(map).losses, pool_in(next).losses, primary);
    // A server that an operator has named has no process in the map yet.
    if (shard.primary.backend != shard_in(map).primary.backend && primary.priority() == 0 &&
        !shard.primary.run_id.empty()) {
      scheduler.violate("a server with replica-priority 0 was promoted");
    }
    check_empty_start(shard);
    check_replicas(next);
  }
  announce(std::move(next));
  return true;
}

void Site::check_replicas(const Map& next) {
  const cluster::Shard& shard = shard_in(next);
  const Server& primary = server_of(next, shard.primary.backend);
  for (const Server* server : servers) {
    const cluster::Backend* backend = backend_of(*server);
    const bool is_eligible =
        backend != nullptr && std::ranges::count(shard_in(map).eligible, backend->serial,
                                                 &cluster::ShardServer::backend) != 0;
    if (!server->has_saved_password()) {
      // An eligible server that is needed in the middle of its join can still save the password.
      const failover::ServerConfig settings = server->poll().settings;
      if (!settings.is_ours || settings.is_locked) {
        forgotten_files_.erase(server);
      } else if (is_eligible) {
        forgotten_files_.insert(server);
      }
    } else if (backend == nullptr || shard_in(map).find_managed(backend->serial) == nullptr ||
               shard_in(map).is_recovering() || !server->poll().settings.is_ours ||
               std::ranges::count(lost_passwords_, server->saved_password()) != 0 || is_eligible) {
      forgotten_files_.insert(server);
    }
  }
  for (const cluster::ShardReplica& replica : shard.replicas) {
    const Server& server = server_of(next, replica.server.backend);
    if (replica.stage != ReplicaStage::kInSync || server.run_id() != replica.server.run_id)
      continue;
    if (primary.run_id() == shard.primary.run_id && server.release() < primary.release())
      scheduler.violate("a replica is in sync with a primary of a newer release");
    if (shard.mark_key && server.has_saved_password() && !forgotten_files_.contains(&server))
      scheduler.violate("a replica is in sync, and its file has the replication password");
  }
}

bool Site::has_given_up_file(const Server& server) const {
  const cluster::Shard& shard = shard_in(map);
  const uint32_t view = server.saved_view();
  return (view != 0 && view <= shard.recovery.last_view && !shard.is_recovering()) ||
         std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
           return view > one.to_view && view <= one.from_view;
         });
}

void Site::check_empty_start(const cluster::Shard& next) {
  const cluster::Shard& shard = shard_in(map);
  const bool is_given_up = shard.primary.run_id.empty();
  if (is_given_up || next.rollbacks == shard.rollbacks || next.rollbacks.empty()) return;
  if (next.rollbacks.back().to_view != 0 || next.rollbacks.back().keys != 0) return;
  for (const auto& [serial, backend] : map->backends) {
    if (backend.state == cluster::BackendState::kRemoved || backend.by_operator ||
        std::ranges::count(shard.given_up, serial) != 0 || serial == shard.primary.backend ||
        shard.find_managed(serial) == nullptr) {
      continue;
    }
    const Server& server = server_of(map, serial);
    if (server.process() == 0 && server.appends() && server.saved_elements()[kOriginalKeys] &&
        !has_given_up_file(server) && !server.saved_mark().is_forged) {
      scheduler.violate("the shard begins empty, although a stopped server has its data in a file");
    }
  }
}

void Site::recover(const Map& earlier) {
  auto next = std::make_shared<cluster::ClusterMap>(*earlier);
  const cluster::Recover change{.generation = map->generation + 1,
                                .raise_configurations_by = 1'000};
  if (!cluster::apply(*next, map->index + 1, change)) scheduler.violate("the recovery was refused");
  scheduler.count(kRecoveries);
  for (const Server* server : servers) lost_passwords_.push_back(server->password());
  oracle.note_losses(pool_in(earlier).losses, pool_in(next).losses, primary());
  if (!shard_in(next).is_open()) {  // the views may begin again
    acknowledged_.clear();
    terms_.clear();
    std::ranges::for_each(servers, &Server::forget_written_view);
  }
  if (!shard_in(map).is_recovering()) lost_ = map;
  announce(std::move(next));
}

void Site::announce(Map next) {
  map = std::move(next);
  primaries_.insert(shard_in(map).primary.run_id);
  if (scheduler.is_verbose()) {
    scheduler.say("MAP %u: %s", shard_in(map).index, text_of(map).c_str());
    std::string text;
    for (const Server* server : std::span(servers).first(servers.size() - 1))
      text += " [" + text_of(*server) + ']';
    scheduler.say("   %s", text.c_str());
  }
  review();
  on_commit();
}

bool Site::works_as_none() const {
  const cluster::Shard& shard = shard_in(map);
  return mode() == cluster::Consistency::kNone ||
         (shard.is_fencing && shard.primary.run_id.empty());
}

void Site::note_written(const Server& server, size_t element) {
  oracle.note_written(server, element);
  if (!server.stored_mark().is_forged)
    before_writes_.try_emplace(element, cluster::WritePosition{server.view(), server.sequence()});
  if (map->pools.empty()) return;
  if (works_as_none()) oracle.promise_nothing();
  // A record with a remark has no size, and nobody reads its former primary back.
  for (const cluster::Loss& loss : pool_in(map).losses.records) {
    const cluster::ManagedServer* former = shard_in(map).find_managed(loss.former.backend);
    if (!loss.findings.remark.empty() && loss.former.run_id == server.run_id() &&
        former != nullptr && former->fence == loss.view) {
      oracle.excuse(element);
    }
  }
}

void Site::note_position(size_t element, cluster::WritePosition position,
                         const cluster::Shard& shard, uint32_t view_when_sent) {
  terms_[element] = shard.since;
  if (shard.sequence_since == 0 || may_be_deceived(view_when_sent)) return;
  scheduler.count(kNumberedWrites);
  acknowledged_.push_back({element, shard.since, position});
  // A snapshot may have been taken just before the write.
  const auto before = before_writes_.find(element);
  if (before != before_writes_.end() && before->second.view >= shard.sequence_since &&
      before->second.sequence >= cluster::kFirstSequence && position <= before->second) {
    scheduler.violate("the sequence number before a write is as high as the one behind it");
  }
}

bool Site::cannot_fence(const Server& server, bool was_unmarked) {
  if (mode() == cluster::Consistency::kNone) return false;
  const cluster::Backend* backend = backend_of(server);
  const bool is_primary = &server == &primary();
  if (is_primary && shard_in(map).primary.run_id.empty()) return false;
  // Only at the primary does the leader end a connection that began without a mark.
  if (was_unmarked && (!server.mark() || !is_primary)) return true;
  return !primaries_.contains(server.run_id()) || backend == nullptr ||
         (!is_primary && shard_in(map).find_managed(backend->serial) == nullptr);
}

bool Site::is_known_as_diverged(const Server& server) const {
  const cluster::Backend* backend = backend_of(server);
  if (backend == nullptr) return false;
  const cluster::ManagedServer* known = shard_in(map).find_managed(backend->serial);
  return backend->serial == shard_in(map).primary.backend ||
         (known != nullptr && known->has_diverged);
}

Elements Site::counted_in_file(const Server& server) const {
  Elements elements = server.saved_elements();
  // The file of an earlier primary term may have the first attempt of a write that was sent again.
  for (const auto& [element, since] : terms_) {
    if (server.saved_view() != 0 && server.saved_view() < since) elements.reset(element);
  }
  if (server.saved_sequence() < cluster::kFirstSequence) return elements;
  for (const Acknowledged& write : acknowledged_) {
    if (write.position > cluster::WritePosition{server.saved_view(), server.saved_sequence()})
      elements.reset(write.element);
  }
  return elements;
}

void Site::check_positions(const Server& server, const cluster::Shard& shard) {
  const Mark& mark = server.stored_mark();
  // A higher view is that of a promotion, and belongs to the next primary term.
  if (shard.sequence_since == 0 || mark.view < std::max(shard.since, shard.sequence_since) ||
      mark.view > shard.view || shard.has_pending_rollback() || mark.whose != Whose::kOwn ||
      mark.is_forged || server.has_diverged() || server.sequence() < cluster::kFirstSequence) {
    return;
  }
  // The view of a promotion that was never committed says nothing about the data.
  if (mark.fence == mark.view && mark.fence > shard.fence) return;
  for (const Acknowledged& write : acknowledged_) {
    if (write.since == shard.since && !server.elements()[write.element] &&
        write.position <= cluster::WritePosition{mark.view, server.sequence()}) {
      scheduler.violate("the sequence number of a copy promises a write that the copy lacks");
    }
  }
}

void Site::check_copies(const Map& plan, size_t element) {
  const cluster::Shard& shard = shard_in(plan);
  // After another change of the map, a resync may have replaced a server's data.
  const auto has_it = [&](const cluster::ShardServer& named) {
    const Server& server = server_of(plan, named.backend);
    return server.elements()[element] || shard_in(map).index != shard.index ||
           server.run_id() != named.run_id || server.process() == 0 || server.is_spoiled() ||
           server.has_diverged() || !oracle.has_guarantee();
  };
  uint32_t copies = has_it(shard.primary) ? 1 : 0;
  for (const cluster::ShardReplica& replica : shard.replicas) {
    if (replica.stage == ReplicaStage::kInSync && has_it(replica.server)) ++copies;
  }
  if (copies < shard.min_copies)
    scheduler.violate("a write is acknowledged with fewer copies than min_copies");
}

bool Site::has_answered_leader(const Server& server, Duration time) {
  return std::max(server.reads_at(), cut_from_leader_until[&server]) + time <= scheduler.now();
}

bool Site::can_recover_from(cluster::BackendSerial backend) {
  const cluster::Shard& shard = shard_in(map);
  const auto found = map->backends.find(backend);
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (found == map->backends.end() || found->second.state == cluster::BackendState::kRemoved ||
      (known != nullptr && known->has_diverged)) {
    return false;
  }
  const Server& server = server_of(map, backend);
  if (!has_answered_leader(server, kUntilNextPoll)) return false;
  return backend == shard.primary.backend || (!found->second.by_operator && server.priority() != 0);
}

void Site::review() {
  // Until a recovery has chosen, the lost map tells which servers must have all writes.
  const Map& truth = shard_in(map).is_recovering() ? lost_ : map;
  const cluster::Shard& shard = shard_in(truth);
  for (const Server* server : servers) check_positions(*server, shard);
  if (works_as_none()) {
    oracle.promise_nothing();
  } else if (primary().run_id() == shard.primary.run_id) {
    oracle.note_recorded(primary());
  }
  const auto is_whole = [&](const cluster::ShardServer& named) {
    const Server& server = server_of(truth, named.backend);
    if (truth != map && (shard_in(map).primary.run_id.empty() || !can_recover_from(named.backend)))
      return false;
    // A worker that is still connected waits only for the replicas of the recovered map.
    if (truth != map && named != shard_in(map).primary &&
        !shard_in(map).find_replica(named.backend) && !includes(server.elements(), oracle.shown()))
      return false;
    return server.process() != 0 && !server.is_spoiled() && !server.is_neighbour() &&
           !server.is_emptied() && (!server.has_diverged() || named == shard.primary) &&
           (server.run_id() == named.run_id || (!shard.is_open() && server.process() == 1));
  };
  const bool has_copy =
      std::ranges::any_of(shard.replicas, [&](const cluster::ShardReplica& replica) {
        return replica.stage == ReplicaStage::kInSync && is_whole(replica.server);
      });
  oracle.note_cover(
      is_whole(shard.primary) || has_copy || std::ranges::any_of(shard.eligible, is_whole),
      shard.since, primary());
}

}  // namespace quorate::shard_simulation
