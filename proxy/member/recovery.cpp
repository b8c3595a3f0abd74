#include "proxy/member/recovery.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/cluster_codec.h"
#include "consensus/raft/jumps.h"
#include "consensus/storage/storage.h"
#include "proxy/member/data_dir.h"
#include "proxy/member/identity_file.h"
#include "proxy/version.h"

namespace quorate::member {

namespace {

using base::Failure;

// Each gap exceeds the numbers that the lost members can have assigned without this member.
constexpr uint32_t kSessionsSkipped = 1'000'000;
constexpr uint64_t kEpochsSkipped = 1'000'000;
constexpr uint32_t kConfigurationsSkipped = 1000;
constexpr uint32_t kNumbersSkipped = 1000;  ///< ids of members, pools, backends and leases

constexpr base::WallTime kYear2026 = std::chrono::seconds(1'767'225'600);

/// An extra gap that grows with the date, faster than a recovered group can assign numbers.
struct Since2026 {
  uint32_t seconds;
  uint32_t minutes;

  explicit Since2026(base::WallTime now) {
    const base::WallTime passed = std::max(now - kYear2026, base::WallTime(0));
    const auto count = std::chrono::duration_cast<std::chrono::seconds>(passed).count();
    seconds = static_cast<uint32_t>(std::min<int64_t>(count, INT32_MAX));
    minutes = seconds / 60;
  }
};

base::Result<cluster::ClusterMap, std::string> map_of(const raft::Durable& durable) {
  const cluster::Program program{cluster::kNewestClusterVersion, kVersion};
  cluster::ClusterMap map;
  if (durable.snapshot != nullptr) {
    if (auto why = cluster::too_old_for_map(durable.snapshot->state, program)) return Failure{*why};
    auto decoded = cluster::decode_map(durable.snapshot->state);
    if (!decoded) {
      return Failure{std::string("the snapshot cannot be read: ") + to_string(decoded.error())};
    }
    map = std::move(decoded).value();
    if (map.index < durable.snapshot->head.index) map.index = durable.snapshot->head.index;
  }
  for (const raft::EntryRef& entry : durable.entries) {
    if (const auto* configuration = std::get_if<raft::Configuration>(&entry->data)) {
      cluster::apply(map, entry->index, *configuration);
    } else if (const auto* command = std::get_if<raft::Command>(&entry->data)) {
      const auto change = cluster::read_committed(map, command->bytes, program);
      if (!change) return Failure{"entry " + std::to_string(entry->index) + ": " + change.error()};
      // A refused change has no effect, here as on every member.
      if (change.value()) (void)cluster::apply(map, entry->index, *change.value());
    }
  }
  return map;
}

/// Returns the snapshot of a group with only this member. Skips all numbers that may be in use.
base::Result<raft::SnapshotRef, std::string> restart(cluster::ClusterMap map,
                                                     raft::Index last_index, raft::Term term,
                                                     const Identity& self,
                                                     const std::string& address,
                                                     uint32_t generation, const Since2026& since) {
  raft::Configuration configuration;
  configuration.voters = {self.id};
  configuration.addresses[self.id] = address;
  raft::Index index = std::max(last_index, map.index);
  cluster::apply(map, ++index, configuration);
  std::vector<raft::MemberId> others;
  for (const auto& [id, member] : map.members) {
    if (id != self.id) others.push_back(id);
  }
  // Removal retires the members' numbers, so that their old logs are never accepted again.
  for (const raft::MemberId id : others) {
    const auto done = cluster::apply(map, ++index, cluster::Change(cluster::RemoveMember{id}));
    if (!done) return Failure{done.error().text};
  }
  const cluster::Recover change{generation, map.next_session + kSessionsSkipped + since.seconds,
                                kEpochsSkipped + since.seconds,
                                kConfigurationsSkipped + since.minutes};
  if (const auto done = cluster::apply(map, ++index, cluster::Change(change)); !done)
    return Failure{done.error().text};
  map.next_member += kNumbersSkipped + since.minutes;
  map.next_pool += kNumbersSkipped + since.minutes;
  map.next_backend += kNumbersSkipped + since.minutes;
  map.next_lease += kNumbersSkipped + since.minutes;
  return raft::make_snapshot(index, term, std::move(configuration), cluster::encode(map));
}

/// Returns the highest term on the disk that real elections can have reached.
raft::Term last_credible_term(const raft::Durable& durable) {
  raft::Term last = 0;
  const auto consider = [&last](raft::Term term) {
    if (term < raft::kMaxTermJump) last = std::max(last, term);
  };
  consider(durable.hard_state.term);
  if (durable.snapshot != nullptr) consider(durable.snapshot->head.term);
  for (const raft::EntryRef& entry : durable.entries) consider(entry->term);
  return last;
}

std::string described(const cluster::Member& member) {
  return member.name + " (" + std::to_string(raft::number(member.id)) + ") at " + member.address;
}

}  // namespace

base::Result<RecoveryReport, std::string> recover(storage::Directory& directory,
                                                  const std::string& address, base::WallTime now,
                                                  bool write) {
  const auto identity = read_identity(directory);
  if (!identity) return Failure{storage::to_string(identity.error())};
  if (!identity.value()) return Failure{std::string("this folder has no member's data")};
  const Identity& self = *identity.value();
  auto opened = storage::Storage::open(directory);
  if (!opened) return Failure{storage::to_string(opened.error())};
  const raft::Durable& durable = opened.value().durable;
  auto found = map_of(durable);
  if (!found.ok()) return Failure{found.error()};
  const cluster::ClusterMap& map = found.value();
  if (!map.cluster) {
    return Failure{std::string("this member does not know its cluster yet: nothing to recover")};
  }

  RecoveryReport report;
  report.term = durable.hard_state.term;
  report.snapshot_index = durable.snapshot == nullptr ? 0 : durable.snapshot->head.index;
  report.last_index =
      durable.entries.empty() ? report.snapshot_index : durable.entries.back()->index;
  const Since2026 since(now);
  report.generation = std::max({map.generation + 1, map.newer_generation + 1, since.seconds});
  for (const auto& [id, member] : map.members) {
    if (id == self.id) {
      report.kept = described(member);
    } else {
      report.removed.push_back(described(member));
      report.removed_addresses.push_back(member.address);
    }
  }
  for (const auto& [serial, pool] : map.pools) {
    const auto count = std::ranges::count_if(
        map.backends, [of = serial](const auto& entry) { return entry.second.pool == of; });
    report.pools.push_back(pool.spec.name + ": " + std::to_string(count) + " backends, epoch " +
                           std::to_string(pool.epoch));
    if (pool.spec.policies != cluster::KeyPolicies() || pool.rollout.epoch != 0)
      report.pools.back() += "; a rollout may be lost: run `quorate apply` before clients return";
  }
  const raft::Term term = last_credible_term(durable) + 1;
  report.next_term = term;
  auto snapshot = restart(map, report.last_index, term, self, address, report.generation, since);
  if (!snapshot.ok()) return Failure{snapshot.error()};
  if (!write) return report;

  raft::Persist order;
  // The stored term must never be below the log's, even after a crash. So a second write lowers it.
  order.hard_state = raft::HardState{std::max(term, report.term), std::nullopt};
  order.snapshot = std::move(snapshot).value();
  order.snapshot_replaces_log = true;
  storage::Status done = opened.value().storage->append(order);
  if (done) done = opened.value().storage->sync();
  if (done && term < report.term) {
    raft::Persist lower;
    lower.hard_state = raft::HardState{term, std::nullopt};
    done = opened.value().storage->append(lower);
    if (done) done = opened.value().storage->sync();
  }
  // The member is alone in its new group, so its forgotten votes do not matter any more.
  if (done) done = forget_final_stops(directory);
  if (!done) return Failure{storage::to_string(done.error())};
  return report;
}

}  // namespace quorate::member
