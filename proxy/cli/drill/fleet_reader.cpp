#include "proxy/cli/drill/fleet_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <sstream>
#include <thread>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_access.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/address.h"

namespace quorate::cli {

namespace {

/// A member that the leader has not heard for so many seconds is taken as unreachable.
constexpr double kUnreachableSeconds = 2;
constexpr size_t kKeysPerShare = 50'000;

template <class Reply>
DrillResult<Reply> reply_at(const std::string& admin, const char* path, base::Duration timeout) {
  const auto answer = AdminPorts({admin}).get(path, timeout);
  if (!answer.ok()) return base::Failure{answer.error()};
  return common::read_json<Reply>(answer.value(), SIZE_MAX).value();
}

base::Duration time_or(std::optional<uint64_t> ms, base::Duration otherwise) {
  return ms.value_or(0) > 0 ? base::Duration(std::chrono::milliseconds(*ms)) : otherwise;
}

drill::FleetBackend backend_of(const admin::BackendReply& reply) {
  drill::FleetBackend backend{.address = reply.address,
                              .name = reply.name,
                              .zone = reply.zone,
                              .shard = reply.shard,
                              .spare = reply.spare && !reply.stands_in_for};
  backend.in_use = reply.state == admin::BackendStatus::kUp && (backend.spare || reply.in_use);
  return backend;
}

drill::FleetPool pool_of(const admin::PoolReply& reply) {
  drill::FleetPool pool{.name = reply.name,
                        .memcached = reply.protocol == cluster::Protocol::kMemcached,
                        .consistency = reply.settings.consistency.name,
                        .on_eject = reply.settings.on_eject.name,
                        .discovery = reply.discovery ? reply.discovery->kind : "",
                        .replicas = static_cast<uint32_t>(reply.settings.replicas.value_or(1)),
                        .min_up = static_cast<uint32_t>(reply.settings.min_up),
                        .ejects = reply.timeouts.eject_ms.has_value(),
                        .healthy = reply.healthy};
  pool.linearizable = (pool.is_quorum() || pool.consistency == "all") && reply.reads.empty();
  pool.busy_timeout = time_or(reply.timeouts.busy_ms, pool.busy_timeout);
  pool.command_timeout = time_or(reply.timeouts.request_ms, pool.busy_timeout);
  pool.detection = time_or(reply.timeouts.eject_ms, pool.detection);
  for (const auto& backend : reply.backends) {
    pool.backends.push_back(backend_of(backend));
    pool.backends.back().is_faulty = pool.is_byzantine() && !backend.damage.empty();
  }
  for (const auto& shard : reply.shards) pool.min_copies[shard.primary] = shard.min_copies;
  for (const auto& rule : reply.prefixes) {
    pool.prefixes.push_back({rule.prefix, rule.pool, rule.consistency});
  }
  return pool;
}

DrillResult<drill::FleetSnapshot> fleet_at(const std::string& admin, admin::StatusReply& status,
                                           base::Duration timeout) {
  auto answer = reply_at<admin::StatusReply>(admin, "/api/v1/status", timeout);
  if (!answer.ok()) return base::Failure{answer.error()};
  status = std::move(answer).value();
  drill::FleetSnapshot fleet;
  for (const admin::PoolReply& pool : status.pools) fleet.pools.push_back(pool_of(pool));
  if (status.cluster.is_alone()) return fleet;
  const DrillProblem no_leader{kExitNoLeader, admin + " does not hear a leader of its cluster"};
  if (!status.cluster.has_leader) return base::Failure{no_leader};
  const auto members = reply_at<admin::MembersReply>(admin, "/api/v1/members", timeout);
  if (!members.ok()) return base::Failure{members.error()};
  for (const admin::MemberReply& row : members.value().members) {
    const bool is_heard = row.last_contact.value_or(kUnreachableSeconds) < kUnreachableSeconds;
    fleet.proxies.push_back({.name = row.name,
                             .zone = row.zone,
                             .votes = row.votes(),
                             .is_leader = row.is_leader(),
                             .is_reachable = row.is_leader() || (is_heard && !row.down_seconds)});
  }
  if (fleet.proxies.empty()) return base::Failure{no_leader};
  return fleet;
}

/// Returns the fleet from the first proxy that can tell it. Sets `admin` and `status` to that
/// one's.
DrillResult<drill::FleetSnapshot> first_fleet(const AdminPorts& ports, base::Duration timeout,
                                              std::string& admin, admin::StatusReply& status) {
  DrillProblem problem;
  for (const std::string& address : ports.addresses()) {
    admin = address;
    auto fleet = fleet_at(address, status, timeout);
    if (fleet.ok() || fleet.error().exit_code == kExitUsage) return fleet;
    if (problem.exit_code != kExitNoLeader) problem = fleet.error();
  }
  return base::Failure{std::move(problem)};
}

/// Returns the share of the keys that each set of ring nodes holds.
std::map<std::vector<uint32_t>, double> shares_of(const PoolRing& ring) {
  std::map<std::vector<uint32_t>, double> shares;
  for (const SlotHolders& slot : ring.slots) {
    shares[slot.nodes] += 1.0 / static_cast<double>(ring.slots.size());
  }
  if (!ring.slots.empty() || ring.placement.empty()) return shares;
  // The default shard has keys even if it has no sharded ones.
  if (const auto node = ring.placement.default_node()) shares[{*node}] = 1.0 / kKeysPerShare;
  base::Random random(1);
  for (size_t key = 0; key < kKeysPerShare; ++key) {
    shares[{ring.placement.owner(ring.spec.sample_key(key), random)}] += 1.0 / kKeysPerShare;
  }
  return shares;
}

void add_groups(drill::FleetPool& pool, const admin::PoolReply& reply,
                const std::vector<PoolRing>& rings) {
  const auto primaries = reply.discovery.value_or(admin::DiscoveryReply{}).primaries;
  for (const std::string& primary : primaries) {
    pool.groups.push_back({1.0 / static_cast<double>(primaries.size()), {primary}});
  }
  const auto ring = std::ranges::find(rings, pool.name, &PoolRing::name);
  if (!pool.discovery.empty() || ring == rings.end()) return;
  if (reply.sharding) pool.default_server = reply.sharding->address;
  std::map<std::string, std::vector<std::string>> replicas;
  for (const admin::ShardReply& shard : reply.shards) {
    for (const admin::ReplicaReply& replica : shard.replicas) {
      if (replica.stage == cluster::ReplicaStage::kInSync)
        replicas[shard.primary].push_back(replica.address);
    }
  }
  for (const auto& [nodes, share] : shares_of(*ring)) {
    if (nodes.empty()) continue;
    drill::KeyGroup group{.share = share};
    for (const uint32_t node : nodes) group.holders.push_back(ring->servers[node].address);
    const std::vector<std::string>& more = replicas[group.holders.front()];
    group.holders.insert(group.holders.end(), more.begin(), more.end());
    pool.groups.push_back(std::move(group));
  }
}

bool is_on_this_host(const std::string& admin) {
  const auto address = admin_endpoint(admin);
  if (!address.ok()) return false;
  const auto socket =
      client::BlockingSocket::connect(address.value(), kShortTimeout, tls::Party::kAdmin);
  return socket.ok() && socket.value().ends_on_this_host();
}

void add_listeners(FleetInfo& fleet_info, const std::string& admin,
                   const admin::StatusReply& status) {
  const bool is_here = is_on_this_host(admin);
  bool is_reached = false;
  for (const admin::PoolReply& pool : status.pools) {
    for (const auto& [listen, has_tls] : listeners_of(pool, is_here)) {
      std::string address = reachable_address(listen, admin, is_here);
      if (address.empty()) continue;
      fleet_info.listeners[pool.name].push_back({std::move(address), has_tls});
      is_reached = true;
      break;
    }
  }
  if (is_reached) {
    fleet_info.fleet.reached.push_back(status.cluster.member);
  } else {
    fleet_info.warnings.push_back(admin + ": this machine reaches none of its listeners");
  }
}

/// Returns why the cluster version is too old for drills, or an empty string.
std::string lack_of_version(const admin::StatusReply& status) {
  const uint64_t needed = cluster::version_needed_by(cluster::BeginDrill{});
  const auto used = status.cluster.cluster_version.value_or(needed);
  if (used >= needed) return {};
  return fmt::format(
      "drills need cluster version {}, and the cluster uses version {}; it rises 10 s after "
      "every proxy supports the new one, and `quorate member list` shows the releases",
      needed, used);
}

bool is_same_cluster(const admin::StatusReply& one, const admin::StatusReply& other) {
  const std::string& name = one.cluster.name;
  return !name.empty() && name == other.cluster.name;
}

}  // namespace

std::string reachable_address(const std::string& listen, const std::string& admin, bool is_here) {
  auto parsed = config::parse_address(listen);
  const auto port = parse_admin(admin);
  if (!parsed.ok() || !port.ok()) return {};
  config::Address address = std::move(parsed).value();
  if (config::is_wildcard_host(address)) {
    address.host = !is_here ? port.value().host : address.host == "::" ? "::1" : "127.0.0.1";
  }
  return is_here || !config::is_loopback(address) ? address.text() : "";
}

DrillResult<FleetInfo> read_fleet_info(const AdminPorts& ports) {
  std::string source;
  admin::StatusReply status;
  auto fleet = first_fleet(ports, kLongTimeout, source, status);
  const base::Instant deadline = common::monotonic_now() + kElectionTimeout;
  // A new cluster raises its version a moment after its first election.
  while (
      (fleet.ok() ? !lack_of_version(status).empty() : fleet.error().exit_code == kExitNoLeader) &&
      common::monotonic_now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    fleet = first_fleet(ports, kLongTimeout, source, status);
  }
  if (!fleet.ok()) return base::Failure{fleet.error()};
  if (std::string lack = lack_of_version(status); !lack.empty()) {
    return base::Failure{DrillProblem{.text = std::move(lack)}};
  }
  FleetInfo fleet_info{.fleet = std::move(fleet).value()};
  if (const auto& running = status.drill) {
    fleet_info.running =
        fmt::format("drill {} ({}, by {})", running->number, running->title, running->by);
  }
  if (std::ranges::any_of(fleet_info.fleet.pools,
                          [](auto& pool) { return pool.discovery.empty(); })) {
    std::ostringstream printed;
    auto rings = load_rings({.admin = source}, printed);
    if (!rings)
      return base::Failure{DrillProblem{rings.error(), source + " does not report its rings"}};
    fleet_info.rings = std::move(rings).value();
  }
  size_t index = 0;
  for (const admin::PoolReply& pool : status.pools) {
    add_groups(fleet_info.fleet.pools[index++], pool, fleet_info.rings);
  }
  for (const std::string& admin : ports.addresses()) {
    if (admin == source) {
      add_listeners(fleet_info, admin, status);
      continue;
    }
    const auto other = reply_at<admin::StatusReply>(admin, "/api/v1/status", kShortTimeout);
    if (!other.ok()) {
      fleet_info.warnings.push_back(other.error().text);
    } else if (is_same_cluster(status, other.value())) {
      add_listeners(fleet_info, admin, other.value());
    } else {
      return base::Failure{
          DrillProblem{kExitUsage, fmt::format("{} and {} are not in one cluster", source, admin)}};
    }
  }
  return fleet_info;
}

DrillResult<drill::FleetSnapshot> read_fleet_health(const AdminPorts& ports) {
  std::string source;
  admin::StatusReply status;
  return first_fleet(ports, kShortTimeout, source, status);
}

}  // namespace quorate::cli
