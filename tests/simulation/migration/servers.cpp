#include "tests/simulation/migration/servers.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::migration_simulation {
namespace {

void store(Process& process, size_t key, Value value) {
  process.data[key] = value;
  process.disk->on_write(process.data);
  for (Connection* connection : process.connections) {
    if (connection->is_tracking && key < kKeys) connection->changed.set(key);
  }
}

}  // namespace

std::string key_name(size_t key) { return {'k', static_cast<char>('0' + key)}; }
std::string address_of(size_t server) { return {'s', static_cast<char>('0' + server)}; }
size_t server_at(const std::string& address) { return static_cast<size_t>(address[1] - '0'); }

std::string Process::client_list() const {
  std::string text;
  for (const Connection* connection : connections) {
    base::append_number(text.append("id="), connection->id);
    text.append(" fd=8 name=").append(connection->name).append(" db=0\n");
  }
  return text;
}

size_t Process::kill_clients(std::span<const uint64_t> ids) {
  return std::erase_if(connections, [&](Connection* connection) {
    connection->is_open = std::ranges::count(ids, connection->id) == 0;
    return !connection->is_open;
  });
}

Servers::Servers(Scheduler& scheduler)
    : scheduler_(scheduler), lag_(4 * scheduler.latency()), forbid_saves_(scheduler.one_in(8)) {
  using enum cluster::Persistence;
  constexpr std::array kKinds{kNone, kSnapshots, kSnapshots, kSnapshots, kEverySecond, kAlways};
  const bool has_files = scheduler.one_in(2);
  for (size_t group = 0; group < kGroups && has_files; ++group)
    disks_[2 * group] = disks_[2 * group + 1] = Disk(kKinds[scheduler.below(kKinds.size())]);
  for (size_t server = 0; server < kServers; ++server) restart(server, Start::kEmpty);
}

Connection* Servers::connect(size_t server) {
  Process& process = *latest_[server];
  if (!process.is_alive()) return nullptr;
  connections_.push_back({process, connections_.size() + 1});
  return process.connections.emplace_back(&connections_.back());
}

void Servers::write(Process& process, size_t key, Value value, bool is_by_client) {
  if (process.data[key] == value) return;
  scheduler_.say("s%zu: %s = %llu%s", process.server,
                 key == kFenceKey   ? "fence"
                 : key == kEpochKey ? "epoch"
                                    : key_name(key).c_str(),
                 static_cast<unsigned long long>(value), is_by_client ? ", by a client" : "");
  process.stream.push_back({key, value, is_by_client, process.data[key], scheduler_.now()});
  store(process, key, value);
}

Process& Servers::replicate(Process& replica) {
  if (replica.primary == nullptr || &replica != latest_[replica.server]) return replica;
  const Instant until = std::min({scheduler_.now(), replica.died, replica.primary->died});
  for (const Write& write : replica.missing_writes()) {
    if (until < std::max(replica.lags_until, write.time + lag_)) break;
    store(replica, write.key, write.value);
    ++replica.offset;
  }
  return replica;
}

void Servers::resync(Process& replica, Process& primary) {
  replica.primary = &primary;
  replica.offset = primary.stream.size();
  replica.data = primary.data;
  replica.lineage = primary.lineage;
  if (has_files(replica.disk->persistence())) replica.disk->replace(replica.data);
  for (Connection* connection : replica.connections) {
    if (connection->is_tracking) connection->has_gap = true;
  }
}

void Servers::kill(Process& process) {
  process.died = scheduler_.now();
  replicate(process);
  process.disk->on_kill();
  for (Connection* connection : process.connections) connection->is_open = false;
  process.connections.clear();
}

Process& Servers::restart(size_t server, Start start) {
  const uint64_t number = processes_.size() + 1;
  Process& process = processes_.emplace_back(Process{.server = server,
                                                     .run_id = std::to_string(number) + "r",
                                                     .disk = &disks_[server],
                                                     .lineage = number});
  const Process* before = std::exchange(latest_[server], &process);
  if (before == nullptr) return process;
  if (start == Start::kFromFiles) {
    process.data = process.disk->after_kill();
  } else {
    if (start == Start::kWhole)
      std::tie(process.data, process.lineage) = std::tie(before->data, before->lineage);
    if (has_files(process.disk->persistence())) process.disk->replace(process.data);
  }
  process.data[kFenceKey] = before->data[kFenceKey];
  return process;
}

bool Servers::save(Process& process) {
  if (!has_files(process.disk->persistence()))
    throw Violation{"a server without persistence is made to save"};
  const std::optional<uint64_t> number = process.disk->begin_save(replicate(process).data);
  if (!number) return false;
  scheduler_.say("s%zu begins a save", process.server);
  const Duration length = scheduler_.one_in(16) ? scheduler_.some_time() : 4 * scheduler_.latency();
  scheduler_.after(length, [this, &process, save = *number] {
    scheduler_.say("s%zu ends a save", process.server);
    process.disk->end_save(save, scheduler_.now() >= process.fails_saves_until, scheduler_.now());
  });
  return true;
}

}  // namespace quorate::migration_simulation
