#include "proxy/control/persistence/power_failure_cost.h"

#include <algorithm>
#include <map>
#include <string_view>

namespace quorate::control {
namespace {

/// Returns the persistence that every key of the pool has. Only `all` waits for the newest file of
/// a shard; in any other mode, the weakest server can decide.
cluster::Persistence weakest_persistence(bool takes_newest, const std::vector<Copy>& copies) {
  std::map<std::string_view, cluster::Persistence> shards;
  for (const Copy& copy : copies) {
    cluster::Persistence& known = shards.try_emplace(copy.shard, copy.persistence).first->second;
    known = takes_newest ? std::max(known, copy.persistence) : std::min(known, copy.persistence);
  }
  cluster::Persistence weakest =
      shards.empty() ? cluster::Persistence::kUnknown : cluster::Persistence::kAlways;
  for (const auto& [name, persistence] : shards) weakest = std::min(weakest, persistence);
  return weakest;
}

const char* words_for_cost(cluster::Persistence weakest, bool has_files) {
  using enum cluster::Persistence;
  switch (weakest) {
    case kUnknown: break;
    case kNone:
      return has_files ? "up to all keys of the servers that have neither save nor appendonly"
                       : "all its keys, because no server has save or appendonly";
    case kSnapshots: return "the writes since the last snapshot (save)";
    case kUnsyncedLog: return "the writes that the kernel has not synced, often 30 s (appendonly)";
    case kEverySecond: return "about the last two seconds of writes (appendfsync everysec)";
    case kAlways: return "no acknowledged write (appendfsync always)";
  }
  return "what its servers have not saved; their settings are not known here";
}

}  // namespace

std::string power_failure_cost(const std::string& pool, cluster::Protocol protocol,
                               cluster::Consistency mode,
                               const std::vector<cluster::PrefixRule>& rules,
                               const std::vector<Copy>& copies) {
  const std::string start = "a power failure would cost pool " + pool + " ";
  if (protocol == cluster::Protocol::kMemcached) return start + "all its items";
  const bool takes_newest = mode == cluster::Consistency::kAll &&
                            !std::ranges::contains(rules, cluster::Consistency::kAsync,
                                                   &cluster::PrefixRule::consistency);
  const cluster::Persistence weakest = weakest_persistence(takes_newest, copies);
  const bool needs_recovery = is_quorum(mode) && weakest != cluster::Persistence::kAlways;
  return start +
         words_for_cost(weakest,
                        std::ranges::any_of(copies, cluster::has_files, &Copy::persistence)) +
         (needs_recovery ? "; it would wait for quorate pool recover" : "");
}

std::string power_failure_cost(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  std::vector<Copy> copies;
  for (const cluster::Backend* backend : map.backends_in(pool.serial)) {
    const cluster::Shard* shard = shard_of(map, *backend);
    const bool has_keys = shard != nullptr ? shard->is_in_sync_set(backend->serial)
                                           : !backend->spec.spare ||
                                                 backend->stands_in_for != cluster::BackendSerial{};
    if (has_keys) copies.push_back({shard_name_of(backend->spec), backend->persistence});
  }
  const cluster::PoolSpec& spec = pool.spec;
  return power_failure_cost(spec.name, spec.protocol, spec.consistency, spec.prefixes, copies);
}

}  // namespace quorate::control
