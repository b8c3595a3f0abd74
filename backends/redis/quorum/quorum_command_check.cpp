// Checks a command that an untrusted proxy has forwarded. The sender states the command's id, class
// and key. The arguments are classified again, like a client's, and must give the same values.
#include <algorithm>

#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/script_effects.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/record_keys.h"

namespace quorate::redis {

bool QuorumCommand::is_allowed_to_clients() const {
  if (has_several_keys_) return is_allowed_with_several_keys();
  // Only the transaction coordinator sends other steps than the reads of a snapshot.
  if (is_coordinated() && (step_.kind != Step::Kind::kRead || !step_.transaction.is_zero())) {
    return false;
  }
  const bool has_no_key =
      key() == kNoKey && (touches_no_key() || (kind_ == Kind::kScript && shown_keys_ == 0));
  const bool is_reserved =
      key().starts_with(acceptor::kReservedPrefix) && !cluster::is_canary_key(key());
  if (is_reserved && !has_no_key) return false;
  switch (kind_) {
    case Kind::kCommand: return is_allowed_command();
    case Kind::kTransaction: return is_allowed_transaction();
    case Kind::kScript:  // run.lua checks the script's calls
      return class_ == QuorumClass::kState && shown_keys_ <= acceptor::kMaxArguments &&
             (id_ == wire::RedisCommand::kEval || id_ == wire::RedisCommand::kEvalRo);
    case Kind::kStep: break;
  }
  return false;
}

bool QuorumCommand::is_allowed_with_several_keys() const {
  if (step_.kind != Step::Kind::kNone || watched_) return false;
  const bool is_well_formed = kind_ == Kind::kTransaction
                                  ? is_allowed_transaction()
                                  : kind_ == Kind::kCommand && !parts_.empty() &&
                                        watched_keys_.empty() && is_allowed_command();
  const auto is_reserved = [](std::string_view name) {
    return name.starts_with(acceptor::kReservedPrefix);
  };
  return is_well_formed && std::ranges::none_of(keys(), is_reserved) &&
         std::ranges::none_of(watched_keys_, is_reserved, &WatchedKey::name);
}

bool QuorumCommand::is_valid_step() const {
  const bool is_bare = kind_ == Kind::kStep && class_ == QuorumClass::kDelta && key_part_ == 0;
  const bool has_holder = !step_.transaction.is_zero();
  switch (step_.kind) {
    case Step::Kind::kNone: return kind_ != Kind::kStep;
    case Step::Kind::kRead: return kind_ == Kind::kCommand && class_ == QuorumClass::kRead;
    case Step::Kind::kConfirm:
      return has_holder && !watched_ && !is_read() && needs_base() && !touches_no_key() &&
             (kind_ == Kind::kCommand || kind_ == Kind::kTransaction);
    case Step::Kind::kLock:
    case Step::Kind::kUnlock: return is_bare && has_holder && parts_.size() == 1;
    case Step::Kind::kReplace:
      return is_bare && has_holder && parts_.size() == 4 && part(1).size() == 1;
    case Step::Kind::kAsk: return is_bare && parts_.size() == 2 && cluster::is_record_key(part(0));
    default: return false;
  }
}

bool QuorumCommand::is_allowed_command() const {
  using enum wire::RedisCommand;
  const std::vector<std::string_view> call = words();
  const wire::CommandLookup known = look_up_quorum_command(call);
  QuorumCommand again;
  if (known.error != wire::CommandError::kNone || again.assign(*known.spec, call, {})) {
    return false;
  }
  const bool renamed = (id_ == kGeoradius && again.id_ == kGeoradiusRo) ||
                       (id_ == kGeoradiusbymember && again.id_ == kGeoradiusbymemberRo);
  return (again.id_ == id_ || renamed) && again.class_ == class_ && again.key_part_ == key_part_ &&
         again.has_several_keys_ == has_several_keys_;
}

bool QuorumCommand::is_allowed_transaction() const {
  QuorumCommand again;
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
    const wire::CommandSpec& spec = *look_up_quorum_command(queued.arguments).spec;
    if (again.add_to_transaction(spec, queued.arguments, {})) return false;
  }
  std::vector<WatchedKey> watched = watched_keys_;
  if (watched_) watched.push_back({std::string(key()), *watched_});
  if (again.end_transaction(watched, {})) return false;
  return again.id_ == id_ && again.class_ == class_ && again.key() == key() &&
         again.has_several_keys_ == has_several_keys_;
}

}  // namespace quorate::redis
