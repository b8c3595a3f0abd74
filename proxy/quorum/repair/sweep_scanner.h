// SweepScanner: the scanning stage of a sweep. Lists the keys of every server, and starts an
// operation for each key at a limited rate (key_checker.h). Purges keys from servers that are no
// longer replicas of their slot.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_set>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class Operations;
class SlotOwnership;
class SweepState;
class SweepSchedule;

class SweepScanner {
 public:
  SweepScanner(const Context& context, Counters& counters, Operations& operations,
               AcceptorRequests& requests, const SlotOwnership& slots, SweepSchedule& schedule,
               SweepState& sweep_state);

  void begin_pass();
  /// Returns true once all scans have ended and all keys are checked. Otherwise starts more work.
  bool advance(bool is_copying);
  /// Records in SweepState which replicas have listed all their keys.
  void record_results();

  /// Returns false if the request has failed.
  bool on_scan_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  void on_purge_answer(const acceptor::Answer* answer);

  /// Records that the replicas agree on this version, so that other servers' scans skip the key.
  void note_checked(std::string_view key, const base::Version& version);
  /// Finishes the operation. Its key is checked again when no large state is being copied.
  void postpone(Operation& operation);
  void on_copy_ended();
  void on_operation_finished(const Operation& operation);
  void carried_out() {
    if (!purged_.empty()) purged_.clear();  // clearing even an empty deque has a cost
  }

 private:
  struct Scan {
    cluster::BackendSerial backend{};
    cluster::Nonce incarnation;
    std::string cursor = "0";
    bool is_asked = false;
    bool is_done = false;
    uint8_t failures = 0;
    base::Instant not_before{};
    bool has_failed() const { return failures >= limits::kScanFailures; }
  };

  void ask_scan(Scan& scan);
  void on_scanned(const Scan& scan, std::string_view key, const acceptor::Meta& meta);
  void purge(const Scan& scan, uint16_t slot, std::string_view key);
  void start_checks(bool is_copying);

  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;

  std::deque<Scan> scans_;
  std::deque<std::string> found_;         // keys to check
  std::deque<std::string> postponed_;     // keys to check whose state may be large
  std::deque<std::string> purged_;        // keys that the output holds views of
  std::unordered_set<uint64_t> checked_;  // hashes of key and version
  uint32_t under_way_ = 0;                // checks and purges
  double budget_ = 0;                     // the number of checks that may start now
  base::Instant budget_at_{};             // the last update of `budget_`
  redis::QuorumCommand exists_;           // a reused buffer
};

}  // namespace quorate::quorum
