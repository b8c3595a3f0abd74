#include "proxy/redis/connection/quorate_command.h"

#include <charconv>
#include <chrono>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

namespace {

std::string_view word_for(cluster::BackendState state) {
  switch (state) {
    case cluster::BackendState::kUp: return "up";
    case cluster::BackendState::kEjected: return "ejected";
    case cluster::BackendState::kJoining: return "joining";
    case cluster::BackendState::kDraining: return "draining";
    case cluster::BackendState::kRemoved: return "removed";
  }
  return "?";
}

std::string hexadecimal(uint64_t number) {
  char digits[16];
  const auto [end, error] = std::to_chars(digits, digits + sizeof digits, number, 16);
  return {digits, end};
}

/// Writes names and values as a RESP3 map, or as a flat RESP2 array.
class MapWriter {
 public:
  MapWriter(std::string& out, bool resp3) : out_(out), resp3_(resp3) {}
  void open(size_t count) { wire::append_map(out_, count, resp3_); }
  void add(std::string_view name, std::string_view value) {
    wire::append_bulk(out_, name);
    wire::append_bulk(out_, value);
  }
  void add(std::string_view name, uint64_t value) {
    wire::append_bulk(out_, name);
    wire::append_integer(out_, static_cast<int64_t>(value));
  }

 private:
  std::string& out_;
  bool resp3_;
};

}  // namespace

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
  MapWriter answer(text_, resp3);
  const auto shards = facts.shards.load();
  const auto sharded = shards->pools.find(pool.name);
  const auto incident = group->incidents.find(pool.name);
  const bool has_incident = incident != group->incidents.end();
  answer.open((sharded != shards->pools.end() ? 15 : 12) + (has_incident ? 1 : 0));
  if (has_incident) answer.add("incident", incident->second);
  answer.add("version", facts.version);
  answer.add("role", group->role);
  answer.add("cluster", group->cluster);
  answer.add("member", group->member);
  answer.add("leader", group->leader);
  answer.add("has_leader", group->has_leader ? 1 : 0);
  answer.add("term", group->term);
  answer.add("applied", group->applied);
  answer.add("lag", group->behind);
  answer.add("pool", pool.name);
  answer.add("epoch", pool.epoch);
  if (sharded != shards->pools.end()) {
    answer.add("failovers", sharded->second.failovers);
    answer.add("last_loss", sharded->second.last_loss);
    wire::append_bulk(text_, "warnings");
    wire::append_array(text_, sharded->second.warnings.size());
    for (const std::string& warning : sharded->second.warnings) wire::append_bulk(text_, warning);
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
    MapWriter one(text_, resp3);
    const auto found = shards->servers.find(backend->serial);
    const auto* server = found != shards->servers.end() ? &found->second : nullptr;
    one.open(server == nullptr ? 3 : server->lag ? 7 : 5);
    one.add("name", backend->name);
    one.add("address", backend->label);
    one.add("state", word_for(backend->state));
    if (server == nullptr) continue;
    one.add("shard", server->shard);
    one.add("role", server->role);
    if (!server->lag) continue;
    one.add("lag_bytes", server->lag->bytes);
    one.add("lag_ms", static_cast<uint64_t>(server->lag->time / std::chrono::milliseconds(1)));
  }
}

void QuorateCommand::append_route(const PoolPlan& pool, std::string_view key, bool resp3) {
  if (pool.replica_table != nullptr) return append_replicas(pool, key, resp3);
  const auto how = pool.placement.explain(key);
  const relay::BackendPlan* backend =
      how.node ? relay_.pools.plan().backends[pool.nodes[*how.node]].get() : nullptr;
  MapWriter answer(text_, resp3);
  answer.open(8);
  answer.add("pool", pool.name);
  answer.add("epoch", pool.epoch);
  answer.add("hashed", how.hashed);
  answer.add("hash", hexadecimal(how.hash));
  answer.add("token", how.token ? hexadecimal(*how.token) : "");
  // A key has no owner in a random distribution.
  answer.add("backend", backend != nullptr ? backend->name : "");
  answer.add("address", backend != nullptr ? backend->label : "");
  answer.add("state", backend != nullptr ? word_for(backend->state) : "");
}

void QuorateCommand::append_replicas(const PoolPlan& pool, std::string_view key, bool resp3) {
  const cluster::ReplicaTable& table = *pool.replica_table;
  const uint16_t number = table.slot_of(key);
  const cluster::SlotView& slot = table.slot(number);
  const cluster::ReplicaSession* owner = table.find_session(slot.owner);
  MapWriter answer(text_, resp3);
  answer.open(7);
  answer.add("pool", pool.name);
  answer.add("epoch", pool.epoch);
  answer.add("hashed", pool.placement.explain(key).hashed);
  answer.add("slot", number);
  answer.add("owner", owner != nullptr ? std::string_view(owner->name) : "");
  answer.add("moving", slot.phase == cluster::SlotPhase::kJoint ? 1 : 0);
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
