#include "proxy/cli/drill/fleet_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <sstream>
#include <thread>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "proxy/cli/admin_access.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/common/clock.h"
#include "proxy/config/address.h"

namespace quorate::cli {

namespace {

using Reply = nlohmann::ordered_json;

/// A member that the leader has not heard for so many seconds is taken as unreachable.
constexpr double kUnreachableSeconds = 2;
constexpr size_t kSampledKeys = 50'000;

base::Duration time_at(const Reply& object, const char* key, base::Duration otherwise) {
  const auto millis = field<int64_t>(object, key);
  return millis > 0 ? std::chrono::milliseconds(millis) : otherwise;
}

drill::FleetBackend backend_of(const Reply& json) {
  drill::FleetBackend backend{
      .address = field<std::string>(json, "address"),
      .name = field<std::string>(json, "name"),
      .zone = field<std::string>(json, "zone"),
      .shard = field<std::string>(json, "shard"),
      .spare = field<bool>(json, "spare") && !json.contains("stands_in_for")};
  const bool is_up = field<std::string>(json, "state") == "up";
  backend.in_use = is_up && (backend.spare || field<bool>(json, "in_use", true));
  return backend;
}

drill::FleetPool pool_of(const Reply& json) {
  const Reply& settings = part(json, "settings");
  const Reply& timeouts = part(json, "timeouts");
  drill::FleetPool pool{.name = field<std::string>(json, "name"),
                        .memcached = field<std::string>(json, "protocol") == "memcached",
                        .consistency = field<std::string>(settings, "consistency", "none"),
                        .on_eject = field<std::string>(settings, "on_eject", "keep"),
                        .discovery = field<std::string>(part(json, "discovery"), "kind"),
                        .replicas = field<uint32_t>(settings, "replicas", 1),
                        .min_up = field<uint32_t>(settings, "min_up", 1),
                        .ejects = !part(timeouts, "eject_ms").is_null(),
                        .healthy = field<bool>(json, "healthy", true)};
  pool.linearizable =
      (pool.consistency == "quorum" || pool.consistency == "all") && !json.contains("reads");
  pool.busy_timeout = time_at(timeouts, "busy_ms", pool.busy_timeout);
  pool.command_timeout = time_at(timeouts, "request_ms", pool.busy_timeout);
  pool.detection = time_at(timeouts, "eject_ms", pool.detection);
  for (const Reply& backend : part(json, "backends")) pool.backends.push_back(backend_of(backend));
  for (const Reply& rule : part(json, "prefixes")) {
    pool.prefixes.push_back({field<std::string>(rule, "prefix"), field<std::string>(rule, "pool"),
                             field<std::string>(rule, "consistency")});
  }
  return pool;
}

DrillResult<drill::FleetSnapshot> fleet_at(const std::string& admin, Reply& status,
                                           base::Duration timeout) {
  AdminPorts port({admin});
  auto answer = port.get("/api/v1/status", timeout);
  if (!answer.ok()) return base::Failure{answer.error()};
  status = std::move(answer).value();
  drill::FleetSnapshot fleet;
  for (const Reply& pool : part(status, "pools")) fleet.pools.push_back(pool_of(pool));
  const Reply& cluster = part(status, "cluster");
  if (field<std::string>(cluster, "role") == "alone") return fleet;
  const DrillProblem no_leader{kExitNoLeader, admin + " does not hear a leader of its cluster"};
  if (!field<bool>(cluster, "has_leader")) return base::Failure{no_leader};
  const auto members = port.get("/api/v1/members", timeout);
  if (!members.ok()) return base::Failure{members.error()};
  for (const Reply& row : part(members.value(), "members")) {
    const auto state = field<std::string>(row, "state");
    const bool is_leader = state == "leader";
    const auto silence = field<double>(row, "last_contact", kUnreachableSeconds);
    fleet.proxies.push_back({.name = field<std::string>(row, "name"),
                             .zone = field<std::string>(row, "zone"),
                             .votes = is_leader || state == "voter",
                             .is_leader = is_leader,
                             .is_reachable = is_leader || (silence < kUnreachableSeconds &&
                                                           !row.contains("down_seconds"))});
  }
  if (fleet.proxies.empty()) return base::Failure{no_leader};
  return fleet;
}

/// Returns the fleet from the first proxy that can tell it. Sets `admin` and `status` to that
/// one's.
DrillResult<drill::FleetSnapshot> first_fleet(const AdminPorts& ports, base::Duration timeout,
                                              std::string& admin, Reply& status) {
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
    shares[slot.members] += 1.0 / static_cast<double>(ring.slots.size());
  }
  if (!ring.slots.empty() || ring.placement.empty()) return shares;
  base::Random random(1);
  for (size_t key = 0; key < kSampledKeys; ++key) {
    shares[{ring.placement.owner("key:" + std::to_string(key), random)}] += 1.0 / kSampledKeys;
  }
  return shares;
}

void add_groups(drill::FleetPool& pool, const Reply& json, const std::vector<PoolRing>& rings) {
  const auto primaries = field<std::vector<std::string>>(part(json, "discovery"), "primaries");
  for (const std::string& primary : primaries) {
    pool.groups.push_back({1.0 / static_cast<double>(primaries.size()), {primary}});
  }
  const auto ring = std::ranges::find(rings, pool.name, &PoolRing::name);
  if (!pool.discovery.empty() || ring == rings.end()) return;
  std::map<std::string, std::vector<std::string>> replicas;
  for (const Reply& shard : part(json, "shards")) {
    for (const Reply& replica : part(shard, "replicas")) {
      if (field<std::string>(replica, "stage") != "in-sync") continue;
      replicas[field<std::string>(shard, "primary")].push_back(
          field<std::string>(replica, "address"));
    }
  }
  for (const auto& [members, share] : shares_of(*ring)) {
    if (members.empty()) continue;
    drill::KeyGroup group{.share = share};
    for (const uint32_t member : members) group.holders.push_back(ring->servers[member].address);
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

void add_listeners(FleetInfo& fleet_info, const std::string& admin, const Reply& status) {
  const bool is_here = is_on_this_host(admin);
  bool is_reached = false;
  for (const Reply& pool : part(status, "pools")) {
    for (const auto& [listen, has_tls] : listeners_of(pool, is_here)) {
      std::string address = reachable_address(listen, admin, is_here);
      if (address.empty()) continue;
      fleet_info.listeners[field<std::string>(pool, "name")].push_back(
          {std::move(address), has_tls});
      is_reached = true;
      break;
    }
  }
  if (is_reached) {
    fleet_info.fleet.reached.push_back(field<std::string>(part(status, "cluster"), "member"));
  } else {
    fleet_info.warnings.push_back(admin + ": this machine reaches none of its listeners");
  }
}

/// Returns why the cluster version is too old for drills, or an empty string.
std::string lack_of_version(const Reply& status) {
  const uint64_t needed = cluster::version_needed_by(cluster::BeginDrill{});
  const auto used = field<uint64_t>(part(status, "cluster"), "cluster_version", needed);
  if (used >= needed) return {};
  return fmt::format(
      "drills need cluster version {}, and the cluster uses version {}; it rises 10 s after "
      "every proxy supports the new one, and `quorate member list` shows the releases",
      needed, used);
}

bool is_same_cluster(const Reply& one, const Reply& other) {
  const auto name = field<std::string>(part(one, "cluster"), "name");
  return !name.empty() && name == field<std::string>(part(other, "cluster"), "name");
}

}  // namespace

DrillResult<FleetInfo> read_fleet_info(const AdminPorts& ports) {
  std::string source;
  Reply status;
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
  if (const Reply& running = part(status, "drill"); running.is_object()) {
    fleet_info.running = fmt::format("drill {} ({}, by {})", at(running, "number"),
                                     at(running, "title"), at(running, "by"));
  }
  if (std::ranges::any_of(fleet_info.fleet.pools,
                          [](auto& pool) { return pool.discovery.empty(); })) {
    int exit_code = kExitOk;
    std::ostringstream printed;
    fleet_info.rings = load_rings({.admin = source}, exit_code, printed);
    if (exit_code != kExitOk) {
      return base::Failure{DrillProblem{exit_code, source + " does not tell its rings"}};
    }
  }
  size_t index = 0;
  for (const Reply& pool : part(status, "pools")) {
    add_groups(fleet_info.fleet.pools[index++], pool, fleet_info.rings);
  }
  for (const std::string& admin : ports.addresses()) {
    if (admin == source) {
      add_listeners(fleet_info, admin, status);
      continue;
    }
    const auto other = AdminPorts({admin}).get("/api/v1/status", kShortTimeout);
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
  Reply status;
  return first_fleet(ports, kShortTimeout, source, status);
}

std::string reachable_address(const std::string& listen, const std::string& admin, bool is_here) {
  auto parsed = config::parse_address(listen);
  const auto port = parse_admin(admin);
  if (!parsed.ok() || !port.ok()) return {};
  config::Address address = std::move(parsed).value();
  if (address.host == "0.0.0.0" || address.host == "::") {
    address.host = !is_here ? port.value().host : address.host == "::" ? "::1" : "127.0.0.1";
  }
  return is_here || !config::is_loopback(address) ? address.text() : "";
}

}  // namespace quorate::cli
