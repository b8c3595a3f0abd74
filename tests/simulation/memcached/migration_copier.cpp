// The runner of a MigrationWorld, and a model of its CacheCopier. Each piece of the copier's work
// takes one round trip. The copies go over the network, as those of the workers do.
#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/memcached/shards/marks.h"
#include "tests/simulation/memcached/migration_world.h"

namespace quorate::memcached_simulation {

using namespace std::chrono_literals;
using control::CopierStep;

void MigrationWorld::start_runner() {
  for (Connection& connection : voter_.connections) {
    connection.waiting.clear();
    reset(connection);
  }
  copier_.reset();
  ++runners_;
  runner_ = std::make_unique<control::MigrationRunner>();
  commit(cluster::EndSession{voter_.session, cluster::SessionEnd::kLost});
  open_session(voter_);
}

void MigrationWorld::advance_runner() {
  if (!pool().migration) return copier_.reset();
  const Map map = map_;
  control::MigrationRunner::Output output =
      runner_->advance({*map, map->pools.at(kPool), voter_.session, true, {}, now()});
  if (!output.failure.empty()) say("the attempt fails: " + output.failure);
  if (output.ends_copier) copier_.reset();
  if (output.new_copier) {
    copier_ = std::make_shared<Copier>(Copier{output.new_copier});
    for (const control::MigrationRoutes::Node& node : copier_->routes->nodes()) {
      if (const cluster::Shard* shard = pool().find_shard(node.name)) {
        for (const cluster::ShardReplica& replica : shard->replicas) {
          const cluster::Backend& backend = map->backends.at(replica.server.backend);
          if (backend.state != cluster::BackendState::kEjected)
            copier_->replicas.emplace(copier_->servers.size(), server_at(backend));
        }
      }
      copier_->servers.push_back(server_at(*cluster::server_of_node(*map, pool(), node.name)));
    }
  }
  if (output.task) start_task(*output.task);
  if (output.report) commit(*output.report);
  if (output.proposal) {
    const auto* next = std::get_if<cluster::SetMigrationState>(&*output.proposal);
    const bool cuts_over = next != nullptr && next->state != pool().migration->state;
    if (cuts_over && std::exchange(has_ambush_, false)) ambush();
    after(within(4 * latency_), [this, runner = runners_, change = *output.proposal] {
      const group::Outcome outcome = commit(change);
      if (runner != runners_) return;
      runner_->on_outcome(outcome, now());
      advance_runner();
    });
  }
  const base::Instant deadline = runner_->deadline();
  if (deadline <= now()) throw Violation{"a runner's deadline is in the past"};
  if (std::exchange(voter_.timer, deadline) != deadline && deadline != base::kNever)
    at(deadline, [this] { advance_runner(); });
}

void MigrationWorld::start_task(const control::CopierTask& task) {
  say("step %d", static_cast<int>(task.step));
  for (const auto& [node, serial] : task.servers)
    copier_->outages[node] = servers_[copier_->servers[node]].outages;
  for (const auto& [node, outages] : copier_->outages) plan_step(task, node);
  if (task.step == CopierStep::kCopyAll) {
    for (const auto& [node, outages] : copier_->outages) {
      copier_->work.emplace_back([this, source = node, task] {
        copy_from(source, static_cast<uint32_t>(task.epoch));
        return "";
      });
    }
  }
  // The clients and the faults aim at the end of the copy.
  if (task.step == CopierStep::kStopCopies || task.step == CopierStep::kCopyAll)
    plan_burst(now(), 12ms + 4 * latency_);
  if (task.step == CopierStep::kLookForDoubts) {
    for (int i = 0; i < 8; ++i) plan_burst(now() + within(300ms), 12ms + 4 * latency_);
    for (int i = 0; i < 4; ++i) plan_burst(now() + 3s + within(1s), 1s);
    for (uint64_t i = std::exchange(strikes_at_cutover_, false) ? 1 + random_.below(2) : 0; i > 0;
         --i) {
      after(within(200ms), [this] { strike(); });
    }
  }
  after(within(2 * latency_), [this, copier = copier_] { work(copier); });
}

void MigrationWorld::plan_step(const control::CopierTask& task, size_t node) {
  copier_->work.emplace_back([this, task, node]() -> std::string {
    Copier& copier = *copier_;
    Server& server = servers_[copier.servers[node]];
    CacheModel& model = server.model;
    if (!server.is_up || server.outages != copier.outages.at(node)) return "a server is down";
    const std::string mark(memcached::kCopyMark);
    switch (task.step) {
      case CopierStep::kConnect: copier.run_ids[node] = model.run_id(); break;
      case CopierStep::kRaiseFence:
        copier.flushes[node] = model.flushes();
        model.store("~q:fence", "", 0, now()).flags = task.epoch;
        break;
      case CopierStep::kCopyAll: model.store(mark, std::to_string(task.epoch), 0, now()); break;
      case CopierStep::kStopCopies: model.remove(mark); break;
      case CopierStep::kLookForDoubts: return look_for_doubts(node);
      case CopierStep::kFlushIfReported: return flush_if_reported(node);
      case CopierStep::kCleanUp:
      case CopierStep::kDeleteCopies:
        if (!copier.routes->nodes()[node].gets_copies) break;
        return for_each_server(node, [&](CacheModel& one) {
          for (const std::string& key : keys_) {
            if (copier.routes->is_copy_at(key, node)) one.remove(key);
          }
        });
      default: break;
    }
    return "";
  });
  if (task.step != CopierStep::kDeleteCopies) return;
  copier_->work.emplace_front([this, node] {
    servers_[copier_->servers[node]].model.remove(std::string(memcached::kMigrationReport));
    return "";
  });
}

std::string MigrationWorld::for_each_server(size_t node,
                                            const std::function<void(CacheModel&)>& visit) {
  std::vector<size_t> numbers = {copier_->servers[node]};
  for (const auto& [its_node, replica] : copier_->replicas) {
    if (its_node == node) numbers.push_back(replica);
  }
  for (const size_t number : numbers) {
    if (!servers_[number].is_up) return "a server is down";
    visit(servers_[number].model);
  }
  return "";
}

std::string MigrationWorld::flush_if_reported(size_t node) {
  const Item* report =
      servers_[copier_->servers[node]].model.find(std::string(memcached::kMigrationReport), now());
  if (report == nullptr || std::exchange(copier_->reports[node], report->value) == report->value)
    return "";
  say("the runner flushes the new owners");
  ++counts[kLateReports];
  for (size_t owner = 0; owner < copier_->servers.size(); ++owner) {
    if (!copier_->routes->nodes()[owner].is_owner) continue;
    std::string failure = for_each_server(owner, [](CacheModel& model) { model.flush(); });
    if (!failure.empty()) return failure;
  }
  return "";
}

std::string MigrationWorld::look_for_doubts(size_t node) {
  CacheModel& model = servers_[copier_->servers[node]].model;
  if (copier_->routes->nodes()[node].is_owner &&
      model.find(std::string(memcached::kMigrationReport), now()) != nullptr) {
    ++counts[kReported];
    return "a target may have missed a write";
  }
  return model.flushes() == copier_->flushes[node] ? "" : "a server has been flushed";
}

void MigrationWorld::copy_from(size_t source, uint32_t attempt) {
  const auto server_of = [this](size_t node) {
    return memcached::CacheServer{.id = static_cast<cluster::BackendId>(copier_->servers[node])};
  };
  for (const std::string& key : keys_) {
    const auto route = copier_->routes->route_of(key);
    if (route->owner != source) continue;
    memcached::CacheWarmer& warmer = copier_->warmers.emplace_back(
        copier_->warmers.size(),
        memcached::CacheWarmer::Route{server_of(source), server_of(route->copy), attempt,
                                      memcached::kCopyMark},
        copier_->out);
    warmer.set_bound(100'000);
    warmer.add(key, std::nullopt, now());
  }
}

void MigrationWorld::work(const std::shared_ptr<Copier>& copier) {
  if (copier != copier_) return;
  std::string failure;
  bool is_copying = false;
  for (memcached::CacheWarmer& warmer : copier->warmers) {
    warmer.on_time(now());
    if (warmer.abandoned() > 5) failure = "a server is slow or down";
    is_copying = is_copying || warmer.queued() != 0 || warmer.next_deadline() != base::kNever;
  }
  send_all(voter_, copier->out, [this, copier](const memcached::Tag& tag, std::string_view reply) {
    copier->warmers[tag.owner].on_reply(tag, reply, now(), wall());
  });
  is_copying = is_copying || std::ranges::any_of(voter_.connections, [](const Connection& one) {
                 return !one.waiting.empty();
               });
  if (failure.empty() && !copier->work.empty()) {
    failure = copier->work.front()();
    copier->work.pop_front();
    is_copying = true;
  }
  if (failure.empty() && is_copying)
    return after(within(2 * latency_ + 5ms), [this, copier] { work(copier); });
  using End = control::CopierResult::End;
  runner_->on_result({failure.empty() ? End::kDone : End::kFailed, failure, copier->run_ids},
                     now());
  advance_runner();
}

}  // namespace quorate::memcached_simulation
