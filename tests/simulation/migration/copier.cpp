#include "tests/simulation/migration/copier.h"

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"

namespace quorate::migration_simulation {

using control::CopierStep;
using End = control::CopierResult::End;

Copier::Copier(Site& site, const Version& version, const control::MigrationRoutes& routes,
               const Instant& stalled_until)
    : site_(site),
      version_(version),
      routes_(routes),
      stalled_until_(stalled_until),
      fence_name_(cluster::fence_name_of(version.map, version.pool())) {
  for (size_t key = 0; key < kKeys; ++key) {
    const auto route = routes.route_of(key_name(key));
    if (!route) continue;
    if (!routes.nodes()[route->owner].is_owner || !routes.nodes()[route->copy].gets_copies)
      throw Violation{"a route has a node that the copier does not read"};
    migrating_.push_back({key, route->owner, route->copy});
  }
}

void Copier::start(control::CopierTask task,
                   std::function<void(const control::CopierResult&)> on_result) {
  task_ = std::move(task);
  on_result_ = std::move(on_result);
  result_ = {};
  deadline_ = site_.scheduler.now() + task_.timeout;
  proxy_wait_.emplace(task_, site_.scheduler.now());
  if (task_.step == CopierStep::kCleanUp) site_.on_cleanup();
  switch (task_.step) {
    case CopierStep::kConnect:
      epoch_ = task_.epoch;
      for (const auto& [node, backend] : task_.servers)
        servers_[node] = version_.server_of(backend);
      plan_servers(Command::kConnect, true, false);
      break;
    case CopierStep::kFenceRunners: plan_servers(Command::kListCopiers, true, false); break;
    case CopierStep::kStartFeed: plan_servers(Command::kTrack, true, false); break;
    case CopierStep::kCopyChanges: plan_servers(Command::kTakeChanges, true, false); break;
    case CopierStep::kRaiseFence: plan_servers(Command::kRaiseFence, true, false); break;
    case CopierStep::kAwaitProxies: plan_servers(Command::kListProxies, true, true); break;
    case CopierStep::kKillProxies: plan_servers(Command::kListProxies, true, false); break;
    case CopierStep::kKillAtReplicas: plan_servers(Command::kListProxies, false, true); break;
    case CopierStep::kAwaitReplicas:
      replicas_.clear();
      for (const auto& [node, backend] : task_.replicas) {
        replicas_.push_back(version_.server_of(backend));
        requests_.push_back({Command::kPrimaryOffset, servers_.at(node)});
      }
      break;
    case CopierStep::kWriteEpoch:
      for (const auto& [node, server] : servers_) {
        if (routes_.nodes()[node].gets_copies) requests_.push_back({Command::kWriteEpoch, server});
      }
      break;
    case CopierStep::kSave:
      requests_.push_back({Command::kInfo, version_.server_of(task_.target.backend)});
      break;
    case CopierStep::kRenewGuards: break;
    default: plan_keys();
  }
  send_next();
}

void Copier::plan_servers(Command command, bool with_primaries, bool with_replicas) {
  for (const auto& [node, server] : servers_) {
    if (with_primaries) requests_.push_back({command, server});
  }
  for (const size_t server : replicas_) {
    if (with_replicas) requests_.push_back({command, server});
  }
}

/// A scan meets each key at some time, and this is that time.
void Copier::plan_keys() {
  for (size_t key = 0; key < kKeys; ++key) {
    for (const auto& [node, server] : servers_) {
      if (task_.step == CopierStep::kCopyAll) {
        if (routes_.is_original_at(key_name(key), node))
          requests_.push_back({Command::kRead, server, key});
      } else if (routes_.is_copy_at(key_name(key), node)) {
        plan_copy(key, server);
      }
    }
  }
}

void Copier::plan_copy(size_t key, size_t server) {
  if (task_.step == CopierStep::kCheckTargets || task_.step == CopierStep::kKeepOrphans) {
    requests_.push_back({Command::kFindOrphan, server, key});
    return;
  }
  const auto route = routes_.route_of(key_name(key));
  if (task_.step == CopierStep::kCleanUp && route && servers_.contains(route->owner))
    requests_.push_back({Command::kPing, servers_.at(route->owner), key});
  requests_.push_back({Command::kWrite, server, key});
}

void Copier::end() {
  has_ended_ = true;
  if (on_result_) return;
  for (Connection* connection : connections_) {
    if (connection != nullptr) connection->process.kill_clients({&connection->id, 1});
  }
}

void Copier::send_next(Duration delay) {
  site_.scheduler.after(delay + site_.scheduler.latency(), [this] { arrive(); });
}

void Copier::arrive() {
  Instant when = stalled_until_;
  if (!requests_.empty())
    when = std::max(when, site_.servers[requests_.front().server].frozen_until);
  if (when > site_.scheduler.now()) return site_.scheduler.at(when, [this] { arrive(); });
  Duration delay{};
  if (!requests_.empty()) {
    const Request request = requests_.front();
    requests_.pop_front();
    Connection*& connection = connections_[request.server];
    if (connection == nullptr && (connection = site_.servers.connect(request.server)) != nullptr) {
      connection->name =
          redis::copier_name(epoch_, 0) + redis::migration_suffix(fence_name_, epoch_);
    }
    if (connection == nullptr || !connection->is_open) {
      finish(End::kFailed, address_of(request.server) + " does not answer");
    } else {
      delay = execute(request, *connection);
    }
    site_.scheduler.on_step();
  }
  if (!requests_.empty() && !has_ended_) return send_next(delay);
  const auto on_result = std::exchange(on_result_, nullptr);
  has_ended_ ? end() : on_result(result_);
}

Duration Copier::execute(const Request& request, Connection& connection) {
  Process& process = site_.servers.replicate(connection.process);
  switch (request.command) {
    case Command::kConnect:
      for (const auto& [node, server] : servers_) {
        if (server != request.server) continue;
        result_.run_ids[node] = process.run_id;
        result_.epochs[node] = process.data[kEpochKey];
      }
      break;
    case Command::kListCopiers:
      listed_ =
          redis::connections_before(process.client_list(), redis::kCopierName, fence_name_, epoch_);
      if (!listed_.empty()) requests_.push_front({Command::kKillCopiers, request.server});
      break;
    case Command::kListProxies:
      listed_ = redis::connections_before(process.client_list(), redis::kWorkerName, fence_name_,
                                          task_.epoch);
      if (task_.step == CopierStep::kAwaitProxies) {
        if (proxy_wait_->goes_on(listed_.size(), site_.scheduler.now()))
          return poll_again(request, "a proxy is late");
        if (!listed_.empty()) finish(End::kNotYet, "a proxy is late");
      } else if (!listed_.empty()) {
        requests_.push_front({Command::kKillProxies, request.server});
      }
      break;
    case Command::kKillCopiers:
      site_.scheduler.counts[kKilledCopiers] += process.kill_clients(listed_);
      break;
    case Command::kKillProxies:
      site_.scheduler.counts[kKilledProxies] += process.kill_clients(listed_);
      break;
    case Command::kTrack:
      connection.is_tracking = std::ranges::any_of(migrating_, [&](const Route& route) {
        return servers_.at(route.owner) == request.server;
      });
      break;
    case Command::kTakeChanges:
      for (const Route& route : migrating_) {
        if (connection.changed[route.key] && servers_.at(route.owner) == request.server)
          requests_.push_back({Command::kRead, request.server, route.key});
      }
      connection.changed.reset();
      if (connection.has_gap) finish(End::kFailed, "the feed has a gap");
      break;
    case Command::kPrimaryOffset:
      requests_.push_back({Command::kReplicaOffset, request.server ^ 1, 0, process.stream.size()});
      break;
    case Command::kReplicaOffset:
      if (process.primary != &connections_[request.server ^ 1]->process ||
          process.offset < request.value)
        return poll_again(request, "a replica lags");
      break;
    case Command::kInfo:
    case Command::kSave: return execute_save(request, process);
    default: execute_on_key(request, process);
  }
  return {};
}

Duration Copier::execute_save(const Request& request, Process& process) {
  using enum redis::SaveBarrier::Action;
  const Request info{Command::kInfo, request.server};
  if (request.command == Command::kSave) {
    if (site_.servers.forbid_saves()) {
      barrier_->on_reply("NOPERM");
    } else if (site_.servers.save(process)) {
      ++site_.scheduler.counts[kSaves];
      barrier_->on_reply(std::nullopt);
    } else {
      barrier_->on_reply("ERR Background save already in progress");
    }
    requests_.push_front(info);
    return 4 * site_.scheduler.latency();
  }
  if (std::exchange(saver_, task_.target) != task_.target || !barrier_)
    barrier_.emplace(process.disk->persistence(), saver_.run_id);
  const std::string text = "run_id:" + process.run_id + "\r\n" + process.disk->info();
  switch (barrier_->on_info(redis::Info(text), site_.scheduler.now())) {
    case kWait: return poll_again(info, barrier_->problem().value_or(""));
    case kSend: requests_.push_front({Command::kSave, request.server}); break;
    case kDone: barrier_.reset(); break;
    case kRestarted: finish(End::kNotYet, "has restarted"); break;
  }
  return {};
}

void Copier::execute_on_key(const Request& request, Process& process) {
  const size_t key = request.key;
  const Value value = process.data[key];
  if (request.command == Command::kPing) {
    if (version_.is_in(cluster::MigrationState::kCleaning) &&
        connections_[requests_.front().server]->process.data[key] != 0) {
      check_cleanup(key, process);
    }
  } else if (request.command == Command::kFindOrphan) {
    if (value == 0) return;
    if (task_.step == CopierStep::kCheckTargets) return finish(End::kImpossible, "orphaned keys");
    requests_.push_front({Command::kWriteIfMissing, servers_.at(route_of(key).owner), key, value});
  } else if (request.command == Command::kRead) {
    if (value == 0 && task_.step == CopierStep::kCopyAll) return;
    requests_.push_front({Command::kWrite, servers_.at(route_of(key).copy), key, value});
  } else if (process.primary != nullptr) {
    finish(End::kFailed, "READONLY");
  } else if (request.command == Command::kRaiseFence) {
    site_.servers.write(process, kFenceKey, std::max(process.data[kFenceKey], task_.epoch));
  } else if (request.command == Command::kWriteEpoch) {
    site_.servers.write(process, kEpochKey, std::max(process.data[kEpochKey], task_.epoch));
  } else if (request.value != 0 && site_.scheduler.now() < process.full_until) {
    finish(End::kImpossible, kOutOfMemory);
  } else if (request.command == Command::kWrite) {
    ++(request.value != 0 ? counts_.copied : counts_.deleted);
    site_.scheduler.counts[kCopies] += request.value != 0 ? 1 : 0;
    site_.servers.write(process, key, request.value);
    site_.check();
  } else if (value == 0 && &process == &site_.oracle.primary_of(process.group())) {
    if (!site_.oracle.allows_orphans()) throw Violation{"a copy is taken for an orphaned key"};
    ++site_.scheduler.counts[kKeptOrphans];
    site_.oracle.write(process, key, request.value);
  }
}

void Copier::check_cleanup(size_t key, const Process& target) {
  if (target.lineage != version_.at_pause[target.group()]) {
    if (site_.oracle.is_lost(key))
      throw Violation{"a source deletes " + key_name(key) + " after its target has lost its data"};
    ++site_.scheduler.counts[kCleanupsAfterRestart];
  }
  const std::optional<cluster::Migration>& migration = site_.latest().pool().migration;
  if (migration && migration->id == version_.pool().migration->id && !migration->skips_saves)
    site_.oracle.on_source_gone(key);
}

Duration Copier::poll_again(const Request& request, std::string why) {
  const Duration left = deadline_ - site_.scheduler.now();
  if (left <= Duration{}) {
    finish(End::kNotYet, std::move(why));
    return {};
  }
  requests_.push_front(request);
  return std::min(left, site_.scheduler.some_time());
}

void Copier::finish(End end, std::string text) {
  requests_.clear();
  result_ = {end, std::move(text)};
}

const Copier::Route& Copier::route_of(size_t key) const {
  const auto found = std::ranges::find(migrating_, key, &Route::key);
  if (found == migrating_.end()) throw Violation{"the copier moves a key that does not migrate"};
  return *found;
}

}  // namespace quorate::migration_simulation
