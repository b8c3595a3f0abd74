#include "proxy/redis/codec/codec_filter.h"

#include <cstdint>

#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "consensus/cluster/key_policies.h"
#include "proxy/redis/codec/codec_classes.h"
#include "proxy/redis/filters/command_hooks.h"

namespace quorate::redis {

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

CodecClass codec_class_for(const Command& command, cluster::KeyPolicy policy) {
  return codec_class_of(command.spec, command.arguments,
                        policy.encrypt ? cluster::Feature::kEncrypt : cluster::Feature::kCompress,
                        command.session.is_raw);
}

/// Returns true if the command may store plaintext under its key. DEL and EXPIRE do not.
bool may_store_plaintext(const Command& command) {
  const CodecClass use = codec_class_for(command, {.encrypt = cluster::RolloutStage::kWrite});
  return may_write(command.spec) && (use.is_refused || use.value != 0);
}

}  // namespace

DispatchResult CodecFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  if (names_channels(command.spec) && !is_learned(command.spec, command.arguments))
    return next(command);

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
  const bool may_leak = may_hide_keys(command.spec, arguments);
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
    const CodecClass use = codec_class_for(command, key);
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
