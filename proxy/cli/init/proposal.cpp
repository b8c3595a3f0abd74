#include "proxy/cli/init/proposal.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "backends/redis/busy_threshold.h"
#include "consensus/base/format.h"
#include "consensus/cluster/shard.h"
#include "proxy/config/address.h"

namespace quorate::cli {

namespace {

using config::Consistency;
using Servers = std::vector<SurveyedServer>;
using Proposed = base::Result<Proposal, std::string>;

bool has_keys(const Servers& servers) {
  return std::ranges::any_of(servers, [](const SurveyedServer& one) { return one.keys != 0; });
}

std::string addresses_of(const Servers& servers) {
  std::string text;
  for (const SurveyedServer& one : servers) text += (text.empty() ? "" : ", ") + one.address.text();
  return text;
}

Servers of_kind(const Servers& servers, ServerKind kind) {
  Servers found;
  std::ranges::copy_if(servers, std::back_inserter(found),
                       [kind](const SurveyedServer& one) { return one.kind == kind; });
  return found;
}

/// Returns each primary with its replicas. Those with keys come first.
base::Result<std::vector<Servers>, std::string> replication_groups(const Servers& servers) {
  std::vector<Servers> groups;
  for (const SurveyedServer& one : servers) {
    if (!one.is_replica) groups.push_back({one});
  }
  for (const SurveyedServer& one : servers) {
    if (!one.is_replica) continue;
    const auto group = std::ranges::find_if(groups, [&](const Servers& other) {
      return other.front().replid == one.replid ||
             (one.keys == 0 && other.front().address.text() == one.source);
    });
    if (group == groups.end()) {
      return base::Failure{fmt::format(
          "{} is a replica of {}, but no copy of a primary that answers: name its primary too, or "
          "repair its replication first",
          one.address.text(), one.source)};
    }
    group->push_back(one);
  }
  std::stable_partition(groups.begin(), groups.end(), has_keys);
  return groups;
}

Proposed with_discovery(const Servers& seeds, config::Discovery discovery,
                        const config::Login& login, std::string summary) {
  Proposal proposal{.discovery = discovery, .login = login, .summary = std::move(summary)};
  for (const SurveyedServer& seed : seeds) proposal.nodes.push_back({seed});
  return proposal;
}

/// Returns the shards, or nothing if the servers do not divide into shards.
std::vector<Servers> shards_of(const std::vector<Servers>& groups) {
  Servers all;
  for (const Servers& group : groups) all.insert(all.end(), group.begin(), group.end());
  const auto is_shard = [](const Servers& group) {
    return group.size() > 1 && group.size() <= cluster::kMaxShardServers;
  };
  if (!has_keys(all) && std::ranges::all_of(groups, is_shard)) return groups;
  if (!has_keys(all) && groups.size() == all.size() && all.size() % 2 == 0) {
    std::vector<Servers> pairs;
    for (size_t i = 0; i < all.size(); i += 2) pairs.push_back({all[i], all[i + 1]});
    return pairs;
  }
  return all.size() <= cluster::kMaxShardServers ? std::vector<Servers>{all}
                                                 : std::vector<Servers>();
}

Proposed with_replicas(Proposal proposal, const std::vector<Servers>& groups) {
  proposal.nodes = shards_of(groups);
  if (proposal.nodes.empty()) {
    return base::Failure{std::string(
        has_keys(groups.front())
            ? "existing keys stay in one shard, which has at most four servers: name fewer "
              "servers, and add shards later with quorate backend add"
            : "the servers do not divide into primaries with one replica each: name an even "
              "number")};
  }
  for (const Servers& shard : proposal.nodes) {
    const auto is_local = [](const SurveyedServer& one) { return is_loopback(one.address); };
    if (proposal.protocol == config::Protocol::kRedis && std::ranges::any_of(shard, is_local) &&
        !std::ranges::all_of(shard, is_local)) {
      return base::Failure{addresses_of(shard) +
                           " must reach each other: name each by an address other than loopback"};
    }
    proposal.notes.push_back(
        shard.size() == 1
            ? shard.front().address.text() + " has no replica, so nothing can fail over yet"
            : fmt::format("{} is the primary, and keeps its keys; its replicas: {}",
                          shard.front().address.text(),
                          addresses_of({shard.begin() + 1, shard.end()})));
  }
  const auto fails_over_soon = [](const Servers& shard) {
    return shard.size() == 1 || std::ranges::all_of(shard, &SurveyedServer::has_low_busy_threshold);
  };
  if (proposal.consistency == Consistency::kAll &&
      !std::ranges::all_of(proposal.nodes, fails_over_soon)) {
    proposal.notes.push_back(
        fmt::format("if slow commands never take more than 2 s together, give the servers "
                    "`busy-reply-threshold {}` (Redis 6: "
                    "{}). A frozen primary then pauses clients for less than 4 s, not 6 s",
                    redis::kAdvisedBusyThresholdMs, redis::kBusyThreshold));
  }
  proposal.summary =
      proposal.consistency == Consistency::kAll
          ? "A reply waits for the replicas, so a failover loses no acknowledged write."
          : "A replica takes over from a dead primary. The last writes may be lost then.";
  return proposal;
}

Proposed with_ring(Proposal proposal, const std::vector<Servers>& groups) {
  const bool is_quorum = cluster::is_quorum(proposal.consistency);
  if (has_keys(groups.front()) && (is_quorum || groups.size() > 1)) {
    return base::Failure{fmt::format(
        "{} has keys, which {}. Name only this server, or only empty ones; quorate import redis "
        "copies keys into a new pool",
        groups.front().front().address.text(),
        is_quorum ? "a quorum pool cannot read" : "a ring would look for on other servers")};
  }
  for (const Servers& group : groups) {
    proposal.nodes.push_back({group.front()});
    if (group.size() == 1) continue;
    const std::string replicas = addresses_of({group.begin() + 1, group.end()});
    if (is_quorum) return base::Failure{"a quorum pool cannot use the replicas " + replicas};
    proposal.notes.push_back("the pool does not use the replicas " + replicas);
  }
  if (!trusts_servers(proposal.consistency)) {
    if (groups.size() < cluster::kByzantineReplicas)
      return base::Failure{std::string("a byzantine pool needs at least four servers")};
    proposal.summary = "Each key has four copies, and one of their servers may answer anything.";
    return proposal;
  }
  if (is_quorum && groups.size() < 3)
    return base::Failure{std::string("a quorum pool needs at least three servers")};
  proposal.summary = is_quorum ? "Each key has three copies, and a majority of them decides."
                               : "Each key has one copy, and nothing fails over.";
  return proposal;
}

Consistency usual_consistency(const Servers& servers, const std::vector<Servers>& groups) {
  if (servers.size() == 1) return Consistency::kNone;
  if (servers.front().kind == ServerKind::kMemcached)
    return has_keys(servers) ? Consistency::kAsync : Consistency::kNone;
  return groups.front().front().evicts ? Consistency::kAsync : Consistency::kAll;
}

Proposed for_servers(const Servers& servers, std::optional<Consistency> wanted) {
  const auto grouped = replication_groups(servers);
  if (!grouped) return base::Failure{grouped.error()};
  const std::vector<Servers>& groups = grouped.value();
  if (groups.size() > 1 && has_keys(groups[1])) {
    return base::Failure{fmt::format(
        "{} and {} both have keys, and neither is a replica of the other. A replica would lose its "
        "keys, and a new ring would hide many. Give each a pool of its own; or, if clients or "
        "twemproxy shard the keys, keep their ring: see docs/coming-from",
        groups[0].front().address.text(), groups[1].front().address.text())};
  }
  const SurveyedServer& first = groups.front().front();
  Proposal proposal{.consistency = wanted.value_or(usual_consistency(servers, groups)),
                    .login = first.login};
  if (first.kind == ServerKind::kMemcached) {
    proposal.protocol = config::Protocol::kMemcached;
    if (proposal.consistency != Consistency::kNone && proposal.consistency != Consistency::kAsync)
      return base::Failure{std::string("memcached has only the modes none and async")};
  }
  const auto watched = std::ranges::find_if(servers, &SurveyedServer::has_sentinel);
  if (watched != servers.end() && !wanted) {
    return base::Failure{"Sentinel manages " + watched->address.text() +
                         ": name the Sentinels instead to keep them, or replace them with "
                         "--consistency all or async"};
  }
  if (!has_shard_replicas(proposal.consistency)) return with_ring(std::move(proposal), groups);
  if (watched != servers.end()) {
    proposal.notes.emplace_back(
        "first send SENTINEL REMOVE to each Sentinel, and take `replicaof` out of the servers' "
        "files. A Sentinel that is only stopped would come back: see docs/coming-from/sentinel.md");
  }
  return with_replicas(std::move(proposal), groups);
}

}  // namespace

Proposed propose_pool(const Servers& servers, std::optional<Consistency> wanted,
                      const std::string& sentinel_name) {
  const Servers sentinels = of_kind(servers, ServerKind::kSentinel);
  const Servers redis = of_kind(servers, ServerKind::kRedis);
  for (const SurveyedServer& one : servers) {
    if (!one.marked.empty() && one.keys == 0) {
      return base::Failure{fmt::format(
          "{} has no keys, but the mark of {}. If it has left that pool, FLUSHALL deletes the mark",
          one.address.text(), one.marked)};
    }
    if (!one.marked.empty()) {
      return base::Failure{fmt::format(
          "{} has the data of {}. Use the files of that cluster; quorate pool release gives its "
          "servers back. To give a trial more hosts, run quorate init --proxy on its host, and "
          "name no server",
          one.address.text(), one.marked)};
    }
  }
  const ServerKind kind = servers.front().kind;
  if (sentinels.size() + redis.size() != servers.size() &&
      of_kind(servers, kind).size() != servers.size()) {
    return base::Failure{addresses_of(servers) + " are of different kinds, which share no pool"};
  }
  const bool keeps_mode = wanted.value_or(Consistency::kNone) == Consistency::kNone;
  if (kind == ServerKind::kClusterNode) {
    if (!keeps_mode) {
      return base::Failure{
          std::string("a Redis Cluster keeps its own replicas and slots: leave --consistency out")};
    }
    return with_discovery(servers, config::Discovery::kCluster, servers.front().login,
                          "Redis Cluster keeps the keys, and fails over. Clients see one server.");
  }
  if (sentinels.empty() || !keeps_mode)
    return for_servers(sentinels.empty() ? servers : redis, wanted);
  const auto groups = replication_groups(redis);
  if (!groups) return base::Failure{groups.error()};
  if (groups.value().size() != 1) {
    return base::Failure{addresses_of(redis) + " are not one primary with its replicas"};
  }
  Proposed proposal =
      with_discovery(sentinels, config::Discovery::kSentinel, groups.value().front().front().login,
                     "Sentinel fails over, and the proxy follows it. Clients see one server.");
  proposal.value().sentinel_name = sentinel_name;
  proposal.value().notes.emplace_back(
      "to replace Sentinel instead, run this command with --consistency all or async");
  const auto& monitored = sentinels.front().monitored;
  const auto primary = std::ranges::find(monitored, sentinel_name, &MonitoredPrimary::name);
  if (primary != monitored.end() && primary->sentinels > sentinels.size()) {
    proposal.value().notes.push_back(
        fmt::format("the file lists {} of {}: name all, so that any one may fail", sentinels.size(),
                    base::counted(primary->sentinels, "Sentinel")));
  }
  return proposal;
}

std::vector<std::string> notes_on_users(const Servers& servers, const Proposal& proposal) {
  std::set<std::string> users;
  Servers unknown;
  for (const SurveyedServer& one : servers) {
    if (!one.users) unknown.push_back(one);
    if (one.users) users.insert(one.users->begin(), one.users->end());
  }
  const std::string& own = proposal.login.user;
  if (!own.empty()) users.insert(own);
  // The pool's default user gets the password of the proxy's own user.
  if (own.empty() || own == "default") users.erase("default");
  std::vector<std::string> notes;
  if (!users.empty()) {
    notes.push_back(fmt::format(
        "the proxy does not know these ACL users of the servers: {}. Clients send {}. To keep "
        "their logins, put their lines of ACL LIST into the pool's `users`",
        fmt::join(users, ", "),
        proposal.login.password.empty() ? "no login" : "the pool's password, and no user"));
  }
  if (!unknown.empty()) {
    notes.push_back("the ACL users of " + addresses_of(unknown) +
                    " are unknown, because ACL LIST is refused. The proxy knows only those in the "
                    "pool's `users`");
  }
  return notes;
}

}  // namespace quorate::cli
