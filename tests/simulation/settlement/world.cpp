#include "tests/simulation/settlement/world.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <format>
#include <memory>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/relay/plans.h"
#include "tests/simulation/settlement/history.h"

namespace quorate::settlement_simulation {

namespace {

using namespace std::chrono_literals;
using simulation::RelayLoop;
using simulation::Socket;

enum class Failure : uint8_t { kKill, kFreeze, kCutOff, kSwitchover, kLoopingScript, kDeadlyRead };

struct Client {
  RelayLoop* loop;
  bool pops;
  Socket* socket = nullptr;
  uint64_t connection = 0;
  std::deque<size_t> open_calls{};
  uint64_t async_writes = 0;
};

class World {
 public:
  World(uint64_t seed, bool verbose);

  void run();
  void add_counts(kit::Outcome& outcome) const;

 private:
  bool one_in(uint64_t count) { return random_.below(count) == 0; }
  void tell(const std::string& event) const {
    if (verbose_) std::puts(event.substr(0, 100).c_str());
  }
  std::shared_ptr<const relay::ServingPlan> plan() const;
  void announce_plan();
  void fail_over(Failure failure);
  void close_connections(uint32_t server);

  /// Makes up to `most` random steps.
  void work(uint64_t most);
  /// Moves all bytes that can move, while `duration` passes. No client begins a command.
  void rest(base::Duration duration);
  void move_bytes(RelayLoop& loop);
  /// Returns what RelayLoop::read() returns.
  bool read(RelayLoop& loop, Socket& socket, size_t capped = SIZE_MAX);
  void end_turn(RelayLoop& loop);
  void let_pass(base::Duration duration);

  void begin_command(Client& client);
  void send(Client& client, Call::Kind kind, const Words& command);
  void take_replies(Client& client);

