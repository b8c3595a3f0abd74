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
  return use.value != 0 || use.fields.step > 1 || use.moves_value ||
         (use.is_refused && may_write(command.spec));
}

/// Returns the command that the server gets for a client that reads decoded values.
const wire::CommandSpec& spec_for_server(const wire::CommandSpec& spec) {
  switch (spec.id) {
    case RedisCommand::kStrlen: return wire::spec_of(RedisCommand::kGet);
    case RedisCommand::kHstrlen: return wire::spec_of(RedisCommand::kHget);
    case RedisCommand::kHvals: return wire::spec_of(RedisCommand::kHgetall);
    default: return spec;
  }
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
    progress =
        send({session, spec_for_server(command.spec), framed_.arguments, frame_, is_strlen}, next);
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
  const Arguments arguments = command.arguments;
  copied_ = decompressed_bytes_ = 0;
  for (const wire::KeyPosition position : keys) {
    const relay::ListedKey key = relay_.values.find(command.session, arguments[position.index]);
    if (key.awaits_encryption && may_store_plaintext(command))
      return "ERR " + relay_.values.refusal_of_plaintext(key);
    if (!key.has_policy()) continue;
    if (const auto refusal = relay_.values.refusal_for(key)) return "ERR " + *refusal;
    const CodecClass use = codec_class_for(command, key);
    if (auto refusal = refusal_of_class(command, key, use)) {
      relay::Tracer::note_key(command.session, arguments[position.index]);
      return refusal;
    }
    if (auto error = encode_values(command, key, use, position.index)) return error;
    note_reply(command, key, use, position.index);
  }
  while (copied_ != 0 && copied_ < arguments.size())
    wire::append_bulk(frame_, arguments[copied_++]);
  return std::nullopt;
}

std::optional<std::string> CodecFilter::refusal_of_class(const Command& command,
                                                         const relay::ListedKey& key,
                                                         const CodecClass& use) const {
  if (use.is_refused) {
    return refusal_under(
        command, key,
        command.spec.id == RedisCommand::kSet ? "with these options on a key" : "on a key");
  }
  if (!use.moves_value) return std::nullopt;
  for (const std::string_view name : command.arguments.subspan(1, 2)) {
    const relay::ListedKey other = relay_.values.find(command.session, name);
    if (key.encrypt ? !other.encrypt : !other.has_policy())
      return refusal_under(command, key, "with only one key");
  }
  if (!use.is_own_transaction || command.session.is_renaming() ||
      command.arguments[1] == command.arguments[2]) {
    return std::nullopt;
  }
  return refusal_under(
      command, key,
      command.session.transaction != nullptr ? "after WATCH or MULTI on a key" : "on a key");
}

std::optional<std::string> CodecFilter::encode_values(const Command& command,
                                                      const relay::ListedKey& key,
                                                      const CodecClass& use, uint32_t index) {
  const Arguments arguments = command.arguments;
  const auto encode_at = [&](size_t at, codec::Field field) -> std::optional<std::string> {
    const auto stored = stored_value(command.session, key, arguments[index], arguments[at], field);
    if (!stored) return "ERR " + stored.error();
    if (stored.value().data() != arguments[at].data() ||
        stored.value().size() != arguments[at].size())
      replace(arguments, at, stored.value());
    return std::nullopt;
  };
  if (use.value != 0 && index + use.value < arguments.size())
    return encode_at(index + use.value, std::nullopt);
  if (use.fields.step == 1) return std::nullopt;
  // The cipher reads the key's name once for each field.
  if (key.encrypt &&
      use.fields.count * arguments[index].size() > relay_.pools[key.pool].plan->limits.max_split)
    return refusal_under(command, key, "with so many fields on so long a key");
  for (size_t i = 0, at = use.fields.first; i < use.fields.count; ++i, at += use.fields.step) {
    if (auto error = encode_at(at + 1, arguments[at])) return error;
  }
  return std::nullopt;
}

void CodecFilter::note_reply(const Command& command, const relay::ListedKey& key,
                             const CodecClass& use, uint32_t index) {
  using Reply = CodecClass::Reply;
  const Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (use.reply == Reply::kUnchanged || session.is_raw) return;
  const Arguments fields = arguments.subspan(use.fields.first, use.fields.count);
  if (use.reply == Reply::kLength) replace(arguments, 0, fields.empty() ? "GET" : "HGET");
  if (use.reply == Reply::kValuesOfPairs) replace(arguments, 0, "HGETALL");
  ValuePlace place{.key = key, .reply = use.reply, .is_write = may_write(command.spec)};
  if (in_multi(session)) place.command = next_index_in(*session.transaction);
  if (use.reply == Reply::kValues && fields.empty()) {
    place.element = index - 1;
    place.reply = Reply::kValue;
  }
  place.append_to(note_, arguments[index], fields);
}

relay::Values::Result CodecFilter::stored_value(const Session& session, const relay::ListedKey& key,
                                                std::string_view name, std::string_view value,
                                                codec::Field field) {
  if (!session.is_raw || !value.starts_with(codec::kMagic))
    return relay_.values.encode(session, key, name, value, field);
  auto decoded = relay_.values.decode({{}, key.pool}, name, value, field);
  if (!decoded) return decoded;
  // Each of many small values may grow to a MiB.
  decompressed_bytes_ += codec::decompression_work(value);
  if (relay_.values.limit_for(session, decompressed_bytes_) &&
      decompressed_bytes_ > codec::kMaxCompressedValue)
    return base::Failure{std::string("the values of this command are too large to decompress")};
  return relay_.values.encode(session, key, name, decoded.value(), field);
}

void CodecFilter::replace(Arguments arguments, size_t index, std::string_view argument) {
  if (copied_ == 0) wire::append_array(frame_, arguments.size());
  while (copied_ < index) wire::append_bulk(frame_, arguments[copied_++]);
  wire::append_bulk(frame_, argument);
  ++copied_;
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
