#include "proxy/process/upgrade/state_transfer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "consensus/cluster/cluster_codec.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/workload/io/workload_monitor.h"
#include "proxy/member/cluster_member.h"

namespace quorate::process {

namespace {

/// The old process accepts clients for a moment after its Commit. These ids are left for them.
constexpr uint64_t kClientIdsOfOldProcess = 100'000;

/// Returns the lines of /readyz?verbose that keep the process from being ready, by their subjects.
std::map<std::string, std::string> blockers_in(const Readiness& readiness) {
  std::map<std::string, std::string> blockers;
  if (readiness.ready) return blockers;
  for (const std::string& line : readiness.lines) {
    if (!line.starts_with("[-]")) continue;
    const std::string text = line.substr(3);
    blockers.emplace(text.substr(0, text.find(':')), text);
  }
  if (blockers.empty()) blockers.emplace("readiness", "readiness");
  return blockers;
}

bool has_answering_backend(const relay::ServingPlan& plan, const control::Health& health,
                           cluster::PoolId pool) {
  return std::ranges::any_of(plan.backends, [&](const auto& backend) {
    return backend != nullptr && backend->pool == pool && !backend->is_placeholder() &&
           health.answers(backend->id);
  });
}

std::optional<std::vector<cluster::DefinePool>> decode_seeds(
    const std::vector<std::string>& encoded) {
  std::vector<cluster::DefinePool> seeds;
  for (const std::string& bytes : encoded) {
    const auto change = cluster::decode_change(bytes);
    const auto* seed = change.ok() ? std::get_if<cluster::DefinePool>(&change.value()) : nullptr;
    if (seed == nullptr) return std::nullopt;
    seeds.push_back(*seed);
  }
  return seeds;
}

/// Returns a pool with resolve = "all" as its file has it: with names, not with their addresses.
cluster::DefinePool seed_with_names(const config::PoolSettings& pool) {
  cluster::DefinePool seed{.spec = control::seed_of(pool, {}).spec};
  for (const config::BackendSettings& entry : pool.backends) {
    seed.backends.push_back(control::spec_of(entry));
  }
  return seed;
}

}  // namespace

// ---- The old process.

bool StateTransfer::fits_format(uint16_t format) const {
  return format > upgrade::kOldestFormat || topology_.map().cluster_version < 4;
}

void StateTransfer::send_offer(upgrade::Offer offer, upgrade::Channel& channel) {
  for (const auto& [subject, line] : blockers_in(pages_.check_readiness(/*is_starting=*/true)))
    offer.unready.push_back(subject);
  for (const auto& pool : topology_.plan().pools) {
    if (pool != nullptr && has_answering_backend(topology_.plan(), health_, pool->id)) {
      offer.answering.push_back(pool->name);
    }
  }
  for (const auto& [name, id] : control::backend_ids_of(topology_.plan())) {
    offer.backends.push_back({name, id});
  }
  if (const member::Standalone* standalone = membership_.standalone()) {
    offer.map = cluster::encode(*standalone->map());
    for (const cluster::DefinePool& seed : standalone->seeds()) {
      offer.seeds.push_back(cluster::encode(cluster::Change(seed)));
    }
    for (const config::PoolSettings& pool : settings_.pools) {
      if (pool.resolve != config::Resolve::kAll) continue;
      offer.dns_seeds.push_back(cluster::encode(cluster::Change(seed_with_names(pool))));
    }
  }
  if (topology_.map().cluster_version >= 4)
    channel.send(upgrade::Databases{control::databases_of(settings_)});
  channel.send(offer);
  workload_.collect([] {});  // for send_commit()
}

void StateTransfer::send_commit(upgrade::Channel& channel) {
  script_puts_ = 0;
  sent_scripts_.clear();
  send_new_scripts(channel);
  upgrade::Commit commit{.next_client_id = facts_.next_client_id + kClientIdsOfOldProcess,
                         .has_been_ready = pages_.has_been_ready()};
  for (const auto& pool : topology_.plan().pools) {
    const auto pause = pool != nullptr ? queries_.pause_of(pool->id) : std::nullopt;
    if (!pause) continue;
    commit.pauses.push_back(
        {pool->name, static_cast<uint64_t>(pause->left_ms), pause->writes_only});
  }
  constexpr cluster::ClusterVersion kVersionOfStages = 4;
  if (std::string stages = topology_.minimum_stages().encode();
      !stages.empty() && topology_.map().cluster_version >= kVersionOfStages) {
    channel.send(upgrade::Stages{std::move(stages)});
  }
  if (std::string workloads = control::encode_workload(workload_.sum());
      topology_.map().cluster_version >= 4 && workloads.size() < upgrade::kMaxMessageBytes / 2) {
    channel.send(upgrade::Workloads{std::move(workloads)});
  }
  channel.send(commit);
}

void StateTransfer::send_new_scripts(upgrade::Channel& channel) {
  const uint64_t puts = facts_.scripts.puts();
  if (std::exchange(script_puts_, puts) == puts) return;
  for (const auto& pool : topology_.plan().pools) {
    if (pool == nullptr) continue;
    const std::set<std::string> before = std::exchange(sent_scripts_[pool->id], {});
    for (std::string& name : facts_.scripts.names(pool->id)) {
      const auto body = before.contains(name) ? nullptr : facts_.scripts.find(pool->id, name);
      if (body != nullptr) channel.send(upgrade::Script{pool->name, *body});
      sent_scripts_[pool->id].insert(std::move(name));
    }
  }
}

// ---- The new process.

void StateTransfer::inherit_backend_ids(const upgrade::Offer& offer) {
  std::map<std::string, cluster::BackendId> ids;
  for (const auto& backend : offer.backends) ids.emplace(backend.name, backend.id);
  topology_.keep_backend_ids(std::move(ids));
}

std::optional<std::string> StateTransfer::inherit_map(const upgrade::Offer& offer) {
  if (offer.map.empty()) return std::nullopt;
  auto map = cluster::decode_map(offer.map);
  auto seeds = decode_seeds(offer.seeds);
  const auto dns_seeds = decode_seeds(offer.dns_seeds);
  if (!map.ok() || !seeds || !dns_seeds) {
    const auto why = cluster::too_old_for_map(offer.map, member::own_program(settings_.cluster));
    return why.value_or("the map is malformed");
  }
  for (const cluster::DefinePool& former : *dns_seeds) {
    const auto same = std::ranges::find_if(settings_.pools, [&](const config::PoolSettings& pool) {
      const cluster::DefinePool seed = seed_with_names(pool);
      return pool.resolve == config::Resolve::kAll && seed.spec == former.spec &&
             seed.backends == former.backends;
    });
    const cluster::Pool* agreed = map.value().find_pool(former.spec.name);
    if (agreed == nullptr) continue;
    if (same != settings_.pools.end()) {
      resolver_.keep(*same);
    } else {
      seeds->push_back({.spec = former.spec});  // no pool of the file is like it, so it goes
    }
  }
  membership_.standalone()->resume(std::move(map).value(), std::move(*seeds));
  return std::nullopt;
}

std::vector<std::string> StateTransfer::warnings(const upgrade::Offer& offer) const {
  if (offer.map.empty()) return {};
  if (settings_.cluster.grouped()) {
    return {
        "the file now has a [cluster], so the cluster decides on the backends; changes that were "
        "made at run time are dropped"};
  }
  std::vector<std::string> lines;
  const auto before = cluster::decode_map(offer.map);
  for (const config::PoolSettings& pool : settings_.pools) {
    const cluster::Pool* former = before.value().find_pool(pool.name);
    if (former == nullptr || topology_.map().pools.contains(former->serial)) continue;
    lines.push_back("the file has changed the backends or settings of pool " + pool.name +
                    "; changes that were made to this pool at run time are dropped");
  }
  for (std::string& difference : control::file_warnings(settings_, topology_.map())) {
    lines.push_back(std::move(difference));
  }
  return lines;
}

std::vector<std::string> StateTransfer::refusals() const {
  std::vector<std::string> lines;
  for (const auto& pool : topology_.plan().pools) {
    if (pool == nullptr || (pool->unencrypted_prefixes.empty() && pool->routed_prefixes.empty()))
      continue;
    lines.push_back("the cluster lacks the file's encryption or rules of pool " + pool->name +
                    ", so the new process refuses some keys; see quorate status");
  }
  return lines;
}

std::optional<std::string> StateTransfer::blocker(const upgrade::Offer& offer) {
  auto blockers = blockers_in(pages_.readiness());
  for (const std::string& subject : offer.unready) blockers.erase(subject);
  if (!blockers.empty()) return blockers.begin()->second;
  for (const std::string& name : offer.answering) {
    const relay::PoolPlan* pool = topology_.plan().pool_named(name);
    if (pool != nullptr && !has_answering_backend(topology_.plan(), health_, pool->id)) {
      return "pool " + pool->name + ": no backend answers";
    }
  }
  return std::nullopt;
}

void StateTransfer::on_script(const upgrade::Script& script) {
  const relay::PoolPlan* pool = topology_.plan().pool_named(script.pool);
  if (pool != nullptr) facts_.scripts.put(pool->id, script.body);
}

void StateTransfer::on_stages(const upgrade::Stages& stages) {
  topology_.minimum_stages().inherit(stages.encoded);
}

void StateTransfer::on_workloads(const upgrade::Workloads& workloads) {
  workload_.inherit(workloads.encoded);
}

void StateTransfer::on_commit(const upgrade::Commit& commit) {
  facts_.next_client_id = commit.next_client_id;
  facts_.awaits_clients = true;
  if (commit.has_been_ready) pages_.set_has_been_ready();
  for (const upgrade::Commit::Pause& pause : commit.pauses) {
    const relay::PoolPlan* pool = topology_.plan().pool_named(pause.pool);
    if (pool != nullptr)
      queries_.pause(pool->id, static_cast<int64_t>(pause.left_ms), pause.writes_only);
  }
}

}  // namespace quorate::process
