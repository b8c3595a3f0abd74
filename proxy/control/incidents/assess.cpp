#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "backends/link/error_replies.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/cluster/pool_access.h"
#include "proxy/control/incidents/assessments.h"
#include "proxy/control/incidents/peer_incidents.h"
#include "proxy/control/incidents/pool_assessment.h"
#include "proxy/control/incidents/situation.h"
#include "proxy/control/phrases.h"
#include "proxy/relay/shared/busy_script_list.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxUnreached = 7;

/// Returns nullptr if the pool serves every command.
const Finding* refusal_of(const std::vector<Finding>& findings, const std::string& pool) {
  const auto found = std::ranges::find_if(findings, [&](const Finding& one) {
    return one.incident.pool == pool && one.incident.severity == Severity::kDown;
  });
  return found != findings.end() ? &*found : nullptr;
}

/// See TrustedRules.
void assess_untrusted_rules(const Situation& situation, const relay::PoolPlan& pool,
                            std::vector<Finding>& findings) {
  std::vector<std::string> prefixes;
  for (const relay::RoutedPrefix& one : pool.routed_prefixes) {
    if (one.is_untrusted) prefixes.push_back(quoted_prefix(one.prefix));
  }
  if (prefixes.empty()) return;
  findings.push_back(
      {{.kind = IncidentKind::kPrefixRefused,
        .severity = Severity::kDown,
        .pool = pool.name,
        .what = "refuses encrypted keys that begin with " + listed(prefixes),
        .why = "the cluster's rules send them to another pool, and this proxy's file does not",
        .advice = "if the clients of this pool may have these keys, put the rule into the file and "
                  "reload; otherwise remove it from the cluster. To see it, run",
        .command = "quorate diff " + situation.config_file + situation.admin_option,
        .hits_all_proxies = true},
       Certainty::kPassing});
}

/// REQUIRES: `findings` has those of the pools that the rules name.
void assess_prefixes(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings) {
  std::vector<std::string> prefixes;
  Finding finding;
  for (const relay::PrefixPlan& rule : pool.prefixes) {
    if (rule.pool.empty()) continue;
    const Finding* holder = rule.refuser ? nullptr : refusal_of(findings, rule.pool);
    if (holder == nullptr && !rule.refuser) continue;
    prefixes.push_back(quoted_prefix(rule.prefix));
    if (prefixes.size() > 1) continue;
    Incident& incident = finding.incident;
    if (holder != nullptr) {
      finding = *holder;
      incident.details.clear();
      incident.why = fmt::format("they live in pool {}, which {}", rule.pool, incident.what);
    } else {
      incident.why =
          fmt::format("they live in pool {}, which this proxy does not serve", rule.pool);
      incident.advice =
          fmt::format("add that pool to {}, and restart this proxy", situation.config_file);
    }
  }
  if (prefixes.empty()) return assess_untrusted_rules(situation, pool, findings);
  finding.incident.kind = IncidentKind::kPrefixRefused;
  finding.incident.severity = Severity::kDown;
  finding.incident.pool = pool.name;
  finding.incident.what = "refuses keys that begin with " + listed(prefixes);
  findings.push_back(std::move(finding));
}

void assess_locks(const Situation& situation, const relay::PoolPlan& pool,
                  std::vector<Finding>& findings) {
  const auto locked = situation.locked_keys.find(pool.name);
  // A pool without a majority or with full servers says so already.
  if (locked == situation.locked_keys.end() || refusal_of(findings, pool.name) != nullptr) return;
  findings.push_back(
      {{.kind = IncidentKind::kKeyLocked,
        .severity = Severity::kDown,
        .pool = pool.name,
        .what = "keeps a key locked, because a committed transaction cannot write it",
        .why = locked->second.text,
        .advice = "remove the reason at the servers; the transaction is then finished",
        .hits_all_proxies = true,
        .client_data = locked->second.client_data}});
}

