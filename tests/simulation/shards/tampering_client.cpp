#include "tests/simulation/shards/tampering_client.h"

#include <algorithm>
#include <span>
#include <utility>

namespace quorate::shard_simulation {
namespace {

/// No world reaches this view by itself.
constexpr uint32_t kForgedView = 1'000'000;
constexpr Duration kLongAttack = 8s;
/// The pauses allow three. The others may be due to the faults that have come before.
constexpr uint64_t kMaxResyncsInAttack = 6;

std::span<Server* const> servers_in_shard(const Site& site) {
  return std::span(site.servers).first(site.servers.size() - 1);
}

}  // namespace

TamperingClient::TamperingClient(Site& site)
    : site_(site), scheduler_(site.scheduler), last_map_(site.map) {
  for (Server* server : site.servers)
    server->set_diskless_load(scheduler_.one_in(2) ? "flushdb" : "disabled");
}

Server* TamperingClient::open_primary() {
  Server& primary = site_.primary();
  const bool serves = primary.process() != 0 && !primary.is_replica() &&
                      primary.run_id() == shard_in(site_.map).primary.run_id &&
                      primary.writes_at() <= scheduler_.now() &&
                      primary.limits().min_replicas != 99;
  return serves ? &primary : nullptr;
}

void TamperingClient::break_replicas() {
  if (Server* primary = open_primary()) primary->run_script({Entry::kFailAtReplicas, 0});
}

void TamperingClient::keep_breaking_replicas() {
  std::vector<uint64_t> before;
  for (const Server* server : site_.servers) before.push_back(server->full_resyncs());
  const Duration pause = scheduler_.one_in(2) ? 40ms : 400ms;
  for (Duration passed{}; passed < kLongAttack; passed += pause) {
    break_replicas();
    scheduler_.run_for(pause);
  }
  for (const Server* server : site_.servers) {
    if (server->full_resyncs() - before[server->number()] > kMaxResyncsInAttack)
      scheduler_.violate("a client has caused a storm of full resyncs");
  }
}

Mark TamperingClient::forgery_of(const Mark& mark) {
  Mark forged = mark;
  switch (scheduler_.below(7)) {
    case 0: return {};  // deleted, or any value that is no mark
    case 1:
      forged = {1, 1, scheduler_.one_in(2) ? Whose::kLostCluster : Whose::kOtherCluster};
      break;
    case 2: forged.view = kForgedView; break;
    case 3: forged.fence = kForgedView; break;
    case 4: forged.layout += uint64_t{1} << 32; break;  // the next generation
    case 5: forged.expires = true; break;
    default: forged = true_marks_[scheduler_.below(true_marks_.size())];
  }
  forged.is_forged = forged != mark;
  return forged;
}

void TamperingClient::forge_mark() {
  Server* primary = open_primary();
  if (primary == nullptr || primary->view() == 0 || primary->stored_mark().is_forged) return;
  true_marks_.push_back(primary->stored_mark());
  const Mark forged = forgery_of(primary->stored_mark());
  const Entry::Kind kind = scheduler_.one_in(4) ? Entry::kSetViewAtReplicas : Entry::kSetView;
  scheduler_.say("a script writes view %u and fence %u at %s", forged.view, forged.fence,
                 kind == Entry::kSetView ? "all servers" : "the replicas");
  site_.note_forgery();
  primary->run_script({.kind = kind, .value = 0, .mark = forged});
}

void TamperingClient::outlive_snapshot() {
  Server* primary = open_primary();
  if (primary == nullptr) return;
  if (scheduler_.one_in(4)) forge_mark();
  primary->save();
  scheduler_.run_for(scheduler_.between(50ms, 400ms));
  if (primary != open_primary()) return;
  forge_mark();
  break_replicas();
  scheduler_.run_for(scheduler_.between(1ms, 150ms));
  if (primary != open_primary()) return;
  scheduler_.say("server %zu restarts with its file", primary->number());
  primary->kill();
  primary->start(true);
  scheduler_.run_for(500ms);
}

Mark TamperingClient::take_over(bool is_newer_generation) {
  Server& primary = site_.primary();
  const cluster::Shard& shard = shard_in(site_.map);
  const Mark former = primary.stored_mark();
  const uint32_t generation = is_newer_generation ? site_.map->generation + 1 : 1;
  Mark mark{shard.view + 1'000, shard.fence,
            is_newer_generation ? Whose::kOwn : Whose::kOtherCluster};
  const cluster::Nonce key = is_newer_generation ? shard.mark_key : cluster::Nonce{7, 7};
  mark.layout = with_mac({mark.view, mark.fence, primary.mark()->origin}, generation, key).layout;
  scheduler_.say("%s takes the primary",
                 is_newer_generation ? "a newer generation" : "another cluster");
  primary.set_mark(mark);
  primary.set_claim({primary.mark()->origin.cluster.high, generation, mark.view});
  if (is_newer_generation || scheduler_.one_in(2)) return mark;
  // A client of the others deletes their mark, or puts this cluster's back.
  primary.set_mark(scheduler_.one_in(2) ? Mark() : former);
  return primary.stored_mark();
}

bool TamperingClient::is_known_as_diverged(const cluster::Shard& shard,
                                           const Server& server) const {
  const cluster::Backend* backend = site_.backend_of(server);
  if (backend == nullptr) return false;
  const cluster::ManagedServer* known = shard.find_managed(backend->serial);
  return known != nullptr && known->has_diverged && server.has_diverged() &&
         server.process() != 0 && known->server.run_id == server.run_id();
}

void TamperingClient::on_commit() {
  const Map before = std::exchange(last_map_, site_.map);
  const cluster::Shard& shard = shard_in(site_.map);
  if (!shard_in(before).primary.run_id.empty() && shard.primary.run_id.empty())
    named_since_ = shard.since;
  if (shard.view >= kForgedView) scheduler_.violate("a forged view has reached the map");
  if (shard.since > shard_in(before).since && site_.map->generation == before->generation &&
      !shard_in(before).is_recovering() &&
      has_shard_replicas(pool_in(site_.map).spec.consistency)) {
    check_promotion(shard_in(before));
  }
}

void TamperingClient::check_promotion(const cluster::Shard& before) {
  const Server& primary = site_.primary();
  const std::vector<cluster::Loss>& losses = pool_in(site_.map).losses.records;
  // If an operator has named the server, the first such change has made the record.
  const uint32_t view = before.primary.run_id.empty() ? named_since_ : shard_in(site_.map).since;
  if (is_known_as_diverged(before, primary) &&
      (losses.empty() || losses.back().view < view ||
       losses.back().findings.stage == cluster::LossStage::kHarmless)) {
    scheduler_.violate("a replica that has skipped a command was promoted without a loss");
  }
  if (before.primary.run_id.empty() || primary.process() == 0 ||
      primary.run_id() != shard_in(site_.map).primary.run_id) {
    return;
  }
  const failover::ServerState chosen = primary.poll();
  const bool is_from_snapshot = before.primary.backend == shard_in(site_.map).primary.backend &&
                                before.primary.run_id != primary.run_id() &&
                                chosen.former_replid == before.replid;
  // An in-sync replica has all acknowledged writes, and so takes the place of a diverged one.
  const auto takes_part = [&](const Server& one) {
    return before.copies_in_sync() == 1 && site_.has_answered_leader(one, 1s) &&
           site_.backend_of(one)->state != cluster::BackendState::kJoining;
  };
  for (const Server* server : servers_in_shard(site_)) {
    const failover::ServerState other = server->poll();
    if (is_from_snapshot && is_known_as_diverged(before, *server) && takes_part(*server) &&
        other.keys != 0 && other.replid == before.replid && other.offset > chosen.former_end) {
      scheduler_.violate("an older snapshot was preferred to a replica that has skipped a command");
    }
    if (primary.elements().any()) continue;
    const bool is_of_this_term = server->view() >= before.since && !server->stored_mark().is_forged;
    if (is_known_as_diverged(before, *server) && server->elements().any() && is_of_this_term &&
        !site_.backend_of(*server)->by_operator) {
      scheduler_.violate("an empty server was preferred to a replica that has skipped a command");
    }
  }
}

void TamperingClient::on_emptying(const Server& server) {
  if (server.empties_early() && is_known_as_diverged(shard_in(site_.map), server) &&
      shard_in(site_.map).find_replica(site_.backend_of(server)->serial) != nullptr &&
      server.limits().min_replicas == 99) {
    scheduler_.violate(
        "a replica that has skipped a command is emptied before its snapshot has come");
  }
}

const char* TamperingClient::flaw() const {
  const bool has_copies = has_shard_replicas(pool_in(site_.map).spec.consistency);
  for (const Server* server : servers_in_shard(site_)) {
    if (!has_copies) continue;
    if (server->stored_mark().is_forged || server->view() == 0) return "a server has no true mark";
    if (server->has_diverged() && !site_.primary().has_diverged())
      return "a replica lacks a command that it has skipped";
  }
  return nullptr;
}

}  // namespace quorate::shard_simulation
