#include "proxy/redis/quorum/tracked_commands.h"

#include <algorithm>
#include <utility>

#include "proxy/redis/common/command.h"
#include "proxy/redis/pushes/replica_broadcasts.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// Returns true if a server would track the keys of this command.
bool is_readonly(RedisCommand id) {
  return id != RedisCommand::kUnknown && wire::spec_of(id).flags.has(wire::CommandFlag::kReadonly);
}

bool contains_read(const QuorumCommand& command) {
  switch (command.kind()) {
    case QuorumCommand::Kind::kCommand: return is_readonly(command.id());
    case QuorumCommand::Kind::kScript: return true;
    case QuorumCommand::Kind::kCommitGroup:
    case QuorumCommand::Kind::kStep: return false;
    case QuorumCommand::Kind::kTransaction: break;
  }
  for (size_t at = 0; at < command.arguments().count();) {
    if (is_readonly(QueuedCommand::next(command.arguments(), at).id)) return true;
  }
  return false;
}

/// Returns true if the options ask for the invalidations of this key.
bool covers(const session::TrackingOptions& options, bool is_after_caching, std::string_view key) {
  if (options.opts_in) return is_after_caching;
  if (options.opts_out) return !is_after_caching;
  return !options.broadcasts ||
         std::ranges::any_of(options.prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

/// Returns the value of a command that sets a whole string whatever the key held, else nothing.
std::optional<std::string_view> value_set_by(const QuorumCommand& command) {
  if (command.quorum_class() != QuorumClass::kBlind) return std::nullopt;
  if (command.id() == RedisCommand::kSet) return command.arguments()[2];
  const bool has_time =
      command.id() == RedisCommand::kSetex || command.id() == RedisCommand::kPsetex;
  return has_time ? std::optional(command.arguments()[3]) : std::nullopt;
}

}  // namespace

std::vector<TrackedCommands::Running> TrackedCommands::begin(const Origin& origin,
                                                             const QuorumCommand& command) {
  std::vector<Running> all;
  Session* session = relay_.clients.find_live(origin.session);
  if (session == nullptr) return all;
  const bool reads = contains_read(command);
  for (const std::string_view key : command.keys()) {
    auto running = begin_key(*session, origin, command, key, reads);
    if (running) all.push_back(*std::move(running));
  }
  return all;
}

std::optional<TrackedCommands::Running> TrackedCommands::begin_key(Session& session,
                                                                   const Origin& origin,
                                                                   const QuorumCommand& command,
                                                                   std::string_view key,
                                                                   bool reads) {
  // A script without a key has a reserved name in its place.
  if (key.starts_with(acceptor::kReservedPrefix)) return std::nullopt;
  const session::TrackingOptions& options = session.tracking->options;
  const bool is_covered = covers(options, origin.is_after_caching, key);
  const bool is_cached = is_covered && reads;
  const bool writes = !command.is_read() && key.size() <= limits::kTrackedKeyBytes;
  if (!is_cached && !writes) return std::nullopt;
  Running running{.origin = origin,
                  .key = std::string(key),
                  .id = command.id(),
                  .writes = writes,
                  .is_cached = is_cached};
  if (!writes || !options.skips_own) return running;
  // A replica may report this write before the reply arrives.
  running.is_unreported = keys_.remove(session.pool, key, session.id).has_value();
  if (!options.broadcasts || !is_covered) return running;
  if (const auto value = value_set_by(command)) {
    ReplicaBroadcasts::remember_write(session, key, *value);
    running.is_unreported = true;
  }
  return running;
}

void TrackedCommands::finish(const Running& running, std::string_view reply,
                             const std::optional<quorum::FoundState>& found) {
  Session* session = relay_.clients.find_live(running.origin.session);
  if (session == nullptr) return;
  const uint32_t slot = running.origin.slot;
  if (found) return replicas_.track(*session, slot, running.key, *found);
  if (running.writes && !running.is_cached) return finish_write(*session, running, reply);
  if (running.writes) keys_.remove(session->pool, running.key, session->id);
  queue_.add_key(*session, slot, running.key);
}

void TrackedCommands::finish_write(Session& session, const Running& running,
                                   std::string_view reply) {
  const auto last_read = keys_.remove(session.pool, running.key, session.id);
  if (session.tracking->options.skips_own && has_changed_key(running.id, reply)) return;
  if (running.is_unreported) {
    ReplicaBroadcasts::forget_write(session, running.key);
    queue_.add_key(session, running.origin.slot, running.key);
  } else if (last_read) {
    queue_.add_key(session, last_read, running.key);
  }
}

}  // namespace quorate::redis
