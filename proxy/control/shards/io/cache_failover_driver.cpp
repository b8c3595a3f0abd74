#include "proxy/control/shards/io/cache_failover_driver.h"

#include <chrono>
#include <utility>

#include "backends/memcached/handshake.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/orphans/io/orphan_sweep.h"

namespace quorate::control {

namespace {

constexpr base::Duration kCacheCommandTimeout = std::chrono::seconds(1);
/// A connection without a command ends after this time.
constexpr base::Duration kCacheLineIdle = std::chrono::seconds(5);
constexpr base::Duration kLongestComparison = std::chrono::seconds(60);
constexpr base::Duration kBetweenComparisons = std::chrono::seconds(5);

bool would_join(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Shard* shard = cluster::shard_of(map, backend);
  return backend.state == cluster::BackendState::kUp && shard != nullptr &&
         shard->primary.backend != backend.serial && shard->find_replica(backend.serial) == nullptr;
}

}  // namespace

void CacheFailoverDriver::step(member::Membership& membership) {
  membership_ = &membership;
  if (!membership.member_status().leads) {
    failover_.reset();
    waiting_.clear();
    for (const auto& [serial, line] : std::exchange(lines_, {})) async_client_.end(line.connection);
    return;
  }
  if (!failover_) failover_.emplace();
  const auto map = membership.map();
  if (!map->cluster) return;  // the marks name the cluster
  std::erase_if(lines_, [&](const auto& entry) {
    return !map->backends.contains(entry.first) && !async_client_.is_open(entry.second.connection);
  });
  compare_servers();
  auto output = failover_->step(*map, common::monotonic_now());
  for (const CacheCommand& command : output.commands) give(command);
  // The map shows the outcome. A change that is lost is decided again.
  for (cluster::SetShard& change : output.changes) {
    membership.request(cluster::Change(std::move(change)), [](const group::Outcome&) {});
  }
}

failover::ServerReport CacheFailoverDriver::report_of(cluster::BackendSerial server) const {
  return failover_ ? failover_->report_of(server) : failover::ServerReport();
}

void CacheFailoverDriver::close() {
  failover_.reset();
  job_.cancel();
  async_client_.close();
}

void CacheFailoverDriver::give(const CacheCommand& command) {
  const auto id = topology_.backend_of(command.server);
  if (!id || !topology_.map().backends.contains(command.server)) {
    return failover_->on_result(command.server,
                                {.failure = "is in a pool that the leader's file lacks"},
                                common::monotonic_now());
  }
  Line& line = lines_[command.server];
  const std::string& address = topology_.map().backends.at(command.server).spec.address;
  if (line.address != address) async_client_.end(line.connection);
  if (!async_client_.is_open(line.connection)) dial(*topology_.plan().backends[*id], line);
  line.address = address;
  line.has_command = true;
  std::string requests;
  const size_t count = append_data_question(requests, line.command_set);
  async_client_.set_timeout(line.connection, kCacheCommandTimeout);
  async_client_.ask(line.connection, requests, count,
                    [this, command](const client::AsyncClient::Replies& replies) {
                      send(command, read_data(replies));
                    });
}

void CacheFailoverDriver::send(CacheCommand command, const CacheData& data) {
  const Line& line = lines_[command.server];
  const auto map = membership_->map();
  const auto backend = map->backends.find(command.server);
  if (backend == map->backends.end()) return fail(command.server, "it was removed");
  auto decided = command_for(*map, backend->second, data, command);
  if (!decided.ok()) return end_command(command.server, decided.error());
  // A server with SASL answers no text, which the comparison needs.
  if (would_join(*map, backend->second) && line.command_set != memcached::CommandSet::kBinary) {
    if (common::monotonic_now() >= line.compared_until) {
      const auto id = topology_.backend_of(command.server);
      if (!id) return fail(command.server, "it was removed");
      async_client_.set_timeout(line.connection, kLongestComparison);
      waiting_.push_back({std::move(command), line.connection, topology_.shared_plan(),
                          topology_.plan().backends[*id].get()});
      return;
    }
    if (line.alias)
      return end_command(command.server, {.failure = "must not be emptied: " + *line.alias});
  }
  command = std::move(decided).value();
  std::string requests;
  const size_t count = append_command(requests, line.command_set, command);
  async_client_.ask(line.connection, requests, count,
                    [this, command](const client::AsyncClient::Replies& replies) {
                      async_client_.set_timeout(lines_[command.server].connection, kCacheLineIdle);
                      end_command(command.server, read_result(command, replies));
                    });
}

void CacheFailoverDriver::compare_servers() {
  job_.on_poll();
  // The failure of a connection has ended its command.
  const auto has_ended = [this](const Join& join) {
    return !async_client_.is_open(join.connection);
  };
  std::erase_if(waiting_, has_ended);
  if (job_.is_running()) return;
  for (size_t i = 0; i < compared_.size(); ++i) {
    const CacheCommand& command = compared_[i].command;
    if (has_ended(compared_[i])) continue;
    Line& line = lines_[command.server];
    line.alias = aliases_[i];
    line.compared_until = common::monotonic_now() + kBetweenComparisons;
    line.has_command = false;
    give(command);
  }
  compared_ = std::exchange(waiting_, {});
  if (compared_.empty()) return;
  const Join& last = compared_.back();
  job_.start(
      [this, in_use = servers_in_use(last.server->pool, *last.plan, *last.plan, topology_.map())] {
        std::vector<const relay::BackendPlan*> servers;
        servers.reserve(compared_.size());
        for (const Join& join : compared_) servers.push_back(join.server);
        aliases_ = find_cache_aliases(servers, in_use, [this] { return job_.interruption(); });
      });
}

void CacheFailoverDriver::dial(const relay::BackendPlan& server, Line& line) {
  using memcached::CommandSet;
  if (line.connection != client::ConnectionId{} && !line.is_greeted && !server.password.empty()) {
    line.command_set =
        line.command_set == CommandSet::kText ? CommandSet::kBinary : CommandSet::kText;
  }
  line.is_greeted = false;
  line.compared_until = {};
  const link::Flavor flavor = memcached::flavor_of(line.command_set);
  const cluster::BackendSerial serial = server.serial;
  line.connection =
      async_client_.open(server, flavor, kCacheCommandTimeout,
                         [this, serial](const base::Error& why) { fail(serial, why.text); });
  const link::Greeting greeting =
      memcached::greeting(flavor, {.user = server.user, .password = server.password});
  const auto on_replies = [this, serial, flavor](const client::AsyncClient::Replies& replies) {
    for (const std::string& reply : replies) {
      const std::string refusal = memcached::judge_greeting_reply(flavor, reply).refusal;
      if (!refusal.empty()) return fail(serial, refusal);
    }
    lines_[serial].is_greeted = true;
  };
  async_client_.ask(line.connection, greeting.bytes, greeting.replies, on_replies);
}

void CacheFailoverDriver::fail(cluster::BackendSerial server, const std::string& why) {
  const Line& line = lines_[server];
  async_client_.end(line.connection);
  if (line.has_command)
    end_command(server, {.failure = base::text_of(base::ErrorKind::kMissedPoll, {why})});
}

void CacheFailoverDriver::end_command(cluster::BackendSerial server, const CacheResult& result) {
  lines_[server].has_command = false;
  if (!failover_) return;
  failover_->on_result(server, result, common::monotonic_now());
  // A step looks at every shard, so it comes early only if a shard waits for a primary.
  if (failover_->has_vacancy()) step(*membership_);
}

}  // namespace quorate::control
