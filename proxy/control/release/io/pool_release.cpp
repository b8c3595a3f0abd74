#include "proxy/control/release/io/pool_release.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <list>
#include <thread>
#include <utility>

#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "backends/redis/shard_command.h"
#include "backends/redis/shard_poll.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/client/blocking_client.h"
#include "proxy/common/background.h"
#include "proxy/common/clock.h"
#include "proxy/control/changes/io/outcome_page.h"

namespace quorate::control {

namespace {

// The work at the servers. Each step looks at the server first, so the whole may be repeated after
// an interruption at any point. The calls block.

// The check and the release together stay below the time for which the command line waits.
constexpr base::Duration kTimeToCheck = std::chrono::seconds(4);
constexpr base::Duration kTimeToRelease = std::chrono::seconds(12);
constexpr base::Duration kTimeToLink = std::chrono::seconds(5);
constexpr base::Duration kTimeToScan = std::chrono::seconds(3);
constexpr base::Duration kTimeToAnswer = std::chrono::seconds(2);

/// One server. After its first failure, nothing more is sent to it.
class ServerInRelease {
 public:
  ServerInRelease(const ReleasedServer& server, const redis::CommandNames& names)
      : plan(server),
        names_(names),
        client_(server.address, config::Protocol::kRedis,
                {.user = server.login.user, .password = server.login.password}, kTimeToAnswer) {
    auto poll = redis::read_poll({}, send(redis::commands_of(failover::Poll(), names)));
    if (poll.ok()) {
      seen = std::move(poll).value().server_state;
    } else {
      fail("does not tell its state: " + poll.error());
    }
  }

  const std::string& problem() const { return problem_; }
  void fail(const std::string& why) {
    if (problem_.empty()) problem_ = plan.address.text() + " " + why;
  }

  /// Returns the reply. After a failure, that is an error.
  wire::RespTree ask(std::vector<std::string_view> words) {
    redis::Pipeline command{.renamed = &names_};
    command.add(std::move(words));
    return wire::tree_of(send(command).front());
  }
  /// Like ask(), but an error is a failure. Returns the text of the reply.
  std::string run(const std::vector<std::string_view>& words) {
    const wire::RespTree reply = ask(words);
    if (reply.is_error()) fail("refuses " + redis::describe_error(words.front(), reply.text));
    return reply.text;
  }
  void set(std::string_view name, std::string_view value) { run({"CONFIG", "SET", name, value}); }
  void set_limits(const cluster::ServerLimits& limits) {
    const failover::ServerCommand command{failover::SetLimits{limits}};
    const redis::Pipeline commands = redis::commands_of(command, {}, {}, names_);
    const redis::CommandResult result = read_command_result(command, commands, send(commands));
    if (result.end != failover::CommandEnd::kDone) fail("refuses " + result.error);
  }
  std::string info(std::string_view section, std::string_view field) {
    const std::string reply = run({"INFO", section});
    return std::string(redis::Info(reply)[field]);
  }

  const ReleasedServer& plan;
  failover::ServerState seen;  ///< at the beginning

 private:
  std::vector<std::string> send(const redis::Pipeline& commands) {
    if (!problem_.empty()) return std::vector<std::string>(commands.count());
    std::vector<std::string> replies = client_.exchange(commands);
    if (!client_.ok()) fail("fails: " + client_.problem());
    return replies;
  }

  const redis::CommandNames& names_;
  client::BlockingClient client_;
  std::string problem_;
};

class ShardRelease {
 public:
  /// Connects, and checks the servers.
  ShardRelease(const ReleasePlan& plan, const ReleasedShard& shard, ReleaseReport& report)
      : plan_(plan), shard_(shard), report_(report) {
    for (const ReleasedServer& server : shard.servers)
      check(servers_.emplace_back(server, plan.names));
  }

