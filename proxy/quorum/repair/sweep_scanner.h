// SweepScanner: lists the keys of every server for a sweep, and hands each key once to BulkChecker,
// or to CheckQueue if its values must be read. Purges keys from servers that are no longer replicas
// of their slot.
//
// A server's list counts for a slot only if the server has the owner's term both before and after
// it. Before: an earlier owner cannot add a key behind the scan. After: no later owner has purged
// the slot from that server.
//
//   kFencing ─► kListing ─► kListed ── all keys are checked ──► kConfirming ─► kDone
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/flat_map.h"
#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct SweepScannerDependencies {
  const Context& context_;
  Counters& counters_;
  AcceptorRequests& requests_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  BulkChecker& bulk_;
  CheckQueue& checks_;
};

class SweepScanner : SweepScannerDependencies {
 public:
  explicit SweepScanner(const SweepScannerDependencies& dependencies);

  void begin_pass();
  /// Returns true once all scans have ended and all keys are checked. Otherwise starts more work.
  bool advance(bool is_copying);
  /// Records in SweepState which replicas have listed all their keys.
  void record_results();
  /// Returns the estimated share of the slot's keys that this pass has found, from 0 to 1. The
  /// listing waits for the checks, so nearly all of these keys are copied.
  double share_found(uint16_t slot) const;

  void on_scan_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  void on_purge_answer(const AcceptorRequest& request, const acceptor::Answer* answer);

 private:
  enum class Stage : uint8_t { kFencing, kListing, kListed, kConfirming, kDone };
  struct Scan {
    cluster::BackendSerial backend{};
    cluster::Nonce incarnation;
    Stage stage = Stage::kFencing;
    bool is_asked = false;
    base::Instant asked_at{};
    uint32_t asked_names = 0;
    uint32_t list_factor = 1;  ///< see limits::kListTime
    base::Instant not_before{};
    std::vector<uint16_t> slots{};  ///< the slots of the pass that the server is a replica of
    size_t installed = 0;           ///< so many of `slots` have had their install, if needed
    std::string cursor = "0";
    std::vector<bool> purged{};  ///< by slot: the fence has been raised for a purge
    uint32_t purging = 0;        ///< the keys of the purge that is in flight
  };

  Scan& scan_of(cluster::BackendSerial backend);
  /// Returns true if a server that has not failed is in an earlier stage.
  bool is_any_before(Stage stage) const;
  /// Leaves out the last server if its list takes far longer than the others. It may never end.
  void leave_out_straggler();
  void ask(Scan& scan);
  void on_fences(Scan& scan, std::string_view fences);
  void on_names(Scan& scan, const acceptor::Answer& answer);
  void add_to_purge(Scan& scan, uint16_t slot, std::string_view key, BulkList& keys);

  std::vector<Scan> scans_;
  base::Instant began_{};
  base::Instant last_list_until_ = base::kNever;
  struct Found {};
  base::FlatMap<Found> found_;  // the hashes of the keys that BulkChecker has received
  base::Random random_;
  uint64_t seed_ = 0;  // of these hashes
};

}  // namespace quorate::quorum