/// Servers have missed deletes, and have not got them yet.
std::optional<Finding> assess_kept_deletes(const Situation& situation,
                                           const relay::PoolPlan& pool) {
  constexpr size_t kFurtherServers = 4;
  constexpr size_t kShownErrorBytes = 200;
  Incident incident{
      .kind = IncidentKind::kDeletesKept,
      .pool = pool.name,
      .what = "keeps deletes that a server has missed",
      .advice =
          "let the server answer and accept writes; until then, do not stop or upgrade this "
          "proxy, because it would forget the deletes"};
  for (const relay::KeptDeletes::Summary& kept : situation.kept_deletes) {
    if (kept.pool != pool.id) continue;
    std::string line =
        fmt::format("{} has missed {}", kept.server, base::counted(kept.keys, "delete"));
    if (kept.needs_purge) {
      line = fmt::format("{} has missed too many, so {}", kept.server,
                         pool.has_leases() ? "all its keys under lease_prefixes will be deleted"
                                           : "it will get flush_all");
    }
    if (!kept.error.empty()) {
      line += fmt::format("; the last attempt failed with {}", link::public_part_of(kept.error));
      if (incident.client_data.empty())
        incident.client_data = base::printable(kept.error, kShownErrorBytes);
    }
    if (incident.why.empty()) {
      incident.why = std::move(line);
      incident.backend = kept.server;
    } else if (incident.details.size() < kFurtherServers) {
      incident.details.push_back(std::move(line));
      incident.backend.clear();
    }
  }
  if (incident.why.empty()) return std::nullopt;
  return Finding{std::move(incident)};
}

/// The names of functions and users are client data, and so go into that field.
void add_names(const std::string& shown, const cluster::ScriptPattern& pattern, std::string& data) {
  constexpr size_t kShownBytes = 64;
  constexpr size_t kShownDigits = 8;
  if (shown == pattern.name && pattern.user.empty()) return;
  data += (data.empty() ? "" : "; ") + shown.substr(0, kShownDigits) + " is " +
          (shown == pattern.name ? "a script"
                                 : "function " + base::printable(pattern.name, kShownBytes));
  if (!pattern.user.empty()) data += " of user " + base::printable(pattern.user, kShownBytes);
}

void assess_scripts(const Situation& situation, const relay::PoolPlan& pool,
                    std::vector<Finding>& findings) {
  constexpr size_t kMaxLines = 7;
  Incident incident{.kind = IncidentKind::kScriptRefused, .pool = pool.name};
  std::set<std::string_view> names;
  std::set<std::pair<std::string_view, std::string_view>> listed;   // scripts with their users
  std::set<std::pair<std::string_view, std::string_view>> blocked;  // users with their servers
  for (const cluster::BusyScripts& record : situation.busy_scripts) {
    if (record.pool != pool.name || !record.refuses()) continue;
    for (const cluster::ScriptPattern& pattern : record.patterns) {
      const std::string shown = relay::public_script_name(pattern.name);
      if (record.is_running && relay::are_of_one_user(record.patterns) &&
          blocked.emplace(pattern.user, record.backend).second && blocked.size() <= kMaxLines) {
        incident.details.push_back(fmt::format(
            "new scripts are refused for the user of {} while {} is busy", shown, record.backend));
      }
      names.insert(pattern.name);
      if (!listed.emplace(pattern.name, pattern.user).second || listed.size() > kMaxLines) continue;
      add_names(shown, pattern, incident.client_data);
      incident.details.push_back(
          fmt::format("{}  {}  {}{}", shown, record.backend,
                      pattern.arguments == 0 ? "every call" : "only some arguments",
                      pattern.user.empty() ? "" : " of one user"));
      if (listed.size() > 1) continue;
      incident.why =
          fmt::format("script {}{} has kept {} busy", shown,
                      pattern.arguments == 0 ? "" : ", or one sent with it,", record.backend);
      incident.command = "quorate script allow " + shown + situation.pool_options(pool.name);
    }
  }
  if (names.empty()) return;
  incident.what = "refuses " + base::counted(names.size(), "script");
  incident.advice = "correct the script; then, or if it may run that long";
  findings.push_back({std::move(incident), Certainty::kAgreed});
}

