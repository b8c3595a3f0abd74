#include "proxy/redis/connection/quorate_command.h"

#include <fmt/format.h>

#include <chrono>
#include <vector>

#include "backends/redis/events/keyspace_event.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

DispatchResult QuorateCommand::run(Session& session, Arguments arguments) {
  if (in_multi(session)) {
    return replies_.refuse_and_abort(session, "ERR QUORATE is not part of a transaction");
  }
  if (session.user != nullptr && !session.user->allows(*wire::find_command("info"))) {
    return replies_.refuse(
        session,
        "NOPERM this user has no permissions to run the 'quorate' command, which needs +info");
  }
  text_.clear();
  if (arguments.size() == 2 && base::equal_ignoring_case(arguments[1], "STATUS")) {
    append_status(session);
  } else if (arguments.size() == 3 && base::equal_ignoring_case(arguments[1], "ROUTE")) {
    const auto* rule =
        cluster::rule_for(relay_.pools[session.listener_pool].plan->prefixes, arguments[2]);
    if (rule != nullptr && rule->refuser) return replies_.refuse(session, unserved_error(*rule));
    append_route(*relay_.pools[rule != nullptr ? rule->target_pool : session.listener_pool].plan,
                 arguments[2], is_resp3(session));
  } else if (arguments.size() == 2 && base::equal_ignoring_case(arguments[1], "RAW")) {
    session.is_raw = true;
    return replies_.ok(session);
  } else if (arguments.size() == 3 && base::equal_ignoring_case(arguments[1], "HIDE") &&
             (arguments[2] == "set" || arguments[2] == "keymiss")) {
    if (relay_.pools.plan().cluster_version < kClusterVersionOfEventChannel)
      return replies_.refuse(session, "ERR the cluster version is too old for QUORATE HIDE");
    (arguments[2] == "set" ? session.hides_sets : session.hides_misses) = true;
    session.restrict_commands();
    return replies_.ok(session);
  } else {
    return replies_.refuse(
        session,
        "ERR try QUORATE STATUS, ROUTE key, RAW, PREPARE key [milliseconds] or RELEASE key token");
  }
  return replies_.send_scratch(session, text_);
}

void QuorateCommand::append_status(const Session& session) {
  const relay::ProcessFacts& facts = relay_.facts;
  const auto group = facts.group.load();
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const bool resp3 = is_resp3(session);
  const auto shards = facts.shards.load();
  const auto sharded = shards->pools.find(pool.name);
  const auto incident = group->incidents.find(pool.name);
  const bool has_incident = incident != group->incidents.end();
  wire::append_map(text_, (sharded != shards->pools.end() ? 15 : 12) + (has_incident ? 1 : 0),
                   resp3);
  if (has_incident) wire::append_pair(text_, "incident", incident->second);
  wire::append_pair(text_, "version", facts.version);
  wire::append_pair(text_, "role", group->role);
  wire::append_pair(text_, "cluster", group->cluster);
  wire::append_pair(text_, "member", group->member);
  wire::append_pair(text_, "leader", group->leader);
  wire::append_pair(text_, "has_leader", group->has_leader ? 1 : 0);
  wire::append_pair(text_, "term", group->term);
  wire::append_pair(text_, "applied", group->applied);
  wire::append_pair(text_, "lag", group->behind);
  wire::append_pair(text_, "pool", pool.name);
  wire::append_pair(text_, "epoch", pool.epoch);
  if (sharded != shards->pools.end()) {
    wire::append_pair(text_, "failovers", sharded->second.failovers);
    wire::append_pair(text_, "last_loss", sharded->second.last_loss);
    wire::append_bulk(text_, "warnings");
    wire::append_bulks(text_, sharded->second.warnings);
  }
  wire::append_bulk(text_, "backends");
  std::vector<const relay::BackendPlan*> backends;
  for (const auto& backend : relay_.pools.plan().backends) {
    if (backend == nullptr || backend->pool != pool.id || backend->is_placeholder()) continue;
    backends.push_back(backend.get());
  }
  append_backends(backends, resp3);
}

