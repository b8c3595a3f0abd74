#include "tests/simulation/messages/world.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <string>
#include <vector>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/kit/swarm.h"
#include "tests/simulation/messages/shard.h"

namespace quorate::messages_simulation {

namespace {

using namespace std::chrono_literals;
using simulation::Socket;

constexpr int kFaults = 8;

struct Client {
  enum class State : uint8_t { kIdle, kSubscribing, kSubscribed, kUnsubscribing };

  Socket* socket = nullptr;
  State state = State::kIdle;
  Topic topic{};
  uint64_t from = 0;                   ///< the first message that it must get
  uint64_t until = 0;                  ///< after UNSUBSCRIBE: the first one that it need not get
  std::map<uint64_t, int> received{};  ///< how often each payload has come
};

class World {
 public:
  World(uint64_t seed, bool verbose)
      : random_(seed), verbose_(verbose), loop_(seed, shard_.plans.front()) {}

  void run();
  void describe(kit::Outcome& outcome) const;

 private:
  bool one_in(uint64_t count) { return random_.below(count) == 0; }
  Server& any_server() { return shard_.servers[random_.below(shard_.servers.size())]; }
  void tell(const std::string& event) const;

  void run_steps(uint64_t count);
  void inject_fault();
  void heal(Server& server);
  void recover();
  void settle(int rounds);
  void adopt_plan();
  bool move_bytes(Socket& socket);
  void end_turn();
  void let_pass(base::Duration duration);

  void send_command(Client& client);
  void take_replies(Client& client);
  void take_message(Client& client, uint64_t payload);
  static void check_complete(Client& client, uint64_t until);

