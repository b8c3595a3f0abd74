#include "tests/simulation/quorum/single_server.h"

#include <algorithm>
#include <initializer_list>
#include <variant>

#include "backends/wire/resp_write.h"

namespace quorate::test {

namespace {

constexpr const char* kWrongTypeReply =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";

bool is_named(const Words& command, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, command[0]) != names.end();
}

}  // namespace

std::vector<std::string> keys_in(const Words& command) {
  if (command[0] == "publish") return {};
  if (is_named(command, {"mget", "exists", "del"})) return {command.begin() + 1, command.end()};
  if (is_named(command, {"rename", "renamenx", "copy", "lmove", "smove"})) {
    return {command[1], command[2]};
  }
  if (!is_named(command, {"mset", "msetnx"})) return {command[1]};
  std::vector<std::string> keys;
  for (size_t i = 1; i < command.size(); i += 2) keys.push_back(command[i]);
  return keys;
}

bool may_write(const Words& command) {
  return !is_named(command,
                   {"get", "mget", "exists", "strlen", "lrange", "sismember", "watch", "publish"});
}

std::string SingleServer::run(const Words& command, std::vector<std::string>& changed) {
  if (!may_write(command)) return dispatch(command);
  const std::vector<std::string> keys = keys_in(command);
  std::vector<std::string> before;
  for (const std::string& key : keys) before.push_back(content_of(key));
  std::string reply = dispatch(command);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!keys_.contains(keys[i])) expiries_ms_.erase(keys[i]);
    if (content_of(keys[i]) != before[i]) changed.push_back(keys[i]);
  }
  return reply;
}

std::string SingleServer::dispatch(const Words& command) {
  if (command[0] == "watch") return "+OK\r\n";
  if (command[0] == "publish") return ":0\r\n";
  if (command[0] == "set") return set(command);
  if (command[0] == "getset") {
    std::string old = on_one_key({"get", command[1]});
    if (!old.starts_with('-')) set(command);
    return old;
  }
  if (command[0] == "lmove") return move_element(command);
  if (command[0] == "smove") return move_member(command);
  if (is_named(command, {"mset", "msetnx"})) return set_several(command);
  if (is_named(command, {"mget", "exists", "del"})) return on_each_key(command);
  if (is_named(command, {"rename", "renamenx", "copy"})) return copy(command);
  if (command[0] != "pexpireat") return on_one_key({command.begin(), command.end()});
  if (!keys_.contains(command[1])) return ":0\r\n";
  expiries_ms_[command[1]] = std::stoll(command[2]);
  return ":1\r\n";
}

std::string SingleServer::on_one_key(const std::vector<std::string_view>& words) {
  return run_command(keys_, words);
}

/// SET key value [PXAT time] [NX]
std::string SingleServer::set(const Words& command) {
  if (command.back() == "nx" && keys_.contains(command[1])) return "_\r\n";
  expiries_ms_.erase(command[1]);
  if (command.size() >= 5) expiries_ms_[command[1]] = std::stoll(command[4]);
  return on_one_key({"set", command[1], command[2]});
}

std::string SingleServer::set_several(const Words& command) {
  const bool only_new = command[0] == "msetnx";
  const auto exists = [this](const std::string& key) { return keys_.contains(key); };
  if (only_new && std::ranges::any_of(keys_in(command), exists)) return ":0\r\n";
  for (size_t i = 1; i < command.size(); i += 2) set({"set", command[i], command[i + 1]});
  return only_new ? ":1\r\n" : "+OK\r\n";
}

std::string SingleServer::on_each_key(const Words& command) {
  std::string reply;
  int64_t count = 0;
  if (command[0] == "mget") wire::append_array(reply, command.size() - 1);
  for (const std::string& key : keys_in(command)) {
    if (command[0] == "mget") {
      reply += has_other_type<std::string>(key) ? "_\r\n" : on_one_key({"get", key});
    } else if (on_one_key({command[0], key}) == ":1\r\n") {
      ++count;
    }
  }
  if (reply.empty()) wire::append_integer(reply, count);
  return reply;
}

/// RENAME, RENAMENX, and COPY source destination [REPLACE]
std::string SingleServer::copy(const Words& command) {
  const std::string& from = command[1];
  const std::string& to = command[2];
  const bool keeps_source = command[0] == "copy";
  const bool replaces = command[0] == "rename" || command.size() == 4;
  if (!keys_.contains(from)) return keeps_source ? ":0\r\n" : "-ERR no such key\r\n";
  if (!replaces && keys_.contains(to)) return ":0\r\n";
  if (from != to) {
    remove(to);
    keys_.emplace(to, keys_.at(from));
    if (const int64_t expiry_ms = expiry_ms_of(from)) expiries_ms_[to] = expiry_ms;
    if (!keeps_source) remove(from);
  }
  return command[0] == "rename" ? "+OK\r\n" : ":1\r\n";
}

/// LMOVE source destination left|right left|right
std::string SingleServer::move_element(const Words& command) {
  if (!keys_.contains(command[1])) return "_\r\n";
  if (has_other_type<List>(command[1]) || has_other_type<List>(command[2])) return kWrongTypeReply;
  std::string reply = on_one_key({command[3] == "left" ? "lpop" : "rpop", command[1]});
  on_one_key({command[4] == "left" ? "lpush" : "rpush", command[2], bulks(reply)[0]});
  return reply;
}

std::string SingleServer::move_member(const Words& command) {
  if (!keys_.contains(command[1])) return ":0\r\n";
  if (has_other_type<Set>(command[1]) || has_other_type<Set>(command[2])) return kWrongTypeReply;
  std::string reply = on_one_key({"srem", command[1], command[3]});
  if (reply == ":1\r\n") on_one_key({"sadd", command[2], command[3]});
  return reply;
}

template <class Type>
bool SingleServer::has_other_type(const std::string& key) const {
  const auto found = keys_.find(key);
  return found != keys_.end() && !std::holds_alternative<Type>(found->second);
}

int64_t SingleServer::expiry_ms_of(const std::string& key) const {
  const auto found = expiries_ms_.find(key);
  return found == expiries_ms_.end() ? 0 : found->second;
}

void SingleServer::remove(const std::string& key) {
  keys_.erase(key);
  expiries_ms_.erase(key);
}

std::string SingleServer::content_of(const std::string& key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() ? "" : dump_of(found->second) + std::to_string(expiry_ms_of(key));
}

std::string SingleServer::contents() const {
  std::string text;
  for (const auto& [key, value] : keys_) text.append("|").append(key).append(content_of(key));
  return text;
}

}  // namespace quorate::test
