#include "proxy/redis/codec/codec_filter.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "consensus/cluster/key_policies.h"
#include "proxy/redis/filters/command_hooks.h"

namespace quorate::redis {

using wire::AclCategory;
using wire::RedisCommand;

namespace {

std::string refusal_under(const Command& command, cluster::KeyPolicy policy,
                          std::string_view what = "on a key") {
  return std::string("ERR '")
      .append(command.spec.name)
      .append("' is not available ")
      .append(what)
      .append(" under ")
      .append(policy.setting());
}

/// Returns true if a server has described the command. Such a description may be a lie.
bool is_learned(const Command& command) {
  const wire::CommandSpec& spec = command.spec;
  const auto id = static_cast<size_t>(spec.id);
  if (id < wire::kRedisCommandCount && &spec == &wire::redis_command_table()[id]) return false;
  // The proxy knows these newer commands itself.
  return !wire::is_option(command.arguments[0], "CLIENT") &&
         !wire::is_option(command.arguments[0], "WAITAOF");
}

// What the value codec does with each Redis command on a listed key. Under encryption, a command is
// refused unless it is known to carry no plaintext. Under compression, a command is refused if it
// may look into a string.

struct CodecClass {
  enum class Reply : uint8_t {
    kUnchanged,
    kValue,
    kValues,  ///< an array with the value of each key
    kLength,  ///< STRLEN: the server gets GET
  };

  bool is_refused = false;
  bool moves_value = false;  ///< RENAME and COPY: all keys must be listed alike
  uint8_t value = 0;         ///< the distance from a key to its value; 0 without a value
  Reply reply = Reply::kUnchanged;
};

/// Newer options, such as IFEQ, compare the stored value, and may carry plaintext.
CodecClass class_of_set(Arguments arguments) {
  CodecClass result{.value = 1};
  for (size_t i = 3; i < arguments.size(); ++i) {
    const auto is = [&](std::string_view option) { return wire::is_option(arguments[i], option); };
    if (is("GET")) {
      result.reply = CodecClass::Reply::kValue;
    } else if (is("EX") || is("PX") || is("EXAT") || is("PXAT")) {
      ++i;
    } else if (!is("NX") && !is("XX") && !is("KEEPTTL")) {
      return {.is_refused = true};
    }
  }
  return result;
}

bool is_of_other_type(const wire::CommandSpec& spec) {
  return std::ranges::any_of(
      std::array{AclCategory::kHash, AclCategory::kList, AclCategory::kSet, AclCategory::kSortedset,
                 AclCategory::kGeo, AclCategory::kStream},
      [&](AclCategory category) { return spec.categories.has(category); });
}

/// Returns the class of a command that names a key with this policy.
CodecClass codec_class_of(const Command& command, cluster::KeyPolicy policy) {
  using Reply = CodecClass::Reply;
  const bool is_encrypted = policy.encrypt.has_value();
  switch (command.spec.id) {
    case RedisCommand::kSet: return class_of_set(command.arguments);
    case RedisCommand::kSetnx:
    case RedisCommand::kMset:
    case RedisCommand::kMsetnx: return {.value = 1};
    case RedisCommand::kSetex:
    case RedisCommand::kPsetex: return {.value = 2};
    case RedisCommand::kGetset: return {.value = 1, .reply = Reply::kValue};
    case RedisCommand::kGet:
    case RedisCommand::kGetex:
    case RedisCommand::kGetdel: return {.reply = Reply::kValue};
    case RedisCommand::kMget: return {.reply = Reply::kValues};
    case RedisCommand::kStrlen: return {.reply = Reply::kLength};

    case RedisCommand::kDel:
    case RedisCommand::kUnlink:
    case RedisCommand::kExists:
    case RedisCommand::kTouch:
    case RedisCommand::kType:
    case RedisCommand::kWatch:
    case RedisCommand::kMove:
    case RedisCommand::kDump:
    case RedisCommand::kObjectEncoding:
    case RedisCommand::kObjectFreq:
    case RedisCommand::kObjectIdletime:
    case RedisCommand::kObjectRefcount:
    case RedisCommand::kMemoryUsage:
    case RedisCommand::kExpire:
    case RedisCommand::kExpireat:
    case RedisCommand::kPexpire:
    case RedisCommand::kPexpireat:
    case RedisCommand::kPersist:
    case RedisCommand::kTtl:
    case RedisCommand::kPttl:
    case RedisCommand::kExpiretime:
    case RedisCommand::kPexpiretime: return {};

    case RedisCommand::kGetrange: return {.is_refused = !command.session.is_raw};
    case RedisCommand::kRename:
    case RedisCommand::kRenamenx:
    case RedisCommand::kCopy: return {.is_refused = is_encrypted, .moves_value = true};

    // A number is never compressed.
    case RedisCommand::kIncr:
    case RedisCommand::kIncrby:
    case RedisCommand::kIncrbyfloat:
    case RedisCommand::kDecr:
    case RedisCommand::kDecrby:
    case RedisCommand::kRestore:
    case RedisCommand::kRestoreAsking: return {.is_refused = is_encrypted};
    default: return {.is_refused = is_encrypted || !is_of_other_type(command.spec)};
  }
}

/// Returns true if the command may store plaintext under its key. DEL and EXPIRE do not.
bool may_store_plaintext(const Command& command) {
  const CodecClass use = codec_class_of(command, {.encrypt = cluster::RolloutStage::kWrite});
  return may_write(command.spec) && (use.is_refused || use.value != 0);
}

}  // namespace

DispatchResult CodecFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  if (names_channels(command.spec) && !is_learned(command)) return next(command);

