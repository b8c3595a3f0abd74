#include "backends/wire/known_forms.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "consensus/base/text.h"

namespace quorate::wire {

namespace {

struct KnownOption {
  std::string_view word;
  char operands;  // a digit, 'k', '*' or '~'; see the column "forms" of command_traits.inc

  bool matches(std::string_view arg) const {
    if (word[0] != '#') return base::equal_ignoring_case(word, arg);
    return !arg.empty() && (base::is_digit(arg[0]) || arg[0] == '-' || arg[0] == '+');
  }
};

/// The parsed options of the table, indexed by RedisCommand.
const auto kKnownOptions = [] {
  std::vector<std::vector<KnownOption>> table(kRedisCommandCount);
  for (size_t command = 0; command < table.size(); ++command) {
    const char* options = kCommandTraits[command].forms.options;
    if (options == nullptr) continue;
    for (std::string_view rest = options; !rest.empty();) {
      const std::string_view text = base::cut_at(rest, ' ');
      const std::string_view word = text.substr(0, text.find(':'));
      table[command].push_back({word, word == text ? '0' : text.back()});
    }
  }
  return table;
}();

bool has_only_known_options(RedisCommand command, std::span<const std::string_view> args) {
  const FormTraits& forms = traits_of(command).forms;
  if (forms.options == nullptr) return false;
  const std::vector<KnownOption>& known = kKnownOptions[static_cast<size_t>(command)];
  size_t at = forms.first;
  size_t keys = 0;
  if (forms.kind == FormTraits::Kind::kKeysThenOptions) {
    keys = base::parse_integer<size_t>(args[at]).value_or(SIZE_MAX);
    if (keys >= args.size()) return false;
    at += 1 + keys;
  }
  while (at < args.size()) {
    const std::string_view arg = args[at++];
    const auto option =
        std::ranges::find_if(known, [arg](const KnownOption& one) { return one.matches(arg); });
    if (option == known.end()) return false;
    switch (option->operands) {
      case '*': return true;
      case 'k': at += keys; break;
      case '~': at += at < args.size() && (args[at] == "~" || args[at] == "=") ? 2 : 1; break;
      default: at += static_cast<size_t>(option->operands - '0'); break;
    }
  }
  return at == args.size();
}

uint32_t max_plain_arguments(const CommandSpec& spec) {
  const FormTraits& forms = traits_of(spec.id).forms;
  switch (forms.kind) {
    case FormTraits::Kind::kNoOptions: return static_cast<uint32_t>(std::abs(spec.arity));
    case FormTraits::Kind::kOnlyData: return UINT32_MAX;
    case FormTraits::Kind::kOptions:
    case FormTraits::Kind::kKeysThenOptions: return forms.first;
    case FormTraits::Kind::kNeverKnown: break;
  }
  return 0;
}

}  // namespace

const std::array<PlainForm, kRedisCommandCount + 1> kPlainForms = [] {
  std::array<PlainForm, kRedisCommandCount + 1> forms{};
  for (size_t command = 0; command < kRedisCommandCount; ++command) {
    forms[command].max_arguments = max_plain_arguments(redis_command_table()[command]);
    forms[command].wrong_types = static_cast<ReplyTypes>(~kCommandTraits[command].reply.plain);
  }
  return forms;
}();

CommandForm form_with_options(RedisCommand command, std::span<const std::string_view> args) {
  if (!has_only_known_options(command, args)) return {};
  const ReplyTypes possible = traits_of(command).reply.with_options;
  return {.is_known = true, .wrong_types = static_cast<ReplyTypes>(~possible)};
}

}  // namespace quorate::wire
