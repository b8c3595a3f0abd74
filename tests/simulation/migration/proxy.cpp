#include "tests/simulation/migration/proxy.h"

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"
#include "backends/redis/handshake.h"

namespace quorate::migration_simulation {

Proxy::Proxy(Site& site, size_t number)
    : site_(site),
      scheduler_(site.scheduler),
      name_(redis::connection_name(number, 0)),
      fence_name_(cluster::fence_name_of(site.latest().map, site.latest().pool())),
      version_(&site.latest()) {}

void Proxy::on_commit(const Version& version) {
  scheduler_.after(scheduler_.latency(), [this, &version] { adopt(version); });
}

void Proxy::adopt(const Version& version) {
  if (version.map.index <= version_->map.index || scheduler_.now() < cut_off_until_) return;
  const Version* before = std::exchange(version_, &version);
  if (version.pool().migration_fence != before->pool().migration_fence) {
    for (size_t server = 0; server < kServers; ++server) {
      const Connection* connection = links_[server].connection;
      if (connection != nullptr && connection->is_open) send(server, Command::kName);
    }
  }
  if (version.is_in(cluster::MigrationState::kPaused)) return;
  for (const Request& request : std::exchange(held_, {})) dispatch(request.command, request.key);
}

void Proxy::dispatch(Command command, size_t key) {
  if (version_->is_in(cluster::MigrationState::kPaused)) return held_.push_back({command, key});
  const size_t group = version_->owners[key];
  const size_t primary = version_->primaries[group];
  const size_t server =
      command == Command::kGetAtReplica ? version_->replicas[group].value_or(primary) : primary;
  Link& link = links_[server];
  if (link.connection == nullptr || !link.connection->is_open) {
    // The requests of a lost connection fail. Their event is still to come.
    if (!link.requests.empty()) return;
    link.connection = site_.servers.connect(server);
    if (link.connection == nullptr) return;
    send(server, Command::kName);
    send(server, Command::kReadFence);
  }
  send(server, command, key);
}

void Proxy::cut_off(Instant end) {
  cut_off_until_ = std::max(cut_off_until_, end);
  scheduler_.at(end + scheduler_.latency(), [this] { adopt(site_.latest()); });
}

void Proxy::freeze(Instant end) {
  frozen_until_ = std::max(frozen_until_, end);
  cut_off(end);
}

void Proxy::reset_connections() {
  for (const Link& link : links_) {
    if (link.connection != nullptr)
      link.connection->process.kill_clients({&link.connection->id, 1});
  }
}

void Proxy::send(size_t server, Command command, size_t key) {
  std::vector<Request>& requests = links_[server].requests;
  if (requests.empty()) scheduler_.after(scheduler_.latency(), [this, server] { arrive(server); });
  requests.push_back({command, key, version_->pool().migration_fence});
}

void Proxy::arrive(size_t server) {
  Link& link = links_[server];
  const auto again = [this, server] { arrive(server); };
  const Instant when = std::max(frozen_until_, link.connection->process.frozen_until);
  if (when > scheduler_.now()) return scheduler_.at(when, again);
  if (!link.connection->is_open) return link.requests.clear();
  execute(link.requests.front(), *link.connection);
  link.requests.erase(link.requests.begin());
  if (!link.requests.empty()) scheduler_.after(scheduler_.latency(), again);
}

void Proxy::execute(const Request& request, Connection& connection) {
  Process& process = site_.servers.replicate(connection.process);
  // The fence of its shard keeps clients from any other process.
  const bool is_primary = &process == &site_.oracle.primary_of(process.group());
  const bool serves = is_primary || site_.is_in_sync(process);
  if (request.command == Command::kName) {
    connection.name = name_ + redis::migration_suffix(fence_name_, request.epoch);
  } else if (request.command == Command::kReadFence) {
    const bool is_fenced_out = redis::is_fenced_out(request.epoch, process.data[kFenceKey]);
    scheduler_.counts[kRefusedHandshakes] += is_fenced_out ? 1 : 0;
    if (is_fenced_out || !serves) process.kill_clients({&connection.id, 1});
  } else if (request.command == Command::kGet || request.command == Command::kGetAtReplica) {
    if (!serves) return;
    ++scheduler_.counts[is_primary ? kCommands : kReplicaReads];
    site_.oracle.on_read(process, request.key);
  } else if (is_primary && request.command == Command::kFlush) {
    site_.oracle.flush(process);
  } else if (is_primary) {
    const Value value = kKeys + ++scheduler_.counts[kCommands];
    site_.oracle.write(process, request.key, request.command == Command::kSet ? value : 0);
  }
}

}  // namespace quorate::migration_simulation
