#include "proxy/redis/byzantine/served_commands.h"

#include <algorithm>
#include <array>
#include <vector>

#include "backends/redis/quorum/command_class.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "consensus/cluster/consistency.h"
#include "proxy/quorum/limits.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

namespace {

/// A restore sends values as they were stored, with the codec's header.
constexpr size_t kRoomForCodec = 64;

bool is_served_when_byzantine(const CommandSpec& spec) {
  using enum RedisCommand;
  if (is_string_command(spec.id)) return true;
  switch (spec.id) {
    case kMget:
    case kScan:
    case kKeys:
    case kDbsize:
    case kFlushdb:
    case kFlushall:
    case kUnwatch: return true;  // connection pools send it when they take a connection back
    case kClientTracking:
    case kClientCaching:
    case kConfig: return false;
    default: break;
  }
  if (spec.id == kCommand || spec.container == kCommand) return is_about_commands(spec);
  return class_of(spec) == QuorumClass::kLocal &&
         !spec.categories.has(wire::AclCategory::kPubsub) && spec.id != kPubsub &&
         spec.container != kPubsub;
}

std::optional<std::string> refusal_of_byzantine_size(const Command& command,
                                                     std::string_view pool) {
  using quorum::limits::kLargestByzantineKey;
  using quorum::limits::kLargestByzantineValue;
  static_assert(kLargestByzantineKey == 4 * limits::kKiB && kLargestByzantineValue == limits::kMiB);
  const auto error = [pool](std::string_view what) {
    return "ERR " + std::string(what) + ", the limit of " +
           cluster::describe_pool(pool, cluster::Consistency::kByzantine);
  };
  for (const auto key : wire::KeyWalk(command.spec, command.arguments)) {
    if (command.arguments[key.index].size() > kLargestByzantineKey)
      return error("a key is longer than 4 KiB");
  }
  const size_t largest = kLargestByzantineValue + (command.session.is_raw ? kRoomForCodec : 0);
  const auto is_too_large = [largest](std::string_view word) { return word.size() > largest; };
  if (is_string_command(command.spec.id) && std::ranges::any_of(command.arguments, is_too_large))
    return error("the value is larger than 1 MiB");
  return std::nullopt;
}

template <class Flag>
void append_flag_words(std::string& out, wire::FlagSet<Flag> flags, std::string_view prefix,
                       bool resp3) {
  const auto& words = wire::FlagWords<Flag>::words;
  std::string elements;
  int64_t count = 0;
  for (size_t i = 0; i < words.size(); ++i) {
    if (!flags.has(static_cast<Flag>(i))) continue;
    wire::append_simple(elements, std::string(prefix).append(words[i]));
    ++count;
  }
  wire::append_header(out, resp3 ? '~' : '*', count);
  out.append(elements);
}

void append_command_info(std::string& out, const CommandSpec* spec, bool resp3) {
  if (spec == nullptr || !is_served_when_byzantine(*spec)) return wire::append_null(out, resp3);
  const int64_t first_key = spec->key_spec_count != 0 ? 1 : 0;
  wire::append_array(out, 10);
  wire::append_bulk(out, spec->name);
  wire::append_integer(out, spec->arity);
  append_flag_words(out, spec->flags, "", resp3);
  wire::append_integer(out, first_key);
  wire::append_integer(out, spec->single_key != 0 ? 1 : -first_key);
  wire::append_integer(out, first_key);  // the step
  append_flag_words(out, spec->categories, "@", resp3);
  for (int list = 0; list < 3; ++list) wire::append_array(out, 0);
}

std::vector<const CommandSpec*> served_top_level_commands() {
  std::vector<const CommandSpec*> served;
  for (const CommandSpec& spec : wire::redis_command_table()) {
    if (spec.container == RedisCommand::kUnknown && is_served_when_byzantine(spec))
      served.push_back(&spec);
  }
  return served;
}

std::string keys_of_call(Arguments call) {
  const wire::CommandLookup lookup = wire::look_up_command(call);
  if (lookup.error != wire::CommandError::kNone) return "-ERR Invalid command specified\r\n";
  const wire::KeyWalk keys(*lookup.spec, call);
  if (keys.empty()) return "-ERR The command has no key arguments\r\n";
  std::string out;
  wire::append_array(out, keys.size());
  for (const auto key : keys) wire::append_bulk(out, call[key.index]);
  return out;
}

}  // namespace

