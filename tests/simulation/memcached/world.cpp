#include "tests/simulation/memcached/world.h"

#include <algorithm>

#include "backends/memcached/own_requests.h"
#include "consensus/base/text.h"
#include "proxy/memcached/shards/marks.h"

namespace quorate::memcached_simulation {

using namespace std::chrono_literals;
using cluster::BackendState;
using cluster::ReplicaStage;
using memcached::Write;

namespace {

constexpr base::Duration kTimeOfFaults = 8s;
constexpr size_t kLargeValue = 300;
constexpr cluster::PoolSerial kPool{1};

cluster::BackendSerial serial_of(size_t server) {
  return static_cast<cluster::BackendSerial>(server + 1);
}
size_t server_of(cluster::BackendSerial serial) { return cluster::number(serial) - 1; }

std::vector<std::string> some_keys(uint64_t count) {
  std::vector<std::string> keys = {"a", "b \r\n", "c", "d"};
  keys.resize(count);
  return keys;
}

}  // namespace

World::World(uint64_t seed, bool verbose)
    : EventQueue(base::Instant(100s), verbose),
      random_(seed),
      latency_(std::array{1ms, 10ms, 40ms}[random_.below(3)]),
      keys_(some_keys(1 + random_.below(4))),
      oracle_(keys_, latency_) {
  faults_ = random_.below(6);
  has_ambush_ = random_.below(8) == 0;
  bursts_ = 3 + random_.below(14);
  cluster::Pool& pool = map_.pools[kPool];
  pool.serial = kPool;
  pool.spec.protocol = cluster::Protocol::kMemcached;
  pool.spec.consistency = cluster::Consistency::kAsync;
  pool.shards.push_back({.name = "s", .primary = {serial_of(0)}});
  const bool is_new = random_.below(4) == 0;
  for (size_t i = 0, count = 2 + random_.below(2); i < count; ++i) {
    const size_t largest = random_.below(4) == 0 ? kLargeValue - 1 : kLargeValue;
    servers_.push_back({CacheModel(static_cast<uint32_t>(i + 1), within(1s), largest)});
    map_.backends[serial_of(i)] = {.serial = serial_of(i), .pool = kPool, .spec = {.shard = "s"}};
    const cluster::ShardServer process{serial_of(i), servers_[i].model.run_id()};
    if (is_new) continue;
    shard().view = shard().since = 1;
    if (i == 0) shard().primary = process;
    if (i != 0) shard().replicas.push_back({process, ReplicaStage::kInSync});
  }
  proxies_.resize(1 + random_.below(3));
  for (size_t i = 0; i < proxies_.size(); ++i) {
    proxies_[i].connections.resize(servers_.size());
    start_proxy(i);
  }
  if (is_new && random_.below(3) == 0) hide_map(0, now() + kTimeOfFaults);
}

std::string World::describe() const {
  return std::to_string(servers_.size()) + " servers, " + std::to_string(proxies_.size()) +
         " proxies, " + std::to_string(keys_.size()) + " keys, " + std::to_string(faults_) +
         " faults, " + std::to_string(latency_ / 1ms) + " ms";
}

void World::run() {
  failover_.emplace();
  tick();
  plan_clients();
  for (uint64_t i = 0; i < faults_; ++i) after(within(kTimeOfFaults), [this] { strike(); });
  run_for(kTimeOfFaults + 500ms);
  has_ambush_ = false;
  run_until(std::max(now(), calm_at_ + 2s));
  for (int waited = 0; !is_whole(); ++waited) {
    if (waited == 20)
      throw Violation{"a server is neither primary nor in sync, long after all faults"};
    run_for(500ms);
  }
  run_for(500ms);
  oracle_.bind_the_rest();
  check_servers();
  for (size_t key = 0; key < keys_.size(); ++key) {
    const Item* item = servers_[0].model.find(keys_[key], now());
    if (item != nullptr && item->is_won_by_warmer && !oracle_.has_seen_faults()) {
      throw Violation{"a warmer has kept the right to recache an item"};
    }
    for (size_t proxy = 0; proxy < proxies_.size(); ++proxy) {
      wake(proxy, now() + within(5 * latency_), [=, this] { write(proxy, key, Command::kSet); });
    }
  }
  run_for(300ms + 30 * latency_);
  check_warmth();
}

base::Duration World::within(base::Duration max) {
  return base::Duration(random_.between(1000, max.count()));
}

// --- proxies ---

void World::start_proxy(size_t proxy) {
  for (Connection& connection : proxies_[proxy].connections) {
    connection.is_open = false;
    connection.waiting.clear();
    ++connection.generation;
  }
  proxies_[proxy].copies = std::make_unique<memcached::ShardInvalidator>(random_.next());
  proxies_[proxy].unchecked_view.reset();
  adopt(proxy);
}

void World::adopt(size_t proxy) {
  const auto member = [](cluster::BackendSerial serial, bool does_count) {
    return memcached::CacheServer{.id = static_cast<cluster::BackendId>(server_of(serial)),
                                  .serial = serial,
                                  .counts = does_count};
  };
  memcached::ShardInvalidator::Config config{.primary = member(shard().primary.backend, false),
                                             .view = shard().view,
                                             .since = shard().since,
                                             .max_bytes = keys_.size() == 4 ? 3000u : 1'000'000u};
  for (const cluster::ShardReplica& replica : shard().replicas) {
    config.replicas.push_back(
        member(replica.server.backend, replica.stage == ReplicaStage::kInSync));
  }
  proxies_[proxy].primary = config.primary.id;
  proxies_[proxy].view = config.view;
  proxies_[proxy].copies->adopt(config, now());
}

void World::wake(size_t proxy, base::Instant time, Action action) {
  at(time, [this, proxy, action = std::move(action)]() mutable {
    if (now() < proxies_[proxy].stalled_until) {
      return wake(proxy, proxies_[proxy].stalled_until, std::move(action));
    }
    action();
    carry_out(proxy);
  });
}

void World::carry_out(size_t number) {
  Proxy& proxy = proxies_[number];
  while (!proxy.copies->out().requests.empty()) {
    const memcached::Outbox out = std::exchange(proxy.copies->out(), {});
    size_t begin = 0;
    for (const memcached::Outbox::Request& request : out.requests) {
      std::string bytes = out.bytes.substr(begin, request.end - begin);
      begin = request.end;
      const auto written_in = request.tag.purpose == memcached::Purpose::kView
                                  ? std::exchange(proxy.unchecked_view, std::nullopt)
                                  : std::nullopt;
      const auto on_reply = [this, &proxy, tag = request.tag, written_in](std::string_view reply) {
        if (written_in) watch_view_mark(proxy, *written_in, reply);
        const auto wall = std::chrono::duration_cast<base::WallTime>(now().time_since_epoch());
        proxy.copies->on_reply(tag, reply, now(), kEpoch + wall);
      };
      auto run = [this, number, server = request.server, tag = request.tag,
                  bytes = std::move(bytes)] {
        const bool primary_forgets = tag.purpose == memcached::Purpose::kForget &&
                                     serial_of(server) == shard().primary.backend;
        const size_t copied = primary_forgets ? copied_keys() : 0;
        std::string reply =
            servers_[server].model.execute(bytes, static_cast<int>(number), now())[0];
        if (primary_forgets && copied_keys() < copied) reach("late_delete");
        if (is_verbose()) {
          say("proxy " + std::to_string(number) + " at " + std::to_string(server) + ": " +
              bytes.substr(0, bytes.find('\r')) + " -> " + reply.substr(0, reply.find('\r')));
        }
        return reply;
      };
      if (request.tag.purpose == memcached::Purpose::kStore && has_ambush_ &&
          random_.below(4) == 0) {
        ambush(number, request.server);
      }
      if (!send(number, request.server, std::move(run), on_reply)) on_reply({});
    }
  }
  const base::Instant deadline = std::max(now(), proxy.copies->next_deadline());
  if (deadline >= proxy.timer) return;
  proxy.timer = deadline;
  wake(number, deadline, [this, &proxy, deadline] {
    if (proxy.timer != deadline) return;
    proxy.timer = base::kNever;
    proxy.copies->on_time(now());
  });
}

bool World::send(size_t proxy, size_t server, std::function<std::string()> run, OnReply on_reply) {
  Connection& connection = proxies_[proxy].connections[server];
  if (!servers_[server].is_up || now() < connection.refused_until) return false;
  if (!std::exchange(connection.is_open, true)) {
    wake(proxy, now(), [=, this] {
      proxies_[proxy].copies->on_connected(static_cast<cluster::BackendId>(server), now());
    });
  }
  connection.waiting.push_back(std::move(on_reply));
  connection.last_there =
      std::max({connection.last_there, connection.held_until, now() + within(latency_)});
  at(connection.last_there, [this, proxy, server, &connection, generation = connection.generation,
                             outages = servers_[server].outages, run = std::move(run)] {
    // Bytes that a proxy has written still arrive after its death, but not across a broken link.
    if (servers_[server].outages != outages) return;
    if (generation != connection.generation && now() <= connection.refused_until) return;
    std::string reply = run();
    connection.last_back =
        std::max({connection.last_back, connection.held_until, now() + within(latency_)});
    wake(proxy, connection.last_back, [this, proxy, server, generation, reply = std::move(reply)] {
      deliver(proxy, server, generation, reply);
    });
  });
  return true;
}

void World::deliver(size_t proxy, size_t server, uint32_t generation, const std::string& reply) {
  Connection& connection = proxies_[proxy].connections[server];
  if (generation != connection.generation) return;
  const OnReply on_reply = std::move(connection.waiting.front());
  connection.waiting.pop_front();
  on_reply(reply);
}

void World::reset(size_t proxy, size_t server) {
  Connection& connection = proxies_[proxy].connections[server];
  connection.is_open = false;
  ++connection.generation;
  for (const OnReply& on_reply : std::exchange(connection.waiting, {})) on_reply({});
  wake(proxy, now(), [] {});
}

void World::watch_view_mark(Proxy& proxy, uint32_t written_in, std::string_view reply) {
  const auto mark = base::parse_integer<uint32_t>(memcached::value_in(reply).value_or(""));
  if (!mark) {
    proxy.unchecked_view = written_in;  // the proxy reads again
  } else if (written_in < *mark && *mark <= proxy.view) {
    reach("late_map");
  }
}

size_t World::copied_keys() {
  const auto item_at = [&](const cluster::ShardServer& server, const std::string& key) {
    return servers_[server_of(server.backend)].model.find(key, now());
  };
  return std::ranges::count_if(keys_, [&](const std::string& key) {
    const Item* original = item_at(shard().primary, key);
    return original != nullptr &&
           std::ranges::any_of(shard().replicas, [&](const cluster::ShardReplica& replica) {
             const Item* copy = item_at(replica.server, key);
             return replica.stage == ReplicaStage::kInSync && copy != nullptr &&
                    copy->value == original->value;
           });
  });
}

// --- clients ---

void World::plan_clients() {
  using enum Command;
  constexpr std::array kCommands = {kSet, kSet,   kSet,   kSet,        kSet,    kSet,   kSet,
                                    kSet, kTouch, kTouch, kInvalidate, kDelete, kDelete};
  for (uint64_t burst = 0; burst < bursts_; ++burst) {
    const base::Instant begin = now() + within(kTimeOfFaults);
    const size_t key = random_.below(keys_.size());
    for (uint64_t left = 1 + random_.below(4); left > 0; --left) {
      const size_t proxy = random_.below(proxies_.size());
      const Command command =
          random_.below(40) == 0 ? kFlush : kCommands[random_.below(kCommands.size())];
      const bool reads = random_.below(5) == 0;
      wake(proxy, begin + within(12ms + 4 * latency_), [=, this] {
        if (reads) return proxies_[proxy].copies->warm(keys_[key], now());
        write(proxy, key, command);
      });
    }
  }
}

void World::write(size_t proxy, size_t key, Command command) {
  const size_t size = random_.below(4) == 0 ? kLargeValue : 8;
  Write told{.kind = command == Command::kFlush ? Write::Kind::kFlush
                     : command == Command::kSet || command == Command::kTouch
                         ? Write::Kind::kChange
                         : Write::Kind::kRemove,
             .key = keys_[key]};
  if (command == Command::kSet && random_.below(2) == 0) told.size = size;
  const size_t server = proxies_[proxy].primary;
  const auto id = static_cast<cluster::BackendId>(server);
  const auto bonds = std::make_shared<std::vector<Bond>>();
  const auto run = [=, this] {
    *bonds = execute(server, key, command, size);
    return std::string("done");
  };
  const auto on_reply = [=, this](std::string_view reply) {
    proxies_[proxy].copies->on_ended(told, id, now());
    const bool has_old_map = proxies_[proxy].view < shard().view && is_whole();
    if (has_old_map) proxies_[proxy].unchecked_view = proxies_[proxy].view;
    if (reply.empty()) return;
    ++counts[kWrites];
    for (Bond bond : *bonds) {
      bond.proxy = static_cast<int>(proxy);
      bond.acknowledged = now();
      if (is_verbose())
        say("proxy " + std::to_string(proxy) + " acknowledges " + std::to_string(bond.sequence));
      oracle_.on_acknowledged(bond);
    }
  };
  if (send(proxy, server, run, on_reply)) proxies_[proxy].copies->on_sent(told, id, now());
}

/// Returns no bonds if the server is not primary: the guarantee is about the primary's writes.
std::vector<Bond> World::execute(size_t server, size_t key, Command command, size_t size) {
  CacheModel& model = servers_[server].model;
  const int64_t date = kEpoch.count() + 4'000'000;
  const int64_t lifetime = std::array<int64_t, 5>{0, 0, 30, 1000, date}[random_.below(5)];
  const uint64_t sequence = ++last_sequence_;
  std::vector<Bond> bonds = {{.key = key, .sequence = sequence, .version = sequence}};
  if (is_verbose()) {
    say("write " + std::to_string(sequence) + " at " + std::to_string(server) + ": command " +
        std::to_string(static_cast<int>(command)) + ", key " + std::to_string(key));
  }
  Item* item = model.find(keys_[key], now());
  if (command == Command::kSet) {
    std::string value = std::to_string(sequence);
    value.resize(size, '.');
    item = &model.store(keys_[key], std::move(value), lifetime, now());
    item->flags = sequence;
    bonds[0].expires = item->expires;
  } else if (command == Command::kDelete) {
    model.remove(keys_[key]);
  } else if (command == Command::kFlush) {
    model.flush();
    bonds.resize(keys_.size(), bonds[0]);
    for (size_t i = 0; i < keys_.size(); ++i) bonds[i].key = i;
  } else if (item == nullptr || item->unchecked_by >= 0) {
    return {};
  } else if (command == Command::kInvalidate) {
    model.invalidate(*item);
    bonds[0].version = item->flags;
  } else {
    oracle_.on_touch(key, sequence);
    bonds[0].expires = item->expires = model.expiry_of(lifetime, now());
    bonds[0].version = item->flags;
  }
  if (serial_of(server) != shard().primary.backend) return {};
  return bonds;
}

// --- the group ---

BackendState& World::state_of(size_t server) { return map_.backends.at(serial_of(server)).state; }

void World::tick() {
  check_servers();
  step();
  after(100ms, [this] { tick(); });
}

void World::step() {
  if (!failover_) return;
  control::CacheFailover::Output output = failover_->step(map_, now());
  for (cluster::SetShard& change : output.changes) {
    after(within(2 * latency_), [this, next = std::move(change.next)] { commit(next); });
  }
  for (const control::CacheCommand& cache_command : output.commands) {
    after(within(latency_), [this, cache_command, term = term_] {
      Server& server = servers_[server_of(cache_command.server)];
      control::CacheResult result{.failure = "down"};
      if (server.is_up) {
        std::string requests;
        const size_t count = append_command(requests, memcached::CommandSet::kMeta, cache_command);
        const std::vector<std::string> replies = server.model.execute(requests, -1, now());
        ASSERT(replies.size() == count);
        result = read_result(cache_command, replies);
        if (cache_command.flushes)
          say("the leader flushes " + std::to_string(server_of(cache_command.server)));
      }
      after(within(latency_),
            [this, term, serial = cache_command.server, result = std::move(result)] {
              if (term != term_ || !failover_) return;
              failover_->on_result(serial, result, now());
              if (failover_->has_vacancy()) step();
            });
    });
  }
}

void World::commit(const cluster::Shard& next) {
  if (next.index != shard().index) return;
  if (next.view < shard().view || next.since > next.view ||
      next.find_replica(next.primary.backend) != nullptr) {
    throw Violation{"the map would refuse the change"};
  }
  if (next.primary.backend != shard().primary.backend) {
    const cluster::ShardReplica* failover_target = shard().find_replica(next.primary.backend);
    ++counts[failover_target != nullptr && failover_target->stage == ReplicaStage::kInSync
                 ? kWarmPromotions
                 : kColdPromotions];
    CacheModel& model = servers_[server_of(next.primary.backend)].model;
    if (model.find(std::string(memcached::kTermMark), now()) != nullptr && term_ == 0) {
      throw Violation{"the new primary still takes copies"};
    }
    oracle_.add({.begin = now(), .end = now() + 100ms});
  }
  counts[kJoins] += next.replicas.size() > shard().replicas.size() ? 1 : 0;
  shard() = next;
  ++shard().index;
  std::string text = "view " + std::to_string(next.view) + ": " +
                     std::to_string(server_of(next.primary.backend)) + " is primary";
  for (const cluster::ShardReplica& replica : next.replicas) {
    text +=
        ", " + std::to_string(server_of(replica.server.backend)) + " " + to_string(replica.stage);
  }
  say(text);
  check_servers();
  publish();
}

void World::publish() {
  for (size_t proxy = 0; proxy < proxies_.size(); ++proxy) {
    wake(proxy, now() + within(latency_), [this, proxy] {
      if (now() >= proxies_[proxy].deaf_until) adopt(proxy);
    });
  }
}

bool World::is_whole() {
  const auto is_alive = [&](const cluster::ShardServer& process) {
    return process.run_id == servers_[server_of(process.backend)].model.run_id();
  };
  return is_alive(shard().primary) && shard().replicas.size() + 1 == servers_.size() &&
         std::ranges::all_of(shard().replicas, [&](const cluster::ShardReplica& replica) {
           return replica.stage == ReplicaStage::kInSync && is_alive(replica.server);
         });
}

void World::check_servers() {
  counts[kReported] += oracle_.advance(now());
  oracle_.check(servers_[server_of(shard().primary.backend)].model, "the primary", now());
  for (const cluster::ShardReplica& replica : shard().replicas) {
    Server& server = servers_[server_of(replica.server.backend)];
    // A replica is promoted only when the leader has seen that it is the same process.
    if (replica.stage != ReplicaStage::kInSync || !server.is_up ||
        replica.server.run_id != server.model.run_id()) {
      continue;
    }
    oracle_.check(server.model, "a replica", now());
  }
}

void World::check_warmth() {
  for (const std::string& key : keys_) {
    const Item* original = servers_[server_of(shard().primary.backend)].model.find(key, now());
    for (const cluster::ShardReplica& replica : shard().replicas) {
      CacheModel& model = servers_[server_of(replica.server.backend)].model;
      const Item* copy = model.find(key, now());
      if (original == nullptr) throw Violation{"the primary has lost a value without a fault"};
      if (copy == nullptr && original->value.size() > model.largest()) continue;
      if (copy == nullptr || copy->value != original->value || copy->unchecked_by >= 0) {
        throw Violation{"a replica was not warmed"};
      }
      ++counts[kWarmKeys];
    }
  }
}

}  // namespace quorate::memcached_simulation
