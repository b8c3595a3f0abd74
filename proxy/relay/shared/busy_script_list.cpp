#include "proxy/relay/shared/busy_script_list.h"

#include <algorithm>

#include "consensus/base/text.h"
#include "proxy/relay/shared/script_cache.h"

namespace quorate::relay {

using cluster::BusyScripts;

bool are_of_one_user(const std::vector<cluster::ScriptPattern>& patterns) {
  return std::ranges::all_of(patterns,
                             [&](const auto& one) { return one.user == patterns.front().user; });
}

std::string public_script_name(const std::string& name) {
  const bool is_sha1 = name.size() == kScriptNameSize &&
                       name.find_first_not_of("0123456789abcdef") == std::string::npos;
  return is_sha1 ? name : script_name(name);
}

std::string recorded_script_name(const std::vector<BusyScripts>& records, std::string_view given) {
  std::string name = base::lower(given);
  for (const BusyScripts& record : records) {
    for (const cluster::ScriptPattern& pattern : record.patterns) {
      if (public_script_name(pattern.name) == name) return pattern.name;
    }
  }
  return name;
}

void BusyScriptList::note(const BusyScripts& record) {
  const std::lock_guard lock(mutex_);
  cluster::put(local_, record);
  ++version_;
}

void BusyScriptList::set_agreed(const Records& records) {
  const std::lock_guard lock(mutex_);
  if (agreed_ == records) return;
  agreed_ = records;
  ++version_;
}

void BusyScriptList::forget_local(const BusyScripts& record) {
  const std::lock_guard lock(mutex_);
  std::erase(local_, record);
  ++version_;
}

bool BusyScriptList::allow_locally(std::string_view pool, std::string_view name) {
  const std::lock_guard lock(mutex_);
  if (std::ranges::none_of(local_, [&](const BusyScripts& one) { return one.names(pool, name); })) {
    return false;
  }
  const Records before = local_;
  cluster::allow_script(local_, pool, name);
  // The cluster may be about to get a record that is gone here, so it must get a withdrawal, too.
  for (const BusyScripts& record : before) {
    if (!std::ranges::contains(local_, record.id, &BusyScripts::id))
      local_.push_back({record.id, record.pool, record.backend, 0, {}});
  }
  ++version_;
  return true;
}

BusyScriptList::Records BusyScriptList::local() const {
  const std::lock_guard lock(mutex_);
  return local_;
}

BusyScriptList::Records BusyScriptList::all() const {
  const std::lock_guard lock(mutex_);
  Records records = agreed_;
  for (const BusyScripts& record : local_) {
    std::erase_if(records, [&](const BusyScripts& one) { return one.id == record.id; });
    if (!record.patterns.empty()) records.push_back(record);
  }
  return records;
}

}  // namespace quorate::relay