  /// The keys go only when the replicas are linked: until then, a mark shows whose data they have.
  void release(base::Instant end_of_scans) {
    for (ServerInRelease& server : servers_) {
      if (!goes_on() || !plan_.has_shards) continue;
      kill_leaders_connections(server);
      set_role(server);
    }
    for (ServerInRelease& server : servers_) {
      if (goes_on() && server.plan.is_replica) await_link(server);
    }
    for (ServerInRelease& server : servers_) {
      if (goes_on()) delete_keys(server, end_of_scans);
    }
    for (ServerInRelease& server : servers_) {
      if (!goes_on()) continue;
      const bool is_claimed = static_cast<bool>(server.seen.settings.claim);
      if (is_claimed) server.set(cluster::kClaimSetting, "");
      if (!plan_.has_shards) continue;
      if (server.plan.own) server.set_limits(*server.plan.own);
      delete_user(server);
      if (server.plan.own || is_claimed) rewrite_file(server);
    }
  }

  void report_problems() {
    for (const ServerInRelease& server : servers_) {
      if (!server.problem().empty())
        report_.problems.push_back({server.plan.address.text(), server.problem()});
    }
  }

 private:
  ServerInRelease& primary() { return servers_.front(); }
  bool goes_on() const {
    return plan_.force ||
           std::ranges::all_of(servers_, [](const auto& one) { return one.problem().empty(); });
  }
  void note(const ServerInRelease& server, const std::string& text) {
    if (server.problem().empty()) report_.notes.push_back(server.plan.address.text() + " " + text);
  }

  void check(ServerInRelease& server) {
    if (auto why = refusal_to_release(plan_, server.plan, &server == &primary(), server.seen))
      server.fail(*why);
    if (!plan_.has_shards || !server.plan.is_replica) return;
    const bool has_problem = !primary().problem().empty();
    const CheckedPrimary source{.seen = primary().seen,
                                .has_problem = has_problem,
                                .may_replicate = !has_problem && may_replicate_from(primary())};
    if (auto why = refusal_to_link(shard_, server.seen, source)) server.fail(*why);
  }

  /// A primary checks the rights, and then ignores or refuses these forms.
  static bool may_replicate_from(ServerInRelease& source) {
    return !source.ask({"REPLCONF", "capa", "eof"}).is_error("NOPERM") &&
           !source.ask({"PSYNC", "no-id", "0", "failover"}).is_error("NOPERM");
  }

  /// A late command of a leader must not change a released server.
  void kill_leaders_connections(ServerInRelease& server) const {
    const std::string clients = server.ask({"CLIENT", "LIST", "TYPE", "normal"}).text;
    for (const uint64_t id : redis::earlier_leader_connections(clients, {plan_.cluster_id.high},
                                                               [](uint64_t) { return false; }))
      server.run({"CLIENT", "KILL", "ID", std::to_string(id)});
  }

  void set_role(ServerInRelease& server) {
    const bool is_ours = server.seen.settings.is_ours;
    const bool is_primary = &server == &primary();
    if (!is_ours && !server.plan.is_replica) return;
    if (!server.plan.is_replica) server.run({"REPLICAOF", "NO", "ONE"});
    if (server.plan.replicate_from.text() == server.plan.address.text()) {
      server.set("replica-announce-ip", "");
      server.set("replica-announce-port", "0");
    }
    // The primary gets a login too, for the day on which somebody makes it a replica.
    const config::Login login = servers_.size() == 1
                                    ? config::Login()
                                    : (is_primary ? servers_.back() : primary()).plan.login;
    server.set("masterauth", login.password);
    server.set("masteruser", login.user);
    if (!server.plan.is_replica) return;
    const config::Address& source = primary().plan.replicate_from;
    server.run({"REPLICAOF", source.host, std::to_string(source.port)});
    server.run({"CLIENT", "KILL", "TYPE", "master"});  // only a new link tests the login
  }

