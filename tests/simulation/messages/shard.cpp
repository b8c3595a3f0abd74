#include "tests/simulation/messages/shard.h"

#include <algorithm>

#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/data_mark.h"
#include "proxy/redis/messages/mutation.h"
#include "tests/simulation/relay/plans.h"

namespace quorate::messages_simulation {

using enum Server::Stage;

bool Message::matches(const Topic& topic) const {
  if (topic.prefix != "p") return topic == channel;
  return channel.prefix.empty() && (topic.name == "*" || topic.name[0] == channel.name[0]);
}

Message message_of(uint64_t number) {
  return {.channel = {number % 7 == 0 ? "s" : "", number % 3 == 0 ? "b" : "a"},
          .payload = std::to_string(number / 2),
          .number = number};
}

Shard::Shard(base::Random& random, size_t size) : servers(size), random_(random) {
  primary().stage = kPrimary;
  primary().is_linked = false;
  add_plan();
}

// --- the servers ---

bool Shard::serve(simulation::Socket& socket) {
  std::string& input = socket.from_relay;
  wire::Request request;
  if (wire::frame_request(input.data(), input.data() + input.size(), {}, request) !=
      wire::RequestStatus::kComplete) {
    return false;
  }
  const std::vector<std::string> words(request.arguments.begin(), request.arguments.end());
  input.erase(0, request.size);
  Server& server = servers[socket.backend];
  const std::string name = base::lower(words[0]);
  if (name.ends_with("subscribe")) {
    const bool removes = name.ends_with("unsubscribe");
    const Topic topic{name.substr(0, name.rfind(removes ? "unsub" : "sub")), words[1]};
    server.connections[&socket].insert(topic);
    if (removes) server.connections[&socket].erase(topic);
    wire::append_command(socket.to_relay, {name, words[1], "1"});
  } else if (name == "publish") {
    execute(server, {{"", words[1]}, words[2]});
    socket.to_relay += ":1\r\n";
  } else if (name == "getrange") {
    const bool is_old = base::mutated(redis::MessageMutation::kPrimaryShowsOldView);
    const cluster::Origin origin{{1, 1}, cluster::PoolSerial{1}, "pool", "shard"};
    wire::append_bulk(socket.to_relay,
                      to_text(cluster::DataMark{.view = is_old ? 1 : view_, .origin = origin}));
  } else if (name == "ping") {
    wire::append_command(socket.to_relay, {"pong", words.size() > 1 ? words[1] : ""});
  } else if (name == "echo") {
    wire::append_bulk(socket.to_relay, words[1]);
  } else {
    socket.to_relay += "+OK\r\n";
  }
  return true;
}

void Shard::announce(Server& server, const Message& message) {
  // Each server has its own order of patterns.
  const bool is_reversed = &server == &servers[1];
  for (const auto& [socket, subscribed] : server.connections) {
    std::vector<Topic> topics(subscribed.begin(), subscribed.end());
    if (is_reversed) std::ranges::reverse(topics);
    for (const Topic& topic : topics) {
      if (socket->ended || !message.matches(topic)) continue;
      const std::string what = topic.prefix + "message";
      std::vector<std::string_view> words = {what, message.channel.name, message.payload};
      if (topic.prefix == "p") words.insert(words.begin() + 1, topic.name);
      wire::append_command(socket->to_relay, words);
    }
  }
}

void Shard::execute(Server& server, const Message& message) {
  announce(server, message);
  if (message.number) server.applied = *message.number + 1;
  if (&server != &primary()) return;
  for (Server& replica : servers) {
    if (replica.is_linked) replica.stream.push_back(message);
  }
}

void Shard::replicate(Server& replica) {
  if (replica.stream.empty() || !replica.is_sound() || primary().is_cut_from_others) return;
  execute(replica, replica.stream.front());
  replica.stream.pop_front();
}

void Shard::publish() {
  if (primary().runs() && !has_lost_primary_) execute(primary(), message_of(published++));
}

void Shard::kill(Server& server) {
  server.is_dead = true;
  has_lost_primary_ = has_lost_primary_ || &server == &primary();
  for (auto& [socket, topics] : server.connections) socket->broken = true;
  for (Server& replica : servers) {
    if (&replica != &server && &server != &primary()) continue;
    replica.is_linked = false;
    replica.stream.resize(&replica == &server ? 0 : random_.below(replica.stream.size() + 1));
  }
}

// --- the leader ---

void Shard::manage(Server& server) {
  if (has_lost_primary_ || !primary().is_sound()) {
    const bool is_alone = std::ranges::count(servers, kInSync, &Server::stage) == 0;
    if (server.is_sound() && server.stage == (is_alone ? kPrimary : kInSync)) promote(server);
    return;
  }
  if (server.stage == kPrimary) return;
  if (!server.is_sound() || (server.stage >= kAwaited && !server.is_linked)) {
    if (server.stage != kOut) set_stage(server, kOut);
  } else if (server.stage == kOut) {
    if (!base::mutated(redis::MessageMutation::kFeedSurvivesResync)) {
      for (auto& [socket, topics] : server.connections)
        socket->ended = socket->ended || !topics.empty();
    }
    server.is_linked = false;
    server.stream.clear();
    set_stage(server, kJoining);
  } else if (!server.is_linked) {  // a full resync, which announces nothing
    server.applied = primary().applied;
    server.is_linked = true;
  } else if (server.stage != kInSync) {
    set_stage(server, server.stage == kJoining ? kAwaited : kInSync);
  }
}

void Shard::switch_over() {
  const auto target = std::ranges::find(servers, kInSync, &Server::stage);
  if (!is_healthy() || target == servers.end()) return;
  Server& former = primary();
  while (!target->stream.empty()) replicate(*target);
  promote(*target);
  former.is_linked = true;
}

void Shard::roll_back() {
  const auto target = std::ranges::find_if(servers, [](const Server& one) {
    return one.stage != kPrimary && !one.is_linked && one.runs();
  });
  if (target == servers.end()) return;
  set_stage(*target, kOut);
  kill(primary());
  target->applied = published;
  promote(*target);
}

void Shard::promote(Server& server) {
  for (Server& one : servers) {
    one.stage = kOut;
    one.is_linked = false;
  }
  server.stage = kPrimary;
  server.stream.clear();
  primary_ = static_cast<size_t>(&server - servers.data());
  has_lost_primary_ = false;
  since_ = ++view_;
  add_plan();
  ++failovers;
  for (; server.applied < published; ++resent) execute(server, message_of(server.applied));
}

void Shard::set_stage(Server& server, Server::Stage stage) {
  if ((server.stage >= kAwaited) != (stage >= kAwaited)) ++view_;
  server.stage = stage;
  add_plan();
}

void Shard::add_plan() {
  relay::PoolPlan pool = simulation::default_settings(cluster::Protocol::kRedis);
  pool.consistency = cluster::Consistency::kAll;
  pool.limits.request_timeout = {};
  pool.epoch = since_;
  pool.replicas.emplace_back();
  relay::ShardPlan& shard = pool.shards.emplace_back();
  shard.name = "shard";
  shard.primary = static_cast<cluster::BackendId>(primary_);
  shard.view = view_;
  shard.since = since_;
  std::vector<simulation::BackendSpec> backends;
  for (cluster::BackendId id = 0; id < servers.size(); ++id) {
    const Server::Stage stage = servers[id].stage;
    backends.push_back(
        {.letter = static_cast<char>('A' + id), .shard = "shard", .is_member = stage == kPrimary});
    if (stage == kOut || stage == kPrimary) continue;
    shard.replicas.push_back(id);
    if (stage != kJoining) shard.awaited.push_back(id);
    if (stage == kInSync) pool.replicas[0].push_back(id);
  }
  shard.has_failover_target = !pool.replicas[0].empty();
  plans.push_back(simulation::make_plan(pool, backends));
}

bool Shard::is_healthy() const {
  return !has_lost_primary_ && std::ranges::all_of(servers, [](const Server& one) {
    return one.is_sound() && (one.stage == kPrimary || (one.stage == kInSync && one.is_linked));
  });
}

uint64_t Shard::acknowledged() const {
  uint64_t lowest = published;
  for (const Server& one : servers) {
    if (one.stage >= kAwaited) lowest = std::min(lowest, one.applied);
  }
  return lowest;
}

}  // namespace quorate::messages_simulation
