#include "tests/simulation/settlement/servers.h"

#include <utility>

#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::settlement_simulation {

using simulation::Socket;

namespace {

std::string bulk(std::string_view text) {
  std::string reply;
  wire::append_bulk(reply, text);
  return reply;
}

std::string integer(size_t number) { return ":" + std::to_string(number) + "\r\n"; }

}  // namespace

bool Servers::serve(Socket& socket) {
  const Server& server = all[socket.backend];
  std::string& input = socket.from_relay;
  wire::Request request;
  if (server.is_dead || server.is_frozen || input.empty() ||
      wire::frame_request(input.data(), input.data() + input.size(), {}, request) !=
          wire::RequestStatus::kComplete) {
    return false;
  }
  Words words(request.arguments.begin(), request.arguments.end());
  words[0] = base::lower(words[0]);
  input.erase(0, request.size);
  effects_.clear();
  const std::string reply = answer(socket, words);
  if (!socket.ended) socket.to_relay += reply;
  if (socket.backend == primary && !effects_.empty()) stream_.push_back(effects_);
  return true;
}

std::string Servers::answer(Socket& socket, const Words& words) {
  Server& server = all[socket.backend];
  Connection& connection = connections_[&socket];
  const std::string& name = words[0];
  if (name == "exec") {
    const auto queued = *std::exchange(connection.queued, std::nullopt);
    if (std::exchange(connection.is_aborted, false))
      return "-EXECABORT Transaction discarded because of previous errors.\r\n";
    if (server.is_replica)
      return "-EXECABORT Transaction discarded because of: READONLY replica\r\n";
    std::string reply = "*" + std::to_string(queued.size()) + "\r\n";
    for (const Words& one : queued) reply += answer(socket, one);
    return reply;
  }
  if (server.is_replica &&
      (name == "rpush" || name == "lpop" || name == "eval" || name == "setrange")) {
    connection.is_aborted = connection.queued.has_value();
    return "-READONLY replica\r\n";
  }
  if (connection.queued) {
    connection.queued->push_back(words);
    return "+QUEUED\r\n";
  }
  if (name == "eval" && words[1] == kLoopingScript) {
    ++loops;
    server.is_frozen = true;
    return {};
  }
  if (name == "sscan") {
    ++loops;
    server.is_dead = true;
    return {};
  }
  if (name == "eval") return write(socket.backend, {"rpush", words[3], words[4]});
  if (name == "publish" && std::exchange(refuses_next_publish, false)) return "-BUSY script\r\n";
  if (name == "rpush" || name == "lpop" || name == "publish") return write(socket.backend, words);
  if (name == "exists") return integer(server.lists.count(words[2]));
  if (name == "llen") {
    if (connection.is_tracking) connection.tracked.insert(words[1]);
    return integer(server.lists[words[1]].size());
  }
  if (connection.is_tracking && (name.ends_with("subscribe") || name == "pubsub"))
    return answer_standby(socket, words);
  if (name == "subscribe") {
    connection.channel = words[1];
    return "*3\r\n" + bulk(name) + bulk(words[1]) + integer(1);
  }
  if (name == "ping" && !connection.channel.empty())
    return "*2\r\n" + bulk("pong") + bulk(words.size() > 1 ? words[1] : "");
  if (name == "get") return bulk(std::to_string(server.view));
  if (name == "echo") return bulk(words[1]);
  if (name == "setrange") return integer(0);
  if (name == "hello") return "*2\r\n" + bulk("version") + bulk("7.0.15");
  if (name == "multi") connection.queued.emplace();
  if (name == "client") connection.is_tracking = true;
  return "+OK\r\n";
}

std::string Servers::answer_standby(Socket& socket, const Words& words) {
  std::set<std::string>& channels = connections_[&socket].resp3_channels;
  const bool counts = words[0] == "pubsub";
  std::string reply = counts ? "*" + std::to_string(2 * (words.size() - 2)) + "\r\n" : "";
  for (size_t i = counts ? 2 : 1; i < words.size(); ++i) {
    if (words[0] == "subscribe") channels.insert(words[i]);
    if (words[0] == "unsubscribe") channels.erase(words[i]);
    if (!counts) reply += ">3\r\n" + bulk(words[0]);
    reply += bulk(words[i]);
    reply += integer(counts ? subscribers(socket.backend, words[i]) : channels.size());
  }
  return reply;
}

size_t Servers::subscribers(uint32_t server, const std::string& channel) const {
  size_t count = 0;
  for (const auto& [socket, connection] : connections_) {
    if (socket->backend == server && !socket->ended)
      count += connection.resp3_channels.count(channel);
  }
  return count;
}

std::string Servers::write(uint32_t server, const Words& words) {
  const bool is_publish = words[0] == "publish";
  if (words[0] == "lpop" && all[server].lists[words[1]].empty()) return "$-1\r\n";
  effects_.push_back(words);
  for (auto& [socket, connection] : connections_) {
    if (socket->backend != server || socket->ended) continue;
    if (is_publish && connection.channel == words[1])
      socket->to_relay += "*3\r\n" + bulk("message") + bulk(words[1]) + bulk(words[2]);
    if (is_publish && connection.resp3_channels.contains(words[1]))
      socket->to_relay += ">3\r\n" + bulk("message") + bulk(words[1]) + bulk(words[2]);
    if (connection.tracked.erase(words[1]) != 0)
      socket->to_relay += ">2\r\n" + bulk("invalidate") + "*1\r\n" + bulk(words[1]);
  }
  if (is_publish) return integer(subscribers(server, words[1]));
  auto& list = all[server].lists[words[1]];
  if (words[0] == "rpush") {
    list.push_back(words[2].substr(0, words[2].find(' ')));  // without a large value's padding
    return integer(list.size());
  }
  const std::string reply = bulk(list.front());
  list.pop_front();
  return reply;
}

bool Servers::replicate() {
  if (stream_.empty()) return false;
  for (const Words& words : stream_.front()) write(1 - primary, words);
  stream_.pop_front();
  return true;
}

void Servers::promote() {
  stream_.clear();
  primary = 1 - primary;
  all[primary].is_replica = false;
  ++all[primary].view;
}

void Servers::resync() {
  stream_.clear();
  ++all[primary].view;
  all[1 - primary] = all[primary];
  all[1 - primary].is_replica = true;
}

}  // namespace quorate::settlement_simulation