/// Returns false unless `text` tells why the member runs and does not vote. Else explains that.
bool explain_stop(std::string_view text, const std::string& name, const Situation& situation,
                  Incident& incident) {
  // The member is stopped before its removal, so another proxy must take that command.
  const std::string admin_option =
      name == situation.cluster.self ? " --admin ANOTHER-PROXY" : situation.admin_option;
  if (base::tells_of(text, base::ErrorKind::kSetBack)) {
    incident.why = fmt::format("{}, so the member may have forgotten votes",
                               base::text_of(base::ErrorKind::kSetBack));
    incident.advice =
        fmt::format("stop {}, remove it, empty its data_dir, and start it again", name);
    incident.command = "quorate member remove " + name + admin_option;
  } else if (base::tells_of(text, base::ErrorKind::kLeftOut)) {
    incident.why = base::text_of(base::ErrorKind::kLeftOut) +
                   " (quorate member recover, or quorate member remove)";
    incident.advice = fmt::format(
        "stop {}, empty its data_dir, and start it again; it then joins as a new member", name);
    incident.command.clear();
  } else if (base::tells_of(text, base::ErrorKind::kDataDirIsEmpty)) {
    incident.why = base::text_of(base::ErrorKind::kDataDirIsEmpty);
    incident.advice = fmt::format(
        "mount the disk of {0} again; if it is lost, restart {0}, which then joins as a new member",
        name);
    incident.command.clear();
  } else if (const auto how = base::detail_of(text, base::ErrorKind::kDiskFailed)) {
    incident.why = base::text_of(base::ErrorKind::kDiskFailed, {*how});
    incident.advice = base::tells_of(incident.why, base::ErrorKind::kDiskIsStalled)
                          ? "repair the disk of " + name
                          : "make room in the data_dir of " + name + ", or repair its disk";
    incident.advice += "; it then votes again by itself";
    incident.command.clear();
  } else if (base::tells_of(text, base::ErrorKind::kSecretsDiffer)) {
    incident.why = "its secret differs";
    incident.advice =
        "give all members the same [cluster] secret, and restart only those whose secret changes";
    incident.command.clear();
  } else if (base::tells_of(text, base::ErrorKind::kStopped)) {
    incident.why = base::text_of(base::ErrorKind::kStopped);
    incident.advice = "run `quorate status` at " + name + ", which tells the reason";
    incident.command.clear();
  } else {
    return false;
  }
  incident.what = "does not vote";
  return true;
}

/// Returns the explanation of the first member that runs, unless that begins with its removal.
std::optional<Incident> first_stop(const Situation& situation) {
  for (const auto& [name, reason] : situation.cluster.unreached) {
    Incident incident;
    if (explain_stop(reason, name, situation, incident) && incident.command.empty())
      return incident;
  }
  return std::nullopt;
}

