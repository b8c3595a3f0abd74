#include "proxy/redis/command_facts.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "backends/wire/key_walk.h"
#include "backends/wire/redis_commands.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/text.h"
#include "proxy/redis/workload/command_needs.h"

namespace quorate::redis {

namespace {

link::CommandClass class_for_stats(const wire::CommandSpec& spec) {
  using link::CommandClass;
  if (spec.id == wire::RedisCommand::kExec) return CommandClass::kTransaction;
  // SCRIPT and FUNCTION only manage scripts, and have no keys.
  if (spec.categories.has(wire::AclCategory::kScripting) && spec.key_spec_count != 0) {
    return CommandClass::kScript;
  }
  if (spec.flags.has(wire::CommandFlag::kWrite)) return CommandClass::kWrite;
  return spec.flags.has(wire::CommandFlag::kReadonly) ? CommandClass::kRead : CommandClass::kOther;
}

struct FirstWords {
  std::vector<std::string> words;
  size_t count = 0;  ///< of the whole command, as far as it is known
};

/// Consumes a line such as "$3\r\n", and returns its number.
std::optional<size_t> take_length_line(std::string_view& bytes, char type) {
  const size_t end = bytes.find("\r\n");
  if (!bytes.starts_with(type) || end == std::string_view::npos) return std::nullopt;
  const auto length = base::parse_integer<size_t>(bytes.substr(1, end - 1));
  bytes.remove_prefix(end + 2);
  return length;
}

FirstWords first_words_of_array(std::string_view bytes) {
  FirstWords first{{}, take_length_line(bytes, '*').value_or(0)};
  while (first.words.size() < first.count) {
    const auto size = take_length_line(bytes, '$');
    if (!size) break;
    std::string& word = first.words.emplace_back(bytes.substr(0, *size));
    if (*size > bytes.size()) {
      word.append("... (").append(std::to_string(*size - bytes.size())).append(" more bytes)");
      break;
    }
    bytes.remove_prefix(std::min(*size + 2, bytes.size()));
  }
  return first;
}

FirstWords first_words_of_line(std::string_view bytes) {
  const std::string line = std::string(bytes).append("...\n");
  wire::Request request;
  if (wire::frame_request(line.data(), line.data() + line.size(), {}, request) !=
      wire::RequestStatus::kComplete) {
    return {{line.substr(0, line.find_first_of(" \t\r\n"))}, 1};
  }
  return {std::vector<std::string>(request.arguments.begin(), request.arguments.end()),
          request.arguments.size()};
}

bool may_have_password(const wire::CommandSpec& spec) {
  using enum wire::RedisCommand;
  return spec.id == kAuth || spec.id == kHello || spec.id == kMigrate || spec.id == kConfigSet ||
         spec.container == kAcl || spec.container == kModule;
}

/// Returns true if the lookup has found a command. The first words of a long command do not fit its
/// arity.
bool names_command(const wire::CommandLookup& lookup) {
  return lookup.error == wire::CommandError::kNone ||
         lookup.error == wire::CommandError::kWrongArity;
}

}  // namespace

relay::CommandFacts facts_of_command(std::span<const std::string_view> arguments, uint64_t choice) {
  if (arguments.empty()) return {};
  const wire::CommandLookup lookup = wire::look_up_command(arguments);
  if (!names_command(lookup)) return {};
  relay::CommandFacts facts{.name = lookup.spec->name,
                            .command_class = class_for_stats(*lookup.spec)};
  const wire::KeyWalk keys(*lookup.spec, arguments);
  if (keys.empty()) return facts;
  facts.needs_nothing =
      lookup.error == wire::CommandError::kNone && needs_nothing(lookup.spec->id, arguments);
  facts.key_count = static_cast<uint32_t>(keys.size());
  auto chosen = keys.begin();
  for (uint64_t left = choice % facts.key_count; left > 0; --left) ++chosen;
  facts.key = arguments[(*chosen).index];
  return facts;
}

link::CommandClass guess_command_class(const session::Session& session, uint32_t slot) {
  if (session.last_command >= wire::kRedisCommandCount) return link::CommandClass::kOther;
  const bool is_last = slot + 1 == session.slots.next() && !session.timing.is_held;
  if (!is_last && !session.is_quorum() && !session.has_write_after(slot)) {
    const bool has_written = session.has_written && session.last_write_slot == slot;
    return has_written ? link::CommandClass::kWrite : link::CommandClass::kRead;
  }
  return class_for_stats(wire::redis_command_table()[session.last_command]);
}

relay::CommandText text_of_command(std::string_view start) {
  if (start.empty()) return {.name = {"other"}};
  const auto [words, count] =
      start.starts_with('*') ? first_words_of_array(start) : first_words_of_line(start);
  if (words.empty()) return {.name = {"other"}};
  std::vector<std::string_view> views(words.begin(), words.end());
  const wire::CommandLookup lookup = wire::look_up_command(views);
  relay::CommandText text{.name = {words[0]},
                          .argument_count = count - 1,
                          .is_known = lookup.spec != nullptr,
                          .is_meant_to_wait = base::equal_ignoring_case(words[0], "wait") ||
                                              base::equal_ignoring_case(words[0], "waitaof")};
  if (!names_command(lookup)) return text;
  if (lookup.spec->container != wire::RedisCommand::kUnknown) {
    text.name.push_back(words[1]);
    --text.argument_count;
  }
  if (may_have_password(*lookup.spec)) return text;
  text.arguments.assign(words.begin() + std::ssize(text.name), words.end());
  // The number of a script's keys must fit the number of words.
  constexpr size_t kMaxWords = 1024;
  if (count > views.size()) views.resize(count < kMaxWords ? count : kMaxWords, "");
  const wire::KeyWalk keys(*lookup.spec, views);
  if (!keys.empty() && keys.front() < words.size()) text.key = words[keys.front()];
  return text;
}

}  // namespace quorate::redis