  base::Random random_;
  const bool verbose_;
  const bool overlaps_ = one_in(2);  ///< a fault may come before the shard has recovered
  const std::vector<uint64_t> swarm_ =
      kit::draw_swarm(kit::kinds_below<uint64_t>(overlaps_ ? 12 : 7), random_);
  const bool has_patterns_ = one_in(2);
  Shard shard_{random_, 2 + random_.below(2)};
  simulation::RelayLoop loop_;
  std::array<Client, 5> clients_{};
  std::vector<Socket*> links_;
  bool gets_plans_ = true;
  uint64_t delivered_ = 0;
  uint64_t closed_ = 0;
  uint64_t trace_ = 0;
};

void World::tell(const std::string& event) const {
  if (!verbose_) return;
  std::printf("%lld ms %s\n", static_cast<long long>(loop_.now().time_since_epoch() / 1ms),
              event.c_str());
}

void World::run() {
  send_command(clients_[0]);
  while (clients_[0].state != Client::State::kSubscribed) run_steps(1);
  for (int fault = 0; fault < kFaults; ++fault) {
    run_steps(random_.below(300));
    inject_fault();
    run_steps(random_.below(600));
    if (overlaps_ && one_in(10)) let_pass(16s);
    for (Server& server : shard_.servers) {
      if (!overlaps_ || !one_in(3)) heal(server);
    }
    run_steps(random_.below(1500));
    if (!overlaps_ || one_in(4)) recover();
  }
  recover();
  for (Client& client : clients_) {
    if (client.state == Client::State::kIdle) continue;
    if (client.state != Client::State::kSubscribed) throw kit::Violation{"a command has no reply"};
    check_complete(client, shard_.published);
  }
}

void World::run_steps(uint64_t count) {
  for (; count > 0; --count) {
    const uint64_t choice = random_.below(1000);
    if (choice < 600) {
      if (!links_.empty()) move_bytes(*links_[random_.below(links_.size())]);
    } else if (choice < 800) {
      shard_.replicate(any_server());
    } else if (choice < 900) {
      end_turn();
    } else if (choice < 935) {
      shard_.publish();
    } else if (choice < 955) {
      let_pass(std::chrono::milliseconds(random_.below(30)));
    } else if (choice < 975) {
      shard_.manage(any_server());
    } else if (choice < 990) {
      if (gets_plans_) adopt_plan();
    } else if (choice < 997) {
      send_command(clients_[random_.below(clients_.size())]);
    } else if (Server& server = any_server(); server.runs()) {
      shard_.announce(server, {{"", "__keyevent@0__:expired"}, "key"});
    }
  }
}

void World::inject_fault() {
  Server& server = one_in(3) ? shard_.primary() : any_server();
  const uint64_t fault = swarm_[random_.below(swarm_.size())];
  tell("fault " + std::to_string(fault) + " of server " +
       std::to_string(&server - shard_.servers.data()));
  if (overlaps_ && one_in(3)) gets_plans_ = !gets_plans_;
  const auto break_connections = [](Server& one) {
    for (auto& [socket, topics] : one.connections) socket->broken = true;
  };
  switch (fault) {
    case 0: return shard_.kill(server);
    case 1: server.is_frozen = true; break;
    case 2: server.is_cut_from_others = server.is_cut_from_worker = true; break;
    case 3: server.is_cut_from_others = true; break;
    case 4: server.is_cut_from_worker = true; break;
    case 5: return break_connections(server);
    case 6: return shard_.switch_over();
    case 7:  // a replica is dropped, and is later all that is left
      gets_plans_ = server.is_linked = false;
      run_steps(60);
      return shard_.roll_back();
    case 8:  // the primary's feed breaks while a replica's new feed waits for its marker
      recover();
      gets_plans_ = false;
      server.is_cut_from_others = true;
      break_connections(server);
      shard_.announce(shard_.primary(), {{"", "__keyevent@0__:expired"}, "key"});
      run_steps(600);
      return break_connections(shard_.primary());
    case 9:  // the worker's only source has a second full resync while it joins
      recover();
      gets_plans_ = server.is_linked = false;
      for (int step = 0; step < 3; ++step) shard_.manage(server);
      settle(4);
      server.is_linked = false;
      return break_connections(shard_.primary());
    default:  // the worker reaches only replicas, and one of them needs a full resync
      gets_plans_ = server.is_linked = false;
      break_connections(shard_.primary());
      run_steps(100);
      shard_.primary().is_cut_from_worker = true;
  }
}

void World::heal(Server& server) {
  server.is_dead = server.is_frozen = false;
  server.is_cut_from_others = server.is_cut_from_worker = false;
}

/// Ends all faults, and runs everything that is left.
void World::recover() {
  tell("recovery");
  for (Server& server : shard_.servers) heal(server);
  gets_plans_ = true;
  while (!shard_.is_healthy()) shard_.manage(any_server());
  while (!shard_.plans.empty()) adopt_plan();
  settle(12);
}

/// Runs the worker and the servers, but not the leader. REQUIRES: no server has a fault.
void World::settle(int rounds) {
  for (int round = 0; round < rounds; ++round) {
    let_pass(300ms);
    for (bool has_moved = true; std::exchange(has_moved, false); end_turn()) {
      for (Socket* socket : links_) has_moved = move_bytes(*socket) || has_moved;
      for (Server& server : shard_.servers) {
        for (; !server.stream.empty(); has_moved = true) shard_.replicate(server);
      }
    }
  }
}

void World::adopt_plan() {
  while (overlaps_ && shard_.plans.size() > 1 && one_in(2)) shard_.plans.pop_front();
  if (shard_.plans.empty()) return;
  const relay::ShardPlan& plan = shard_.plans.front()->pools[0]->shards[0];
  tell("view " + std::to_string(plan.view) + " with primary " + std::to_string(plan.primary));
  loop_.adopt(shard_.plans.front());
  shard_.plans.pop_front();
  end_turn();
}

/// Returns false if the connection has nothing to do.
bool World::move_bytes(Socket& socket) {
  const Server& server = shard_.servers[socket.backend];
  if (!socket.open || socket.link->wants_close || server.is_cut_from_worker) return false;
  const bool serves = server.runs() && !socket.broken && !socket.ended;
  if (serves && (!socket.readable() || one_in(2)) && shard_.serve(socket)) return true;
  return loop_.read(socket, one_in(3) ? 1 + random_.below(60) : SIZE_MAX);
}

void World::end_turn() {
  loop_.flush();
  for (const simulation::Dial& dial : loop_.take_dials()) {
    Server& server = shard_.servers[dial.backend];
    if (server.is_dead) {
      loop_.refused(dial);
    } else if (Socket* socket = server.is_cut_from_worker ? nullptr : loop_.connected(dial)) {
      server.connections[socket];
      links_.push_back(socket);
    }
  }
  loop_.flush();
  loop_.events.clear();
  std::erase_if(links_, [this](Socket* socket) {
    if (socket->open) return false;
    shard_.servers[socket->backend].connections.erase(socket);
    loop_.forget(*socket);
    return true;
  });
  for (Client& client : clients_) {
    if (client.socket != nullptr) take_replies(client);
  }
}

void World::let_pass(base::Duration duration) {
  end_turn();
  loop_.advance_to(loop_.now() + duration);
  end_turn();
}

// --- the clients ---

void World::send_command(Client& client) {
  static const std::array<Topic, 5> kTopics{
      {{"", "a"}, {"", "b"}, {"s", "a"}, {"p", "*"}, {"p", "a*"}}};
  if (client.socket == nullptr) client.socket = &loop_.accept(0);
  std::string command;
  if (client.state == Client::State::kIdle) {
    client = {client.socket, Client::State::kSubscribing,
              kTopics[random_.below(has_patterns_ ? 5 : 3)]};
    command = client.topic.prefix + "subscribe";
  } else if (client.state == Client::State::kSubscribed && &client > &clients_[1]) {
    client.state = Client::State::kUnsubscribing;
    client.until = shard_.acknowledged();
    command = client.topic.prefix + "unsubscribe";
  } else {
    return;
  }
  tell("client " + std::to_string(&client - clients_.data()) + "> " + command + " " +
       client.topic.name);
  wire::append_command(client.socket->to_relay, {command, client.topic.name});
  loop_.read(*client.socket);
}

void World::take_replies(Client& client) {
  if (client.socket->open && client.socket->from_relay.empty()) return;
  const std::string name = "client " + std::to_string(&client - clients_.data());
  const std::string input = std::exchange(client.socket->from_relay, {});
  wire::RespCursor replies(input);
  for (std::string_view reply = replies.skip(); !reply.empty(); reply = replies.skip()) {
    std::vector<std::string> words;
    wire::RespCursor cursor(reply);
    for (wire::RespElement element; cursor.read(element);) {
      if (element.is_bulk()) words.emplace_back(element.text);
    }
    if (words.empty() || reply.find("~q:") != std::string_view::npos)
      throw kit::Violation{name + " got " + std::string(reply)};
    tell(name + "< " + words.front() + " " + words.back());
    if (words[0].ends_with("unsubscribe")) {
      if (!overlaps_) check_complete(client, client.until);
      client.state = Client::State::kIdle;
    } else if (words[0].ends_with("subscribe")) {
      client.state = Client::State::kSubscribed;
      client.from = shard_.published;
    } else if (const auto payload = base::parse_integer<uint64_t>(words.back())) {
      take_message(client, *payload);
    }
  }
  if (client.socket->open) return;
  tell(name + " is closed");
  if (!overlaps_) throw kit::Violation{"a single fault has closed a subscriber"};
  ++closed_;
  loop_.forget(*client.socket);
  client = {};
}

void World::take_message(Client& client, uint64_t payload) {
  ++delivered_;
  trace_ = kit::fnv_step(trace_, payload);
  const int sent = int{message_of(2 * payload).matches(client.topic)} +
                   int{message_of(2 * payload + 1).matches(client.topic)};
  if (++client.received[payload] > sent) throw kit::Violation{"a message has arrived twice"};
  if (payload != client.received.rbegin()->first) throw kit::Violation{"a message is out of order"};
}

void World::check_complete(Client& client, uint64_t until) {
  for (uint64_t number = client.from; number < until; ++number) {
    if (message_of(number).matches(client.topic) && --client.received[number / 2] < 0)
      throw kit::Violation{"a subscriber has missed the payload " + std::to_string(number / 2)};
  }
}

void World::describe(kit::Outcome& outcome) const {
  outcome.setting = std::to_string(shard_.servers.size()) + " servers, " +
                    (overlaps_ ? "faults that overlap" : "single faults");
  outcome.trace = trace_;
  outcome.counts = {delivered_, shard_.failovers, shard_.resent, closed_};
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
  world.describe(outcome);
  return outcome;
}

}  // namespace quorate::messages_simulation