  const wire::KeyWalk keys(command.spec, command.arguments);
  frame_.clear();
  note_.clear();
  auto error = refusal_of_undeclared(command, keys);
  if (!error) error = encode(command, keys);
  DispatchResult progress = kDone;
  if (error) {
    progress = replies_.refuse_and_abort(session, *error);
  } else if (frame_.empty()) {
    progress = send(command, next);
  } else {
    const bool is_whole = frame_again(frame_, framed_);
    ASSERT(is_whole);
    const bool is_strlen = command.spec.id == RedisCommand::kStrlen;
    progress = send({session, is_strlen ? *wire::find_command("get") : command.spec,
                     framed_.arguments, frame_, is_strlen},
                    next);
    session.last_command = static_cast<uint16_t>(command.spec.id);
  }
  relay_.values.end_command(!error && progress.is_done());
  if (command.raw.size() > limits::kReadBytes) [[unlikely]] {
    trim_scratch(frame_);
    trim_scratch(note_);
    base::release(framed_.arguments);
    relay_.values.trim();
  }
  return progress;
}

std::optional<std::string> CodecFilter::refusal_of_undeclared(const Command& command,
                                                              const wire::KeyWalk& keys) const {
  const Arguments arguments = command.arguments;
  const bool has_unknown_keys = keys.error() == wire::KeyError::kAskServer;
  // COMMAND GETKEYS shows the server a whole command.
  const bool may_leak = is_learned(command) || command.spec.id == RedisCommand::kCommandGetkeys ||
                        command.spec.id == RedisCommand::kCommandGetkeysandflags;
  for (size_t i = 1; (has_unknown_keys || may_leak) && i < arguments.size(); ++i) {
    const relay::ListedKey key = relay_.values.find(command.session, arguments[i]);
    if (key.awaits_encryption && (may_leak || may_write(command.spec)))
      return "ERR " + relay_.values.refusal_of_plaintext(key);
    if (key.encrypt || (key.has_policy() && has_unknown_keys)) return refusal_under(command, key);
  }
  if (command.spec.id != RedisCommand::kSort && command.spec.id != RedisCommand::kSortRo)
    return std::nullopt;
  for (const SortPattern& pattern : sort_patterns_of(command)) {
    const auto any = relay_.values.of_any_key(command.session, pattern.start);
    if (any.has_policy()) return refusal_under(command, any, "with a pattern for keys");
  }
  return std::nullopt;
}

std::optional<std::string> CodecFilter::encode(const Command& command, const wire::KeyWalk& keys) {
  using Reply = CodecClass::Reply;
  const Session& session = command.session;
  const Arguments arguments = command.arguments;
  size_t copied = 0;  // the arguments that frame_ has
  const auto replace = [&](size_t index, std::string_view argument) {
    if (copied == 0) wire::append_array(frame_, arguments.size());
    while (copied < index) wire::append_bulk(frame_, arguments[copied++]);
    wire::append_bulk(frame_, argument);
    ++copied;
  };
  for (const wire::KeyPosition position : keys) {
    const std::string_view name = arguments[position.index];
    const relay::ListedKey key = relay_.values.find(session, name);
    if (key.awaits_encryption && may_store_plaintext(command))
      return "ERR " + relay_.values.refusal_of_plaintext(key);
    if (!key.has_policy()) continue;
    if (const auto refusal = relay_.values.refusal_for(key)) return "ERR " + *refusal;
    const CodecClass use = codec_class_of(command, key);
    if (use.is_refused) {
      return refusal_under(
          command, key,
          command.spec.id == RedisCommand::kSet ? "with these options on a key" : "on a key");
    }
    if (use.moves_value && !(relay_.values.find(session, arguments[1]).has_policy() &&
                             relay_.values.find(session, arguments[2]).has_policy())) {
      return refusal_under(command, key, "with only one key");
    }
    if (const size_t index = position.index + use.value;
        use.value != 0 && index < arguments.size()) {
      const auto stored = stored_value(session, key, name, arguments[index]);
      if (!stored) return "ERR " + stored.error();
      const bool is_unchanged = stored.value().data() == arguments[index].data() &&
                                stored.value().size() == arguments[index].size();
      if (!is_unchanged) replace(index, stored.value());
    }
    if (use.reply == Reply::kUnchanged || session.is_raw) continue;
    if (use.reply == Reply::kLength) replace(0, "GET");
    ValuePlace place{
        .key = key, .is_length = use.reply == Reply::kLength, .is_write = may_write(command.spec)};
    if (in_multi(session)) place.command = next_index_in(*session.transaction);
    if (use.reply == Reply::kValues) place.element = position.index - 1;
    place.append_to(note_, name);
  }
  while (copied != 0 && copied < arguments.size()) wire::append_bulk(frame_, arguments[copied++]);
  return std::nullopt;
}

relay::Values::Result CodecFilter::stored_value(const Session& session, const relay::ListedKey& key,
                                                std::string_view name, std::string_view value) {
  if (!session.is_raw || !value.starts_with(codec::kMagic))
    return relay_.values.encode(session, key, name, value);
  auto decoded = relay_.values.decode({{}, key.pool}, name, value);
  return decoded ? relay_.values.encode(session, key, name, decoded.value()) : decoded;
}

DispatchResult CodecFilter::send(const Command& command, const Next& next) {
  Session& session = command.session;
  if (note_.empty()) return next(command);
  const auto pass = [&] { return next(command); };
  if (!in_multi(session)) return send_with_hook(session, decoder_, note_, pass);
  return queue_with_note(relay_, replies_, session, decoder_, note_,
                         [&] { return send_with_hook(session, decoder_, {}, pass); });
}

}  // namespace quorate::redis