Finding lost_quorum(const Situation& situation) {
  const ClusterCondition& condition = situation.cluster;
  Incident incident{.kind = IncidentKind::kNoLeader,
                    .severity = Severity::kDown,
                    .what = "has no majority, or this proxy is cut off",
                    .why = "no leader answers, so nothing fails over"};
  size_t voters = 0;
  size_t reached = 0;
  for (const auto& [id, member] : situation.map.members) {
    if (member.role != cluster::MemberRole::kVoter) continue;
    ++voters;
    reached += condition.unreached.contains(member.name) ? 0 : 1;
  }
  if (!condition.problem && voters != 0 && reached <= voters / 2) {
    incident.why =
        fmt::format("this proxy reaches {} of {} voters, and nothing fails over without a majority",
                    reached, voters);
  }
  if (condition.problem) incident.details.push_back(condition.problem->text);
  for (const auto& [name, reason] : condition.unreached) {
    if (incident.details.size() == kMaxUnreached) break;
    incident.details.push_back(fmt::format("member {}  {}", name, reason));
  }
  if (condition.leader_seen_ms != 0) {
    incident.details.push_back(
        "what this proxy knows about roles, ejections and other proxies is " +
        base::format_duration_ms(elapsed_ms(condition.leader_seen_ms, situation.now_ms)) + " old");
  }
  incident.advice = "start the voters again, or repair the network";
  const auto has_detail = [&incident](base::ErrorKind kind) {
    return std::ranges::any_of(
        incident.details, [kind](const std::string& one) { return base::tells_of(one, kind); });
  };
  const auto is_running = [&](const auto& unreached) {
    const cluster::Member* member = situation.map.find_member(unreached.first);
    return member != nullptr && condition.connectivity.find(member->id) != nullptr;
  };
  if (has_detail(base::ErrorKind::kCertificate)) {
    incident.advice = "correct the certificates or the ca of [cluster] tls, then";
    incident.command = "quorate reload" + situation.admin_option;
  } else if (has_detail(base::ErrorKind::kObserverSecretDiffers)) {
    incident.advice =
        "set observer_secret to the secret of a credential that the voters have, then";
    incident.command = "quorate reload" + situation.admin_option;
  } else if (condition.problem &&
             base::tells_of(condition.problem->text,
                            base::ErrorKind::kSetBack)) {  // a voter may have told it
    incident.why = fmt::format("the only voter's {}", base::text_of(base::ErrorKind::kSetBack));
    incident.advice =
        "stop that voter, run `quorate member recover` on its host, and start it again";
  } else if (const auto stop = first_stop(situation)) {
    incident.advice = stop->advice + "; also start any voter that is down";
  } else if (has_detail(base::ErrorKind::kSecretsDiffer)) {
    incident.advice = "give this proxy the [cluster] secret of the voters, and restart it";
  } else if (reached > voters / 2 && reached < voters &&
             std::ranges::all_of(condition.unreached, is_running)) {
    incident.why = "this proxy reaches no leader, although the other members run";
    incident.advice =
        "check the network between this proxy and member " + condition.unreached.begin()->first;
  } else if (voters != 0 && situation.map.find_member(condition.self) != nullptr) {
    incident.advice += "; if a majority is lost for good, stop this proxy and see the plan of";
    incident.command = "quorate member recover --config " + situation.config_file;
  }
  const std::set<std::string>& injected = situation.injected.proxies;
  const auto is_injected = [&injected](const auto& one) { return injected.contains(one.first); };
  if (injected.contains(condition.self) ||
      (!injected.empty() && std::ranges::all_of(condition.unreached, is_injected)))
    incident.drill = situation.injected.drill;
  return {std::move(incident), Certainty::kPassing};
}

/// Returns the finding of a member whose data_dir is empty, unless it is about to get an id.
std::optional<Finding> no_id(const Situation& situation) {
  if (!situation.cluster.problem) return std::nullopt;
  const base::Error& problem = *situation.cluster.problem;
  Incident incident{.kind = IncidentKind::kNoLeader,
                    .severity = Severity::kDown,
                    .what = "has no leader that this proxy knows",
                    .why = problem.text};
  if (problem.kind == base::ErrorKind::kAwaitsFounders) {
    incident.advice =
        "start every member of `bootstrap` with the same list and secret, or repair the network";
  } else if (problem.kind == base::ErrorKind::kServersAreMarked) {
    incident.advice =
        "start a member of that cluster, or use other servers; if all its members have lost their "
        "data for good";
    incident.command = "quorate pool adopt" + situation.admin_option;
    if (const auto& pools = situation.pool_problems; pools.size() > 1)
      incident.command += " -p " + pools.begin()->first;
  } else if (problem.kind == base::ErrorKind::kCannotJoin) {
    incident.advice =
        "start the members that have their data; if a majority has lost it, see the plan of "
        "`quorate member recover` at one of the others. This proxy then joins by itself";
  } else {
    return std::nullopt;
  }
  return Finding{std::move(incident), Certainty::kPassing};
}

