#include "proxy/control/incidents/causes.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/cluster_change.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxDetails = 5;
/// With the default health checks, an ejection takes less than a second.
constexpr uint64_t kEjectionMs = 3000;

bool is_gone(const Cause& cause) { return cause.backend->reach == Reachability::kFails; }

/// Returns "down 14 s". The tracker does not know since when a server that is in use has a problem.
std::string state_text(const BackendCondition& backend, uint64_t now_ms) {
  if (backend.in_use) return "in use";
  const char* word = backend.reach == Reachability::kFails    ? "down"
                     : backend.reach == Reachability::kSilent ? "silent"
                                                              : "not in use";
  return fmt::format("{} {}", word,
                     base::format_duration_ms(elapsed_ms(backend.problem_since_ms(), now_ms)));
}

std::string drill_note(const BackendCondition& backend) {
  return backend.drill != 0 ? fmt::format(" (drill {})", backend.drill) : std::string();
}

std::vector<std::string> single_details(const Causes& causes, uint64_t now_ms) {
  std::vector<std::string> lines;
  for (const Cause& cause : causes) {
    const BackendCondition& backend = *cause.backend;
    lines.push_back(fmt::format("{}  {}  {}{}", backend.address, state_text(backend, now_ms),
                                cause.reason, drill_note(backend)));
  }
  return lines;
}

/// Returns a line for each of the most common reasons.
std::vector<std::string> grouped_details(const Causes& causes) {
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const Cause& cause : causes) {
    by_reason[cause.reason + drill_note(*cause.backend)].push_back(cause.backend->address);
  }
  std::vector<std::pair<std::string, std::vector<std::string>>> groups(by_reason.begin(),
                                                                       by_reason.end());
  std::ranges::stable_sort(groups, std::greater(),
                           [](const auto& one) { return one.second.size(); });
  std::vector<std::string> lines;
  size_t left = causes.size();
  for (const auto& [reason, addresses] : groups) {
    if (lines.size() == kMaxDetails) break;
    lines.push_back(fmt::format("{}  {}", listed(addresses), reason));
    left -= addresses.size();
  }
  if (left != 0) lines.push_back(base::counted(left, "more backend") + " with other reasons");
  return lines;
}

/// Returns nullopt if the backend is not in service, or is not the map's.
std::optional<std::string> refusal_for_ejection(const Situation& situation,
                                                const BackendCondition& backend) {
  const cluster::Backend* agreed = agreed_backend(situation, backend);
  if (agreed == nullptr || backend.reach != Reachability::kFails ||
      !is_in_service(situation.map, *agreed)) {
    return std::nullopt;
  }
  if (!situation.cluster.has_leader) return "that needs a leader of the cluster";
  const cluster::EjectBackend ejection{
      backend.serial, cluster::Cause::kEvidence, false, {cluster::MemberId{1}}};
  const auto refusal = cluster::validate(situation.map, cluster::Change(ejection));
  return refusal ? refusal->text : std::string();
}

bool is_about_script(std::string_view failure) {
  return failure.starts_with("UNKILLABLE") ||
         (failure.starts_with("BUSY") && failure.find(" KILL") != failure.npos);
}

void advise_of_script(const BackendCondition& backend, Incident& incident) {
  if (backend.failure.starts_with("UNKILLABLE")) {
    incident.advice = fmt::format(
        "wait for the script to end, or send SHUTDOWN NOSAVE to {} and start it again, which loses "
        "what only this server has; quorate never shuts a server down",
        backend.address);
  } else {
    const bool is_function = backend.failure.contains("FUNCTION KILL");
    incident.advice =
        fmt::format("send {} KILL through any proxy", is_function ? "FUNCTION" : "SCRIPT");
  }
}

bool lacks_password(const Situation& situation, const BackendCondition& backend) {
  return backend.failure.contains("NOAUTH") &&
         std::ranges::any_of(situation.plan.backends, [&](const auto& one) {
           return one != nullptr && one->serial == backend.serial && one->password.empty();
         });
}

/// Returns true if a voter gets answers from the backend, long after it has failed here. Within one
/// interval and deadline, each voter would have missed a dead server at least once.
bool answers_a_voter(const Situation& situation, const BackendCondition& backend) {
  const cluster::Backend* agreed = agreed_backend(situation, backend);
  if (agreed == nullptr) return false;
  const cluster::DetectionSpec& spec = situation.map.pools.at(agreed->pool).spec.detection;
  return !situation.cluster.connectivity.voters_answered_by(situation.map, *agreed, {}).empty() &&
         elapsed_ms(backend.unusable_since_ms, situation.now_ms) >
             uint64_t{spec.interval_ms} + spec.deadline_ms;
}

