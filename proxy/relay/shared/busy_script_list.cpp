#include "proxy/relay/shared/busy_script_list.h"

#include <algorithm>

namespace quorate::relay {

using cluster::BusyScripts;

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
  cluster::allow_script(local_, pool, name);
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