Finding superseded_map(const Situation& situation) {
  return {{.kind = IncidentKind::kRemoved,
           .severity = Severity::kDown,
           .what = "has a map that is superseded, and leaves the servers alone",
           .why = situation.map.superseded_at +
                  " shows that a newer map is or was in use: quorate member recover has left this "
                  "proxy's voters out, or their data_dir was set back",
           .advice = "if another member was recovered and is ready, stop each of these voters, "
                     "empty its data_dir, and start it again; otherwise keep every data_dir, stop "
                     "all voters, and see the plan of",
           .command = "quorate member recover --config " + situation.config_file},
          Certainty::kAgreed};
}

Finding leader_loss(const Situation& situation) {
  const ClusterCondition& condition = situation.cluster;
  const auto agreed = [](IncidentKind kind, std::string why, std::string advice) {
    return Finding{{.kind = kind,
                    .severity = Severity::kDown,
                    .what = "gets no more changes from its cluster",
                    .why = std::move(why),
                    .advice = std::move(advice)},
                   Certainty::kAgreed};
  };
  if (!condition.stopped.empty()) {
    Finding finding = agreed(IncidentKind::kStopped, condition.stopped,
                             "remove the reason, and restart this proxy");
    Incident told{.kind = IncidentKind::kStopped};
    if (!explain_stop(condition.stopped, condition.self, situation, told)) return finding;
    if (!condition.has_leader) {
      told.severity = Severity::kDown;
      told.what = finding.incident.what;
    }
    finding.incident = std::move(told);
    return finding;
  }
  if (!condition.outdated.empty()) {
    return agreed(IncidentKind::kOutdated, condition.outdated, "upgrade this proxy");
  }
  if (condition.is_removed) {
    return agreed(IncidentKind::kRemoved, "this member was removed", "stop this proxy");
  }
  if (auto finding = no_id(situation)) return *std::move(finding);
  return lost_quorum(situation);
}

Finding member_down(const Situation& situation, const cluster::Member& member) {
  const ClusterCondition& condition = situation.cluster;
  Incident incident{.kind = IncidentKind::kMemberDown,
                    .member = member.name,
                    .what = "is down",
                    .why = "the leader does not hear it",
                    .advice = "start it again; if it is lost for good",
                    .command = "quorate member remove " + member.name + situation.admin_option};
  if (explain_stop(cause_told_as_observer(situation, member.name).value_or(""), member.name,
                   situation, incident)) {
    return {std::move(incident), Certainty::kAgreed, !condition.has_leader};
  }
  if (const auto reason = condition.unreached.find(member.name);
      reason != condition.unreached.end()) {
    if (explain_stop(reason->second, member.name, situation, incident)) {
      return {std::move(incident), Certainty::kAgreed};
    }
    incident.details.push_back(member.address + "  " + reason->second);
  }
  const cluster::Member* leader = situation.map.find_member(condition.leader);
  const group::LinkState* state = condition.connectivity.find(member.id);
  if (leader != nullptr && state != nullptr && !state->reaches(leader->id)) {
    incident.what = "is cut off from the leader";
    incident.why = "it runs, and reaches other members";
    incident.advice = fmt::format("check the network and the firewall between {} and {}",
                                  member.address, leader->address);
    incident.command.clear();
  }
  if (situation.injected.proxies.contains(member.name)) incident.drill = situation.injected.drill;
  // Without a leader, the sessions in the map say nothing.
  return {std::move(incident), Certainty::kPassing, !condition.has_leader};
}

