#include "tests/simulation/near_cache/world.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/relay/clients/session_transfer.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/kit/swarm.h"
#include "tests/simulation/near_cache/servers.h"
#include "tests/simulation/near_cache/steady.h"
#include "tests/simulation/relay/plans.h"

namespace quorate::near_cache_simulation {

namespace {

using namespace std::chrono_literals;
using simulation::RelayLoop;
using simulation::Socket;

constexpr int kSteps = 4000;
constexpr base::Duration kMaxStaleness = 100ms;

enum class Fault : uint8_t {
  kWrite,
  kFlush,
  kBreak,
  kStall,
  kUpgrade,
  kMoveKeys,
  kChangeList,
  kEnd
};

/// A command that has no reply yet.
struct Call {
  enum class Kind : uint8_t { kOther, kRead, kWrite, kWatch };

  Kind kind = Kind::kOther;
  std::vector<size_t> keys{};  ///< kRead
  std::string name{};          ///< in Servers::executed
  base::Instant sent{};
  Versions acknowledged{};  ///< when it was sent
};

struct Client {
  uint32_t worker = 0;
  Socket* socket = nullptr;
  bool may_read = true;
  std::deque<Call> calls{};
  Versions own{};      ///< of its own writes
  Versions watched{};  ///< for the read that follows WATCH
};

void raise_to(Versions& versions, const Versions& other) {
  for (size_t key = 0; key < kKeys.size(); ++key)
    versions[key] = std::max(versions[key], other[key]);
}

class World {
 public:
  World(uint64_t seed, bool verbose);

  void run();
  void add_counts(kit::Outcome& outcome) const;

 private:
  std::shared_ptr<const relay::ServingPlan> plan_for(uint32_t worker) const;
  bool one_in(uint64_t count) { return random_.below(count) == 0; }
  std::string new_value() { return std::to_string(++last_value_); }
  void tell(const std::string& event) const;

  void step();
  void begin_commands(Client& client);
  void send(Client& client, const Words& command, Call call);
  void move_bytes(uint32_t worker);
  void end_turn(uint32_t worker);
  void let_pass(base::Duration duration);
  void inject_fault();
  void write_directly();
  void change_list(uint32_t worker);
  void upgrade(Client& client);
  void move_keys();

  void take_replies(Client& client);
  void check_read(const Client& client, const Call& call, std::string_view reply) const;

