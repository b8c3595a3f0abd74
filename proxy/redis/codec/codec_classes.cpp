#include "proxy/redis/codec/codec_classes.h"

#include <algorithm>
#include <array>
#include <optional>

#include "backends/redis/field_script.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"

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

bool is_any_word(std::string_view word, std::initializer_list<std::string_view> options) {
  return std::ranges::any_of(options,
                             [word](std::string_view one) { return wire::is_option(word, one); });
}

CodecClass class_of_hscan(Arguments arguments) {
  CodecClass result{.reply = CodecClass::Reply::kScan};
  for (size_t i = 3; i < arguments.size(); ++i) {
    if (is_any_word(arguments[i], {"MATCH", "COUNT"})) {
      ++i;
    } else if (wire::is_option(arguments[i], "NOVALUES")) {
      result.reply = CodecClass::Reply::kUnchanged;
    } else {
      return {.is_refused = true};
    }
  }
  return result;
}

/// For a command with "FIELDS count field…" among its options.
CodecClass class_with_fields(Arguments arguments, size_t step, CodecClass::Reply reply) {
  CodecClass result{.is_refused = true, .reply = reply};
  for (size_t i = 2; i < arguments.size(); ++i) {
    if (result.is_refused && wire::is_option(arguments[i], "FIELDS") && i + 1 < arguments.size()) {
      const size_t count = base::parse_integer<uint32_t>(arguments[i + 1]).value_or(0);
      result.fields = {i + 2, count, step};
      i += 1 + count * step;
      if (count == 0 || i >= arguments.size()) break;
      result.is_refused = false;
    } else if (is_any_word(arguments[i], {"EX", "PX", "EXAT", "PXAT"})) {
      ++i;
    } else if (!is_any_word(arguments[i], {"NX", "XX", "FNX", "FXX", "KEEPTTL", "PERSIST"})) {
      return {.is_refused = true};
    }
  }
  return result;
}

/// Returns nullopt unless the proxy knows this hash command of a newer server by its name, and the
/// server's description has the right key.
std::optional<CodecClass> class_of_newer(const wire::CommandSpec& spec, Arguments arguments) {
  if (spec.id != RedisCommand::kUnknown) return std::nullopt;
  if (const wire::KeyWalk keys(spec, arguments); keys.size() != 1 || keys.front() != 1)
    return std::nullopt;
  const std::string_view name = arguments[0];
  if (wire::is_option(name, "HSETEX"))
    return class_with_fields(arguments, 2, CodecClass::Reply::kUnchanged);
  if (is_any_word(name, {"HGETEX", "HGETDEL"}))
    return class_with_fields(arguments, 1, CodecClass::Reply::kValues);
  if (is_any_word(name, {"HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT", "HPERSIST", "HTTL",
                         "HPTTL", "HEXPIRETIME", "HPEXPIRETIME"})) {
    return CodecClass{};
  }
  return std::nullopt;
}

bool is_of_other_type(const wire::CommandSpec& spec) {
  return std::ranges::any_of(
      std::array{AclCategory::kList, AclCategory::kSet, AclCategory::kSortedset, AclCategory::kGeo,
                 AclCategory::kStream},
      [&](AclCategory category) { return spec.categories.has(category); });
}

}  // namespace

CodecClass codec_class_of(const wire::CommandSpec& spec, Arguments arguments,
                          cluster::Feature feature, bool is_raw) {
  using Reply = CodecClass::Reply;
  const bool is_encrypted = feature == cluster::Feature::kEncrypt;
  const size_t words = arguments.size();
  if (const auto newer = class_of_newer(spec, arguments)) return *newer;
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

    case RedisCommand::kHset:
    case RedisCommand::kHmset:
    case RedisCommand::kHsetnx: return {.fields = {2, words / 2 - 1, 2}};
    case RedisCommand::kHget: return {.reply = Reply::kValue, .fields = {2, 1}};
    case RedisCommand::kHmget: return {.reply = Reply::kValues, .fields = {2, words - 2}};
    case RedisCommand::kHstrlen: return {.reply = Reply::kLength, .fields = {2, 1}};
    case RedisCommand::kHgetall: return {.reply = Reply::kPairs};
    case RedisCommand::kHvals: return {.reply = Reply::kValuesOfPairs};
    case RedisCommand::kHrandfield: return {.reply = words > 3 ? Reply::kPairs : Reply::kUnchanged};
    case RedisCommand::kHscan: return class_of_hscan(arguments);
    case RedisCommand::kEval:
      if (is_raw && arguments[1] == kReplaceFields && arguments[2] == "1" && words % 3 == 2)
        return {.fields = {5, words / 3 - 1, 3}};
      return {.is_refused = true};

    case RedisCommand::kHdel:
    case RedisCommand::kHexists:
    case RedisCommand::kHkeys:
    case RedisCommand::kHlen:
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
    case RedisCommand::kRenamenx: return {.moves_value = true, .is_own_transaction = is_encrypted};
    case RedisCommand::kCopy: return {.is_refused = is_encrypted, .moves_value = true};

    // A number is never compressed.
    case RedisCommand::kIncr:
    case RedisCommand::kIncrby:
    case RedisCommand::kIncrbyfloat:
    case RedisCommand::kHincrby:
    case RedisCommand::kHincrbyfloat:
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
  return (is_learned(spec, arguments) && !class_of_newer(spec, arguments)) ||
         spec.id == RedisCommand::kCommandGetkeys ||
         spec.id == RedisCommand::kCommandGetkeysandflags;
}

}  // namespace quorate::redis