void QuorateCommand::append_backends(std::span<const relay::BackendPlan* const> backends,
                                     bool resp3) {
  const auto shards = relay_.facts.shards.load();
  wire::append_array(text_, backends.size());
  for (const relay::BackendPlan* backend : backends) {
    const auto found = shards->servers.find(backend->serial);
    const auto* server = found != shards->servers.end() ? &found->second : nullptr;
    wire::append_map(text_, server == nullptr ? 3 : server->lag ? 7 : 5, resp3);
    wire::append_pair(text_, "name", backend->name);
    wire::append_pair(text_, "address", backend->label);
    wire::append_pair(text_, "state", to_string(backend->state));
    if (server == nullptr) continue;
    wire::append_pair(text_, "shard", server->shard);
    wire::append_pair(text_, "role", server->role);
    if (!server->lag) continue;
    wire::append_pair(text_, "lag_bytes", server->lag->bytes);
    wire::append_pair(text_, "lag_ms",
                      static_cast<uint64_t>(server->lag->time / std::chrono::milliseconds(1)));
  }
}

void QuorateCommand::append_route(const PoolPlan& pool, std::string_view key, bool resp3) {
  if (pool.replica_table != nullptr) return append_replicas(pool, key, resp3);
  const auto how = pool.placement.explain(key);
  const bool is_sharded = pool.placement.spec().is_sharded(key);
  const relay::BackendPlan* backend =
      how.node ? relay_.pools.plan().backends[pool.nodes[*how.node]].get() : nullptr;
  wire::append_map(text_, 8, resp3);
  wire::append_pair(text_, "pool", pool.name);
  wire::append_pair(text_, "epoch", pool.epoch);
  wire::append_pair(text_, "hashed", how.hashed);
  wire::append_pair(text_, "hash", is_sharded ? fmt::format("{:x}", how.hash) : "");
  wire::append_pair(text_, "token",
                    how.token    ? fmt::format("{:x}", *how.token)
                    : is_sharded ? ""
                                 : "default");
  // A key has no owner in a random distribution.
  wire::append_pair(text_, "backend", backend != nullptr ? backend->name : "");
  wire::append_pair(text_, "address", backend != nullptr ? backend->label : "");
  wire::append_pair(text_, "state", backend != nullptr ? to_string(backend->state) : "");
}

void QuorateCommand::append_replicas(const PoolPlan& pool, std::string_view key, bool resp3) {
  const cluster::ReplicaTable& table = *pool.replica_table;
  const uint16_t number = table.slot_of(key);
  const cluster::SlotView& slot = table.slot(number);
  const cluster::ReplicaSession* owner = table.find_session(slot.owner);
  wire::append_map(text_, 7, resp3);
  wire::append_pair(text_, "pool", pool.name);
  wire::append_pair(text_, "epoch", pool.epoch);
  wire::append_pair(text_, "hashed", pool.placement.explain(key).hashed);
  wire::append_pair(text_, "slot", number);
  wire::append_pair(text_, "owner", owner != nullptr ? std::string_view(owner->name) : "");
  wire::append_pair(text_, "moving", slot.phase == cluster::SlotPhase::kJoint ? 1 : 0);
  std::vector<const relay::BackendPlan*> backends;
  for (const auto& place : slot.replica_set.all()) {
    if (place.backend == cluster::kNobody) continue;
    const cluster::BackendSerial serial = table.backends()[place.backend].serial;
    for (const auto& backend : relay_.pools.plan().backends) {
      if (backend != nullptr && backend->serial == serial) backends.push_back(backend.get());
    }
  }
  wire::append_bulk(text_, "backends");
  append_backends(backends, resp3);
}

}  // namespace quorate::redis