  base::Random random_;
  const bool verbose_;
  const uint32_t connected_users_;  // of three; 0 for a pool without users
  const Failure harm_;              // what a client does to a server in this world
  const bool is_clean_ = one_in(2);
  const bool has_async_keys_;     // their writes are unknown even at a clean failover
  const std::string absent_key_;  // it decides whether an early read waits for the replica
  const bool closes_on_failure_ = one_in(2);
  const uint32_t main_links_ = one_in(3) ? 2 : 1;
  Servers servers_;
  bool is_replicating_ = true;
  relay::ShardPlan shard_{"s", 0, 1, 1, {1}, {1}, true};
  std::optional<uint32_t> ejected_;
  std::array<std::unique_ptr<RelayLoop>, 2> loops_;
  std::vector<Client> clients_;
  std::vector<Call> calls_;
  uint64_t connections_ = 0;
  uint64_t trace_ = 0;
  kit::Cases cases_;
};

World::World(uint64_t seed, bool verbose)
    : random_(seed),
      verbose_(verbose),
      connected_users_(seed % 4 == 3 ? 1 + seed / 4 % 3 : 0),
      harm_(seed % 2 == 0 ? Failure::kLoopingScript : Failure::kDeadlyRead),
      has_async_keys_(!is_clean_ && seed % 4 == 1),
      absent_key_(seed % 8 == 1 ? "none" : "async:none") {
  const auto facts = std::make_shared<relay::ProcessFacts>();
  facts->workers = loops_.size();
  for (uint32_t worker = 0; worker < loops_.size(); ++worker)
    loops_[worker] = std::make_unique<RelayLoop>(seed * 16 + worker * 8, plan(), facts, worker);
  for (uint32_t number = 0; number < 8; ++number)
    clients_.push_back({.loop = loops_[number % 2].get(), .pops = number >= 5});
}

void World::run() {
  for (int i = 0; i < 3; ++i) {
    rest(100ms);
    work(600);
    const auto failure = static_cast<Failure>(random_.below(is_clean_ ? 4 : 5));
    fail_over(failure == Failure::kLoopingScript ? harm_ : failure);
  }
  // Users take turns of 100 ms. A long rest has pauses of a second, and would make each turn last
  // longer than a command waits.
  for (int i = 0; i < 10 && connected_users_ != 0; ++i) rest(120ms);
  rest(12s);
  for (const Client& client : clients_) {
    const bool may_sleep = client.pops && servers_.all[servers_.primary].lists["jobs"].empty();
    if (!client.open_calls.empty() && !may_sleep)
      throw kit::Violation{"command " + std::to_string(client.open_calls.front()) + " never ends"};
    for (const size_t call : client.open_calls) calls_[call].reply = "*-1\r\n";
  }
  check_history(calls_, servers_.all[servers_.primary].lists);
}

// --- failovers ---

std::shared_ptr<const relay::ServingPlan> World::plan() const {
  relay::PoolPlan pool = simulation::default_settings(cluster::Protocol::kRedis);
  pool.consistency = cluster::Consistency::kAll;
  pool.closes_on_failure = closes_on_failure_;
  pool.limits = {.connections = main_links_};
  if (has_async_keys_) pool.add_prefix({"async:", cluster::Consistency::kAsync});
  if (connected_users_ != 0) {
    static const auto users = wire::parse_acl_users(
                                  "user 0 on nopass ~* &* +@all\n"
                                  "user 1 on nopass ~* &* +@all\n"
                                  "user 2 on nopass ~* &* +@all")
                                  .value();
    pool.users = users;
    pool.limits.user_connections = connected_users_ * main_links_;
  }
  pool.epoch = shard_.since;
  pool.shards = {shard_};
  pool.replicas = {shard_.awaited};
  std::vector<simulation::BackendSpec> backends;
  for (uint32_t server = 0; server < 2; ++server) {
    backends.push_back({.letter = static_cast<char>('A' + server),
                        .ejected = ejected_ == server,
                        .shard = "s",
                        .is_member = server == shard_.primary});
  }
  return simulation::make_plan(pool, backends);
}

void World::announce_plan() {
  for (const auto& loop : loops_) {
    tell("a worker learns view " + std::to_string(shard_.view));
    loop->adopt(plan());
    work(40);
  }
}

void World::close_connections(uint32_t server) {
  for (const auto& loop : loops_) {
    loop->for_each_socket([&](Socket& socket) {
      if (socket.is_client || socket.backend != server) return;
      if (!is_clean_) socket.to_relay.resize(random_.below(socket.to_relay.size() + 1));
      socket.ended = true;
    });
  }
}

void World::fail_over(Failure failure) {
  tell("FAILURE " + std::to_string(static_cast<int>(failure)));
  const uint32_t former = servers_.primary;
  Server& server = servers_.all[former];
  servers_.loops = 0;
  if (failure == Failure::kLoopingScript) {
    rest(6s);
    is_replicating_ = false;  // the script's marker stays in the primary's buffer
    send(clients_.front(), Call::Kind::kOther, {"EVAL", std::string(kLoopingScript), "0"});
    rest(2s);
  }
  if (failure == Failure::kDeadlyRead) {
    rest(100ms);
    work(100);
    send(clients_.front(), Call::Kind::kOther, {"SSCAN", "set", "0", "MATCH", "*a*b"});
    const size_t scan = calls_.size() - 1;
    work(100);
    rest(12ms);
    // The read may wait for its user's turn. It must not be the next primary that runs it first.
    for (int i = 0; servers_.loops == 0 && std::ranges::count(clients_.front().open_calls, scan);
         ++i) {
      if (i == 100) throw kit::Violation{"command " + std::to_string(scan) + " is never sent"};
      rest(120ms);
    }
  }
  is_replicating_ = false;
  server.is_frozen = failure == Failure::kFreeze;
  server.is_dead = failure == Failure::kKill || failure >= Failure::kLoopingScript;
  if (server.is_dead) close_connections(former);
  if (failure == Failure::kSwitchover) {
    while (servers_.replicate()) continue;
    server.is_replica = true;
  } else {
    work(200);
    if (is_clean_ || failure == Failure::kLoopingScript || one_in(2))
      rest(server.is_dead || one_in(2) ? 300ms : 5300ms);
    ejected_ = former;
    announce_plan();
  }
  servers_.promote();
  shard_ = {"s", servers_.primary, shard_.view + 1, shard_.view + 1, {}, {}};
  announce_plan();
  server.is_frozen = false;
  work(200);
  rest(100ms);
  if (servers_.loops > 1) throw kit::Violation{"a request that stops a server was sent again"};

  close_connections(former);  // as the leader's fence does
  servers_.resync();
  is_replicating_ = true;
  ejected_.reset();
  shard_ = {"s", shard_.primary, shard_.view + 1, shard_.since, {former}, {former}, true};
  for (const auto& loop : loops_)
    loop->relay().on_backend_news(former, relay::BackendNews::kAnswers, loop->now());
  rest(100ms);
  announce_plan();
}

// --- steps ---

void World::work(uint64_t most) {
  for (uint64_t left = random_.below(most + 1); left > 0; --left) {
    const uint64_t choice = random_.below(100);
    if (choice < 12) {
      begin_command(clients_[random_.below(clients_.size())]);
    } else if (choice < 70) {
      move_bytes(*loops_[choice % 2]);
    } else if (choice < 90) {
      end_turn(*loops_[choice % 2]);
    } else if (choice < 98) {
      while (is_replicating_ && servers_.replicate() && (is_clean_ || !one_in(3))) continue;
    } else {
      let_pass(1ms);
    }
  }
}

void World::rest(base::Duration duration) {
  constexpr int kPauses = 12;
  for (int pause = 0; pause < kPauses; ++pause) {
    for (bool has_moved = true; std::exchange(has_moved, false);) {
      for (const auto& loop : loops_) {
        end_turn(*loop);
        loop->for_each_socket([&](Socket& socket) {
          while (!socket.is_client && !socket.ended && servers_.serve(socket)) has_moved = true;
          if (read(*loop, socket)) has_moved = true;
        });
      }
      while (is_replicating_ && servers_.replicate()) has_moved = true;
    }
    let_pass(duration / kPauses);
  }
}

void World::move_bytes(RelayLoop& loop) {
  std::vector<Socket*> ready;
  loop.for_each_socket([&](Socket& socket) {
    if (socket.readable() || (!socket.is_client && !socket.from_relay.empty()))
      ready.push_back(&socket);
  });
  if (ready.empty()) return;
  Socket& socket = *ready[random_.below(ready.size())];
  if (socket.is_client || socket.ended || socket.from_relay.empty() || one_in(3)) {
    if (!is_clean_ && one_in(300)) socket.broken = true;
    read(loop, socket, one_in(4) ? 1 + random_.below(40) : SIZE_MAX);
  } else if (!is_clean_ && socket.open && !socket.link->is_lent() && one_in(10)) {
    // The refusal is read at once: docs/internals/settlement.md says why it must not be lost.
    servers_.refuses_next_publish = true;
    servers_.serve(socket);
    if (!std::exchange(servers_.refuses_next_publish, false)) loop.read(socket);
  } else {
    while (servers_.serve(socket) && (is_clean_ || !one_in(4))) continue;
  }
}

bool World::read(RelayLoop& loop, Socket& socket, size_t capped) {
  // A reply that is no error makes the relay hold a request only if it would overtake a held one.
  const bool has_replies = !socket.is_client && socket.readable() && !socket.broken &&
                           !socket.to_relay.empty() &&
                           socket.to_relay.find('-') == std::string::npos;
  if (!has_replies || loop.core().held.empty()) return loop.read(socket, capped);
  const auto held_of = [&](const Client& client) {
    const bool is_here = client.loop == &loop && client.socket != nullptr && client.socket->open;
    const relay::Session* session =
        is_here ? loop.core().clients.find(client.socket->session) : nullptr;
    return session != nullptr ? session->deferred : 0;
  };
  std::vector<int> before;
  for (const Client& client : clients_) before.push_back(held_of(client));
  const bool has_read = loop.read(socket, capped);
  for (size_t i = 0; i < clients_.size(); ++i) {
    if (before[i] != 0 && held_of(clients_[i]) > before[i] && socket.open)
      cases_.insert("overtaken_read");
  }
  return has_read;
}

void World::end_turn(RelayLoop& loop) {
  loop.flush();
  for (const simulation::Dial& dial : loop.take_dials()) {
    if (servers_.all[dial.backend].is_dead) {
      loop.refused(dial);
    } else {
      loop.connected(dial);
    }
  }
  loop.flush();
  loop.check_invariants();
  loop.events.clear();
  for (Client& client : clients_) {
    if (client.loop == &loop) take_replies(client);
  }
  std::vector<Socket*> closed;
  loop.for_each_socket([&](Socket& socket) {
    // A server still executes what a closed link has sent.
    if (!socket.open && (socket.is_client || socket.ended || socket.from_relay.empty()))
      closed.push_back(&socket);
  });
  for (Socket* socket : closed) {
    servers_.forget(*socket);
    loop.forget(*socket);
  }
}

void World::let_pass(base::Duration duration) {
  for (const auto& loop : loops_) {
    end_turn(*loop);
    loop->advance_to(loop->now() + duration);
  }
}

// --- clients ---

void World::begin_command(Client& client) {
  using enum Call::Kind;
  if (client.open_calls.size() > (client.pops ? 0 : 8)) return;
  if (client.pops) return send(client, kPop, {"BLPOP", "none", "jobs", one_in(3) ? "0.05" : "0"});
  if (has_async_keys_ && one_in(2)) {
    const std::string key = std::format("async:{}:{}", client.connection, client.async_writes);
    if (one_in(2)) return send(client, kEarlyRead, {"EXISTS", absent_key_, key});
    ++client.async_writes;
    return send(client, kOther, {"RPUSH", key, "x"});
  }
  const std::string number = std::to_string(calls_.size());
  switch (random_.below(12)) {
    case 0: send(client, kOther, {"WATCH", "none"}); [[fallthrough]];
    case 1:
      send(client, kOther, {"MULTI"});
      send(client, kOther, {"RPUSH", "log", std::to_string(calls_.size() + 1)});
      return send(client, kWrite, {"EXEC"});
    case 2: return send(client, kWrite, {"EVAL", "return 1", "1", "log", number});
    case 3:
    case 4: return send(client, kPush, {"RPUSH", "jobs", number});
    case 5:
    case 6: return send(client, kRead, {"LLEN", "log"});
    default: break;
  }
  // An upload takes several turns, so the stream may end between its markers.
  const size_t padding = !is_clean_ && one_in(20) ? 70'000 : 0;
  send(client, kWrite, {"RPUSH", "log", number + std::string(padding, ' ')});
}

void World::send(Client& client, Call::Kind kind, const Words& command) {
  std::string text =
      std::to_string(calls_.size()) + " of " + std::to_string(client.connection) + ">";
  for (const std::string& word : command) text += " " + word;
  tell(text);
  wire::append_command(client.socket->to_relay,
                       std::vector<std::string_view>(command.begin(), command.end()));
  client.open_calls.push_back(calls_.size());
  calls_.push_back({kind, client.connection});
}

void World::take_replies(Client& client) {
  if (client.socket != nullptr) {
    std::string& input = client.socket->from_relay;
    for (std::string_view reply; !(reply = wire::RespCursor(input).skip()).empty();) {
      tell(std::to_string(client.open_calls.at(0)) + "< " +
           std::string(reply.substr(0, reply.size() - 2)));
      if (is_clean_ && reply.starts_with('-'))
        throw kit::Violation{"a clean failover has caused an error"};
      trace_ = kit::fnv_step(trace_, std::hash<std::string_view>()(reply));
      calls_[client.open_calls.front()].reply = reply;
      client.open_calls.pop_front();
      input.erase(0, reply.size());
    }
    if (client.socket->open) return;
    tell("connection " + std::to_string(client.connection) + " is closed");
    if (is_clean_) throw kit::Violation{"a clean failover has closed a client"};
  }
  client = {client.loop, client.pops, &client.loop->accept(0), ++connections_};
  if (connected_users_ != 0)
    send(client, Call::Kind::kOther, {"AUTH", std::to_string(connections_ % 3), "any"});
  client.loop->flush();
}

void World::add_counts(kit::Outcome& outcome) const {
  outcome.trace = trace_;
  outcome.cases = cases_;
  outcome.setting = is_clean_ ? "clean" : "rough";
  outcome.counts = {calls_.size(), 0, 0};
  for (const auto& loop : loops_) {
    loop->core().backends.for_each([&](const link::Backend& backend) {
      outcome.counts[1] += backend.counters.settled;
      outcome.counts[2] += backend.counters.unknown;
    });
  }
}

}  // namespace

kit::Outcome run_world(uint64_t seed, bool verbose) {
  World world(seed, verbose);
  kit::Outcome outcome;
  try {
    world.run();
  } catch (const kit::Violation& violation) {
    outcome.violation = violation.what;
  }
  world.add_counts(outcome);
  return outcome;
}

}  // namespace quorate::settlement_simulation
