#include "proxy/redis/codec/codec_classes.h"

#include <algorithm>
#include <array>

namespace quorate::redis {

using wire::AclCategory;
using wire::RedisCommand;

namespace {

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

}  // namespace

CodecClass codec_class_of(const wire::CommandSpec& spec, Arguments arguments,
                          cluster::Feature feature, bool is_raw) {
  using Reply = CodecClass::Reply;
  const bool is_encrypted = feature == cluster::Feature::kEncrypt;
  switch (spec.id) {
    case RedisCommand::kSet: return class_of_set(arguments);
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

    case RedisCommand::kGetrange: return {.is_refused = !is_raw};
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
    default: return {.is_refused = is_encrypted || !is_of_other_type(spec)};
  }
}

bool is_learned(const wire::CommandSpec& spec, Arguments arguments) {
  const auto id = static_cast<size_t>(spec.id);
  if (id < wire::kRedisCommandCount && &spec == &wire::redis_command_table()[id]) return false;
  // The proxy knows these newer commands itself.
  return !wire::is_option(arguments[0], "CLIENT") && !wire::is_option(arguments[0], "WAITAOF");
}

bool may_hide_keys(const wire::CommandSpec& spec, Arguments arguments) {
  // COMMAND GETKEYS shows the server a whole command.
  return is_learned(spec, arguments) || spec.id == RedisCommand::kCommandGetkeys ||
         spec.id == RedisCommand::kCommandGetkeysandflags;
}

}  // namespace quorate::redis