void assess_file(const Situation& situation, const cluster::Member& voter,
                 std::vector<Finding>& findings) {
  std::vector<std::string> lacking;
  bool keeps_from_starting = false;
  for (const auto& [serial, pool] : situation.map.pools) {
    if (cluster::may_connect(situation.map, voter.id, pool)) continue;
    lacking.push_back(pool.spec.name);
    keeps_from_starting =
        keeps_from_starting || std::ranges::any_of(pool.shards, &cluster::Shard::is_new);
  }
  if (lacking.empty()) return;
  Incident incident{
      .kind = IncidentKind::kPoolMissing,
      .member = voter.name,
      .what = fmt::format("does not connect to the servers of pool {}", fmt::join(lacking, ", ")),
      .why = "they need TLS, and its file lacks the pool",
      .advice = "add the pool to that file and reload; if no file has the pool any more",
      .command = "quorate pool remove" + situation.pool_options(lacking.front()),
      .details = {"only the other voters check these servers and own slots"}};
  if (voter.name == situation.cluster.leader) {
    incident.details.emplace_back(
        "while it is the leader, no server of the pool is admitted, and no replica is promoted");
    if (keeps_from_starting) incident.severity = Severity::kDown;
  }
  findings.push_back({std::move(incident), Certainty::kPassing});
}

Finding stalled_disk() {
  return {
      {.kind = IncidentKind::kDiskStalled,
       .what = "cannot store the cluster's changes",
       .why = "its disk is stalled",
       .advice = "repair the disk; nothing fails over unless a majority of the voters can write"}};
}

std::vector<Finding> assess_cluster(const Situation& situation) {
  const ClusterCondition& condition = situation.cluster;
  std::vector<Finding> findings;
  if (condition.is_alone) return findings;
  // The advice about leaders and members would only keep the superseded cluster alive.
  if (situation.map.is_superseded()) return {superseded_map(situation)};
  if (!condition.has_leader || condition.is_removed || !condition.stopped.empty())
    findings.push_back(leader_loss(situation));
  if (condition.is_disk_stalled) findings.push_back(stalled_disk());
  // The leader ends the session of a member that it does not hear.
  const auto is_heard = [&](cluster::MemberId member) {
    return std::ranges::any_of(situation.map.sessions,
                               [member](const auto& one) { return one.second.member == member; });
  };
  for (const auto& [id, member] : situation.map.members) {
    if (member.role == cluster::MemberRole::kVoter) assess_file(situation, member, findings);
    if (member.role == cluster::MemberRole::kObserver || is_heard(id)) continue;
    if (member.name.empty()) {
      cluster::Member founder = member;  // it has never run, so only its address is known
      founder.name = member.address;
      Finding finding = member_down(situation, founder);
      finding.incident.advice = "start it";
      finding.incident.command.clear();
      findings.push_back(std::move(finding));
    } else if (member.name != condition.self && member.name != condition.leader) {
      findings.push_back(member_down(situation, member));
    }
  }
  return findings;
}

Finding overload() {
  return {
      {.kind = IncidentKind::kOverloaded,
       .what = group::kRunsLate,
       .why = "this host is overloaded",
       .advice = "move other work away from this host, or give the proxy more CPU",
       .details = {"a slow proxy waits longer before it reports a server or a member as down"}}};
}

Finding descriptor_shortage() {
  return {{.kind = IncidentKind::kNoDescriptors,
           .severity = Severity::kDown,
           .what = "closes new clients, and opens no connection",
           .why = "it is at its limit of open files",
           .advice = "raise that limit (LimitNOFILE, ulimit -n), or lower max_clients"}};
}

Finding drift_from_file(const Situation& situation) {
  const size_t others = situation.drift.size() - 1;
  return {
      {.kind = IncidentKind::kDrift,
       .what = "has a file that is not applied",
       .why = situation.drift.front() + (others == 0 ? "" : fmt::format(", and {} more", others)),
       .advice = "if the running pools are right, put what `quorate pool export` prints into "
                 "the file, and reload; if the file is right",
       .command = "quorate apply " + situation.config_file + situation.admin_option},
      Certainty::kPassing};
}

