// CopyProblems: what a coordinator has to tell the operator about its keys: the copies that fail at
// present, and the keys that were lost last.
//
// Bounds: one failure for each backend and slot, kLostKeys names, and texts are cut. Pure. Written
// by the coordinator; the control thread reads its report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::replicate {

/// Returns the first `limit` bytes of `text` as printable ASCII: other bytes become \xNN.
std::string printable(std::string_view text, size_t limit);

struct CopyReport {
  /// For each backend at which copies fail: one key and the reason, as a printable sentence.
  std::map<cluster::BackendSerial, std::string> failures;
  std::vector<std::string> lost_keys;  ///< printable, the latest last
};

class CopyProblems {
 public:
  static constexpr size_t kLostKeys = 128;
  static constexpr size_t kTextBytes = 200;  ///< of a key, and of a reason

  /// `pass`: the number of the sweep. `key`: empty if the request was about the whole slot.
  /// `why`: empty if the server gave no reason; such a failure never hides one with a reason.
  void note_failure(cluster::BackendSerial backend, uint16_t slot, uint32_t pass,
                    std::string_view key, std::string_view why);
  /// Forgets the failures for which `is_over(slot, pass)` returns true.
  template <class IsOver>
  void forget_failures(IsOver is_over) {
    std::erase_if(failures_,
                  [&](const auto& one) { return is_over(one.first.first, one.second.pass); });
  }
  void forget_slot(uint16_t slot);
  void note_loss(std::string_view key);

  CopyReport report() const;

 private:
  struct Failure {
    uint32_t pass = 0;
    bool has_reason = false;
    std::string text;
  };
  std::map<std::pair<uint16_t, cluster::BackendSerial>, Failure> failures_;  ///< by slot first
  std::vector<std::string> lost_keys_;
};

}  // namespace quorate::replicate
