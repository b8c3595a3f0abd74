#include "consensus/cluster/busy_scripts.h"

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {

BusyScripts without_users(BusyScripts record) {
  for (ScriptPattern& pattern : record.patterns) pattern.user.clear();
  record.is_running = false;
  return record;
}

void put(std::vector<BusyScripts>& records, const BusyScripts& record) {
  std::erase_if(records, [&](const BusyScripts& one) { return one.id == record.id; });
  if (records.size() >= kMaxBusyScripts) {
    // A wait ends by itself, so it gives way before a refusal.
    const auto wait = std::ranges::find(records, false, &BusyScripts::refuses);
    records.erase(wait != records.end() ? wait : records.begin());
  }
  records.push_back(record);
}

void allow_script(std::vector<BusyScripts>& records, std::string_view pool, std::string_view name) {
  for (auto record = records.begin(); record != records.end();) {
    const auto is_named = [name](const ScriptPattern& one) { return one.name == name; };
    const bool is_changed = record->pool == pool && std::erase_if(record->patterns, is_named) != 0;
    record = is_changed && record->patterns.empty() ? records.erase(record) : record + 1;
  }
}

namespace steps {

Verdict check(const ClusterMap&, const NoteBusyScripts& change) {
  const BusyScripts& record = change.record;
  const auto is_long = [](const ScriptPattern& one) {
    return std::max(one.name.size(), one.user.size()) > kMaxNameBytes;
  };
  if (record.pool.size() > kMaxNameBytes || record.backend.size() > kMaxTextBytes ||
      record.patterns.size() > kMaxScriptPatterns ||
      std::ranges::any_of(record.patterns, is_long)) {
    return refuse(RefusalKind::kInvalid, "the record of busy scripts is too long");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteBusyScripts& change) {
  const BusyScripts& record = change.record;
  if (record.patterns.empty()) {
    std::erase_if(map.busy_scripts, [&](const BusyScripts& one) { return one.id == record.id; });
  } else {
    put(map.busy_scripts, record);
  }
  return {};
}

Verdict check(const ClusterMap& map, const AllowScript& change) {
  const auto names_it = [&](const BusyScripts& one) { return one.names(change.pool, change.name); };
  if (std::ranges::none_of(map.busy_scripts, names_it)) return no_such("refused script");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AllowScript& change) {
  allow_script(map.busy_scripts, change.pool, change.name);
  return {};
}

}  // namespace steps

}  // namespace quorate::cluster