  base::Random random_;
  const bool verbose_;
  const bool has_users_;
  /// Clients of the proxy seldom write, so its counters do not hide the faults of invalidations.
  const bool is_quiet_ = one_in(3);
  const uint64_t read_weight_ = is_quiet_ ? 200 : 2 + random_.below(12);
  const uint64_t tracking_delay_ = 1 + random_.below(12);
  const std::vector<Fault> swarm_ = kit::draw_swarm(kit::kinds_below(Fault::kEnd), random_);
  std::array<bool, 2> has_list_{true, true};
  Servers servers_;
  std::array<std::unique_ptr<RelayLoop>, 2> loops_;
  std::vector<Client> clients_;
  Versions acknowledged_{};
  base::Instant tracking_stalls_until_{};
  std::array<int, 2> stalled_moves_{};  ///< by worker: its other links stand still for so long
  bool is_wiping_ = false;
  uint64_t last_value_ = 0;
  uint64_t unknown_writes_ = 0;
  uint64_t waits_ = 0;  ///< turns at whose end a read waited for a tracking link
  uint64_t trace_ = 0;
};

World::World(uint64_t seed, bool verbose)
    : random_(seed), verbose_(verbose), has_users_(seed % 2 == 1) {
  const auto facts = std::make_shared<relay::ProcessFacts>();
  facts->workers = loops_.size();
  for (uint32_t worker = 0; worker < loops_.size(); ++worker)
    loops_[worker] = std::make_unique<RelayLoop>(seed + worker, plan_for(worker), facts, worker);
  servers_.now = loops_[0]->now();
  for (uint32_t number = 0; number < 5; ++number)
    clients_.push_back({.worker = number % 2, .socket = &loops_[number % 2]->accept(0)});
  if (!has_users_) return;
  clients_.back().may_read = false;
  send(clients_.back(), {"AUTH", "limited", "password"}, {});
}

std::shared_ptr<const relay::ServingPlan> World::plan_for(uint32_t worker) const {
  static const auto users = wire::parse_acl_users("user limited on >password ~other +@all").value();
  relay::PoolPlan settings = simulation::default_settings(cluster::Protocol::kRedis);
  if (has_users_) settings.users = users;
  settings.limits.request_timeout = 400ms;
  settings.limits.near_cache_admit_after = 1;
  settings.limits.near_cache_max_staleness = kMaxStaleness;
  if (has_list_[worker]) settings.policies.near_cache_prefixes = {""};
  return simulation::make_plan(settings, {{.letter = 'A', .on_ring = servers_.owner == 0},
                                          {.letter = 'B', .on_ring = servers_.owner == 1}});
}

void World::tell(const std::string& event) const {
  if (!verbose_) return;
  std::printf("%lld ms %s\n", static_cast<long long>(servers_.now.time_since_epoch() / 1ms),
              event.c_str());
}

void World::run() {
  for (int i = 0; i < kSteps; ++i) step();
}

void World::step() {
  const uint64_t choice = random_.below(1000);
  if (choice < 120) return begin_commands(clients_[random_.below(clients_.size())]);
  if (choice < 720) return move_bytes(choice % 2);
  if (choice < 970) return end_turn(choice % 2);
  if (choice < 990) return let_pass(std::chrono::milliseconds(random_.below(one_in(8) ? 80 : 8)));
  inject_fault();
}

void World::begin_commands(Client& client) {
  using enum Call::Kind;
  if (client.calls.size() > 2) return;
  const size_t index = random_.below(kKeys.size());
  const std::string key(kKeys[index]);
  const auto get = [&] { send(client, {"GET", key}, {.kind = kRead, .keys = {index}}); };
  if (!client.may_read || !one_in(read_weight_)) {
    if (!one_in(5)) return get();
    return send(client, {"MGET", std::string(kKeys[0]), std::string(kKeys[1])},
                {.kind = kRead, .keys = {0, 1}});
  }
  const std::string value = new_value();
  const Call write{.kind = kWrite, .name = value};
  switch (random_.below(12)) {
    case 0:
      send(client, {"MULTI"}, {});
      send(client, {"SET", key, value}, {});
      send(client, {"EXEC"}, write);
      break;
    case 1: send(client, {"EVAL", "return 1", "1", "{a}declared", key, value}, write); break;
    case 2: send(client, {"PSETEX", key, "20", value}, write); break;
    case 3:
    case 4:
      send(client, {"WATCH", key, "{a}" + value}, {.kind = kWatch, .name = "{a}" + value});
      get();
      return send(client, {"UNWATCH"}, {});
    case 5:
      if (std::exchange(is_wiping_, true)) return;
      servers_.executed.erase(std::string(kWipe));
      send(client, one_in(2) ? Words{"FLUSHALL"} : Words{"SWAPDB", "0", "1"},
           {.kind = kWrite, .name = std::string(kWipe)});
      break;
    default: send(client, {"SET", key, value}, write);
  }
  if (one_in(3)) get();
}

void World::send(Client& client, const Words& command, Call call) {
  std::string text = "client " + std::to_string(&client - clients_.data()) + ">";
  for (const std::string& word : command) text += " " + word;
  tell(text);
  wire::append_command(client.socket->to_relay,
                       std::vector<std::string_view>(command.begin(), command.end()));
  call.sent = servers_.now;
  call.acknowledged = acknowledged_;
  client.calls.push_back(std::move(call));
}

void World::move_bytes(uint32_t worker) {
  RelayLoop& loop = *loops_[worker];
  std::vector<Socket*> ready;
  loop.for_each_socket([&](Socket& socket) {
    if (socket.readable() || (socket.open && !socket.is_client && !socket.from_relay.empty()))
      ready.push_back(&socket);
  });
  if (ready.empty()) return;
  Socket& socket = *ready[random_.below(ready.size())];
  const bool is_tracking = !socket.is_client && socket.link->kind() == link::LinkKind::kTracking;
  if (is_tracking && servers_.now < tracking_stalls_until_) return;
  if (!is_tracking && !socket.is_client && stalled_moves_[worker] > 0) {
    --stalled_moves_[worker];
  } else if (!socket.is_client && !socket.broken && one_in(2) && servers_.serve(socket)) {
    while (!one_in(3) && servers_.serve(socket)) continue;
    if (is_tracking && is_quiet_ && one_in(8)) write_directly();
  } else if (!is_tracking || one_in(tracking_delay_)) {
    loop.read(socket, one_in(3) ? 1 + random_.below(40) : SIZE_MAX);
  }
}

void World::end_turn(uint32_t worker) {
  RelayLoop& loop = *loops_[worker];
  loop.flush();
  for (const simulation::Dial& dial : loop.take_dials()) loop.connected(dial);
  loop.flush();
  loop.events.clear();
  std::vector<Socket*> closed;
  loop.for_each_socket([&](Socket& socket) {
    if (!socket.open && !socket.is_client) closed.push_back(&socket);
  });
  for (Socket* socket : closed) {
    servers_.forget(*socket);
    loop.forget(*socket);
  }
  for (Client& client : clients_) {
    if (client.worker != worker) continue;
    take_replies(client);
    const session::Session* session = loop.core().clients.find(client.socket->session);
    waits_ += session != nullptr && session->wait == session::Wait::kQuestion ? 1 : 0;
  }
}

void World::let_pass(base::Duration duration) {
  servers_.now += duration;
  for (uint32_t worker = 0; worker < loops_.size(); ++worker) {
    end_turn(worker);
    loops_[worker]->advance_to(servers_.now);
    end_turn(worker);
  }
}

void World::inject_fault() {
  const auto worker = static_cast<uint32_t>(random_.below(loops_.size()));
  switch (swarm_[random_.below(swarm_.size())]) {
    case Fault::kWrite: return write_directly();
    case Fault::kFlush:
      if (is_wiping_) return;
      tell("a direct FLUSHALL");
      servers_.write_directly({"FLUSHALL"});
      return;
    case Fault::kBreak:
      tell("connections break");
      return loops_[worker]->for_each_socket([&](Socket& socket) {
        if (!socket.is_client && socket.backend == servers_.owner && one_in(2))
          socket.broken = true;
      });
    case Fault::kStall:
      tell("the tracking links stall");
      tracking_stalls_until_ = servers_.now + 250ms;
      return;
    case Fault::kUpgrade: return upgrade(clients_[worker]);
    case Fault::kMoveKeys: return move_keys();
    case Fault::kChangeList:
    case Fault::kEnd:
      if (!has_list_[worker] || one_in(2)) change_list(worker);
  }
}

void World::write_directly() {
  tell("a direct write");
  const std::string key(kKeys[random_.below(kKeys.size())]);
  const std::string value = new_value();
  servers_.write_directly(one_in(3) ? Words{"PSETEX", key, "20", value} : Words{"SET", key, value});
}

void World::change_list(uint32_t worker) {
  // A slow write is in flight at the change.
  Client& client = clients_[worker];
  const std::string value = new_value();
  send(client, {"SET", std::string(kKeys[0]), value}, {.kind = Call::Kind::kWrite, .name = value});
  loops_[worker]->read(*client.socket);
  stalled_moves_[worker] = 40;
  has_list_[worker] = !has_list_[worker];
  tell("worker " + std::to_string(worker) + (has_list_[worker] ? " gets" : " loses") + " the list");
  loops_[worker]->adopt(plan_for(worker));
}

void World::upgrade(Client& client) {
  if (!client.calls.empty()) return;
  tell("a client comes from the old process, which has acknowledged its write");
  const std::string value = new_value();
  servers_.write_directly({"SET", std::string(kKeys[0]), value});
  raise_to(client.own, servers_.executed[value]);
  RelayLoop& loop = *loops_[client.worker];
  client.socket->ended = true;
  client.socket = &loop.accept(0);
  loop.relay().handle(loop.now(), [&] {
    relay::import_session(loop.core(), *loop.core().clients.find(client.socket->session),
                          {.flavor = link::Flavor::kResp2, .authenticated = true});
  });
  send(client, {"GET", std::string(kKeys[0])}, {.kind = Call::Kind::kRead, .keys = {0}});
}

void World::move_keys() {
  const auto is_busy = [this] {
    return std::ranges::any_of(clients_, [](const Client& one) { return !one.calls.empty(); });
  };
  for (uint32_t i = 0; is_busy() && i < 400; ++i)
    i % 4 == 3 ? end_turn(i / 4 % 2) : move_bytes(i % 2);
  if (is_busy()) return;
  tell("the keys move");
  servers_.move_keys();
  for (uint32_t worker = 0; worker < loops_.size(); ++worker)
    loops_[worker]->adopt(plan_for(worker));
}

void World::take_replies(Client& client) {
  std::string& input = client.socket->from_relay;
  wire::RespCursor cursor(input);
  size_t taken = 0;
  for (std::string_view reply = cursor.skip(); !reply.empty(); reply = cursor.skip()) {
    taken += reply.size();
    const Call call = std::move(client.calls.front());
    client.calls.pop_front();
    trace_ = kit::fnv_step(trace_, std::hash<std::string_view>()(reply));
    tell("client " + std::to_string(&client - clients_.data()) + "< " +
         std::string(reply.substr(0, reply.size() - 2)));
    if (call.kind == Call::Kind::kRead) check_read(client, call, reply);
    client.watched = {};
    if (call.name == kWipe) is_wiping_ = false;
    const auto executed = servers_.executed.find(call.name);
    if (executed == servers_.executed.end()) continue;
    if (call.kind == Call::Kind::kWatch) {
      if (!reply.starts_with('-')) client.watched = executed->second;
      continue;
    }
    unknown_writes_ += reply.starts_with('-') ? 1 : 0;
    raise_to(client.own, executed->second);
    raise_to(acknowledged_, executed->second);
  }
  input.erase(0, taken);
}

void World::check_read(const Client& client, const Call& call, std::string_view reply) const {
  if (reply.starts_with('-')) return;
  if (!client.may_read) throw kit::Violation{"a user without the right has read a key"};
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  if (reply.starts_with('*')) cursor.read(element);
  for (const size_t key : call.keys) {
    cursor.read(element);
    const std::string_view value = element.is_nil() ? "" : element.text;
    const std::vector<Version>& history = servers_.history[key];
    size_t version = history.size();
    while (version != 0 && history[version - 1].value != value) --version;
    if (version-- == 0) throw kit::Violation{"a read returned a value that the key never had"};
    if (version < call.acknowledged[key])
      throw kit::Violation{"a read is older than a write that the proxy has acknowledged"};
    if (version < std::max(client.own[key], client.watched[key]))
      throw kit::Violation{"a read is older than its client's write or WATCH"};
    if (history[version].expires < call.sent)
      throw kit::Violation{"a read returned an expired key"};
    if (history[version].ended < call.sent - kMaxStaleness)
      throw kit::Violation{"a read is older than near_cache_max_staleness"};
  }
}

void World::add_counts(kit::Outcome& outcome) const {
  outcome.trace = trace_;
  outcome.counts = {0, 0, 0, unknown_writes_, waits_};
  for (const auto& loop : loops_) {
    const link::NearCacheCounters& counters = loop->core().pools[0].counters.near_cache;
    outcome.counts[0] += counters.hits;
    outcome.counts[1] += counters.misses;
    outcome.counts[2] += counters.invalidations;
  }
}

}  // namespace

kit::Outcome run_world(uint64_t seed, bool verbose) {
  World world(seed, verbose);
  kit::Outcome outcome{.setting = "two workers"};
  try {
    world.run();
    check_steady_reads(seed);
  } catch (const kit::Violation& violation) {
    outcome.violation = violation.what;
  }
  world.add_counts(outcome);
  return outcome;
}

}  // namespace quorate::near_cache_simulation
