// Checks a command that an untrusted proxy has forwarded. The sender states the command's id, class
// and key. The arguments are classified again, like a client's, and must give the same values.
#include "backends/redis/newer_forms.h"
#include "backends/redis/replicated_command.h"
#include "backends/redis/script_effects.h"
#include "consensus/cluster/canary_keys.h"

namespace quorate::redis {

bool ReplicatedCommand::is_allowed_to_clients() const {
  const bool has_no_key =
      key() == kNoKey && (touches_no_key() || (kind_ == Kind::kScript && shown_keys_ == 0));
  const bool is_reserved =
      key().starts_with(acceptor::kReservedPrefix) && !cluster::is_canary_key(key());
  if (is_reserved && !has_no_key) return false;
  switch (kind_) {
    case Kind::kCommand: return is_allowed_command();
    case Kind::kTransaction: return is_allowed_transaction();
    case Kind::kScript:  // run.lua checks the script's calls
      return class_ == ReplicationClass::kState && shown_keys_ <= acceptor::kMaxArguments &&
             (id_ == wire::RedisCommand::kEval || id_ == wire::RedisCommand::kEvalRo);
  }
  return false;
}

bool ReplicatedCommand::is_allowed_command() const {
  using enum wire::RedisCommand;
  std::vector<std::string_view> words(parts_.size());
  for (size_t i = 0; i < words.size(); ++i) words[i] = part(i);
  const wire::CommandLookup known = look_up_replicated(words);
  ReplicatedCommand again;
  if (known.error != wire::CommandError::kNone || again.assign(*known.spec, words, {})) {
    return false;
  }
  const bool renamed = (id_ == kGeoradius && again.id_ == kGeoradiusRo) ||
                       (id_ == kGeoradiusbymember && again.id_ == kGeoradiusbymemberRo);
  return (again.id_ == id_ || renamed) && again.class_ == class_ && again.key_part_ == key_part_;
}

bool ReplicatedCommand::is_allowed_transaction() const {
  ReplicatedCommand again;
  again.begin_transaction();
  for (size_t at = 0; at < parts_.size();) {
    const std::string_view head = part(at);
    const Queued queued = next_queued(at);
    if (queued.id == wire::RedisCommand::kUnknown) return false;
    // run.lua splits the arguments by this head, so the head must be canonical.
    const char how = queued.names_its_key ? head.front() : acceptor::letter_of(queued.reply_from);
    const bool publishes =
        queued.id == wire::RedisCommand::kPublish || queued.id == wire::RedisCommand::kSpublish;
    if (head != (publishes ? 'P' : how) + std::to_string(queued.arguments.size())) return false;
    const wire::CommandSpec& spec = *look_up_replicated(queued.arguments).spec;
    if (again.add_to_transaction(spec, queued.arguments, {})) return false;
  }
  if (watched_ && touches_no_key()) again.set_watched(key(), *watched_);
  return again.id_ == id_ && again.class_ == class_ && again.key() == key();
}

}  // namespace quorate::redis
