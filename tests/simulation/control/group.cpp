#include "tests/simulation/control/group.h"

#include <algorithm>
#include <utility>

namespace quorate::control_simulation {
namespace {

constexpr uint64_t kMaxEvents = 200'000;
constexpr Duration kLongestCut = 12s;

}  // namespace

ClusterMap map_with_pool(cluster::PoolSpec spec, size_t servers, const std::string& shard) {
  ClusterMap map{.cluster = {7, 7}, .cluster_version = cluster::kNewestClusterVersion};
  spec.name = "pool";
  cluster::DefinePool pool{.spec = std::move(spec)};
  for (size_t i = 0; i < servers; ++i) {
    const std::string name(1, static_cast<char>('a' + i));
    pool.backends.push_back({.name = name, .address = name + ":1", .shard = shard});
  }
  const auto result = cluster::apply(map, 1, pool);
  if (!result.ok()) throw Violation{result.error().text};
  return map;
}

Group::Group(uint64_t seed, bool is_verbose)
    : EventQueue(Instant() + 1h, is_verbose, kMaxEvents),
      random_(seed),
      messages_per_late_one_(uint64_t{3} << below(5)) {}

Duration Group::some_time(Duration longest) {
  const auto microseconds = static_cast<uint64_t>(longest / 1us);
  return std::chrono::microseconds(1 + below(microseconds >> below(4)));
}

Duration Group::delay() {
  return some_time(!is_calm_ && one_in(messages_per_late_one_) ? kLongestDelay : 5ms);
}

void Group::send(size_t member, size_t server, Action arrive) {
  if (now() >= members[member].link_cut_until[server]) after(delay(), std::move(arrive));
}

void Group::found(const ClusterMap& first) {
  latest_ = std::make_shared<const ClusterMap>(first);
  for (Member& member : members) member.map = latest_;
  members[leader_].leads = true;
}

void Group::propose(size_t member, const cluster::Change& change, const OnOutcome& on_outcome) {
  const bool is_unknown = is_cut_off(member) || (!is_calm_ && one_in(8));
  if (is_unknown) {
    ++counts[kUnknownProposals];
    after(some_time(kLongestDelay), [on_outcome] { on_outcome(std::nullopt); });
    if (is_cut_off(member) || one_in(2)) return;
  }
  // The log keeps the order of a leader's own proposals. Those of others may overtake each other.
  Instant commit_time = now() + delay();
  if (members[member].leads) commit_time = last_commit_ = std::max(commit_time, last_commit_);
  at(commit_time, [this, change, on_outcome, is_unknown] {
    const auto index = commit(change) ? std::optional(latest_->index) : std::nullopt;
    if (!is_unknown) after(delay(), [on_outcome, index] { on_outcome(index); });
  });
}

bool Group::commit(const cluster::Change& change) {
  const std::shared_ptr<const ClusterMap> before = latest_;
  bool is_applied = false;
  edit([&](ClusterMap& map) { is_applied = cluster::apply(map, map.index + 1, change).ok(); });
  if (is_verbose()) say((is_applied ? "commit: " : "refused: ") + describe(*before, change));
  if (!is_applied) ++counts[kRefusedProposals];
  if (is_applied) on_commit(change);
  return is_applied;
}

void Group::edit(const std::function<void(ClusterMap&)>& change) {
  const auto next = std::make_shared<ClusterMap>(*latest_);
  change(*next);
  next->index = latest_->index + 1;
  latest_ = next;
  for (size_t member = 0; member < kVoters; ++member) send_map(member);
}

void Group::send_map(size_t member) {
  at(std::max(now() + delay(), members[member].applies_from), [this, member, map = latest_] {
    if (!is_cut_off(member) && map->index > members[member].map->index) members[member].map = map;
  });
}

void Group::cut_off(size_t member, Duration length) {
  members[member].cut_off_until = now() + length;
  after(length, [this, member] { send_map(member); });
}

void Group::change_leader() {
  ++counts[kLeaderChanges];
  const size_t former = std::exchange(leader_, (leader_ + 1 + below(kVoters - 1)) % kVoters);
  say("voter %zu follows voter %zu as the leader", leader_, former);
  // The first word of the new leader ends the overlap.
  const Duration overlap = one_in(3) ? Duration() : some_time(kLongestOverlap);
  cut_off(former, overlap + (one_in(2) ? Duration() : some_time(kLongestCut)));
  after(overlap, [this, former] { members[former].leads = leader_ == former; });
  members[leader_].leads = true;
  if (one_in(3)) members[leader_].applies_from = now() + some_time(kLongestDelay);
  cut_off(leader_, {});
}

void Group::cut_off_follower() {
  const size_t member = (leader_ + 1 + below(kVoters - 1)) % kVoters;
  if (members[member].leads) return;
  say("voter %zu is cut off", member);
  cut_off(member, some_time(kLongestCut));
}

void Group::cut_link() {
  const size_t member = one_in(2) ? leader_ : below(kVoters);
  const size_t server = below(kMaxServers);
  say("the link from voter %zu to server %zu is cut", member, server);
  members[member].link_cut_until[server] = now() + some_time(kLongestCut);
}

void Group::calm_down() {
  say("the faults end");
  is_calm_ = true;
  for (size_t member = 0; member < kVoters; ++member) {
    members[member].link_cut_until = {};
    if (!members[member].leads) cut_off(member, {});
  }
}

}  // namespace quorate::control_simulation
