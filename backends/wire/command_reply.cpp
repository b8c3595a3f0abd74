#include "backends/wire/command_reply.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "backends/wire/command_traits.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_tree.h"

namespace quorate::wire {
namespace {

// The elements of one command's description. Redis 6 has the categories, Redis 7 the rest.
enum Element : size_t {
  kName = 0,
  kArity = 1,
  kFlags = 2,
  kFirstKey = 3,
  kLastKey = 4,
  kStep = 5,
  kCategories = 6,
  kTips = 7,
  kKeySpecsElement = 8,
  kSubcommands = 9,
};
constexpr size_t kMinElements = 6;

/// The largest valid key position. No command has more arguments.
constexpr int64_t kMaxPosition = 1 << 20;

const RespTree* element(const RespTree& tree, size_t index, RespTree::Kind kind) {
  if (tree.kind != RespTree::Kind::kArray || index >= tree.elements.size()) return nullptr;
  const RespTree& found = tree.elements[index];
  return found.kind == kind ? &found : nullptr;
}

/// Returns the value after `name` in a flattened map, or nullptr.
const RespTree* value_of(const RespTree& map, std::string_view name, RespTree::Kind kind) {
  const RespTree* value = map.find(name);
  return value != nullptr && value->kind == kind ? value : nullptr;
}

std::optional<int32_t> number_of(const RespTree& map, std::string_view name, int64_t lowest) {
  const RespTree* value = value_of(map, name, RespTree::Kind::kInteger);
  if (value == nullptr || value->integer < lowest || value->integer > kMaxPosition) {
    return std::nullopt;
  }
  return static_cast<int32_t>(value->integer);
}

template <class Flag>
FlagSet<Flag> flags_of(const RespTree& words) {
  FlagSet<Flag> flags;
  for (const RespTree& word : words.elements) {
    // Unknown flags of newer servers are ignored. No decision depends on their absence.
    if (word.kind == RespTree::Kind::kText) {
      flags.add_word(word.text.starts_with('@') ? word.text.substr(1) : word.text);
    }
  }
  return flags;
}

/// Returns the join that the tips describe, or kNone unless they send the command to all servers.
ReplyJoin join_of(const RespTree& tips) {
  const auto has = [&tips](std::string_view tip) {
    return std::ranges::find(tips.elements, tip, &RespTree::text) != tips.elements.end();
  };
  if (!has("request_policy:all_shards") && !has("request_policy:all_nodes"))
    return ReplyJoin::kNone;
  if (has("response_policy:agg_sum")) return ReplyJoin::kSum;
  if (has("response_policy:agg_min")) return ReplyJoin::kMinimum;
  if (has("response_policy:one_succeeded")) return ReplyJoin::kFirstSuccess;
  const bool has_policy = std::ranges::any_of(
      tips.elements, [](const RespTree& tip) { return tip.text.starts_with("response_policy:"); });
  return has_policy ? ReplyJoin::kAllOk : ReplyJoin::kConcatenate;
}

// An unrecognized specification stays kUnknown, so the proxy asks the server for the keys.

BeginSearch begin_search_of(const RespTree& answer) {
  const RespTree* type = value_of(answer, "type", RespTree::Kind::kText);
  const RespTree* spec = value_of(answer, "spec", RespTree::Kind::kArray);
  if (type == nullptr || spec == nullptr) return {};
  if (type->text == "index") {
    const auto index = number_of(*spec, "index", 1);
    if (index) return {BeginSearch::Kind::kIndex, *index, {}};
  } else if (type->text == "keyword") {
    const RespTree* keyword = value_of(*spec, "keyword", RespTree::Kind::kText);
    const auto start = number_of(*spec, "startfrom", -kMaxPosition);
    if (keyword != nullptr && start && *start != 0) {
      return {BeginSearch::Kind::kKeyword, *start, keyword->text};
    }
  }
  return {};
}

FindKeys find_keys_of(const RespTree& answer) {
  const RespTree* type = value_of(answer, "type", RespTree::Kind::kText);
  const RespTree* spec = value_of(answer, "spec", RespTree::Kind::kArray);
  if (type == nullptr || spec == nullptr) return {};
  const auto step = number_of(*spec, "keystep", 1);
  if (type->text == "range") {
    const auto last = number_of(*spec, "lastkey", -kMaxPosition);
    const auto limit = number_of(*spec, "limit", 0);
    if (last && step && limit) return {FindKeys::Kind::kRange, *step, *last, *limit, 0, 0};
  } else if (type->text == "keynum") {
    const auto count = number_of(*spec, "keynumidx", 0);
    const auto first = number_of(*spec, "firstkey", 0);
    if (count && first && step) return {FindKeys::Kind::kCounted, *step, 0, 0, *count, *first};
  }
  return {};
}

KeySpec key_spec_of(const RespTree& answer) {
  KeySpec spec;
  if (answer.kind != RespTree::Kind::kArray) return spec;
  const RespTree* flags = value_of(answer, "flags", RespTree::Kind::kArray);
  const RespTree* begin = value_of(answer, "begin_search", RespTree::Kind::kArray);
  const RespTree* find = value_of(answer, "find_keys", RespTree::Kind::kArray);
  if (flags != nullptr) spec.flags = flags_of<KeyFlag>(*flags);
  if (begin != nullptr) spec.begin = begin_search_of(*begin);
  if (find != nullptr) spec.find = find_keys_of(*find);
  return spec;
}

bool is_position(int64_t number) { return number > 0 && number <= kMaxPosition; }

/// Returns the key range that Redis 6 and older report, or nullopt if the command has no keys.
std::optional<KeySpec> legacy_key_spec_of(const RespTree& answer) {
  const RespTree* first = element(answer, kFirstKey, RespTree::Kind::kInteger);
  const RespTree* last = element(answer, kLastKey, RespTree::Kind::kInteger);
  const RespTree* step = element(answer, kStep, RespTree::Kind::kInteger);
  KeySpec spec;
  if (first == nullptr || last == nullptr || step == nullptr) return spec;
  if (first->integer == 0) return std::nullopt;
  if (!is_position(first->integer) || !is_position(step->integer)) return spec;
  const bool counts_from_end = last->integer < 0 && last->integer >= -kMaxPosition;
  const bool is_behind_first = last->integer >= first->integer && is_position(last->integer);
  if (!counts_from_end && !is_behind_first) return spec;
  spec.begin = {BeginSearch::Kind::kIndex, static_cast<int32_t>(first->integer), {}};
  spec.find.kind = FindKeys::Kind::kRange;
  spec.find.step = static_cast<int32_t>(step->integer);
  spec.find.last =
      static_cast<int32_t>(counts_from_end ? last->integer : last->integer - first->integer);
  return spec;
}

bool is_usable(const KeySpec& spec, bool has_movable_keys) {
  if (spec.flags.has(KeyFlag::kNotKey)) return true;
  if (spec.begin.kind == BeginSearch::Kind::kUnknown) return false;
  if (spec.find.kind == FindKeys::Kind::kUnknown) return false;
  if (spec.flags.has(KeyFlag::kIncomplete)) return false;
  // If a module finds its keys by its own code, the server only guesses this specification.
  return !(has_movable_keys && spec.flags.has(KeyFlag::kVariableFlags));
}

}  // namespace

std::unique_ptr<const DynamicCommandSpec> DynamicCommandSpec::parse(std::string_view reply) {
  if (reply.size() > kMaxCommandReply) return nullptr;
  const RespTree tree = tree_of(reply);
  if (tree.elements.size() != 1) return nullptr;
  const RespTree& answer = tree.elements[0];
  // make_unique cannot call the private constructor.
  std::unique_ptr<DynamicCommandSpec> command(new DynamicCommandSpec());
  const bool is_valid =
      command->read_command(answer, command->spec_) && command->read_subcommands(answer);
  return is_valid ? std::move(command) : nullptr;
}

bool DynamicCommandSpec::read_command(const RespTree& answer, CommandSpec& spec) {
  const RespTree* name = element(answer, kName, RespTree::Kind::kText);
  const RespTree* arity = element(answer, kArity, RespTree::Kind::kInteger);
  const RespTree* flags = element(answer, kFlags, RespTree::Kind::kArray);
  if (name == nullptr || arity == nullptr || flags == nullptr) return false;
  if (answer.elements.size() < kMinElements || name->text.empty()) return false;
  if (arity->integer < -kMaxPosition || arity->integer > kMaxPosition) return false;
  spec.name = keep(name->text);
  spec.arity = static_cast<int32_t>(arity->integer);
  spec.flags = flags_of<CommandFlag>(*flags);
  const RespTree* categories = element(answer, kCategories, RespTree::Kind::kArray);
  if (categories != nullptr) spec.categories = flags_of<AclCategory>(*categories);
  const RespTree* tips = element(answer, kTips, RespTree::Kind::kArray);
  if (tips != nullptr) spec.join = join_of(*tips);
  read_key_specs(answer, spec);
  return true;
}

void DynamicCommandSpec::read_key_specs(const RespTree& answer, CommandSpec& spec) {
  const bool has_movable_keys = spec.flags.has(CommandFlag::kMovablekeys);
  std::vector<KeySpec>& key_specs = key_specs_.emplace_back();
  const RespTree* answered = element(answer, kKeySpecsElement, RespTree::Kind::kArray);
  if (answered != nullptr) {
    for (const RespTree& one : answered->elements) key_specs.push_back(key_spec_of(one));
  } else if (const auto legacy = legacy_key_spec_of(answer); legacy && !has_movable_keys) {
    key_specs.push_back(*legacy);
  }
  const bool are_usable = std::ranges::all_of(
      key_specs, [&](const KeySpec& key_spec) { return is_usable(key_spec, has_movable_keys); });
  spec.asks_server = !are_usable || key_specs.size() > KeyWalk::kMaxSpecs ||
                     (has_movable_keys && key_specs.empty());
  if (spec.asks_server) key_specs.clear();
  for (KeySpec& one : key_specs) {
    if (!one.begin.keyword.empty()) one.begin.keyword = keep(one.begin.keyword);
  }
  spec.first_key_spec = key_specs.data();
  spec.key_spec_count = static_cast<uint16_t>(key_specs.size());
  if (key_specs.size() == 1) spec.single_key = key_specs[0].fixed_position();
}

bool DynamicCommandSpec::read_subcommands(const RespTree& answer) {
  const RespTree* answered = element(answer, kSubcommands, RespTree::Kind::kArray);
  if (answered == nullptr) return true;
  for (const RespTree& one : answered->elements) {
    if (!read_command(one, subcommands_.emplace_back())) return false;
  }
  if (subcommands_.size() > std::numeric_limits<uint16_t>::max()) return false;
  spec_.first_subcommand = subcommands_.data();
  spec_.subcommand_count = static_cast<uint16_t>(subcommands_.size());
  return true;
}

}  // namespace quorate::wire