/// A proxy without a leader can make no change, and may be the only one that misses the servers.
void withhold_changes(std::vector<Finding>& findings) {
  for (Finding& finding : findings) {
    Incident& incident = finding.incident;
    const bool needs_leader =
        base::tells_of(incident.command, base::ErrorKind::kNeedsReplacement) ||
        base::tells_of(incident.command, base::ErrorKind::kNeedsRecovery);
    if (needs_leader) {
      incident.advice =
          std::string("start the servers that are down; for any change, ") + kRestoreLeader;
    } else if (base::tells_of(incident.advice, base::ErrorKind::kEndsByItself)) {
      incident.advice = kRestoreLeader;
    } else {
      continue;
    }
    incident.command.clear();
  }
}

Finding failed_renewal(const Situation& situation) {
  const std::vector<std::string>& problems = situation.renewal_problems;
  return {{.kind = IncidentKind::kRenewal,
           .what = "keeps an old certificate or secret",
           .why = problems.front(),
           .advice = "correct the file, or put the old one back; the proxy tries again by itself",
           .details = {problems.begin() + 1, problems.end()}},
          Certainty::kAgreed};
}

Finding expired_certificate(const Situation& situation) {
  const std::vector<std::string>& expired = situation.expired_certificates;
  return {{.kind = IncidentKind::kCertificate,
           .severity = Severity::kDown,
           .what = "fails new TLS handshakes",
           .why = expired.front(),
           .advice = "put new certificates into the files; the proxy loads them by itself",
           .details = {expired.begin() + 1, expired.end()}},
          Certainty::kAgreed};
}

}  // namespace

std::vector<Finding> assess(const Situation& situation, KeyShares& shares) {
  std::vector<Finding> findings;
  for (const auto& pool : situation.plan.pools) {
    if (pool == nullptr) continue;
    assess_policies(situation, *pool, findings);
    PoolAssessment(situation, *pool, shares, findings).run();
    assess_locks(situation, *pool, findings);
    if (auto found = assess_kept_deletes(situation, *pool)) findings.push_back(std::move(*found));
    assess_scripts(situation, *pool, findings);
    if (auto found = assess_connections(situation, *pool)) findings.push_back(std::move(*found));
    if (auto found = assess_refusals(situation, pool->name)) findings.push_back(std::move(*found));
    const cluster::Pool* agreed = situation.map.find_pool(pool->name);
    if (agreed == nullptr) continue;
    if (auto found = assess_migration(situation, *agreed)) findings.push_back(std::move(*found));
    if (auto found = assess_losses(situation, *agreed)) findings.push_back(std::move(*found));
    if (auto found = assess_saves(situation, *agreed)) findings.push_back(std::move(*found));
    if (auto found = assess_orphans(situation, *agreed)) findings.push_back(std::move(*found));
  }
  for (const auto& pool : situation.plan.pools) {
    if (pool != nullptr && pool->routes_keys) assess_prefixes(situation, *pool, findings);
  }
  assess_slow_pools(situation, findings);
  if (!situation.cluster.has_leader) withhold_changes(findings);
  std::ranges::move(assess_cluster(situation), std::back_inserter(findings));
  if (!situation.expired_certificates.empty()) findings.push_back(expired_certificate(situation));
  if (!situation.renewal_problems.empty()) findings.push_back(failed_renewal(situation));
  // The map of a proxy without a leader may be the old one.
  if (!situation.drift.empty() && situation.cluster.has_leader)
    findings.push_back(drift_from_file(situation));
  if (situation.is_overloaded) findings.push_back(overload());
  if (situation.lacks_descriptors) findings.push_back(descriptor_shortage());
  assess_fleet(situation, findings);
  assess_slow_proxy(situation, findings);
  for (Finding& finding : findings) {
    Incident& incident = finding.incident;
    if (incident.drill == 0) continue;
    incident.why += fmt::format(" (injected by drill {})", incident.drill);
    incident.advice = "nothing, because the drill ends by itself; to end it now";
    incident.command = "quorate drill stop" + situation.admin_option;
  }
  return findings;
}

}  // namespace quorate::control
