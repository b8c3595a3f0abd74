// BusyScriptList: the records of busy scripts (consensus/cluster/busy_scripts.h) that this process
// obeys: those of the cluster, and the *local* ones that its workers have made since.
//
// A local record applies at once, and hides the cluster's record with its id. It stays until the
// cluster has it, so it also works without a leader. The process has one list, behind a lock. A
// worker takes the lock only when version() has changed.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/busy_scripts.h"

namespace quorate::relay {

/// Returns false if the culprit may be one of several users. Then none of them is held to blame:
/// their new scripts run, and their calls are refused only while the server is busy.
bool are_of_one_user(const std::vector<cluster::ScriptPattern>& patterns);
/// Returns the name that everybody may read: a script's own, or the SHA-1 of a function's name.
std::string public_script_name(const std::string& name);
/// Returns the name that the records have for `given`, which may be a public name.
std::string recorded_script_name(const std::vector<cluster::BusyScripts>& records,
                                 std::string_view given);

class BusyScriptList {
 public:
  using Records = std::vector<cluster::BusyScripts>;

  /// Adds or replaces a local record. A record without patterns withdraws an earlier one.
  void note(const cluster::BusyScripts& record);
  void set_agreed(const Records& records);
  /// Drops the local record, unless it has changed.
  void forget_local(const cluster::BusyScripts& record);
  /// Returns false if no local record names the script. Otherwise removes it from these records.
  bool allow_locally(std::string_view pool, std::string_view name);

  Records local() const;
  /// Returns the records that apply.
  Records all() const;
  /// Returns a number that changes with all().
  uint64_t version() const { return version_.load(std::memory_order_acquire); }

 private:
  mutable std::mutex mutex_;
  Records agreed_;
  Records local_;
  std::atomic<uint64_t> version_{0};
};

}  // namespace quorate::relay
