#include "tests/simulation/near_cache/servers.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::near_cache_simulation {

namespace {

size_t index_of(std::string_view key) { return static_cast<size_t>(key.back() - '0'); }

}  // namespace

bool Servers::serve(simulation::Socket& socket) {
  std::string& input = socket.from_relay;
  wire::Request request;
  if (wire::frame_request(input.data(), input.data() + input.size(), {}, request) !=
      wire::RequestStatus::kComplete) {
    return false;
  }
  const Words command(request.arguments.begin(), request.arguments.end());
  input.erase(0, request.size);
  ++commands;
  const std::string reply = execute(socket.backend, connections_[&socket], command);
  socket.to_relay += reply;
  return true;
}

void Servers::write_directly(const Words& command) {
  Connection connection;
  execute(owner, connection, command);
}

void Servers::move_keys() {
  const uint32_t target = 1 - owner;
  for (size_t key = 0; key < kKeys.size(); ++key) set(target, key, items_[owner][key]);
  owner = target;
}

std::string Servers::execute(uint32_t server, Connection& connection, const Words& command) {
  const std::string name = base::lower(command[0]);
  std::string reply;
  const auto append_value = [&](std::string_view key) {
    const std::string& value = read(server, connection, key).value;
    value.empty() ? wire::append_null(reply, connection.is_resp3) : wire::append_bulk(reply, value);
  };
  if (name == "exec" || name == "discard") {
    connection.in_multi = false;
    const auto queued = std::exchange(connection.queued, {});
    if (name == "discard") return "+OK\r\n";
    wire::append_array(reply, queued.size());
    for (const Words& one : queued) reply += execute(server, connection, one);
  } else if (connection.in_multi) {
    connection.queued.push_back(command);
    return "+QUEUED\r\n";
  } else if (name == "multi") {
    connection.in_multi = true;
  } else if (name == "hello") {
    connection.is_resp3 = command.size() > 1 && command[1] == "3";
    reply = wire::encode_command({"version", version});
  } else if (name == "info") {
    wire::append_bulk(reply, "# Server\r\nrun_id:" + std::to_string(server) + "\r\n");
  } else if (name == "client") {
    connection.tracks = command[2] == "ON";
  } else if (name == "echo") {
    wire::append_bulk(reply, command[1]);
  } else if (name == "get" || name == "hget") {  // each field has the key's value
    append_value(command[1]);
  } else if (name == "mget") {
    wire::append_array(reply, command.size() - 1);
    for (size_t i = 1; i < command.size(); ++i) append_value(command[i]);
  } else if (name == "pttl") {
    const Item& item = read(server, connection, command[1]);
    const int64_t forever = item.value.empty() ? -2 : -1;
    wire::append_integer(reply, item.expires == base::kNever
                                    ? forever
                                    : (item.expires - now) / std::chrono::milliseconds(1));
  } else if (name == "set" || name == "eval" || name == "psetex") {
    // A script has the key and the value as its last arguments.
    const size_t key = index_of(command[name == "eval" ? command.size() - 2 : 1]);
    Item item{command.back()};
    if (name == "psetex") item.expires = now + std::chrono::milliseconds(std::stoi(command[2]));
    set(server, key, item);
    executed[item.value][key] = history[key].size() - (name == "psetex" ? 2 : 1);
  } else if (name == "watch") {
    const size_t key = index_of(command[1]);
    const size_t ahead = items_[server][key].expires != base::kNever ? 1 : 0;
    executed[command[2]][key] = history[key].size() - 1 - ahead;
  } else if (name == "flushall" || name == "swapdb") {
    wipe(server, name == "flushall");
  }
  return reply.empty() ? "+OK\r\n" : reply;
}

const Servers::Item& Servers::read(uint32_t server, Connection& connection, std::string_view key) {
  const size_t index = index_of(key);
  if (items_[server][index].expires <= now) set(server, index, {});
  if (connection.tracks) connection.tracked.insert(index);
  return items_[server][index];
}

void Servers::set(uint32_t server, size_t key, const Item& item) {
  items_[server][key] = item;
  if (server == owner) add_version(key, item);
  for (auto& [socket, connection] : connections_) {
    if (socket->backend != server || connection.tracked.erase(key) == 0) continue;
    socket->to_relay += ">2\r\n$10\r\ninvalidate\r\n*1\r\n";
    wire::append_bulk(socket->to_relay, kKeys[key]);
  }
}

void Servers::wipe(uint32_t server, bool is_reported) {
  items_[server] = {};
  for (auto& [socket, connection] : connections_) {
    if (!is_reported || socket->backend != server || !connection.tracks) continue;
    connection.tracked.clear();
    socket->to_relay += ">2\r\n$10\r\ninvalidate\r\n_\r\n";
  }
  for (size_t key = 0; server == owner && key < kKeys.size(); ++key) {
    if (is_reported) {
      add_version(key, {});
    } else {
      history[key].push_back({});  // the former version has no end, so its age is not checked
    }
    executed[std::string(kWipe)][key] = history[key].size() - 1;
  }
}

void Servers::add_version(size_t key, const Item& item) {
  std::vector<Version>& versions = history[key];
  // The version behind one that expires was added with it, and has not begun yet.
  if (versions.size() > 1) {
    Version& before = versions[versions.size() - 2];
    if (before.ended != base::kNever && before.ended > now) versions.pop_back();
  }
  versions.back().ended = now;
  versions.push_back({item.value, item.expires, item.expires});
  if (item.expires != base::kNever) versions.push_back({});
}

}  // namespace quorate::near_cache_simulation