std::string byzantine_refusal(std::string_view command, std::string_view pool,
                              std::string_view code) {
  return std::string(code) + " '" + std::string(command) + "' is not supported in " +
         cluster::describe_pool(pool, cluster::Consistency::kByzantine);
}

std::optional<std::string> refusal_in_byzantine_pool(const Command& command,
                                                     std::string_view pool) {
  const CommandSpec& spec = command.spec;
  // phpredis turns ERR into `false`, as it does a script's nil. Laravel would then lose its jobs.
  if (runs_script(spec)) return byzantine_refusal(spec.name, pool, "NOPERM");
  if (!is_served_when_byzantine(spec)) return byzantine_refusal(spec.name, pool);
  // Another pool's server may have described a newer form of the command.
  const CommandSpec& listed = wire::redis_command_table()[static_cast<size_t>(spec.id)];
  if (spec.key_spec_count != 0 && !listed.accepts_count(command.arguments.size()))
    return byzantine_refusal(spec.name, pool) + " in this form";
  for (size_t i = 3; spec.id == RedisCommand::kSet && i < command.arguments.size(); ++i) {
    for (const char* newer : {"IFEQ", "IFNE", "IFDEQ", "IFDNE"}) {
      if (wire::is_option(command.arguments[i], newer))
        return byzantine_refusal(spec.name, pool) + " with " + newer;
    }
  }
  if (command.raw.size() <= quorum::limits::kLargestByzantineKey) return std::nullopt;
  return refusal_of_byzantine_size(command, pool);
}

std::string refusal_of_unlisted(const wire::CommandLookup& lookup, Arguments arguments,
                                std::string_view pool) {
  constexpr size_t kShownBytes = 64;
  if (lookup.spec == nullptr) {
    return byzantine_refusal(base::lower(base::printable(arguments[0], kShownBytes)), pool);
  }
  if (lookup.error == wire::CommandError::kWrongArity && is_served_when_byzantine(*lookup.spec)) {
    return "ERR wrong number of arguments for '" + std::string(lookup.spec->name) + "' command";
  }
  return byzantine_refusal(lookup.spec->name, pool) + " in this form";
}

bool is_about_commands(const CommandSpec& spec) {
  using enum RedisCommand;
  constexpr std::array kForms = {kCommand, kCommandCount, kCommandInfo, kCommandDocs,
                                 kCommandGetkeys};
  return std::ranges::find(kForms, spec.id) != kForms.end();
}

std::string describe_served_commands(const Command& command) {
  const bool resp3 = is_resp3(command.session);
  const Arguments arguments = command.arguments;
  std::string out;
  if (command.spec.id == RedisCommand::kCommandGetkeys) return keys_of_call(arguments.subspan(2));
  if (command.spec.id == RedisCommand::kCommandDocs) {
    wire::append_map(out, 0, resp3);
  } else if (command.spec.id == RedisCommand::kCommandCount) {
    wire::append_integer(out, std::ssize(served_top_level_commands()));
  } else if (arguments.size() <= 2) {
    const auto served = served_top_level_commands();
    wire::append_array(out, served.size());
    for (const CommandSpec* spec : served) append_command_info(out, spec, resp3);
  } else if (arguments.size() > wire::kRedisCommandCount) {
    wire::append_error(out, "ERR too many names of commands");
  } else {
    wire::append_array(out, arguments.size() - 2);
    for (const std::string_view name : arguments.subspan(2))
      append_command_info(out, wire::find_command(name), resp3);
  }
  return out;
}

}  // namespace quorate::redis