/// Returns true if a migration keeps the backend from being replaced, or will remove it.
bool waits_for_migration(const Situation& situation, const BackendCondition& backend) {
  const cluster::Backend* agreed = agreed_backend(situation, backend);
  if (agreed == nullptr) return false;
  const cluster::Pool& pool = situation.map.pools.at(agreed->pool);
  return pool.migration && (pool.shards.empty() || is_off_ring(situation.map, *agreed));
}

/// A replica gets in sync only when it shows the true mark.
bool waits_for_mark(const Situation& situation, const BackendCondition& backend) {
  const cluster::Backend* agreed = agreed_backend(situation, backend);
  if (agreed == nullptr) return false;
  const cluster::Shard* shard = shard_of(situation.map, *agreed);
  if (shard == nullptr) return false;
  const auto primary = situation.map.backends.find(shard->primary.backend);
  return primary != situation.map.backends.end() && primary->second.join_refusal.is_mark_changed;
}

void advise_of_failure(const Situation& situation, const relay::PoolPlan& pool,
                       const BackendCondition& backend, bool is_one, Incident& incident) {
  const std::string& failure = backend.failure;
  if (is_about_login(failure) && lacks_password(situation, backend)) {
    incident.advice = fmt::format(
        "this server is sent no password; list it with its password in backends, or add its host "
        "to password_hosts, in {} and in the file of each other proxy, then",
        situation.config_file);
    incident.command = "quorate reload" + situation.admin_option;
  } else if (is_about_login(failure)) {
    incident.advice = fmt::format("correct the password in {}, then", situation.config_file);
    incident.command = "quorate reload" + situation.admin_option;
  } else if (base::tells_of(failure, base::ErrorKind::kOtherProtocol)) {
    incident.advice = "correct the address, or the pool's protocol; to test the file";
    incident.command = "quorate check --online " + situation.config_file;
  } else if (base::tells_of(failure, base::ErrorKind::kTlsCertificate)) {
    incident.advice =
        "correct the certificates, or the ca or server_name of the profile; to test them";
    incident.command = "quorate check --online " + situation.config_file;
  } else if (failure.starts_with("LOADING")) {
    incident.advice = "wait until the server has loaded its data";
  } else if (failure.starts_with("MISCONF")) {
    incident.advice = "repair the server's disk, so that it can save again";
  } else if (base::tells_of(failure, base::ErrorKind::kDnsTimedOut) ||
             base::tells_of(failure, base::ErrorKind::kDoesNotResolve)) {
    // A stopped container loses its record, too.
    incident.advice =
        "start the server if it has stopped, or else repair DNS or its record; to test the name";
    incident.command = "quorate check --online " + situation.config_file;
  } else if (fails_only_here(situation, backend) || answers_a_voter(situation, backend)) {
    incident.advice = "check the network between this proxy and the server; to test it";
    incident.command = "quorate check --online " + situation.config_file;
  } else if (situation.dns_pools.contains(pool.name)) {
    incident.advice = "start the server again, or delete its DNS record";
  } else if (pool.follows_servers) {
    incident.advice = "start the server again, or let Sentinel or the Redis Cluster fail over";
  } else if (waits_for_migration(situation, backend)) {
    incident.advice = "start the server again; if it is lost for good, first end the migration";
    incident.command = "quorate pool migration --cancel" + situation.pool_options(pool.name);
  } else {
    incident.advice = is_one ? "start the server again; if it is lost for good"
                             : "start the servers again; for each that is lost for good";
    incident.command = base::text_of(base::ErrorKind::kNeedsReplacement,
                                     {backend.address, situation.pool_options(pool.name)});
    const bool may_migrate = !pool.migration.fence_name.empty() || !pool.fence_item.empty();
    if (may_migrate && pool.shards.empty() && !pool.is_quorum())
      incident.command += " --no-migrate";
  }
}

}  // namespace

const cluster::Backend* agreed_backend(const Situation& situation,
                                       const BackendCondition& backend) {
  const auto found = situation.map.backends.find(backend.serial);
  return found != situation.map.backends.end() ? &found->second : nullptr;
}

