#include "proxy/control/persistence/save_runner.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "backends/redis/info.h"
#include "backends/redis/persistence/persistence.h"
#include "consensus/cluster/changes/saves.h"

namespace quorate::control {
namespace {

/// A failover or a lag ends within this time, and is not reported.
constexpr base::Duration kBeforeSaveProblem = std::chrono::seconds(5);
constexpr base::Duration kAfterSaveProblem = std::chrono::seconds(1);

/// Returns the run_id of the process that has the server's data, or "" if the map knows none.
std::string process_with_data(const cluster::ClusterMap& map, const cluster::Backend& server) {
  std::string run_id = server.run_id;
  const cluster::Shard* shard = shard_of(map, server);
  if (shard != nullptr && has_shard_replicas(map.pools.at(server.pool).spec.consistency)) {
    const cluster::ShardReplica* replica = shard->find_replica(server.serial);
    run_id = (replica != nullptr ? replica->server : shard->primary).run_id;
  }
  return std::string(redis::run_id_of(run_id));
}

}  // namespace

SaveRunner::Attempt SaveRunner::attempt_for(const cluster::ClusterMap& map,
                                            const cluster::Backend& server) {
  Attempt attempt{.pool = server.pool, .request = server.saves.requested};
  if (const cluster::Shard* shard = shard_of(map, server)) {
    attempt.primary_term = shard->since;
    if (shard->primary.backend != server.serial) attempt.primary = shard->primary.backend;
  }
  return attempt;
}

bool SaveRunner::is_other_saving(const Attempt& attempt) const {
  return std::ranges::any_of(attempts_, [&](const auto& entry) {
    return &entry.second != &attempt && entry.second.pool == attempt.pool && entry.second.is_saving;
  });
}

SaveRunner::Output SaveRunner::step(const cluster::ClusterMap& map, base::Instant now) {
  std::set<cluster::PoolSerial> pools;
  for (const auto& [serial, server] : map.backends) {
    if (server.saves.is_pending()) pools.insert(server.pool);
  }
  Output output;
  std::set<cluster::BackendSerial> active;
  for (const cluster::PoolSerial pool : pools) {
    std::vector<const cluster::Backend*> servers = pending_saves(map, map.pools.at(pool));
    // New requests for one server must not keep the others waiting.
    std::ranges::stable_sort(servers, {}, [](const auto* one) { return one->saves.finished; });
    // One more server may begin, unless an attempt is under way and has no problem.
    bool has_turn = std::ranges::none_of(servers, [this](const cluster::Backend* one) {
      const auto found = attempts_.find(one->serial);
      return found != attempts_.end() && !found->second.is_done && found->second.problem.empty();
    });
    for (const cluster::Backend* server : servers) {
      if (!has_attempt(server->serial) && !std::exchange(has_turn, false)) continue;
      const Attempt fresh = attempt_for(map, *server);
      Attempt& attempt = attempts_.try_emplace(server->serial, fresh).first->second;
      // The attempt is over, or its offset is that of a former primary. It is dropped below.
      if (attempt.request <= server->saves.finished || attempt.primary_term != fresh.primary_term)
        continue;
      active.insert(server->serial);
      if (attempt.is_done ||
          (!attempt.problem.empty() && attempt.problem != server->saves.problem)) {
        output.proposals.push_back({server->serial, attempt.request, attempt.problem});
      }
      if (attempt.is_done || now < attempt.next_question) continue;
      attempt.next_question = base::kNever;
      const bool asks_primary = attempt.primary != cluster::BackendSerial{};
      output.questions.push_back(
          {server->serial, asks_primary ? attempt.primary : server->serial, attempt.command});
    }
  }
  std::erase_if(attempts_, [&](const auto& entry) {
    return !active.contains(entry.first) && entry.second.next_question != base::kNever;
  });
  return output;
}

void SaveRunner::on_answer(const cluster::ClusterMap& map, cluster::BackendSerial saver,
                           const Answer& answer, base::Instant now) {
  Attempt& attempt = attempts_.at(saver);
  attempt.next_question = now;
  attempt.is_saving = false;
  const bool has_sent = !std::exchange(attempt.command, {}).empty();
  const auto server = map.backends.find(saver);
  if (server == map.backends.end()) return;
  if (has_sent && !answer.failure) attempt.barrier->on_reply(answer.command_error);
  if (auto failure = advance(map, server->second, attempt, answer, now)) {
    attempt.failing_since = std::min(attempt.failing_since, now);
    if (now - attempt.failing_since >= kBeforeSaveProblem) attempt.problem = std::move(*failure);
  } else {
    attempt.failing_since = base::kNever;
  }
  if (!attempt.problem.empty() && !attempt.is_saving) attempt.next_question += kAfterSaveProblem;
}

std::optional<std::string> SaveRunner::advance(const cluster::ClusterMap& map,
                                               const cluster::Backend& server, Attempt& attempt,
                                               const Answer& answer, base::Instant now) {
  const redis::Info info(answer.info);
  const bool is_of_primary = attempt.primary != cluster::BackendSerial{};
  if (answer.failure)
    return (is_of_primary ? "has a primary that cannot be asked: " : "cannot be asked: ") +
           *answer.failure;
  if (is_of_primary) {
    attempt.offset = info.number("master_repl_offset");
    attempt.primary = {};
    return std::nullopt;
  }
  if (info.number("master_repl_offset") < attempt.offset) return "lags behind its primary";
  if (answer.persistence != cluster::Persistence::kUnknown &&
      answer.persistence < server.saves.least) {
    attempt.problem =
        "persists less than a server that it replaces (save, appendonly, appendfsync)";
    return std::nullopt;
  }
  if (std::exchange(attempt.persistence, answer.persistence) != answer.persistence ||
      !attempt.barrier) {
    attempt.barrier.emplace(answer.persistence, process_with_data(map, server));
  }
  const redis::SaveBarrier::Action action = attempt.barrier->on_info(info, now);
  if (action == redis::SaveBarrier::Action::kRestarted) {
    attempt.barrier.reset();
    return "has restarted";
  }
  attempt.is_done = action == redis::SaveBarrier::Action::kDone;
  attempt.problem = attempt.is_done ? "" : attempt.barrier->problem().value_or("");
  if (action == redis::SaveBarrier::Action::kSend && !is_other_saving(attempt))
    attempt.command = attempt.barrier->command();
  attempt.is_saving =
      !attempt.is_done && (!attempt.command.empty() || info.number("rdb_bgsave_in_progress") != 0 ||
                           info.number("aof_rewrite_in_progress") != 0);
  return std::nullopt;
}

}  // namespace quorate::control
