#include "consensus/cluster/succession/admission.h"

#include <algorithm>

#include "consensus/cluster/succession/mutation.h"

namespace quorate::cluster {
namespace {

std::string objection_to_memory(const Settings& primary, const Settings& server) {
  if (server.max_memory == 0) return {};
  if (primary.max_memory == 0 || server.max_memory < primary.max_memory) {
    return "has a smaller maxmemory (" + std::to_string(server.max_memory) +
           ") than its primary (" +
           (primary.max_memory == 0 ? "no limit" : std::to_string(primary.max_memory)) +
           "), so it could not keep all keys";
  }
  if (server.policy == primary.policy) return {};
  return "has another maxmemory-policy (" + server.policy + ") than its primary (" +
         primary.policy + ")";
}

/// Returns true if the data of one server has come from the other, or both from a third.
bool are_related(const Sighting& one, const Sighting& other) {
  const auto is_shared = [&](const std::string& history) {
    return !history.empty() && (history == other.history || history == other.former_history);
  };
  return is_shared(one.history) || is_shared(one.former_history);
}

std::string objection_to_data(const Shard& shard, const Sighting& primary, BackendSerial backend,
                              const Sighting& server) {
  if (!server.has_keys) return {};
  const Enlisted* known = shard.find_enlisted(backend);
  if (known != nullptr && is_spared(*known, server)) {
    return "has keys that its primary lost in a restart: save what you need, then empty it "
           "(REPLICAOF NO ONE, FLUSHALL)";
  }
  if (known != nullptr && (server.view != 0 || known->server.run_id == server.run_id)) return {};
  if (server.is_replica && server.history == primary.history) return {};
  if (server.view > shard.view) {
    return "has keys of a newer view than this shard has reached, so they may be newer than the "
           "primary's: save what you need, then empty it (FLUSHALL)";
  }
  // Every shard has a view, so a view alone does not show whose keys these are.
  const bool is_of_shard =
      std::ranges::count(shard.veterans, backend) > 0 || are_related(primary, server);
  if ((server.view != 0 && is_of_shard) || mutated(ShardMutation::kAdmitStranger)) return {};
  return "has other keys, which a join would delete: use an empty server, or empty it (FLUSHALL)";
}

}  // namespace

uint64_t offset_of_data(const Sighting& server) {
  // A server that loads a snapshot as a primary begins a new stream, and its expired keys move on.
  const uint64_t offset = server.is_replica ? server.offset : server.former_end;
  return offset > 1 ? offset : 0;
}

bool is_spared(const Enlisted& known, const Sighting& server) {
  if (known.spared_above == Enlisted::kNotSpared || !server.has_keys || server.has_only_view) {
    return false;
  }
  if (server.view == 0 || server.view > known.spared_above) return true;
  if (server.view < known.spared_above || known.spared_after == Enlisted::kHasAllOfView) {
    return false;
  }
  const uint64_t offset = offset_of_data(server);
  return offset == 0 ? server.appends : offset > known.spared_after;
}

std::string objection_to_twin(const ClusterMap& map, BackendSerial backend,
                              const Sighting& server) {
  for (const auto& [serial, other] : map.backends) {
    // An ejected backend may be a former address of the server.
    if (serial == backend || other.state == BackendState::kEjected ||
        other.state == BackendState::kRemoved) {
      continue;
    }
    const Shard* shard = shard_of(map, other);
    const bool leads = shard != nullptr && shard->primary.backend == serial &&
                       shard->primary.run_id == server.run_id;
    if (!leads && !other.run_id.starts_with(server.run_id)) continue;
    return "is the same server as " + map.pools.at(other.pool).rules.name + "/" + other.rules.name;
  }
  return {};
}

std::string objection_to_role(const Sighting& server) {
  if (server.is_cluster) return "runs with cluster-enabled yes";
  if (server.has_sentinel) {
    return "is managed by a Sentinel, which would undo a failover: remove it there (SENTINEL "
           "REMOVE)";
  }
  return {};
}

std::string objection_to_join(const Shard& shard, const Sighting& primary, BackendSerial backend,
                              const Sighting& server) {
  if (server.run_id == primary.run_id) return "is the same server as its primary";
  if (auto words = objection_to_role(server); !words.empty()) return words;
  if (!server.complaint.empty()) return "refuses " + server.complaint;
  if (auto words = objection_to_role(primary); !words.empty()) return "has a primary that " + words;
  if (!primary.complaint.empty()) return "has a primary that refuses " + primary.complaint;
  if (auto words = objection_to_data(shard, primary, backend, server); !words.empty()) return words;
  return objection_to_memory(primary.settings, server.settings);
}

}  // namespace quorate::cluster
