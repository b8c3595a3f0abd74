#include "proxy/redis/connection/cluster_emulation.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/cluster/slot_targets.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr int64_t kLastSlot = ring::kRedisClusterSlots - 1;
constexpr int kBusOffset = 10000;

/// The cluster that one client sees.
struct ShownCluster {
  /// Slots of Redis Cluster, including `last`.
  struct Range {
    int64_t first = 0;
    int64_t last = 0;
    size_t node = 0;
  };

  std::vector<relay::ClusterNode> nodes;  ///< this proxy is the first
  std::vector<Range> ranges;              ///< ascending
  std::optional<size_t> primary{};        ///< not set if each owner of slots is a primary

  /// Returns true if the node has no slots, and takes over if the only primary fails.
  bool is_replica(size_t node) const { return primary && node != *primary; }
  /// Returns the primary `node`, and then its ready replicas.
  std::vector<size_t> shard_of(size_t node) const {
    std::vector<size_t> shard{node};
    for (size_t i = 0; i < nodes.size(); ++i) {
      if (is_replica(i) && nodes[i].is_ready) shard.push_back(i);
    }
    return shard;
  }
  std::vector<Range> ranges_of(size_t node) const {
    std::vector<Range> own;
    std::ranges::copy_if(ranges, std::back_inserter(own),
                         [node](const Range& range) { return range.node == node; });
    return own;
  }
  /// Each node of a Redis Cluster has an epoch of its own.
  uint32_t epoch_of(size_t node) const { return cluster::number(nodes[node].session) + 1; }
};

ShownCluster shown_cluster(const Session& session, const PoolPlan& pool,
                           const std::string& run_id) {
  ShownCluster shown{.nodes = {{}}, .ranges = {}, .primary = 0};
  if (is_at_listed_address(session, pool)) {
    const relay::ClusterNodes& listed = *pool.cluster_nodes;
    std::vector<size_t> places;  // of the listed nodes among the shown ones
    shown.nodes.clear();
    for (const relay::ClusterNode& node : listed.nodes) {
      places.push_back(shown.nodes.size());
      if (node.is_ready || shown.nodes.empty()) shown.nodes.push_back(node);
    }
    shown.primary = places[listed.primary];
    if (listed.shows_owners) shown.primary.reset();
    for (uint16_t slot = 0; listed.shows_owners && slot < cluster::kSlots; ++slot) {
      const size_t node = places[node_of_slot(pool, slot)];
      const int64_t first = int64_t{slot} * cluster::kRedisSlotsInSlot;
      if (shown.ranges.empty() || shown.ranges.back().node != node) {
        shown.ranges.push_back({.first = first, .node = node});
      }
      shown.ranges.back().last = first + cluster::kRedisSlotsInSlot - 1;
    }
  }
  if (shown.primary) shown.ranges = {{0, kLastSlot, *shown.primary}};
  if (shown.nodes.front().id.empty()) shown.nodes.front().id = run_id;
  if (relay::ClusterNode& self = shown.nodes.front(); self.host.empty()) {
    OwnAddress own = own_address(session);
    self.host = std::move(own.host);
    self.port = own.port;
  }
  return shown;
}

std::string info_text(const ShownCluster& shown) {
  size_t with_slots = 0;
  uint32_t epoch = 0;
  for (size_t node = 0; node < shown.nodes.size(); ++node) {
    if (!shown.ranges_of(node).empty()) ++with_slots;
    epoch = std::max(epoch, shown.epoch_of(node));
  }
  std::string text = "cluster_state:ok\r\n";
  const auto add = [&text](std::string_view name, size_t value) {
    text.append(name).append(":").append(std::to_string(value)).append("\r\n");
  };
  add("cluster_slots_assigned", ring::kRedisClusterSlots);
  add("cluster_slots_ok", ring::kRedisClusterSlots);
  add("cluster_slots_pfail", 0);
  add("cluster_slots_fail", 0);
  add("cluster_known_nodes", shown.nodes.size());
  add("cluster_size", with_slots);
  add("cluster_current_epoch", epoch);
  add("cluster_my_epoch", shown.epoch_of(0));
  add("cluster_stats_messages_sent", 0);
  add("cluster_stats_messages_received", 0);
  add("total_cluster_links_buffer_limit_exceeded", 0);
  return text;
}

std::string node_line(const ShownCluster& shown, size_t index) {
  const relay::ClusterNode& node = shown.nodes[index];
  std::string text =
      node.id + " " + node.host + ":" + std::to_string(node.port) + "@" +
      std::to_string(node.port + kBusOffset) + (index == 0 ? " myself," : " ") +
      (shown.is_replica(index) ? "slave " + shown.nodes[*shown.primary].id : "master -") + " 0 0 " +
      std::to_string(shown.epoch_of(index)) + " connected";
  for (const ShownCluster::Range& range : shown.ranges_of(index)) {
    text += " " + std::to_string(range.first) + "-" + std::to_string(range.last);
  }
  return text;
}

std::string nodes_text(const ShownCluster& shown) {
  std::string text;
  for (size_t i = 0; i < shown.nodes.size(); ++i) text += node_line(shown, i) + "\n";
  return text;
}

