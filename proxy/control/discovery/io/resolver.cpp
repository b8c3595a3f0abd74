#include "proxy/control/discovery/io/resolver.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "proxy/common/log.h"
#include "proxy/config/dns_names.h"
#include "proxy/control/plan/seed.h"
#include "proxy/member/group_log.h"

namespace quorate::control {

namespace {

constexpr base::Duration kPauseAfterRefusal = std::chrono::seconds(2);

/// Returns true if the two pools give the map the same settings and the same entries.
bool define_alike(const config::PoolSettings& a, const config::PoolSettings& b) {
  return seed_of(a, {}).spec == seed_of(b, {}).spec &&
         std::ranges::equal(a.backends, b.backends, {}, spec_of, spec_of);
}

}  // namespace

void Resolver::on_tick(const Tick& tick) {
  member::Membership& membership = tick.membership;
  const base::Instant now = tick.now;
  if (!tick.is_serving || settings_.cluster.role == config::MemberRole::kObserver) return;
  look_up_names(now);
  problems_.clear();
  std::optional<cluster::Change> change;
  for (const config::PoolSettings& pool : settings_.pools) {
    if (pool.resolve != config::Resolve::kAll) continue;
    DnsStep step = next_dns_step(pool, settings_.cluster, names_, topology_.map());
    if (!step.problem.empty()) problems_[pool.name] = std::move(step.problem);
    if (!change) change = std::move(step.change);
  }
  if (now < next_proposal_) return;
  if (!settings_.cluster.grouped()) {
    if (auto of_file = next_change_of_file()) change = std::move(of_file);
  }
  if (change && membership.member_status().leads) propose(membership, std::move(*change), now);
}

void Resolver::look_up_names(base::Instant now) {
  std::map<std::string, base::Duration> intervals;
  for (const config::PoolSettings& pool : settings_.pools) {
    for (const config::BackendSettings& entry : pool.backends) {
      if (!config::is_expanded(pool, entry)) continue;
      base::Duration& interval =
          intervals.try_emplace(entry.address.host, pool.resolve_interval).first->second;
      interval = std::min(interval, pool.resolve_interval);
    }
  }
  for (auto it = asking_.begin(); it != asking_.end();) {
    if (intervals.contains(it->first)) {
      ++it;
      continue;
    }
    names_.erase(it->first);
    it = asking_.erase(it);
  }
  for (const auto& [name, interval] : intervals) {
    const auto [place, is_new] = asking_.try_emplace(name);
    Asking& asking = place->second;
    if (asking.is_running || (!is_new && now - asking.began < interval)) continue;
    asking = {.began = now, .is_running = true};
    lookups_.begin(name, [this, asked = name](const Lookup& lookup, bool) {
      if (!asking_.contains(asked)) return;
      asking_.at(asked).is_running = false;
      names_[asked].on_lookup(in_one_family(lookup));
    });
  }
}

/// Returns the change for one pool that a reload has added, changed or removed.
std::optional<cluster::Change> Resolver::next_change_of_file() {
  const cluster::ClusterMap& map = topology_.map();
  for (auto it = applied_.begin(); it != applied_.end(); ++it) {
    const config::PoolSettings* pool = settings_.find_pool(it->first);
    const bool stays = pool != nullptr && pool->protocol == it->second.protocol;
    if (stays && pool->resolve == config::Resolve::kAll) continue;
    const cluster::Pool* agreed = map.find_pool(it->first);
    const bool is_gone = agreed == nullptr || agreed->spec.protocol != it->second.protocol;
    applied_.erase(it);
    if (is_gone) return std::nullopt;
    if (!stays) return cluster::RemovePool{agreed->serial};
    cluster::DefinePool plain = seed_of(*pool, settings_.cluster);
    plain.only_if_absent = false;
    return plain;
  }
  for (const config::PoolSettings& pool : settings_.pools) {
    if (pool.resolve != config::Resolve::kAll) continue;
    const auto before = applied_.find(pool.name);
    if (before != applied_.end() && define_alike(before->second, pool)) continue;
    auto definition = resolved_pool(pool, settings_.cluster, names_, map);
    if (!definition) continue;
    applied_[pool.name] = pool;
    definition->only_if_absent = false;
    return std::move(*definition);
  }
  return std::nullopt;
}

void Resolver::propose(member::Membership& membership, cluster::Change change, base::Instant now) {
  next_proposal_ = base::kNever;
  std::string text = cluster::describe(topology_.map(), change);
  membership.request(std::move(change), [this, now,
                                         what = std::move(text)](const group::Outcome& outcome) {
    if (std::holds_alternative<group::Done>(outcome)) {
      next_proposal_ = now;
      common::log_info("following DNS", {{"what", what}});
    } else {
      next_proposal_ = now + kPauseAfterRefusal;
      common::log_warn("cannot follow DNS", {{"what", what}, {"why", member::text_of(outcome)}});
    }
  });
}

std::optional<std::string> Resolver::refusal_for(const OperatorCommand& command) const {
  for (const group::Request& step : command.steps) {
    const auto* change = std::get_if<cluster::Change>(&step);
    if (change == nullptr) continue;
    auto why = dns_refusal(settings_, names_, topology_.map(), *change);
    if (why) return why;
  }
  return std::nullopt;
}

}  // namespace quorate::control
