// The faults of a World. Each ends by itself.
#include <algorithm>
#include <optional>
#include <utility>

#include "tests/simulation/migration/world.h"

namespace quorate::migration_simulation {

void World::choose_faults() {
  const size_t kinds =
      static_cast<size_t>(site_.has_replicas() ? Fault::kLag : Fault::kOperator) + 1;
  kinds_.resize(1 + scheduler_.below(4));
  for (Fault& kind : kinds_) kind = static_cast<Fault>(scheduler_.below(kinds));
  faults_left_ = scheduler_.below(6);
  steps_per_fault_ = size_t{8} << scheduler_.below(4);
  weak_group_ = scheduler_.below(kGroups);
}

void World::strike() {
  ++faults_;
  const Fault fault = kinds_[scheduler_.below(kinds_.size())];
  const Duration length = scheduler_.some_time();
  const Instant end = scheduler_.now() + length;
  calm_from_ = std::max(calm_from_, end);
  // A group that owns keys, or else any.
  if (scheduler_.one_in(3)) weak_group_ = site_.latest().owners[scheduler_.below(kKeys)];
  Process& process = site_.servers[site_.oracle.primary_of(weak_group_).server ^
                                   (site_.has_replicas() && scheduler_.one_in(4) ? 1 : 0)];
  Proxy& proxy = proxies_[scheduler_.below(proxies_.size())];
  scheduler_.say("fault %d for %.1f ms", static_cast<int>(fault),
                 static_cast<double>(length.count()) / 1e6);
  switch (fault) {
    case Fault::kStopVoter:
    case Fault::kCutOffVoter:
    case Fault::kDelayVoter: return disturb_voter(fault, end);
    case Fault::kCutOffProxy:
      scheduler_.one_in(3) ? proxy.freeze(end) : proxy.cut_off(end);
      if (scheduler_.one_in(2)) proxy.reset_connections();
      return;
    case Fault::kKillServer:
      return kill_server(process, end, static_cast<Servers::Start>(scheduler_.below(3)));
    case Fault::kPowerFailure: return fail_power(end);
    case Fault::kHinderServer:
      if (scheduler_.one_in(4)) process.fails_saves_until = end;
      (scheduler_.one_in(4) ? process.full_until : process.frozen_until) = end;
      return;
    case Fault::kLoseChanges:
      if (scheduler_.one_in(2))
        return proxy.dispatch(Proxy::Command::kFlush, scheduler_.below(kKeys));
      for (Connection* connection : process.connections) {
        connection->changed.reset();
        connection->has_gap = true;
      }
      return;
    case Fault::kOperator: return interfere(end);
    case Fault::kHideReplica: return hide_replica(weak_group_, end);
    case Fault::kFailOver:
    case Fault::kLag: return disturb_shard(fault, weak_group_, end);
  }
}

void World::strike_after_cutover() {
  if (std::ranges::count(kinds_, Fault::kHideReplica) != 0 && scheduler_.one_in(2)) {
    ++faults_;
    group_without_replica_ = weak_group_;
    scheduler_.after(scheduler_.latency(), [this] {
      if (group_without_replica_) leader_.drop_replica(*group_without_replica_);
    });
  }
  if (std::ranges::count(kinds_, Fault::kPowerFailure) == 0 || scheduler_.one_in(2)) return;
  ++faults_;
  const Duration delay = scheduler_.some_time() / 4;
  const Instant end = scheduler_.now() + delay + scheduler_.some_time();
  calm_from_ = std::max(calm_from_, end);
  scheduler_.after(delay, [this, end] {
    if (is_cleaning_) fail_power(end);
  });
}

void World::strike_at_cleanup() {
  const std::optional<size_t> group = std::exchange(group_without_replica_, std::nullopt);
  if (!group) return;
  const Instant end = scheduler_.now() + scheduler_.some_time();
  calm_from_ = std::max(calm_from_, end);
  scheduler_.after({}, [this, group, end] { return_replica(*group, end); });
}

/// Returns the runner, if there is one.
Voter& World::some_voter() {
  const std::optional<cluster::Migration>& migration = site_.latest().pool().migration;
  for (Voter& voter : voters_) {
    if (migration && voter.session() == migration->runner) return voter;
  }
  return voters_[scheduler_.below(voters_.size())];
}

void World::disturb_voter(Fault fault, Instant end) {
  Voter& voter = some_voter();
  if (fault == Fault::kDelayVoter)
    return scheduler_.one_in(2) ? voter.delay_maps(end) : voter.delay_proposals(end);
  if (fault == Fault::kCutOffVoter) {
    voter.cut_off(end);
  } else {
    scheduler_.one_in(4) ? voter.kill(end) : voter.freeze(end);
  }
  const Instant noticed = scheduler_.now() + scheduler_.some_time();
  if (noticed > end) return;
  scheduler_.at(noticed, [this, session = voter.session()] {
    const size_t leader = scheduler_.below(voters_.size());
    for (size_t i = 0; i < voters_.size(); ++i) voters_[i].leads = i == leader;
    site_.commit(cluster::EndSession{session, cluster::SessionEnd::kLost});
  });
}

void World::kill_server(Process& process, Instant end, Servers::Start start) {
  if (!process.is_alive()) return;
  scheduler_.say("s%zu is killed", process.server);
  site_.servers.kill(process);
  leader_.repair(process.group(), scheduler_.some_time());
  scheduler_.at(end, [this, start, server = process.server] {
    ++scheduler_.counts[kRestarts];
    constexpr std::array kWords{"with its data", "empty", "from its files"};
    scheduler_.say("s%zu restarts %s", server, kWords[static_cast<size_t>(start)]);
    Process& restarted = site_.servers.restart(server, start);
    if (start == Servers::Start::kFromFiles) site_.oracle.on_load(restarted);
    if (!site_.has_replicas()) site_.oracle.on_new_primary(restarted);
    leader_.repair(restarted.group(), scheduler_.latency());
  });
}

void World::fail_power(Instant end) {
  ++scheduler_.counts[kPowerFailures];
  const auto some_start = [&] { return std::min(end, scheduler_.now() + scheduler_.some_time()); };
  for (size_t server = 0; server < kServers; server += site_.has_replicas() ? 1U : 2U) {
    kill_server(site_.servers[server], some_start(), Servers::Start::kFromFiles);
    site_.servers[server].disk->on_power_failure();
  }
  for (Proxy& proxy : proxies_) proxy.freeze(some_start());
  for (Voter& voter : voters_) voter.kill(some_start());
}

void World::disturb_shard(Fault fault, size_t group, Instant end) {
  if (fault == Fault::kFailOver) {
    leader_.fail_over(group);
  } else if (scheduler_.one_in(3)) {
    leader_.drop_replica(group);
  } else {
    lag(group, end);
  }
  leader_.repair(group, scheduler_.one_in(2) ? scheduler_.latency() : end - scheduler_.now());
  // The shard goes on changing, often without the runner's knowledge.
  if (scheduler_.one_in(2)) some_voter().delay_maps(end);
  const Instant next = scheduler_.now() + 16 * scheduler_.latency();
  if (next >= end || scheduler_.one_in(3)) return;
  scheduler_.at(next, [this, group, end] {
    disturb_shard(scheduler_.one_in(3) ? Fault::kFailOver : Fault::kLag, group, end);
  });
}

void World::hide_replica(size_t group, Instant end) {
  leader_.drop_replica(group);
  scheduler_.at(std::min(end, scheduler_.now() + 2 * scheduler_.latency()),
                [this, group, end] { return_replica(group, end); });
}

void World::return_replica(size_t group, Instant end) {
  some_voter().delay_maps(end);
  leader_.repair_at_once(group);
  lag(group, end);
}

void World::lag(size_t group, Instant end) {
  Process& replica = site_.servers[site_.oracle.primary_of(group).server ^ 1];
  site_.servers.replicate(replica).lags_until = std::max(replica.lags_until, end);
}

void World::interfere(Instant end) {
  if (scheduler_.one_in(2)) return operator_.cancel(scheduler_.one_in(4));
  operator_.set_max_pause(uint32_t{1} << scheduler_.below(7));
  // Otherwise the operator waits until the status names the problem.
  if (!scheduler_.one_in(8))
    scheduler_.at(end, [this] { operator_.set_max_pause(cluster::kDefaultMaxPauseMs); });
}

}  // namespace quorate::migration_simulation
