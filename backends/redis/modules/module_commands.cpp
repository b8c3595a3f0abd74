#include "backends/redis/modules/module_commands.h"

#include <algorithm>
#include <initializer_list>

#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

using ModuleCall = std::span<const std::string_view>;

bool is_word_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(
      words, [word](std::string_view one) { return base::equal_ignoring_case(word, one); });
}

/// Returns the size of `call` if it lacks the word.
size_t place_of_word(ModuleCall call, std::string_view word) {
  size_t place = 0;
  while (place < call.size() && !base::equal_ignoring_case(call[place], word)) ++place;
  return place;
}

bool has_name_with(ModuleCall call, std::string_view start) {
  return base::equal_ignoring_case(call[0].substr(0, start.size()), start);
}

/// Some releases declare the name of the index as a key. A dictionary of suggestions is a real key.
bool is_of_search(ModuleCall call) {
  return (has_name_with(call, "ft.") && !has_name_with(call, "ft.sug")) ||
         has_name_with(call, "_ft.");
}

/// Redis 6 has no flag for the commands of modules.
bool is_of_module(const wire::CommandSpec& spec) {
  return spec.id == wire::RedisCommand::kUnknown &&
         (spec.flags.has(wire::CommandFlag::kModule) || spec.name.contains('.'));
}

/// Returns true if each server has the same answer, or if all servers get the command.
bool is_harmless_on_shards(const wire::CommandSpec* spec, ModuleCall call) {
  if (call.size() > 1 &&
      is_word_among(call[0], {"ft.config", "_ft.config", "graph.config", "json.debug"}) &&
      is_word_among(call[1], {"get", "help"})) {
    return true;
  }
  return spec != nullptr && (spec->name.ends_with("|help") || wire::administers(*spec));
}

std::string module_error(ModuleCall call, std::string_view why) {
  return "ERR '" + base::lower(call[0].substr(0, limits::kLearnedNameBytes)) + "' " +
         std::string(why);
}

constexpr std::string_view kSeesOneShard =
    "would see only one of the pool's shards: set sharded_prefixes, so that one shard has the keys "
    "of this module";

/// REQUIRES: `call` is FT.CREATE, and has the name of the index.
bool any_indexed_keys(const wire::CommandSpec* spec, ModuleCall call, const SearchedKeyTest& test) {
  const auto test_start = [&](std::string_view prefix) { return test(prefix, false); };
  const ModuleCall options = call.subspan(2, place_of_word(call.subspan(2), "schema"));
  const ModuleCall list = options.subspan(place_of_word(options, "prefix"));
  const size_t count = list.size() > 2 ? base::parse_integer<size_t>(list[1]).value_or(0) : 0;
  if (count != 0)
    return std::ranges::any_of(list.subspan(2, std::min(count, list.size() - 2)), test_start);
  // RediSearch 1 indexes only what FT.ADD names, and keeps the index in keys. Later releases index
  // all keys.
  const bool is_release_1 = spec != nullptr && spec->single_key == 1 && spec->arity == -1 &&
                            place_of_word(options, "on") == options.size();
  if (!is_release_1) return test_start("");
  const auto kinds = {"idx:", "ft:", "nm:", "tag:", "geo:"};
  return std::ranges::any_of(
      kinds, [&](const char* kind) { return test_start(std::string(kind).append(call[1])); });
}

}  // namespace

bool any_searched_keys(const wire::CommandSpec* spec, ModuleCall arguments,
                       const SearchedKeyTest& test) {
  const auto test_key = [&](std::string_view key) { return test(key, true); };
  if (arguments.size() < 3) return false;
  if (is_word_among(arguments[0], {"ft.create", "ft._createifnx"}))
    return any_indexed_keys(spec, arguments, test);
  if (is_word_among(arguments[0], {"ft.mget"}))
    return std::ranges::any_of(arguments.subspan(2), test_key);
  if (is_word_among(arguments[0],
                    {"ft.add", "ft.safeadd", "ft.addhash", "ft.safeaddhash", "ft.get", "ft.del"}))
    return test_key(arguments[2]);
  // TS.MRANGE finds a series by its labels.
  return is_word_among(arguments[0],
                       {"ts.create", "ts.alter", "ts.add", "ts.incrby", "ts.decrby"}) &&
         place_of_word(arguments, "labels") + 1 < arguments.size() && test_key(arguments[1]);
}

bool uses_unnamed_keys(const wire::CommandSpec* spec, ModuleCall arguments) {
  if ((spec != nullptr && !is_of_module(*spec)) || is_harmless_on_shards(spec, arguments))
    return false;
  if (is_of_search(arguments) ||
      is_word_among(arguments[0],
                    {"ts.mget", "ts.mrange", "ts.mrevrange", "ts.queryindex", "graph.list"})) {
    return true;
  }
  // The server has its own error for a missing key.
  if (spec == nullptr || spec->asks_server || spec->single_key != 0) return false;
  return wire::route_of(*spec).to != wire::RouteClass::kAllBackends &&
         wire::KeyWalk(*spec, arguments).empty();
}

std::optional<std::string> refusal_of_module_command(const ring::PlacementSpec& placement,
                                                     const wire::CommandSpec* spec,
                                                     ModuleCall arguments) {
  const auto may_shard = [&placement](std::string_view key, bool is_whole) {
    return is_whole ? placement.is_sharded(key) : placement.may_shard(key);
  };
  if (placement.shards_all_keys()) {
    if (uses_unnamed_keys(spec, arguments)) return module_error(arguments, kSeesOneShard);
  } else if (any_searched_keys(spec, arguments, may_shard)) {
    return module_error(arguments,
                        "would index keys under sharded_prefixes, but a search sees only the "
                        "default shard: use a prefix outside that list");
  }
  return std::nullopt;
}

std::optional<std::string> refusal_without_keys(const ring::PlacementSpec& placement,
                                                const wire::CommandSpec& spec,
                                                ModuleCall arguments) {
  if (!placement.shards_all_keys() || !is_of_module(spec) ||
      is_harmless_on_shards(&spec, arguments))
    return std::nullopt;
  return module_error(arguments, kSeesOneShard);
}

}  // namespace quorate::redis
