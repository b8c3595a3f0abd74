#include "backends/redis/shard_poll.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "backends/redis/connection_names.h"
#include "backends/redis/identity.h"
#include "backends/redis/info.h"
#include "backends/redis/server_progress.h"
#include "backends/redis/server_release.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/fields.h"
#include "consensus/base/text.h"

namespace quorate::redis {
namespace {

using Fields = std::map<std::string_view, std::string>;
using ReplyKind = wire::RespTree::Kind;

// Redis 6.2 takes only one section in INFO, and only one name in CONFIG GET.
constexpr auto kSections = std::to_array<std::string_view>(
    {"server", "cluster", "persistence", "stats", "replication", "modules", "keyspace"});
constexpr auto kSettingNames = std::to_array<std::string_view>(
    {"maxmemory", "maxmemory-policy", "masteruser", "masterauth", "min-replicas-to-write",
     "min-replicas-max-lag", "replica-serve-stale-data", "repl-diskless-sync-delay",
     "repl-backlog-size", "client-output-buffer-limit", "replica-read-only",
     "replica-ignore-maxmemory", "replica-priority", "databases", "save", "replica-announce-ip",
     "repl-diskless-load", cluster::kClaimSetting});

using base::cut_at;

void take_modules(failover::Software& software, const Info& info) {
  constexpr size_t kMaxModules = 64;
  for (const std::string_view module : info.modules()) {
    if (software.modules.size() == kMaxModules) return;
    software.modules[sanitized(info_attribute(module, "name"))] =
        base::parse_integer<int64_t>(info_attribute(module, "ver")).value_or(0);
  }
}

template <class Number>
Number number_or_zero(std::string_view text) {
  return base::parse_integer<Number>(text).value_or(0);
}

/// Returns `text` if it can be a run_id or a replication id, else "". Zeros stand for no id.
std::string id_in(std::string_view text) {
  constexpr size_t kMaxBytes = 64;
  const bool is_id = text.size() <= kMaxBytes &&
                     std::ranges::all_of(text, base::is_name_character) &&
                     text.find_first_not_of('0') != std::string_view::npos;
  return std::string(is_id ? text : std::string_view());
}

std::vector<uint64_t> acked_offsets(const Info& info) {
  std::vector<uint64_t> offsets;
  for (const auto& [name, value] : info.fields()) {
    if (!name.starts_with("slave")) continue;
    const auto offset = base::parse_integer<uint64_t>(info_attribute(value, "offset"));
    if (offset) offsets.push_back(*offset);
  }
  return offsets;
}

void take_info(failover::ServerState& seen, const Info& info) {
  seen.run_id = id_in(info["run_id"]);
  seen.is_cluster = info["cluster_enabled"] == "1";
  seen.is_loading = info["loading"] == "1" || info["async_loading"] == "1";
  seen.appends = info["aof_enabled"] == "1";
  seen.has_new_log = has_begun_log_rewrite(info);
  seen.keys = info.keys();
  take_modules(seen.software, info);
  if (seen.mark.origin && seen.keys != 0) --seen.keys;
  seen.software.is_valkey = !info["valkey_version"].empty();
  seen.software.release =
      release_in(info[seen.software.is_valkey ? "valkey_version" : "redis_version"]);
  seen.apply_errors = info.number("unexpected_error_replies");
  seen.is_replica = info["role"] != "master";
  if (seen.is_replica) {
    seen.source = sanitized(info["master_host"]) + ':' + sanitized(info["master_port"]);
  }
  seen.is_linked = info["master_link_status"] == "up";
  seen.is_syncing = info["master_sync_in_progress"] == "1";
  const std::string_view failover = info["master_failover_state"];
  seen.is_switching_over = !failover.empty() && failover != "no-failover";
  seen.acks = acked_offsets(info);
  seen.replid = id_in(info["master_replid"]);
  seen.former_replid = id_in(info["master_replid2"]);
  seen.offset = info.number(seen.is_replica ? "slave_repl_offset" : "master_repl_offset");
  seen.former_end = std::max<uint64_t>(info.number("second_repl_offset"), 1) - 1;
}

/// `classes` is like "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60".
void take_output_limits(cluster::ServerLimits& limits, std::string_view classes) {
  while (!classes.empty()) {
    const std::string_view name = cut_at(classes, ' ');
    if (name != "slave" && name != "replica") continue;
    limits.hard_bytes = number_or_zero<uint64_t>(cut_at(classes, ' '));
    limits.soft_bytes = number_or_zero<uint64_t>(cut_at(classes, ' '));
    limits.soft_s = number_or_zero<uint32_t>(cut_at(classes, ' '));
  }
}

failover::ServerConfig settings_in(Fields values) {
  failover::ServerConfig settings;
  settings.max_memory = number_or_zero<uint64_t>(values["maxmemory"]);
  settings.policy = sanitized(values["maxmemory-policy"]);
  settings.is_ours = values["masteruser"] == failover::kReplicaUser;
  settings.is_locked = settings.is_ours && values["masterauth"] == failover::kNoPassword;
  cluster::ServerLimits& limits = settings.limits;
  limits.min_replicas = number_or_zero<uint32_t>(values["min-replicas-to-write"]);
  limits.max_lag_s = number_or_zero<uint32_t>(values["min-replicas-max-lag"]);
  limits.serves_stale = values["replica-serve-stale-data"] != "no";
  limits.sync_delay_s = number_or_zero<uint32_t>(values["repl-diskless-sync-delay"]);
  limits.backlog_bytes = number_or_zero<uint64_t>(values["repl-backlog-size"]);
  take_output_limits(limits, values["client-output-buffer-limit"]);
  limits.is_read_only = values["replica-read-only"] != "no";
  limits.ignores_max_memory = values["replica-ignore-maxmemory"] != "no";
  settings.priority =
      base::parse_integer<uint32_t>(values["replica-priority"]).value_or(settings.priority);
  settings.databases =
      base::parse_integer<uint32_t>(values["databases"]).value_or(settings.databases);
  settings.announced_host = values["replica-announce-ip"].substr(0, 256);
  settings.diskless_load = sanitized(values["repl-diskless-load"]);
  settings.claim = cluster::parse_claim(values[cluster::kClaimSetting]);
  settings.saves = !values["save"].empty();
  return settings;
}

/// A client's script may have stored a value that is too large to be read whole.
std::vector<std::string_view> mark_question() {
  static_assert(cluster::kMaxMarkBytes == 512);
  return {wire::own_spelling("GETRANGE"), cluster::kViewKey, "0", "511"};
}

/// Returns 0 unless `text` is a number that the leader has begun, and that the map can store.
uint64_t sequence_in(std::string_view text) {
  const auto number = number_or_zero<uint64_t>(text);
  return number >= cluster::kFirstSequence && number <= base::kMaxFieldNumber ? number : 0;
}

/// Reads the replies of a poll in their order, and keeps the first error.
class PollReader {
 public:
  PollReader(const Pipeline& commands, std::span<const std::string> replies)
      : commands_(commands), replies_(replies) {}

