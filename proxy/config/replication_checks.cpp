#include "proxy/config/replication_checks.h"

#include <algorithm>
#include <string>

#include "proxy/config/address.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

void check_replicated_backends(const PoolSettings& pool, const TableFindings& table) {
  const auto& backends = pool.backends;
  if (backends.size() < pool.replicas) {
    table.error("backends", "backends: " + std::to_string(backends.size()) + " for " +
                                std::to_string(pool.replicas) +
                                " replicas; each replica needs its own backend");
  }
  for (size_t i = 0; i < backends.size(); ++i) {
    const BackendSettings& one = backends[i];
    const auto refuse = [&](std::string_view key, const std::string& why) {
      table.backend(i).error(key, why);
    };
    if (one.spare) refuse("spare", "spare: a replicated pool cannot have spares");
    if (one.db != 0) refuse("db", "db: a replicated pool uses only database 0");
    if (!table.backend(i).sound({"address"})) continue;
    const auto earlier = backends.begin() + static_cast<std::ptrdiff_t>(i);
    const auto twin = std::find_if(backends.begin(), earlier, [&](const BackendSettings& other) {
      return arrives_at(one.address, other.address);
    });
    if (twin != earlier) {
      refuse("address",
             "this server is listed twice; two replicas on one server would be lost together");
    }
  }
}

}  // namespace

void check_replication(const PoolSettings& pool, const TableFindings& table, bool is_alone) {
  if (!table.sound({"consistency", "replicas", "protocol"})) return;
  if (!keeps_copies(pool.consistency)) {
    if (pool.replicas != 1) {
      table.error("replicas", "replicas: consistency " + toml_of(pool.consistency) +
                                  " keeps one copy of a key; " + toml_of(Consistency::kQuorum) +
                                  " keeps 3 or 5");
    }
    return;
  }
  const std::string mode = "consistency " + toml_of(pool.consistency);
  const auto refuse = [&](std::string_view key, const std::string& why) {
    table.error(table.first_set(key, "consistency"), why);
  };
  if (pool.protocol != Protocol::kRedis) {
    refuse("protocol", mode + " is available for redis pools only");
  }
  if (pool.replicas != 3 && pool.replicas != 5) {
    refuse("replicas", "replicas: " + std::to_string(pool.replicas) + " with " + mode +
                           "; a quorum needs 3 or 5");
  }
  if (is_alone) {
    refuse("consistency", mode +
                              " needs a [cluster] with a data_dir: the owners and replicas of the "
                              "keys are stored there");
  }
  if (table.sound({"distribution"}) && pool.distribution != Distribution::kRing) {
    refuse("distribution", "distribution " + toml_of(pool.distribution) + " with " + mode +
                               "; replicas are placed on a \"ring\" only");
  }
  if (table.sound({"hash"}) && pool.hash != HashKind::kXxh3) {
    refuse("hash", "hash " + toml_of(pool.hash) + " with " + mode +
                       "; replicas are placed by \"xxh3\" only");
  }
  if (table.sound({"on_eject"}) && pool.on_eject != OnEject::kKeep) {
    refuse("on_eject",
           "on_eject " + toml_of(pool.on_eject) + " with " + mode +
               "; use \"keep\": the other replicas serve the keys of an ejected backend");
  }
  if (table.sound({"discovery"}) && pool.discovery != Discovery::kNone) {
    refuse("discovery", "discovery " + toml_of(pool.discovery) + " with " + mode +
                            "; a replicated pool needs an explicit list of backends");
  }
  if (table.sound({"close_on_failure"}) && pool.close_on_failure) {
    refuse("close_on_failure", std::string("close_on_failure with ") + mode +
                                   "; a replicated pool keeps its clients when a backend fails");
  }
  if (table.sound({"backends"})) check_replicated_backends(pool, table);
}

}  // namespace quorate::config