  void await_link(ServerInRelease& server) {
    const base::Instant deadline = common::monotonic_now() + kTimeToLink;
    while (server.info("replication", "master_link_status") == "down") {
      if (common::monotonic_now() > deadline) {
        return server.fail(server.info("replication", "master_sync_in_progress") == "1"
                               ? "is still syncing"
                               : "has no link to its primary yet: its log tells why");
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  void delete_keys(ServerInRelease& server, base::Instant end_of_scans) {
    if (server.info("replication", "role") != "master") return;
    if (server.plan.own) server.set("min-replicas-to-write", "0");
    const std::string keyspace = server.run({"INFO", "keyspace"});
    for (const auto& [database, size] : redis::Info(keyspace).databases()) {
      if (server.plan.only_database.value_or(database) != database) continue;
      if (database != 0 && server.plan.db.value_or(database) != database) continue;
      server.run({"SELECT", std::to_string(database)});
      server.run({"DEL", cluster::kViewKey, cluster::kSequenceKey, redis::kMigrationFenceKey});
      if (!delete_canaries(server, end_of_scans)) {
        note(server, fmt::format("is too large to search database {} for the keys of a drill ({}); "
                                 "these expire by themselves",
                                 database, cluster::kCanaryPrefix));
      }
    }
    if (&server != &primary()) return;
    const auto replicas = std::ranges::count_if(
        servers_, [](const auto& one) { return one.plan.is_replica && one.problem().empty(); });
    if (replicas > 0) server.ask({"WAIT", std::to_string(replicas), "1000"});
  }

  /// Returns false if the time is over.
  static bool delete_canaries(ServerInRelease& server, base::Instant deadline) {
    const std::string pattern = std::string(cluster::kCanaryPrefix) + "*";
    std::string cursor = "0";
    do {
      const auto page = server.ask({"SCAN", cursor, "MATCH", pattern, "COUNT", "1000"}).elements;
      if (page.size() != 2) return true;
      cursor = page[0].text;
      std::vector<std::string_view> words = {"DEL"};
      for (const wire::RespTree& key : page[1].elements) words.push_back(key.text);
      if (words.size() > 1) server.run(words);
    } while (cursor != "0" && common::monotonic_now() < deadline);
    return cursor == "0";
  }

  void delete_user(ServerInRelease& server) {
    if (!server.ask({"ACL", "DELUSER", failover::kReplicaUser}).is_error()) return;
    server.run({"ACL", "SETUSER", failover::kReplicaUser, "reset"});
    note(server, fmt::format("refuses ACL DELUSER, so the user {} is only turned off: delete it",
                             failover::kReplicaUser));
  }

  /// Returns why the server's file must not or cannot be rewritten, or "".
  std::string why_no_rewrite(ServerInRelease& server) {
    if (!plan_.rewrites) return "of --no-rewrite";
    const std::string file = server.info("server", "config_file");
    if (file.empty()) return "it has no file";
    for (ServerInRelease& other : servers_) {
      if (&other != &server && other.plan.address.host == server.plan.address.host &&
          other.info("server", "config_file") == file) {
        return "it shares its file with " + other.plan.address.text();
      }
    }
    return {};
  }

  void rewrite_file(ServerInRelease& server) {
    std::string why = why_no_rewrite(server);
    if (why.empty()) {
      const wire::RespTree reply = server.ask({"CONFIG", "REWRITE"});
      if (!reply.is_error()) {
        if (&server == &primary() && servers_.size() > 1) {
          note(server,
               "is the primary: make sure that its command line and its included files have no "
               "`replicaof`, because CONFIG REWRITE does not change them");
        }
        return;
      }
      why = "CONFIG REWRITE fails (" + redis::without_arguments(reply.text) + ")";
      if (!server.plan.is_replica) {
        note(server,
             "keeps its file, because " + why + ": make sure that the file has no `replicaof`");
      }
    }
    if (!server.plan.is_replica) return;
    const ReleasedServer& source = primary().plan;
    std::string lines =
        fmt::format("`replicaof {} {}`", source.replicate_from.host, source.replicate_from.port);
    if (!source.login.user.empty()) lines += ", `masteruser " + source.login.user + "`";
    if (!source.login.password.empty()) lines += " and `masterauth`";
    note(server, fmt::format("forgets its role at a restart, because {}: start it with {}, and {} "
                             "without `replicaof`",
                             why, lines, source.address.text()));
  }

  const ReleasePlan& plan_;
  const ReleasedShard& shard_;
  ReleaseReport& report_;
  std::list<ServerInRelease> servers_;
};

/// Checks the servers of each shard. With `changes`, also releases them.
/// REQUIRES: with `changes`, the cluster has committed the step of the plan.
ReleaseReport visit_shards(const ReleasePlan& plan, bool changes,
                           const std::atomic<bool>& is_cancelled) {
  const base::Instant began = common::monotonic_now();
  const base::Instant deadline = began + (changes ? kTimeToRelease : kTimeToCheck);
  ReleaseReport report;
  for (const ReleasedShard& shard : plan.shards) {
    report.is_late = is_cancelled || common::monotonic_now() > deadline;
    if (report.is_late) break;
    ShardRelease release(plan, shard, report);
    if (changes) release.release(began + kTimeToScan);
    release.report_problems();
  }
  return report;
}

}  // namespace

void PoolRelease::run(ReleasePlan plan, OperatorSteps::Answer answer) {
  if (plan.command.steps.empty()) return steps_.carry_out(plan.command, std::move(answer));
  if (answer_)
    return answer(409,
                  outcome_json({}, admin::CommandOutcome::kBusy, "another release is under way"));
  plan_ = std::move(plan);
  answer_ = std::move(answer);
  at_servers(/*changes=*/false);
}

void PoolRelease::at_servers(bool changes) {
  common::run_in_background<ReleaseReport>(
      loop_, [this, changes] { return visit_shards(plan_, changes, is_closed_); },
      [this, changes](const ReleaseReport& report) {
        if (is_closed_) return;
        if (changes) return end(report);
        begin(report);
      });
}

void PoolRelease::begin(const ReleaseReport& check) {
  if (const auto why = refusal_to_begin(plan_, check)) return reply(409, invalid_json(*why));
  check_ = check;
  OperatorCommand command = plan_.command;
  for (const auto& problem : check.problems)
    command.consequences.push_back("not released: " + problem.text);
  steps_.carry_out(std::move(command), [this](int status, std::string json) {
    if (status != 200 || plan_.command.dry_run) return reply(status, std::move(json));
    answer_ = [answer = std::move(answer_)](int last, const std::string& text) {
      answer(last, last == 200 ? text : as_partly_done(text));
    };
    at_servers(/*changes=*/true);
  });
}

void PoolRelease::end(const ReleaseReport& report) {
  if (const auto why = refusal_to_finish(check_, report))
    return reply(409, outcome_json(plan_.command, admin::CommandOutcome::kUnfinished, *why));
  OperatorCommand command{.text = "pool " + plan_.command.pool + " is released",
                          .consequences = report.notes,
                          .pool = plan_.command.pool};
  for (const auto& problem : report.problems)
    command.consequences.push_back("not released: " + problem.text);
  command.consequences.emplace_back(
      "when the clients have left the proxies, delete the pool from each file: a new cluster would "
      "manage the servers again");
  command.steps.emplace_back(
      cluster::Change(cluster::ReleasePool{plan_.pool, cluster::ReleaseStage::kReleased}));
  steps_.carry_out(std::move(command),
                   [this](int status, std::string json) { reply(status, std::move(json)); });
}

void PoolRelease::reply(int status, std::string json) {
  std::exchange(answer_, {})(status, std::move(json));
}

}  // namespace quorate::control