  std::string_view next_bytes() { return replies_[next_++]; }

  wire::RespTree next() { return wire::tree_of(next_bytes()); }

  /// Returns nullopt for an error.
  std::optional<wire::RespTree> next_accepted() {
    wire::RespTree reply = next();
    if (!reply.is_error()) return reply;
    if (!reply.is_error("LOADING") && !reply.is_error("MASTERDOWN")) complain(reply.text);
    return std::nullopt;
  }

  /// Returns the second of a name and its value.
  wire::RespTree next_value() {
    const auto reply = next_accepted();
    if (reply && reply->elements.size() == 2) return reply->elements[1];
    if (reply) complain("the reply has no value");
    return {};
  }

  const std::string& first_error() const { return complaint_; }

 private:
  void complain(std::string_view error) {
    if (complaint_.empty()) complaint_ = describe_error(commands_.names[next_ - 1], error);
  }

  const Pipeline& commands_;
  std::span<const std::string> replies_;
  size_t next_ = 0;
  std::string complaint_;
};

}  // namespace

void ask_for_mark(std::string& out) { wire::append_command(out, mark_question()); }

void ask_for_mark(Pipeline& commands) { commands.add(mark_question()); }

std::optional<cluster::DataMark> mark_in(std::string_view reply) {
  wire::RespElement value;
  if (!wire::RespCursor(reply).read(value) || !value.is_bulk()) return std::nullopt;
  return cluster::parse_mark(value.text);
}

bool is_transient_error(std::string_view reply) {
  return wire::is_error(reply, "BUSY ") || wire::is_error(reply, "LOADING ") ||
         wire::is_error(reply, "MASTERDOWN ");
}

void ask_for_migration_fence(Pipeline& commands) {
  // EXISTS counts a key as often as it is named, so each key has one bit of the reply.
  commands.add({wire::own_spelling("EXISTS"), kMigrationFenceKey, cluster::kSequenceKey,
                cluster::kSequenceKey});
}

bool has_migration_fence(std::string_view reply) { return (wire::tree_of(reply).integer & 1) != 0; }

bool has_sequence_key(std::string_view reply) { return (wire::tree_of(reply).integer & 2) != 0; }

Pipeline commands_of(const failover::Poll& poll, const CommandNames& names) {
  Pipeline commands{.renamed = &names};
  // An empty transaction ends the last WATCH. It also shows that the server accepts MULTI: if not,
  // the server would execute a ServerCommand without its condition.
  commands.add({wire::own_spelling("MULTI")});
  commands.add({wire::own_spelling("EXEC")});
  commands.add({wire::own_spelling("WATCH"), cluster::kViewKey});
  ask_for_mark(commands);
  commands.add({wire::own_spelling("PTTL"), cluster::kViewKey});
  ask_for_migration_fence(commands);
  commands.add({wire::own_spelling("GETRANGE"), cluster::kSequenceKey, "0", "20"});
  if (poll.publishes) commands.add({wire::own_spelling("PUBLISH"), failover::kLeaderChannel, "0"});
  for (const std::string_view section : kSections)
    commands.add({wire::own_spelling("INFO"), section});
  commands.add({wire::own_spelling("PUBSUB"), "NUMSUB", "__sentinel__:hello"});
  for (const std::string_view name : kSettingNames) commands.add({"CONFIG", "GET", name});
  if (poll.counts_writes) commands.add({wire::own_spelling("INFO"), "commandstats"});
  if (poll.fence != 0) commands.add({wire::own_spelling("CLIENT"), "LIST", "TYPE", "normal"});
  return commands;
}

base::Result<Seen, std::string> read_poll(const failover::Poll& poll,
                                          std::span<const std::string> replies) {
  const Pipeline commands = commands_of(poll);
  if (replies.size() != commands.count()) return base::Failure{std::string("replies are missing")};
  PollReader reader(commands, replies);
  Seen seen{.is_watched = true};
  for (int guards = 0; guards < 3; ++guards) {
    if (!reader.next_accepted()) seen.is_watched = false;
  }
  failover::ServerState& server_state = seen.server_state;
  const wire::RespTree view = reader.next();
  server_state.hides_view = view.is_error() && !view.is_error("WRONGTYPE");
  if (view.kind == ReplyKind::kText) {
    server_state.mark = cluster::parse_mark(view.text).value_or(cluster::DataMark());
  }
  const wire::RespTree lifetime = reader.next();
  server_state.does_mark_expire = lifetime.kind == ReplyKind::kInteger && lifetime.integer >= 0;
  const std::string_view own_keys = reader.next_bytes();
  seen.has_migration_fence = has_migration_fence(own_keys);
  server_state.has_sequence_key = has_sequence_key(own_keys);
  server_state.sequence = sequence_in(reader.next().text);
  if (poll.publishes) reader.next_accepted();

  std::array<wire::RespTree, kSections.size()> sections;
  Info info;  // points into `sections`
  for (wire::RespTree& reply : sections) {
    reply = reader.next();
    if (reply.is_error()) return base::Failure{describe_error("INFO", reply.text)};
    info.add(reply.text);
  }
  // A server whose list of databases is missing must not be taken for an empty one.
  const bool is_complete = info.fields().contains("role") && info.fields().contains("# Keyspace");
  take_info(server_state, info);
  if (seen.has_migration_fence && server_state.keys != 0) --server_state.keys;
  if (server_state.has_sequence_key && server_state.keys != 0) --server_state.keys;
  if (cluster::has_data_ids(view.text) && server_state.keys != 0) --server_state.keys;
  if (!is_complete || server_state.run_id.empty()) {
    return base::Failure{std::string("INFO lacks the run_id, the role or the databases")};
  }

  server_state.has_sentinel = reader.next_value().integer != 0;
  Fields values;
  for (const std::string_view name : kSettingNames) values[name] = reader.next_value().text;
  server_state.settings = settings_in(std::move(values));
  server_state.first_error = reader.first_error();
  if (poll.counts_writes) {
    const ServerProgress counts = read_progress(reader.next().text);
    server_state.writes = counts.writes;
    server_state.rewrites = counts.rewrites;
  }
  if (poll.fence == 0) return seen;
  if (const wire::RespTree clients = reader.next(); clients.kind == ReplyKind::kText) {
    server_state.outdated = outdated_connections(clients.text, poll.fence, poll.is_former_primary);
  }
  return seen;
}

Pipeline prompt_commands() {
  Pipeline commands;
  commands.add({"REPLCONF", "GETACK", "*"});
  commands.add({wire::own_spelling("PING")});
  return commands;
}

}  // namespace quorate::redis
