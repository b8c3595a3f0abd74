// CopyProblems: a coordinator's report for the operator: the copies that are failing, and the most
// recently lost keys.
//
// The report holds one failure per backend and slot and kLostKeys names; long texts are cut. Pure.
// CopyErrorTracker writes the entries, and the control thread reads the report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/problem.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::quorum {

struct CopyReport {
  /// The reason and one key, for each backend where copies fail.
  std::map<cluster::BackendSerial, base::Problem> failures;
  std::vector<std::string> lost_keys;  ///< printable names, oldest first
};

/// Returns the problem for the text of a server's error, which may be empty.
base::Problem problem_of_error(std::string_view error);
/// Adds the key to the problem's client data.
base::Problem with_key(base::Problem problem, std::string_view key);

class CopyProblems {
 public:
  static constexpr size_t kLostKeys = 128;
  static constexpr size_t kTextBytes = 200;  ///< the limit for a key and for a reason

  /// Records a failure in the sweep's pass `pass`. `key` is empty if the request concerned the
  /// whole slot. `why` is empty if the server gave no reason; an earlier reason is then kept.
  void note_failure(cluster::BackendSerial backend, uint16_t slot, uint32_t pass,
                    std::string_view key, base::Problem why);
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
    base::Problem problem;
  };
  std::map<std::pair<uint16_t, cluster::BackendSerial>, Failure> failures_;  ///< by slot first
  std::vector<std::string> lost_keys_;
};

}  // namespace quorate::quorum
