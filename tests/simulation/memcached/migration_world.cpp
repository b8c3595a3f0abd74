#include "tests/simulation/memcached/migration_world.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/control/plan/item_routes.h"

namespace quorate::memcached_simulation {

using namespace std::chrono_literals;
using memcached::Write;

namespace {

ring::PlacementSpec small_ring() { return {.points = 8}; }

}  // namespace

MigrationWorld::MigrationWorld(uint64_t seed, bool verbose)
    : EventQueue(base::Instant(100s), verbose, 2'000'000),
      random_(seed),
      latency_(std::array{1ms, 10ms, 40ms}[random_.below(3)]),
      has_shards_(random_.below(4) == 0),
      change_(std::array{"add", "remove", "replace"}[random_.below(has_shards_ ? 2 : 3)]),
      planned_faults_(std::array<uint64_t, 6>{0, 0, 0, 1, 2, 4}[random_.below(6)]),
      strikes_at_cutover_(random_.below(4) == 0),
      has_ambush_(random_.below(4) == 0),
      map_(std::make_shared<const cluster::ClusterMap>()) {
  for (uint32_t i = 0; i < kServers; ++i) servers_.push_back({CacheModel(i + 1, within(1s), 100)});
}

std::string MigrationWorld::describe() const {
  return "a migration to " + change_ + (has_shards_ ? " a shard, " : " a server, ") +
         std::to_string(latency_ / 1ms) + " ms";
}

base::Duration MigrationWorld::within(base::Duration max) {
  return base::Duration(random_.between(1000, max.count()));
}

base::WallTime MigrationWorld::wall() const {
  return kEpoch + std::chrono::duration_cast<base::WallTime>(now().time_since_epoch());
}

size_t MigrationWorld::server_at(const cluster::Backend& backend) {
  return static_cast<size_t>(backend.spec.address.back() - '1');
}

size_t MigrationWorld::owner_of(const cluster::ClusterMap& map, const std::string& key) {
  // The rings of all worlds differ only in their number of nodes, and are slow to build.
  static const std::array<ring::Placement, 2> kRings = {
      ring::Placement::build(small_ring(),
                             std::vector<ring::RingNode>{{.name = "a"}, {.name = "b"}}),
      ring::Placement::build(
          small_ring(), std::vector<ring::RingNode>{{.name = "a"}, {.name = "b"}, {.name = "c"}})};
  const cluster::Pool& pool = map.pools.at(kPool);
  const cluster::MigrationRing used = cluster::ring_of(map, pool);
  const size_t node = kRings.at(used.nodes.size() - 2).explain(key).node.value_or(0);
  return server_at(*cluster::server_of_node(map, pool, used.nodes[node].holder));
}

void MigrationWorld::run() {
  found_pool();
  tick();
  for (int i = 0; i < 12; ++i) plan_burst(now() + within(12s), 12ms + 4 * latency_);
  // The replica of a new shard joins first.
  const base::Duration length = has_shards_ ? 14s : 10s;
  for (uint64_t i = 0; i < planned_faults_; ++i) after(within(length), [this] { strike(); });
  if (random_.below(10) == 0) {
    after(within(6s),
          [this, id = pool().migration->id] { commit(cluster::CancelMigration{kPool, id}); });
  }
  run_for(length + 2s);
  for (int waited = 0; pool().migration || now() < calm_at_ + 4s; ++waited) {
    if (waited == 200) throw Violation{"the migration does not end, long after all faults"};
    plan_burst(now(), 1s);
    run_for(1s);
  }
  run_for(2s);
  check_end();
}

std::vector<cluster::BackendSpec> MigrationWorld::specs_of(size_t node) const {
  const std::string name(1, static_cast<char>('a' + node));
  const auto address_of = [](size_t server) { return "server:" + std::to_string(server + 1); };
  std::vector<cluster::BackendSpec> specs = {{.name = name, .address = address_of(node)}};
  if (has_shards_)
    specs.push_back({.name = name + "2", .address = address_of(node + kNodes), .shard = name});
  return specs;
}

/// Makes the pool and its items, and begins the migration.
void MigrationWorld::found_pool() {
  commit(cluster::RaiseVersion{4});
  cluster::DefinePool define{.spec = {.name = "p", .protocol = cluster::Protocol::kMemcached},
                             .backends = {}};
  define.spec.placement = small_ring();
  if (has_shards_) define.spec.consistency = cluster::Consistency::kAsync;
  for (size_t node = 0; node < (change_ == "remove" ? 3 : 2); ++node)
    std::ranges::copy(specs_of(node), std::back_inserter(define.backends));
  commit(define);
  open_shards();
  for (uint64_t i = 0, count = 2 + random_.below(2); i < count; ++i) {
    proxies_.emplace_back().number = static_cast<int>(i);
    start_proxy(proxies_.back());
  }
  start_runner();
  if (random_.below(6) == 0) proxies_[0].lease_until = (proxies_[0].deaf_since = now()) + 1s;
  cluster::BeginMigration begin{kPool, cluster::ring_of(*map_, pool()), {}};
  begin.ring = begin.from;
  if (change_ == "remove") {
    begin.ring.nodes.pop_back();
  } else {
    begin.added = specs_of(2);
    if (change_ == "add") begin.ring.nodes.push_back({"c", 1, "c"});
    begin.ring.nodes.back().holder = "c";
  }
  const Map before = map_;
  commit(begin);
  ASSERT(pool().migration.has_value());
  check_health();
  store_items(*before);
  if (proxies_[0].deaf_since == base::kNever) return;
  commit(cluster::EndSession{proxies_[0].session, cluster::SessionEnd::kLost});
  calm_at_ = now() + within(20s);
  at(calm_at_, [this] { proxies_[0].deaf_since = proxies_[0].lease_until = base::kNever; });
}

void MigrationWorld::store_items(const cluster::ClusterMap& before) {
  cluster::ClusterMap done = *map_;
  cluster::complete_migration(done, kPool);
  for (size_t i = 0, count = 2 + random_.below(3); keys_.size() < count; ++i) {
    ASSERT(i < 1000);
    const std::string key = (i % 2 == 0 ? "key" : "key ") + std::to_string(i);
    if (owner_of(before, key) == owner_of(done, key)) continue;
    // The target has an old copy from an earlier ring.
    for (size_t first = 0; first < (has_shards_ ? kServers : kNodes); first += kNodes) {
      servers_[first + owner_of(before, key)].model.store(key, "1", 1000, now()).flags = 1;
      servers_[first + owner_of(done, key)].model.store(key, "0", 0, now());
    }
    acknowledged_.push_back({.key = keys_.size(), .version = 1, .proxy = -1});
    keys_.push_back(key);
  }
}

group::Outcome MigrationWorld::commit(const cluster::Change& change) {
  auto next = std::make_shared<cluster::ClusterMap>(*map_);
  const auto applied = cluster::apply(*next, next->index + 1, change);
  if (!applied) return group::Refused{group::Refused::Reason::kNoLeader, applied.error().text};
  if (is_verbose() && !std::holds_alternative<cluster::UpdateMigration>(change))
    say(cluster::describe(*map_, change));
  map_ = std::move(next);
  return group::Done{.id = applied.value().id, .epoch = applied.value().epoch};
}

void MigrationWorld::open_session(Party& party) {
  const group::Outcome outcome = commit(cluster::OpenSession{.nonce = {1, map_->next_session}});
  party.session = cluster::SessionId{static_cast<uint32_t>(std::get<group::Done>(outcome).id)};
}

/// The proxies get the map at different times, and note it when their older writes have ended.
void MigrationWorld::tick() {
  const uint64_t awaited = cluster::awaited_epoch(pool());
  const auto note = [&](const Party& party) {
    if (map_->sessions.at(party.session).policies_epoch < awaited)
      commit(cluster::NotePolicies{party.session, awaited, {}});
  };
  for (Proxy& proxy : proxies_) {
    renew_lease(proxy);
    if (proxy.deaf_since != base::kNever) continue;
    if (!map_->sessions.contains(proxy.session)) open_session(proxy);
    if (!is_up_to_date(proxy)) {
      after(within(200ms), [this, &proxy] { adopt(proxy); });
    } else if (proxy.open_writes.empty() || proxy.open_writes.begin()->first >= awaited) {
      note(proxy);
    }
  }
  note(voter_);
  if (has_shards_) {
    check_health();
    step_failover();
  }
  advance_runner();
  after(100ms, [this] { tick(); });
}

void MigrationWorld::check_end() {
  is_calm_ = true;
  for (size_t key = 0; key < keys_.size(); ++key) {
    for (Proxy& proxy : proxies_) read(proxy, key);
  }
  run_for(1s);
  check_replicas();
  ++counts[pool().last_migration.is_done ? kMigrations : kCancelledMigrations];
  if (faults_ != 0) return;
  for (size_t server = 0; server < kServers && pool().last_migration.is_done; ++server) {
    const Item* item = servers_[server].model.find(keys_.back(), now());
    const size_t owner = owner_of(*map_, keys_.back());
    if (server == owner + kNodes) continue;
    if (server != owner) {
      if (item != nullptr) throw Violation{"a source has kept its old copy"};
    } else if (item == nullptr || item->expires > base::Instant(1102s)) {
      throw Violation{"an item or its lifetime has not migrated"};
    }
  }
}

// --- the network ---

bool MigrationWorld::send(Party& party, size_t server, std::function<std::string()> execute,
                          OnReply on_reply) {
  Connection& link = party.connections[server];
  if (!servers_[server].is_up || now() < link.refused_until) return false;
  if (link.latency == base::Duration{}) link.latency = latency_ / (random_.below(2) == 0 ? 1 : 20);
  link.waiting.push_back(std::move(on_reply));
  link.last_there = std::max({link.last_there, link.held_until, now() + within(link.latency)});
  at(link.last_there, [this, server, &link, generation = link.generation,
                       outages = servers_[server].outages, execute = std::move(execute)] {
    // Bytes that a proxy has written still arrive after its death, but not across a broken link.
    if (servers_[server].outages != outages) return;
    if (generation != link.generation && now() <= link.refused_until) return;
    std::string reply = execute();
    link.last_back = std::max({link.last_back, link.held_until, now() + within(link.latency)});
    at(link.last_back, [&link, generation, reply = std::move(reply)] {
      if (generation != link.generation) return;
      const OnReply first = std::move(link.waiting.front());
      link.waiting.pop_front();
      first(reply);
    });
  });
  return true;
}

void MigrationWorld::send_all(
    Party& party, memcached::Outbox& outbox,
    const std::function<void(const memcached::Tag&, std::string_view)>& on_reply) {
  const memcached::Outbox out = std::exchange(outbox, {});
  size_t begin = 0;
  for (const memcached::Outbox::Request& request : out.requests) {
    const auto execute = [this, &party, server = request.server,
                          bytes = out.bytes.substr(begin, request.end - begin)] {
      std::string reply = servers_[server].model.execute(bytes, party.number, now())[0];
      if (is_verbose()) {
        say(std::to_string(party.number) + " at " + std::to_string(server) + ": " +
            bytes.substr(0, bytes.find('\r')) + " -> " + reply.substr(0, reply.find('\r')));
      }
      if (bytes.starts_with("ms ")) check_copies(server);
      return reply;
    };
    begin = request.end;
    const auto end = [on_reply, tag = request.tag](std::string_view reply) {
      on_reply(tag, reply);
    };
    const bool is_out =
        &party != &voter_ && is_fenced(proxies_[static_cast<size_t>(party.number)], request.server);
    if (is_out || !send(party, request.server, execute, end)) end({});
  }
}

void MigrationWorld::reset(Connection& connection) {
  ++connection.generation;
  for (const OnReply& on_reply : std::exchange(connection.waiting, {})) on_reply({});
}

// --- proxies ---

void MigrationWorld::start_proxy(Proxy& proxy) {
  for (Connection& connection : proxy.connections) {
    connection.waiting.clear();
    reset(connection);
  }
  proxy.replies.clear();
  proxy.open_writes.clear();
  proxy.shards = {};
  proxy.invalidator = std::make_unique<memcached::MigrationInvalidator>(random_.next());
  proxy.deaf_since = proxy.lease_until = base::kNever;
  commit(cluster::EndSession{proxy.session, cluster::SessionEnd::kLost});
  open_session(proxy);
  proxy.map = nullptr;
  adopt(proxy);
}

bool MigrationWorld::is_up_to_date(const Proxy& proxy) const {
  const cluster::Pool& known = proxy.map->pools.at(kPool);
  return known.epoch == pool().epoch &&
         std::ranges::equal(known.shards, pool().shards, {}, &cluster::Shard::index,
                            &cluster::Shard::index);
}

void MigrationWorld::adopt(Proxy& proxy) {
  if (proxy.deaf_since != base::kNever || (proxy.map != nullptr && is_up_to_date(proxy))) return;
  proxy.map = map_;
  std::map<cluster::BackendSerial, cluster::BackendId> ids;
  memcached::MigrationInvalidator::Config config{.routes = {}, .servers = {}, .max_bytes = 100'000};
  if (random_.below(4) == 0) config.max_bytes = 1000;  // there is room for one owed key
  for (const auto& [serial, backend] : map_->backends) {
    ids[serial] = static_cast<cluster::BackendId>(server_at(backend));
    if (const cluster::Shard* shard = cluster::shard_of(*map_, backend);
        shard == nullptr || shard->primary.backend == serial) {
      config.servers.push_back({.id = ids[serial], .serial = serial});
    }
  }
  config.routes = control::item_routes_of(*map_, pool(), ids);
  say("proxy %d adopts epoch %d", proxy.number, static_cast<int>(pool().epoch));
  adopt_shards(proxy);
  const size_t requests = proxy.invalidator->out().requests.size();
  for (const auto& [fence, open] : proxy.open_writes)
    proxy.invalidator->on_still_open(open.first, open.second, config.routes.get(), now());
  if (proxy.invalidator->out().requests.size() != requests) reach("late_write");
  proxy.invalidator->adopt(config, now());
  carry_out(proxy);
}

void MigrationWorld::carry_out(Proxy& proxy) {
  send_all(proxy, proxy.invalidator->out(),
           [this, &proxy](const memcached::Tag& tag, std::string_view reply) {
             proxy.invalidator->on_reply(tag, reply, now(), wall());
             at(now(), [this, &proxy] { carry_out(proxy); });
           });
  for (const auto& ended : std::exchange(proxy.invalidator->ended(), {})) {
    if (const auto& shard = proxy.shards[ended.server % kNodes])
      shard->on_ended(ended.write, ended.server, now());
    if (const auto reply = proxy.replies.extract(ended.ticket)) reply.mapped()();
  }
  const base::Instant deadline =
      std::max(now(), std::min(carry_out_shards(proxy), proxy.invalidator->next_deadline()));
  if (deadline >= proxy.timer) return;
  proxy.timer = deadline;
  at(deadline, [this, &proxy, deadline] {
    if (proxy.timer != deadline) return;
    proxy.timer = base::kNever;
    proxy.invalidator->on_time(now());
    for (const auto& shard : proxy.shards) {
      if (shard != nullptr) shard->on_time(now());
    }
    carry_out(proxy);
  });
}

/// A proxy without a leader reads the fences again after each second.
void MigrationWorld::renew_lease(Proxy& proxy) {
  if (now() < proxy.lease_until) return;
  proxy.lease_until = now() + 1s;
  for (size_t server = 0; server < kServers; ++server) {
    if (const Item* fence = servers_[server].model.find("~q:fence", now()))
      proxy.fences[server] = std::max(proxy.fences[server], fence->flags);
  }
}

bool MigrationWorld::is_fenced(const Proxy& proxy, size_t server) {
  const bool is_out = proxy.fences[server] > proxy.map->pools.at(kPool).migration_fence;
  counts[kFencedRequests] += is_out ? 1 : 0;
  return is_out;
}

// --- clients ---

void MigrationWorld::plan_burst(base::Instant begin, base::Duration length) {
  const size_t key = random_.below(keys_.size() - 1);
  for (uint64_t left = 1 + random_.below(5); left > 0; --left) {
    Proxy& proxy = proxies_[random_.below(proxies_.size())];
    const uint64_t kind = random_.below(6);
    at(begin + within(length),
       [this, &proxy, key, kind] { kind < 2 ? read(proxy, key) : write(proxy, key, kind == 2); });
  }
}

void MigrationWorld::write(Proxy& proxy, size_t key, bool removes) {
  const size_t server = owner_of(*proxy.map, keys_[key]);
  const auto id = static_cast<cluster::BackendId>(server);
  const Write told{removes ? Write::Kind::kRemove : Write::Kind::kChange, keys_[key]};
  const uint64_t fence = proxy.map->pools.at(kPool).migration_fence;
  const bool is_deaf = proxy.deaf_since != base::kNever;
  const auto open = proxy.open_writes.emplace(fence, std::pair(told, id));
  const auto execute = [=, this, &proxy] {
    std::string version = std::to_string(++last_version_);
    say("%d at %zu: write %s of key %zu", proxy.number, server, version.c_str(), key);
    CacheModel& model = servers_[server].model;
    model.store(keys_[key], version, 0, now()).flags = last_version_;
    if (removes) model.remove(keys_[key]);
    return version;
  };
  const auto on_reply = [=, this, &proxy](std::string_view reply) {
    const auto acknowledge = [=, this, &proxy, version = std::string(reply)] {
      proxy.open_writes.erase(open);
      if (version.empty()) return;
      ++counts[kWrites];
      say("proxy %d acknowledges %s", proxy.number, version.c_str());
      // A proxy that is fenced out of the other owner cannot delete there.
      const bool is_doubted = (faults_ != 0 && now() < calm_at_ + 1s) || is_deaf;
      acknowledged_.push_back(
          {key, std::stoull(version), proxy.number, now(), is_doubted, is_deaf});
      for (Proxy& other : proxies_) read(other, key);
    };
    if (const auto& shard = proxy.shards[server % kNodes]) shard->on_ended(told, id, now());
    if (const auto ticket = proxy.invalidator->on_ended(told, id, now())) {
      proxy.replies[ticket] = acknowledge;
    } else {
      acknowledge();
    }
    at(now(), [this, &proxy] { carry_out(proxy); });
  };
  if (is_fenced(proxy, server) || !send(proxy, server, execute, on_reply)) {
    proxy.open_writes.erase(open);
    return;
  }
  if (const auto& shard = proxy.shards[server % kNodes]) shard->on_sent(told, id, now());
  proxy.invalidator->on_sent(told, id);
  carry_out(proxy);
}

bool MigrationWorld::binds(const Acknowledged& write, const Proxy& reader) const {
  const bool is_deaf = reader.deaf_since != base::kNever;
  if (write.is_lost || ((has_lost_fence_ || has_failed_over_) && (write.is_deaf || is_deaf)))
    return false;
  if (!write.is_doubted || is_calm_ || faults_ == 0) return true;
  // Only the new owners are reported.
  return faults_ == 1 && link_faults_ == 1 && !write.is_deaf && !is_deaf &&
         now() > write.at + 2500ms;
}

uint64_t MigrationWorld::least_version(const Proxy& reader, size_t key) const {
  uint64_t least = 0;
  for (const Acknowledged& one : acknowledged_) {
    if (one.key == key && binds(one, reader)) least = std::max(least, one.version);
  }
  return least;
}

void MigrationWorld::check_item(const Proxy& reader, size_t server, size_t key, uint64_t least) {
  const Item* item = servers_[server].model.find(keys_[key], now());
  if (item == nullptr || (faults_ != 0 && item->unchecked_by >= 0)) return;
  ++counts[kHits];
  if (item->flags >= least) return;
  throw Violation{"proxy " + std::to_string(reader.number) + " reads version " + item->value +
                  " of key " + std::to_string(key) + ", but " + std::to_string(least) +
                  " was acknowledged"};
}

void MigrationWorld::check_copies(size_t server) {
  if (pool().migration && pool().migration->is_before_cutover()) return;
  for (const Proxy& proxy : proxies_) {
    for (size_t key = 0; key < keys_.size() && proxy.deaf_since == base::kNever; ++key) {
      if (owner_of(*proxy.map, keys_[key]) == server)
        check_item(proxy, server, key, least_version(proxy, key));
    }
  }
}

void MigrationWorld::read(Proxy& proxy, size_t key) {
  const size_t server = owner_of(*proxy.map, keys_[key]);
  const auto execute = [=, this, &proxy, least = least_version(proxy, key), faults = faults_] {
    if (faults == faults_) check_item(proxy, server, key, least);
    return std::string("END");
  };
  if (is_fenced(proxy, server) || !send(proxy, server, execute, [](std::string_view) {})) return;
  if (const auto& shard = proxy.shards[server % kNodes];
      shard != nullptr && random_.below(2) == 0) {
    shard->warm(keys_[key], now());
    at(now(), [this, &proxy] { carry_out(proxy); });
  }
}

// --- faults ---

void MigrationWorld::count_fault(base::Instant end) {
  calm_at_ = std::max(calm_at_, end);
  ++faults_;
  // No reply waits for the deletes at the replicas.
  for (Acknowledged& one : acknowledged_)
    one.is_doubted = one.is_doubted || (has_shards_ && now() <= one.at + latency_);
}

void MigrationWorld::strike() {
  Proxy& proxy = proxies_[random_.below(proxies_.size())];
  const size_t server = random_.below(has_shards_ ? kServers : kNodes);
  const base::Instant end = now() + within(random_.below(2) == 0 ? 400ms : 8s);
  count_fault(end);
  const uint64_t kind = random_.below(has_shards_ ? 12 : 9);
  if (kind > 8) return drain(server % kNodes, end);
  if (kind < 4) return disturb_link(proxy, server, end);
  if (kind < 6) return take_down(server, end);
  if (kind == 6) {
    say("the runner is killed");
    ++counts[kKills];
    return start_runner();
  }
  if (kind == 7) {
    say("proxy %d is killed", proxy.number);
    ++counts[kKills];
    for (Acknowledged& one : acknowledged_)
      one.is_lost = one.is_lost || (one.proxy == proxy.number && one.is_doubted);
    return start_proxy(proxy);
  }
  if (proxy.deaf_since != base::kNever) return;
  say("proxy %d hears no map", proxy.number);
  proxy.lease_until = (proxy.deaf_since = now()) + 1s;
  commit(cluster::EndSession{proxy.session, cluster::SessionEnd::kLost});
  calm_at_ = std::max(calm_at_, end + 6s);
  at(end + 6s, [&proxy] { proxy.deaf_since = proxy.lease_until = base::kNever; });
}

void MigrationWorld::ambush() {
  cluster::ClusterMap done = *map_;
  cluster::complete_migration(done, kPool);
  const size_t key = keys_.size() - 1;
  const base::Instant end = now() + 4s + within(4s);
  count_fault(end);
  disturb_link(proxies_.back(), owner_of(done, keys_[key]), end);
  write(proxies_.back(), key, false);
  after(3700ms, [this, key] { read(proxies_.front(), key); });
  if (has_shards_) {
    after(within(1s), [this, key] { read(proxies_.front(), key); });
    after(within(3s), [this, target = owner_of(done, keys_[key]), end] {
      count_fault(end);
      drain(target % kNodes, end);
    });
  }
  if (random_.below(2) == 0) return;
  after(2 * latency_, [this, source = owner_of(*map_, keys_[key]), end] {
    count_fault(end);
    take_down(source, end);
  });
}

void MigrationWorld::disturb_link(Proxy& proxy, size_t server, base::Instant end) {
  Connection& connection = proxy.connections[server];
  const bool is_silent = random_.below(3) == 0;
  say("the link from %d to %zu %s", proxy.number, server, is_silent ? "is silent" : "breaks");
  ++link_faults_;
  if (is_silent) {
    connection.held_until = std::max(connection.held_until, end);
  } else {
    connection.refused_until = std::max(connection.refused_until, end);
    reset(connection);
  }
}

/// The server comes back as it was, or as a new process with or without its items.
void MigrationWorld::take_down(size_t number, base::Instant end) {
  Server& server = servers_[number];
  if (!std::exchange(server.is_up, false)) return;
  const uint64_t kind = random_.below(3);
  say("server %zu is down, kind %d", number, static_cast<int>(kind));
  ++counts[kKills];
  ++server.outages;
  server.ejected_at = now() + 200ms + within(1s);
  has_lost_fence_ = has_lost_fence_ || kind == 2;
  for (Proxy& proxy : proxies_) reset(proxy.connections[number]);
  reset(voter_.connections[number]);
  at(end, [&server, kind] {
    if (kind != 0) server.model.restart(kind == 1);
    server.is_up = true;
  });
}

}  // namespace quorate::memcached_simulation