std::string summary_of(const Causes& causes, size_t of) {
  const Cause& first = causes.front();
  if (causes.size() == 1) return first.backend->address + ": " + first.reason;
  const bool has_one_reason =
      std::ranges::all_of(causes, [&](const Cause& one) { return one.reason == first.reason; });
  const bool are_in_use =
      std::ranges::any_of(causes, [](const Cause& one) { return one.backend->in_use; });
  return fmt::format("{} of {} servers {}{}", causes.size(), of,
                     std::ranges::all_of(causes, is_gone) ? "are gone"
                     : are_in_use                         ? "fail"
                                                          : "are not in use",
                     has_one_reason ? " (" + first.reason + ")" : "");
}

Finding finding_from(const Situation& situation, const relay::PoolPlan& pool, IncidentKind kind,
                     const Causes& causes) {
  Finding finding{.incident = {.kind = kind, .pool = pool.name}, .certainty = Certainty::kPassing};
  if (causes.empty()) return finding;
  Incident& incident = finding.incident;
  if (causes.size() == 1) incident.backend = causes.front().backend->address;
  incident.details = causes.size() <= kMaxDetails ? single_details(causes, situation.now_ms)
                                                  : grouped_details(causes);
  incident.drill = causes.front().backend->drill;
  bool are_ejected = true;
  for (const Cause& cause : causes) {
    const BackendCondition& backend = *cause.backend;
    if (backend.is_in_outage)
      incident.since_ms = std::max(incident.since_ms, backend.problem_since_ms());
    if (backend.drill != incident.drill) incident.drill = 0;
    are_ejected = are_ejected && backend.assignment == Assignment::kEjected;
    if (backend.is_in_outage || backend.in_use) finding.certainty = Certainty::kSeen;
  }
  if (are_ejected) finding.certainty = Certainty::kAgreed;
  return finding;
}

void advise(const Situation& situation, const relay::PoolPlan& pool, const Causes& causes,
            Incident& incident) {
  const auto first = [&](auto holds) {
    const auto found = std::ranges::find_if(causes, holds);
    return found != causes.end() ? found->backend : nullptr;
  };
  const auto has = [&](auto holds) { return std::ranges::any_of(causes, holds); };
  if (const auto* busy =
          first([](const Cause& one) { return is_about_script(one.backend->failure); })) {
    return advise_of_script(*busy, incident);
  }
  // A full primary also refuses its replicas, and any server that would replace one.
  if (has([](const Cause& one) { return has_connection_limit_error(one.reason); }))
    return advise_of_connections(pool, incident);
  // A server that does not fit the pool runs, and may be the replacement of one that is gone.
  if (const auto* unfit = first(
          [](const Cause& one) { return is_gone(one) && is_mismatch(one.backend->failure); })) {
    return advise_of_failure(situation, pool, *unfit, true, incident);
  }
  if (const BackendCondition* gone = first(is_gone)) {
    const bool is_one = std::ranges::count_if(causes, is_gone) == 1;
    // In a quorum pool, a server that min_up keeps in service cannot be replaced first.
    const BackendCondition* ejected = first([&pool](const Cause& one) {
      return pool.is_quorum() && is_gone(one) && one.backend->assignment == Assignment::kEjected;
    });
    return advise_of_failure(situation, pool, ejected != nullptr ? *ejected : *gone, is_one,
                             incident);
  }
  if (const auto* out = first([](const Cause& one) { return one.backend->by_operator; })) {
    if (situation.map.backends.at(out->serial).is_faulty()) {
      incident.advice = "replace the server, because it is faulty";
      incident.command = base::text_of(base::ErrorKind::kNeedsReplacement,
                                       {out->address, situation.pool_options(pool.name)});
      return;
    }
    incident.advice = "put the server back into service";
    incident.command = "quorate backend ready " + out->address + situation.pool_options(pool.name);
    return;
  }
  if (has([](const Cause& one) { return one.backend->reach == Reachability::kSilent; })) {
    incident.advice = "look for a long command at the server; after busy_timeout it counts as dead";
    return;
  }
  if (has([](const Cause& one) {
        return base::tells_of(one.backend->refusal, base::ErrorKind::kNeedsNewerRedis);
      })) {
    incident.advice = "start each such server with Redis 7.0 or later; to see the releases";
    incident.command = "quorate check --online " + situation.config_file;
    return;
  }
  const cluster::Pool* agreed = situation.map.find_pool(pool.name);
  if (agreed != nullptr && !cluster::foreign_servers(situation.map, agreed->serial).empty()) {
    incident.advice = "first deal with each server that has other data; to see how";
    incident.command = "quorate backend list" + situation.admin_option;
    return;
  }
  if (has([](const Cause& one) {
        return base::tells_of(one.backend->refusal, base::ErrorKind::kCouldNotJoin);
      })) {
    incident.advice =
        "check the server, its primary and the network between them; to see all reasons";
    incident.command = "quorate backend list" + situation.admin_option;
    return;
  }
  if (const auto* diverged = first([](const Cause& one) {
        return base::tells_of(one.backend->refusal, base::ErrorKind::kSkippedCommands);
      })) {
    // Only a leader of release 0.3.0 waits for that command.
    incident.advice =
        base::tells_of(diverged->refusal, base::ErrorKind::kAwaitsResetstat)
            ? "send CONFIG RESETSTAT to the server, or finish the upgrade: the present leader "
              "begins no full resync by itself. Do not restart or empty the server, which may have "
              "the only other copy. To watch it"
            : "wait for the full resync, and do not restart or empty the server, which may have "
              "the only other copy; if this repeats, stop the commands that its log names. To "
              "watch it";
    incident.command = "quorate backend list" + situation.admin_option;
    return;
  }
  const bool needs_help =
      has([](const Cause& one) { return one.backend->in_use || !one.backend->refusal.empty(); });
  if (!needs_help && has([&](const Cause& one) { return waits_for_mark(situation, *one.backend); }))
    return advise_of_forger(situation, pool, incident);
  incident.advice = needs_help ? "remove the reason at the server; to see all reasons"
                               : base::text_of(base::ErrorKind::kEndsByItself);
  incident.command = "quorate backend list" + situation.admin_option;
  const cluster::Member* self = situation.map.find_member(situation.cluster.self);
  if (!needs_help && pool.is_quorum() && self == nullptr && !situation.cluster.is_alone) {
    incident.advice = "an observer does not learn whether copies fail; at a voter, watch";
    incident.command = "quorate backend list";
  }
}