void append_replica_lines(std::string& out, const ShownCluster& shown, std::string_view primary) {
  if (!shown.primary || shown.nodes[*shown.primary].id != primary)
    return wire::append_array(out, 0);
  const std::vector<size_t> shard = shown.shard_of(*shown.primary);
  wire::append_array(out, shard.size() - 1);
  for (size_t i = 1; i < shard.size(); ++i) wire::append_bulk(out, node_line(shown, shard[i]));
}

void append_slots(std::string& out, const ShownCluster& shown) {
  wire::append_array(out, shown.ranges.size());
  for (const ShownCluster::Range& range : shown.ranges) {
    const std::vector<size_t> shard = shown.shard_of(range.node);
    wire::append_array(out, 2 + shard.size());
    wire::append_integer(out, range.first);
    wire::append_integer(out, range.last);
    for (const size_t index : shard) {
      const relay::ClusterNode& node = shown.nodes[index];
      wire::append_array(out, 4);
      wire::append_bulk(out, node.host);
      wire::append_integer(out, node.port);
      wire::append_bulk(out, node.id);
      wire::append_array(out, 0);
    }
  }
}

void append_shard_node(std::string& out, const ShownCluster& shown, size_t index, bool resp3) {
  const relay::ClusterNode& node = shown.nodes[index];
  wire::append_map(out, 7, resp3);
  wire::append_pair(out, "id", node.id);
  wire::append_pair(out, "port", node.port);
  wire::append_pair(out, "ip", node.host);
  wire::append_pair(out, "endpoint", node.host);
  wire::append_pair(out, "role", shown.is_replica(index) ? "replica" : "master");
  wire::append_pair(out, "replication-offset", 0);
  wire::append_pair(out, "health", "online");
}

void append_shards(std::string& out, const ShownCluster& shown, bool resp3) {
  wire::append_array(out, shown.primary ? 1 : shown.nodes.size());
  for (size_t i = 0; i < shown.nodes.size(); ++i) {
    if (shown.is_replica(i)) continue;
    const std::vector<ShownCluster::Range> ranges = shown.ranges_of(i);
    wire::append_map(out, 2, resp3);
    wire::append_bulk(out, "slots");
    wire::append_array(out, 2 * ranges.size());
    for (const ShownCluster::Range& range : ranges) {
      wire::append_integer(out, range.first);
      wire::append_integer(out, range.last);
    }
    wire::append_bulk(out, "nodes");
    const std::vector<size_t> shard = shown.shard_of(i);
    wire::append_array(out, shard.size());
    for (const size_t index : shard) append_shard_node(out, shown, index, resp3);
  }
}

}  // namespace

size_t node_of_slot(const PoolPlan& pool, uint16_t slot) {
  const std::vector<relay::ClusterNode>& nodes = pool.cluster_nodes->nodes;
  const auto owner =
      std::ranges::find(nodes, pool.replica_table->slot(slot).owner, &relay::ClusterNode::session);
  return owner == nodes.end() || !owner->is_ready ? 0 : static_cast<size_t>(owner - nodes.begin());
}

bool ClusterEmulation::needs_no_cluster(const Command& command) const {
  constexpr uint32_t kFirstWithKeyslot = 901;
  const ServerRelease release = server_.release(command.session);
  switch (command.spec.id) {
    case RedisCommand::kReadonly:
    case RedisCommand::kReadwrite: return release.is_valkey();
    case RedisCommand::kClusterKeyslot: return release.valkey >= kFirstWithKeyslot;
    default: return false;
  }
}

DispatchResult ClusterEmulation::run(const Command& command) {
  Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  if (!pool.emulates_cluster && !needs_no_cluster(command)) {
    return replies_.refuse(session, "ERR This instance has cluster support disabled");
  }
  const auto shown = [&] { return shown_cluster(session, pool, relay_.facts.run_id); };
  text_.clear();
  switch (command.spec.id) {
    case RedisCommand::kAsking:
    case RedisCommand::kReadonly:
    case RedisCommand::kReadwrite: return replies_.ok(session);
    case RedisCommand::kClusterInfo:
      wire::append_verbatim(text_, info_text(shown()), is_resp3(session));
      break;
    case RedisCommand::kClusterMyid: wire::append_bulk(text_, shown().nodes.front().id); break;
    case RedisCommand::kClusterKeyslot:
      wire::append_integer(text_, ring::redis_cluster_slot(command.arguments[2]));
      break;
    case RedisCommand::kClusterSlots: append_slots(text_, shown()); break;
    case RedisCommand::kClusterShards: append_shards(text_, shown(), is_resp3(session)); break;
    case RedisCommand::kClusterNodes:
      wire::append_verbatim(text_, nodes_text(shown()), is_resp3(session));
      break;
    case RedisCommand::kClusterLinks: wire::append_array(text_, 0); break;
    case RedisCommand::kClusterReplicas:
    case RedisCommand::kClusterSlaves:
      append_replica_lines(text_, shown(), command.arguments[2]);
      break;
    default:
      if (command.spec.name == "cluster|myshardid") {
        const ShownCluster all = shown();
        wire::append_bulk(text_, all.nodes[all.primary.value_or(0)].id);
        break;
      }
      return replies_.refuse(
          session, std::string("ERR '")
                       .append(command.spec.name)
                       .append("' is not possible through quorate, which emulates a cluster"));
  }
  return replies_.send(session, text_);
}

}  // namespace quorate::redis
