#include "backends/redis/placement_guard.h"

#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kPlacementCode =
#include "backends/redis/placement_guard.inc"
    ;
constexpr std::string_view kLibraryCode =
#include "backends/redis/library_guard.inc"
    ;
/// These globals lead to the server's own `redis`.
constexpr std::string_view kHiddenGlobals = " local _G,load,loadstring,getfenv,setfenv;";
/// Stands before and behind the guard of a library.
constexpr std::string_view kGuardMark = "--[[quorate's guard]]";

std::string ring_rules(const ring::PlacementSpec& placement) {
  std::string text;
  if (!placement.shards_all_keys()) {
    text = "sharded={";
    for (const std::string& prefix : placement.sharded_prefixes) text += lua_string(prefix) + ",";
    text += "},";
  }
  return text + "tag=" + lua_string(placement.hash_tag) + ",";
}

/// Returns an expression for the guarded `redis`. `keys` is an expression, too.
std::string guarded_redis(const PlacementRules& rules, const ScriptAnalysis& script,
                          std::string_view keys) {
  std::string text = "(function(real,keys,counts,rules)";
  text.append(kPlacementCode).append("end)(redis,").append(keys).append(",{");
  for (const auto& [name, count] : script.key_counts) {
    text.append("[").append(lua_string(name)).append("]=" + std::to_string(count) + ",");
  }
  text.append("},{");
  if (rules.placement != nullptr) text.append(ring_rules(*rules.placement));
  if (!rules.route.empty()) text.append(route_rules(rules.route));
  return text + "})";
}

}  // namespace

std::string placement_guard(const PlacementRules& rules, const ScriptAnalysis& script,
                            bool hides_key) {
  return "local redis=" +
         guarded_redis(rules, script, hides_key ? "{table.remove(KEYS)}" : "KEYS") +
         " local server=redis" + std::string(kHiddenGlobals);
}

bool has_guard_for(const ring::PlacementSpec& placement, std::string_view script) {
  const size_t guard = script.find(kPlacementCode);
  return guard != std::string_view::npos &&
         script.find("},{" + ring_rules(placement), guard) != std::string_view::npos;
}

std::string guarded_library(const ring::PlacementSpec& placement, std::string_view code) {
  std::string plain = unguarded_library(code);
  const ScriptAnalysis analysis = analyze_script(plain);
  if (analysis.uses_only_keys || base::lower(code.substr(0, 5)) != "#!lua") return plain;
  std::string guard(kGuardMark);
  guard.append("local quorate_loading,quorate_guard=redis,function(keys) return ")
      .append(guarded_redis({.placement = &placement}, analysis, "keys"))
      .append(" end ");
  return guarded_script(guard.append(kLibraryCode).append(kHiddenGlobals).append(kGuardMark),
                        plain);
}

std::string unguarded_library(std::string_view code) {
  std::string plain(code);
  const size_t begin = code.find('\n') + 1;
  if (!code.substr(begin).starts_with(kGuardMark)) return plain;
  const size_t end = code.find(kGuardMark, begin + 1);
  if (end != std::string_view::npos) plain.erase(begin, end + kGuardMark.size() - begin);
  return plain;
}

}  // namespace quorate::redis