void advise_of_connections(const relay::PoolPlan& pool, Incident& incident) {
  incident.advice = fmt::format(
      "raise the servers' {}, or run fewer proxies or workers",
      pool.protocol == cluster::Protocol::kRedis ? "maxclients" : "limit of connections (-c)");
}

void advise_of_forger(const Situation& situation, const relay::PoolPlan& pool, Incident& incident) {
  incident.advice = fmt::format(
      "find the client whose scripts change or delete the keys ~q:, and stop it or restrict it "
      "with `users`{}; to see the busiest clients",
      pool.has_shard_replicas() ? ", because it can keep replicas from getting in sync" : "");
  incident.command = "quorate top" + situation.pool_options(pool.name);
}

bool fails_only_here(const Situation& situation, const BackendCondition& backend) {
  const cluster::Backend* agreed = agreed_backend(situation, backend);
  if (situation.cluster.is_alone || backend.reach != Reachability::kFails || agreed == nullptr ||
      !is_in_service(situation.map, *agreed)) {
    return false;
  }
  const cluster::DetectionSpec& spec = situation.map.pools.at(agreed->pool).spec.detection;
  const uint64_t failing_ms = elapsed_ms(backend.unusable_since_ms, situation.now_ms);
  const auto voters = std::ranges::count_if(situation.map.members, [](const auto& one) {
    return one.second.role == cluster::MemberRole::kVoter;
  });
  const group::Connectivity& table = situation.cluster.connectivity;
  const size_t answered = table.voters_answered_by(situation.map, *agreed, {}).size();
  const auto accusers = std::ranges::count_if(table.members, [&](const auto& one) {
    return group::checks_servers(situation.map, one.first, situation.map.pools.at(agreed->pool)) &&
           std::ranges::binary_search(one.second.silent_backends, backend.serial);
  });
  if (2 * accusers <= voters && answers_a_voter(situation, backend)) return true;
  if (answered == 0 && !table.members.empty()) return false;
  const uint64_t check_ms = uint64_t{spec.interval_ms} + spec.deadline_ms;
  // Otherwise, the voters have had the time to eject the backend, and nothing has kept them.
  return refusal_for_ejection(situation, backend) == "" &&
         failing_ms > kEjectionMs + (uint64_t{spec.count} + 1) * check_ms;
}

std::optional<std::string> why_not_ejected(const Situation& situation,
                                           const BackendCondition& backend) {
  if (fails_only_here(situation, backend)) {
    return backend.address +
           " fails for this proxy, but is not ejected: no majority of the voters has seen it fail";
  }
  const auto refusal = refusal_for_ejection(situation, backend);
  if (!refusal || refusal->empty()) return std::nullopt;
  return backend.address + " is not ejected: " + *refusal;
}

}  // namespace quorate::control
