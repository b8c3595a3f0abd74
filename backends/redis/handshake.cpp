#include "backends/redis/handshake.h"

#include <utility>
#include <vector>

#include "backends/redis/busy_threshold.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/migration_mutation.h"

namespace quorate::redis {

namespace {

std::string_view first_line(std::string_view reply) { return reply.substr(0, reply.find("\r\n")); }

/// Calls `visit` with the bytes of each element of an array. Of a map, these are the keys and the
/// values in turn.
template <class Visit>
void for_each_element(std::string_view aggregate, Visit&& visit) {
  wire::RespCursor cursor(aggregate);
  wire::RespElement header;
  if (!cursor.read(header) || (!header.is_array() && header.type != '%')) return;
  for (auto element = cursor.skip(); !element.empty(); element = cursor.skip()) visit(element);
}

std::string_view text_in(std::string_view element) {
  wire::RespElement read;
  return wire::RespCursor(element).read(read) ? read.text : std::string_view();
}

/// Calls `visit` with each key of a map and the bytes of its value, in RESP2 or RESP3.
template <class Visit>
void for_each_field(std::string_view map, Visit&& visit) {
  std::string_view key;
  for_each_element(map, [&](std::string_view element) {
    if (key.empty()) {
      key = element;
    } else {
      visit(text_in(std::exchange(key, {})), element);
    }
  });
}

/// Returns true if `error` says that CONFIG is renamed, or denied to the user.
bool refuses_config(std::string_view error) {
  return error.contains("'config") || error.contains(kBusyThreshold);
}

/// Returns true if `reply` says that INFO is renamed, or denied to the user.
bool refuses_info(std::string_view reply) {
  return reply.starts_with('-') && base::lower(reply).contains("'info'");
}

link::ServerModule module_in(std::string_view map) {
  link::ServerModule module;
  for_each_field(map, [&module](std::string_view key, std::string_view value) {
    if (key == "name") module.name = text_in(value);
    if (key == "ver") module.version = base::parse_integer<int64_t>(text_in(value)).value_or(0);
    if (key == "path") module.path = text_in(value);
    if (key != "args") return;
    for_each_element(value,
                     [&](auto argument) { module.arguments.emplace_back(text_in(argument)); });
  });
  return module;
}

/// Takes a field of the reply to HELLO, or to CONFIG GET.
void take_field(std::string_view key, std::string_view value, link::GreetingVerdict& verdict) {
  constexpr size_t kMaxModules = 64;
  const std::string_view text = text_in(value);
  link::ServerDescription& description = verdict.description;
  if (key == "version") verdict.server_version = text;
  // CLIENT UNBLOCK needs this id.
  if (key == "id") verdict.client_id = base::parse_integer<uint64_t>(text).value_or(0);
  if (key == "server") description.name = text;
  if (key == "availability_zone") description.zone = text;
  if (key == kBusyThreshold) {
    const int64_t threshold = base::parse_integer<int64_t>(text).value_or(0);
    verdict.is_busy_late = threshold <= 0 || threshold > kDefaultBusyThresholdMs;
  }
  if (key != "modules") return;
  for_each_element(value, [&](std::string_view map) {
    if (description.modules.size() < kMaxModules) description.modules.push_back(module_in(map));
  });
}

}  // namespace

link::Greeting greeting(link::Flavor flavor, const link::Credentials& credentials) {
  const bool resp3 = flavor == link::Flavor::kResp3;
  const bool is_named = !credentials.name.empty();
  const std::string_view user = credentials.user.empty() ? "default" : credentials.user;
  link::Greeting result;
  const auto add = [&result](const std::vector<std::string_view>& command) {
    wire::append_command(result.bytes, command);
    ++result.replies;
  };
  std::vector<std::string_view> hello = {"HELLO", resp3 ? "3" : "2"};
  if (resp3 && !credentials.password.empty()) {
    hello.insert(hello.end(), {"AUTH", user, credentials.password});
  } else if (!credentials.password.empty()) {
    if (credentials.user.empty()) {
      add({"AUTH", credentials.password});
    } else {
      add({"AUTH", user, credentials.password});
    }
  }
  if (is_named) hello.insert(hello.end(), {"SETNAME", credentials.name});
  if (resp3 || is_named) add(hello);
  if (is_named) {
    ask_for_mark(result.bytes);
    result.mark_reply = ++result.replies;
  }
  if (!credentials.fence_name.empty()) {
    add({"ZSCORE", kMigrationFenceKey, credentials.fence_name});
    result.fence_reply = result.replies;
  }
  if (credentials.database != 0) {
    append_select(result.bytes, credentials.database);
    ++result.replies;
  }
  if (credentials.readonly) add({"READONLY"});
  if (!resp3 && !is_named) add({"HELLO"});
  return result;
}

void append_rename(std::string& out, link::Flavor flavor, std::string_view name) {
  wire::append_command(out, {"HELLO", flavor == link::Flavor::kResp3 ? "3" : "2", "SETNAME", name});
}

link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply) {
  link::GreetingVerdict verdict;
  if (!reply.starts_with('-')) {
    for_each_field(reply, [&verdict](auto key, auto value) { take_field(key, value, verdict); });
    return verdict;
  }
  const std::string_view error = first_line(reply).substr(1);
  // A server older than Redis 6 does not know HELLO, and a loading server refuses some commands.
  // Both servers are alive.
  const bool knows_no_hello =
      flavor == link::Flavor::kResp2 && error.starts_with("ERR unknown command");
  if (knows_no_hello || error.starts_with("LOADING")) return verdict;
  if (refuses_config(error)) {
    verdict.is_busy_late = true;
    return verdict;
  }
  // A server repeats the arguments of a command that it does not know, and so the password.
  verdict.refusal = error.substr(0, error.find(", with args beginning with"));
  return verdict;
}

