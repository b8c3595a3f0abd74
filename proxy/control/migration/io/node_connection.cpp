#include "proxy/control/migration/io/node_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/redis/command_names.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "consensus/base/text.h"
#include "proxy/client/endpoints.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/latest_backends.h"

namespace quorate::control {

namespace {

constexpr const char* kCutoverSuffix = ":cutover";

}  // namespace

MigrationSite::MigrationSite(const cluster::ClusterMap& map, const cluster::Pool& agreed,
                             const OrphanFinder::Plan& serving,
                             std::shared_ptr<const MigrationRoutes> all_routes,
                             const config::Settings& settings, uint64_t memory)
    : routes(std::move(all_routes)),
      pool(serving->pools[serving->pool_named(agreed.spec.name)->id]),
      in_use(servers_in_use(pool->id, *serving, *serving, map)),
      max_memory(memory),
      has_markers(map.cluster_version >= 4) {
  const auto own = std::ranges::find(settings.pools, pool->name, &config::PoolSettings::name);
  if (own != settings.pools.end()) {
    const redis::CommandNames names{own->rename_commands};
    client_command = names("CLIENT");
    config_command = names("CONFIG");
  }
  if (adds_db_to_migration(map, *serving, *pool)) {
    refusal = "the runner's file has db = 0 for pool " + pool->name +
              ", but the plan was made without it, so the keys of the other databases would stay "
              "behind. Cancel, and give all proxies the same db";
    return;
  }
  const std::vector<OrphanFinder> finders = OrphanFinder::of_pool(pool->id, serving, serving, map);
  const auto finder_of = [&](const std::string& node) {
    return std::ranges::find(finders, cluster::server_of_node(map, agreed, node)->serial,
                             [](const OrphanFinder& one) { return one.server().serial; });
  };
  // Of two backends with one address and one database, only the first has a finder.
  for (const cluster::BackendView& one : cluster::view_of(map, agreed).nodes) {
    if (finder_of(one.node.name) != finders.end()) continue;
    refusal = "pool " + pool->name + " has two backends at " + one.address;
    return;
  }
  for (const MigrationRoutes::Node& node : routes->nodes()) {
    servers.push_back(*finder_of(node.name));
    replicas.emplace_back();
    for (const auto& plan : serving->backends) {
      const auto known = plan == nullptr ? map.backends.end() : map.backends.find(plan->serial);
      if (known != map.backends.end() && known->second.pool == agreed.serial &&
          shard_name_of(known->second.spec) == node.name &&
          known->second.state != cluster::BackendState::kEjected &&
          plan->serial != servers.back().server().serial) {
        replicas.back().push_back(plan);
      }
    }
  }
  for (const cluster::MigrationNode& node : agreed.migration->other.nodes) {
    if (finder_of(node.name)->server().database == finder_of(node.holder)->server().database)
      continue;
    refusal = "backend " + node.name + " has a `db` of its own, so it cannot be replaced in place";
  }
}

keys::Endpoint endpoint_of_node(const relay::BackendPlan& server, base::Duration timeout) {
  return {.name = server.label,
          .address = client::address_of(server),
          .user = server.user,
          .password = server.password,
          .login_advice = "the proxy's user needs this right for a migration",
          .max_value_bytes = 64 * limits::kMiB,
          .timeout = timeout,
          .connects_once = true,
          .renew_login = [server](keys::Endpoint& endpoint) {
            const relay::BackendPlan latest = client::with_latest_login(server);
            endpoint.address = client::address_of(latest);
            endpoint.user = latest.user;
            endpoint.password = latest.password;
          }};
}

void raise_migration_fence(keys::Keyspace& server, const std::string& pool, uint64_t fence) {
  // After its first write, a script may also write to a full server. Redis 6.0 has no ZADD GT.
  // A client's script may have given the key another type.
  constexpr const char* kScript =
      "if redis.call('TYPE',KEYS[1]).ok ~= 'zset' then redis.call('DEL',KEYS[1]) end "
      "redis.call('ZREM',KEYS[1],'') "
      "if tonumber(redis.call('ZSCORE',KEYS[1],ARGV[2]) or 0) < tonumber(ARGV[1]) then "
      "redis.call('ZADD',KEYS[1],ARGV[1],ARGV[2]) end";
  const std::string key(redis::kMigrationFenceKey);
  const std::string score = std::to_string(fence);
  const wire::RespTree added = server.ask(0, {"ZADD", key, "GT", score, pool});
  if (!added.is_error() || !server.ask(0, {"EVAL", kScript, "1", key, score, pool}).is_error())
    return;
  throw keys::Error(server.name() + " refuses the fence: " + keys::printable(added.text));
}

NodeConnection::NodeConnection(const MigrationSite& site, size_t node, keys::Endpoint endpoint,
                               keys::RetryPolicy& retry_policy)
    : site_(site), node_(node), endpoint_(std::move(endpoint)), keyspace_(endpoint_, retry_policy) {
  run_id_ = keys::info_field(keyspace_.info("server"), "run_id").substr(0, cluster::kMaxNameBytes);
  const auto refusal = run_id_.empty() ? "the server does not report its run_id"
                                       : site.servers[node].refusal(run_id_);
  if (refusal) throw keys::Error(endpoint_.name + ": " + *refusal);
  const wire::RespTree reply = keyspace_.ask(0, {site.config_command, "GET", redis::kEventSetting});
  if (const wire::RespTree* value = reply.find(redis::kEventSetting)) events_ = value->text;
  endpoint_.hides_misses = !events_ || redis::makes_miss_events(*events_);
  if (endpoint_.hides_misses) keyspace_.hide_misses();
}

std::optional<std::string> NodeConnection::publish(const redis::EventMarker& marker) {
  if (!site_.has_markers || !may_make_events()) return std::nullopt;
  const wire::RespTree reply = keyspace_.ask(
      0, {"PUBLISH", redis::event_marker_channel(site_.pool->migration.fence_name), marker.text()});
  return reply.is_error() ? std::optional(keys::printable(reply.text)) : std::nullopt;
}

void NodeConnection::require_own_data() {
  const wire::RespTree text = keyspace_.ask(
      0, {"GETRANGE", std::string(cluster::kViewKey), "0", std::to_string(cluster::kMaxMarkBytes)});
  auto refusal = server().mark_check.refusal_for_deleting(cluster::parse_mark(text.text));
  if (!refusal) refusal = server().mark_check.refusal_for_data_id(text.text);
  if (!refusal && keys::info_field(keyspace_.info("replication"), "role") != "master")
    refusal = "the server is a replica";
  if (refusal) throw keys::Error(endpoint_.name + ": " + *refusal);
}

std::map<uint32_t, uint64_t> NodeConnection::sizes() {
  std::map<uint32_t, uint64_t> all = keyspace_.sizes();
  std::erase_if(all, [this](const auto& one) { return !site_.servers[node_].covers(one.first); });
  return all;
}

void NodeConnection::scan(const std::function<bool(uint32_t, keys::Words&)>& visit) {
  bool goes_on = true;
  for (const auto& size : sizes()) {
    if (!goes_on) return;
    keyspace_.scan(size.first, [&](keys::Words& page) {
      if (epoch_of_scans_ != 0) publish({.epoch = epoch_of_scans_});
      return goes_on = visit(size.first, page);
    });
  }
}

uint32_t NodeConnection::database_at(const NodeConnection& other, uint32_t database) const {
  if (database == server().database) return other.server().database;
  if (other.server().database == 0 && site_.servers[other.node_].covers(database)) return database;
  throw keys::Error(fmt::format("{} has keys in database {}, which the pool cannot use at {}",
                                endpoint_.name, database, other.endpoint_.name));
}

void NodeConnection::require_other_than(const NodeConnection& other) const {
  const bool shares = site_.servers[node_].covers(other.server().database) ||
                      site_.servers[other.node_].covers(server().database);
  if (run_id_ != other.run_id_ || !shares) return;
  throw keys::Error(endpoint_.name + " and " + other.endpoint_.name + " are the same server");
}

void NodeConnection::write_epoch(uint64_t epoch) {
  raise_migration_fence(keyspace_, site_.pool->migration.fence_name + kCutoverSuffix, epoch);
}

uint64_t NodeConnection::written_epoch() {
  const wire::RespTree score =
      keyspace_.ask(0, {"ZSCORE", std::string(redis::kMigrationFenceKey),
                        site_.pool->migration.fence_name + kCutoverSuffix});
  return base::parse_integer<uint64_t>(score.text).value_or(0);
}

std::optional<uint64_t> NodeConnection::room() {
  return redis::Info(keyspace_.info("memory")).room();
}

const SizeLimits& NodeConnection::limits() {
  const auto ask = [this](const char* name) {
    return size_limit_in(keyspace_.ask(0, {site_.config_command, "GET", name}).text_of(name));
  };
  if (!limits_) {
    limits_ = {ask("proto-max-bulk-len"), ask("client-query-buffer-limit"),
               ask("client-output-buffer-limit")};
  }
  return *limits_;
}

void NodeConnection::require_fit(NodeConnection& source, uint32_t database,
                                 const keys::KeyFacts& facts) {
  if (facts.type != "string" || facts.bytes <= kBytesInBatch || facts.bytes <= limits().string)
    return;
  const auto length =
      static_cast<uint64_t>(source.keyspace().ask(database, {"STRLEN", facts.key}).integer);
  if (length <= limits().string) return;
  const std::string why = fmt::format(" has {} bytes, more than the proto-max-bulk-len of {}",
                                      base::format_count(length), endpoint_.name);
  throw keys::Error(keys::named_key(facts.key) + why, "a string" + why);
}

void NodeConnection::require_fit(const keys::Record& part) {
  for (const keys::Words& words : part.commands) {
    const size_t length = std::ranges::max_element(words, {}, &std::string::size)->size();
    if (length <= limits().element()) continue;
    throw keys::Error(
        fmt::format("an element has {} bytes, more than the proto-max-bulk-len or the "
                    "client-query-buffer-limit of {}",
                    base::format_count(length), endpoint_.name));
  }
}

}  // namespace quorate::control
