#include "proxy/drill/canary/commands.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "consensus/base/text.h"

namespace quorate::canary {

namespace {

using cluster::Protocol;
using wire::encode_command;
using wire::RespTree;

constexpr const char* kBadReply = "bad reply";

/// The key's number is part of each value, so the reply for another key cannot pass.
std::string stem_of(const Key& key) { return "k" + std::to_string(key.number) + "w"; }

std::string value_of(const Key& key, uint32_t write) {
  if (key.shape == KeyType::kCounter) return std::to_string(amount_of(write));
  return stem_of(key) + std::to_string(write);
}

const char* verb_of(Protocol protocol, KeyType shape) {
  const bool is_redis = protocol == Protocol::kRedis;
  if (shape == KeyType::kRegister) return is_redis ? "SET" : "set";
  if (shape == KeyType::kCounter) return is_redis ? "INCRBY" : "incr";
  return is_redis ? "SADD" : "append";
}

Request redis_request(const Operation& operation, const std::string& life) {
  const Key& key = operation.key;
  if (operation.action == Action::kDelete) return {{encode_command({"DEL", key.name})}};
  if (operation.action == Action::kRead) {
    // quorate sends a canary's read in lower case to the primary, also if replicas serve reads.
    const std::string verb = key.shape == KeyType::kSet ? "SMEMBERS" : "GET";
    return {{encode_command({operation.is_check ? base::lower(verb) : verb, key.name})}};
  }
  const std::string value = value_of(key, operation.write);
  if (key.shape == KeyType::kRegister)
    return {{encode_command({"SET", key.name, value, "EX", life})}};
  return {{encode_command({verb_of(Protocol::kRedis, key.shape), key.name, value}),
           encode_command({"EXPIRE", key.name, life})}};
}

Request memcached_request(const Operation& operation, const std::string& life) {
  const Key& key = operation.key;
  if (operation.action == Action::kDelete) return {{"delete " + key.name + "\r\n"}};
  if (operation.action == Action::kRead) return {{"get " + key.name + "\r\n"}};
  const auto store = [&](const std::string& verb, const std::string& data) {
    return verb + " " + key.name + " 0 " + life + " " + std::to_string(data.size()) + "\r\n" +
           data + "\r\n";
  };
  const std::string value = value_of(key, operation.write);
  if (key.shape == KeyType::kRegister) return {{store("set", value)}};
  if (key.shape == KeyType::kSet) return {{store("add", ""), store("append", value + " ")}, 1};
  return {{store("add", "0"), "incr " + key.name + " " + value + "\r\n"}, 1};
}

void add_value(const Key& key, std::string_view value, ObservedValue& observed) {
  const std::string stem = stem_of(key);
  const auto write = value.starts_with(stem)
                         ? base::parse_integer<uint32_t>(value.substr(stem.size()))
                         : std::nullopt;
  if (!write || *write >= kWritesPerKey) {
    observed.is_foreign = true;
    return;
  }
  observed.twice |= observed.once & Writes{1} << *write;
  observed.once |= Writes{1} << *write;
}

ObservedValue sight_of_count(std::optional<int64_t> count) {
  if (!count || *count < 0 || *count >= amount_of(kWritesPerKey)) return {.is_foreign = true};
  ObservedValue observed;
  for (uint32_t write = 0; write < kWritesPerKey; ++write) {
    const int64_t times = *count / amount_of(write) % 4;
    if (times >= 1) observed.once |= Writes{1} << write;
    if (times >= 2) observed.twice |= Writes{1} << write;
  }
  return observed;
}

ObservedValue sight_of_text(const Key& key, std::string_view text) {
  while (text.ends_with(' ')) text.remove_suffix(1);  // memcached may pad a counter
  if (key.shape == KeyType::kCounter) return sight_of_count(base::parse_integer<int64_t>(text));
  ObservedValue observed;
  while (!text.empty()) {
    const size_t end = key.shape == KeyType::kSet ? text.find(' ') : std::string_view::npos;
    add_value(key, text.substr(0, end), observed);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  }
  return observed;
}

Reply success(ObservedValue observed = {}) { return {EventOutcome::kSucceeded, observed, {}}; }

/// Returns the first word of an error if it looks like a code. The rest may hold anything.
std::string code_of(std::string_view error) {
  constexpr size_t kLongestCode = 24;
  const std::string_view word = error.substr(0, error.find(' '));
  const bool is_code =
      !word.empty() && word.size() <= kLongestCode &&
      std::ranges::all_of(word, [](char c) { return (c >= 'A' && c <= 'Z') || c == '_'; });
  return std::string(is_code ? word : "ERR");
}

Reply read_error(const Operation& operation, std::string_view error, bool is_quorate) {
  // A server sends these instead of running a command. Another proxy may send ERR at any time.
  constexpr auto kRefusals = std::to_array<std::string_view>(
      {"ASK", "BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "NOAUTH",
       "NOPERM", "NOREPLICAS", "OOM", "READONLY", "TRYAGAIN", "WRONGTYPE", "NOT_FOUND",
       "NOT_STORED"});
  if (error.contains("INDETERMINATE")) {
    return no_reply(operation, "INDETERMINATE");
  }
  std::string code = code_of(error);
  const bool is_refusal = is_quorate ? !base::tells_of(error, base::ErrorKind::kOfReply)
                                     : std::ranges::contains(kRefusals, code);
  if (!is_refusal) return no_reply(operation, std::move(code));
  if (base::tells_of(error, base::ErrorKind::kUnavailable)) code = "unavailable";
  if (base::tells_of(error, base::ErrorKind::kTimedOut)) code = "timeout";
  return {EventOutcome::kFailed, {}, std::move(code)};
}

Reply read_redis_value(const Operation& operation, const RespTree& reply) {
  if (operation.key.shape != KeyType::kSet) {
    if (reply.kind == RespTree::Kind::kNil) return success();
    if (reply.kind != RespTree::Kind::kText) return no_reply(operation, kBadReply);
    return success(sight_of_text(operation.key, reply.text));
  }
  if (reply.kind != RespTree::Kind::kArray) return no_reply(operation, kBadReply);
  ObservedValue observed;
  for (const RespTree& member : reply.elements) add_value(operation.key, member.text, observed);
  return success(observed);
}

Reply read_redis(const Operation& operation, std::string_view bytes, bool is_quorate) {
  const auto parsed = wire::parse_with_hiredis(bytes);
  if (!parsed) return no_reply(operation, kBadReply);
  const RespTree& reply = *parsed;
  if (reply.kind == RespTree::Kind::kError) return read_error(operation, reply.text, is_quorate);
  if (operation.action == Action::kRead) return read_redis_value(operation, reply);
  if (operation.action == Action::kDelete) return success();
  if (operation.key.shape == KeyType::kRegister) {
    return reply.is_ok() ? success() : no_reply(operation, kBadReply);
  }
  if (reply.kind != RespTree::Kind::kInteger) return no_reply(operation, kBadReply);
  if (operation.key.shape == KeyType::kCounter) return success(sight_of_count(reply.integer));
  return success({.twice = reply.integer == 0 ? Writes{1} << operation.write : 0});
}

Reply read_memcached(const Operation& operation, std::string_view bytes, bool is_quorate) {
  constexpr std::string_view kEnd = "\r\nEND\r\n";
  const std::string_view line = bytes.substr(0, bytes.find("\r\n"));
  if (operation.action == Action::kRead) {
    if (line == "END") return success();
    const size_t head = line.size() + 2;
    if (line.starts_with("VALUE " + operation.key.name + " ") &&
        bytes.size() >= head + kEnd.size()) {
      return success(
          sight_of_text(operation.key, bytes.substr(head, bytes.size() - head - kEnd.size())));
    }
  } else if (operation.action == Action::kDelete) {
    if (line == "DELETED" || line == "NOT_FOUND") return success();
  } else if (operation.key.shape != KeyType::kCounter) {
    if (line == "STORED") return success();
  } else if (!line.empty() && base::is_digit(line.front())) {
    return success(sight_of_text(operation.key, line));
  }
  const std::string code = code_of(line);
  if (!code.ends_with("ERROR") && !code.starts_with("NOT_")) return no_reply(operation, kBadReply);
  return read_error(operation, line, is_quorate);
}

std::optional<size_t> memcached_reply_size(std::string_view bytes) {
  constexpr std::string_view kEnd = "\r\nEND\r\n";
  const size_t line_end = bytes.find("\r\n");
  if (line_end == std::string_view::npos) return 0;
  const std::string_view line = bytes.substr(0, line_end);
  if (!line.starts_with("VALUE ")) return line_end + 2;
  const auto length = base::parse_integer<uint32_t>(line.substr(line.rfind(' ') + 1));
  if (!length) return std::nullopt;
  const size_t size = line_end + 2 + *length + kEnd.size();
  if (bytes.size() < size) return 0;
  return bytes.substr(0, size).ends_with(kEnd) ? std::optional(size) : std::nullopt;
}

}  // namespace

Request request_for(Protocol protocol, const Operation& operation, std::chrono::seconds life) {
  const std::string seconds = std::to_string(life.count());
  return protocol == Protocol::kRedis ? redis_request(operation, seconds)
                                      : memcached_request(operation, seconds);
}

std::string describe_write(Protocol protocol, const Key& key, uint32_t write) {
  return verb_of(protocol, key.shape) + (" " + key.name) + " " + value_of(key, write);
}

std::optional<size_t> reply_size(Protocol protocol, std::string_view bytes) {
  if (bytes.empty()) return 0;
  if (protocol != Protocol::kRedis) return memcached_reply_size(bytes);
  const auto size = wire::hiredis_reply_size(bytes);
  return size ? std::optional(size.value()) : std::nullopt;
}

Reply read_reply(Protocol protocol, const Operation& operation, std::string_view bytes,
                 bool is_quorate) {
  return protocol == Protocol::kRedis ? read_redis(operation, bytes, is_quorate)
                                      : read_memcached(operation, bytes, is_quorate);
}

Reply no_reply(const Operation& operation, std::string why) {
  return {operation.action == Action::kWrite ? EventOutcome::kUnknown : EventOutcome::kFailed,
          {},
          std::move(why)};
}

}  // namespace quorate::canary