bool is_hello_of_replica(std::string_view reply) {
  bool is_replica = false;
  for_each_field(reply, [&is_replica](std::string_view key, std::string_view value) {
    if (key == "role") is_replica = text_in(value) == "replica";
  });
  return is_replica;
}

uint64_t migration_fence_in(std::string_view reply) {
  // Servers print a whole number of up to 53 bits without a point or an exponent.
  if (!reply.starts_with('$') && !reply.starts_with(',')) return 0;
  return base::parse_integer<uint64_t>(text_in(reply)).value_or(0);
}

bool is_fenced_out(uint64_t named, uint64_t fence) {
  return fence > named && !cluster::mutated(cluster::MigrationMutation::kHandshakeIgnoresFence);
}

void ask_for_busy_threshold(link::Greeting& handshake) {
  wire::append_command(handshake.bytes, {"CONFIG", "GET", kBusyThreshold});
  ++handshake.replies;
}

void ask_for_run_id(link::Greeting& handshake) {
  wire::append_command(handshake.bytes, {"INFO", "Server"});
  ++handshake.replies;
}

link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply,
                                           std::string_view run_id) {
  link::GreetingVerdict verdict;
  if (run_id.empty() && refuses_info(reply)) return verdict;
  // Only INFO has a text as its reply.
  if (!reply.starts_with('$') && !reply.starts_with('='))
    return judge_greeting_reply(flavor, reply);
  constexpr std::string_view kField = "\r\nrun_id:";
  const size_t at = reply.find(kField);
  if (at != std::string_view::npos) verdict.run_id = first_line(reply.substr(at + kField.size()));
  if (!run_id.empty() && verdict.run_id != run_id)
    verdict.refusal = "the server has restarted, and the cluster has not admitted it yet";
  return verdict;
}

void append_select(std::string& out, uint16_t database) {
  wire::append_command(out, {"SELECT", std::to_string(database)});
}

std::string large_probe() {
  constexpr size_t kBytes = 1600;
  std::string request;
  wire::append_command(request, {wire::own_spelling("PING"), std::string(kBytes, '.')});
  return request;
}

}  // namespace quorate::redis
