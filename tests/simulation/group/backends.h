// Simulated backends that die, hang, reply slowly, flap, get replaced, or are unreachable for some
// voters. The class also records each voter's probe results, against which the oracle checks every
// ejection and readmission.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "consensus/group/output.h"
#include "tests/simulation/group/process.h"

namespace quorate::group_simulation {

using cluster::BackendSerial;

/// The probe results that one voter has received for one backend.
struct Seen {
  uint32_t failures = 0;  ///< consecutive results that may count as failures
  uint32_t answers = 0;   ///< consecutive results that may count as replies
  Instant failing_at{};   ///< global time of the last outcome with enough failures in a row
  Instant answering_at{};
};

class Backends {
 public:
  using Answer = std::function<void(const group::ProbeResult&)>;

  Backends(World& world, const cluster::DetectionSpec& spec) : world_(world), spec_(spec) {}

  // ---- Faults, by address.

  void kill(const std::string& address) { state(address).killed = true; }
  void hang(const std::string& address) { state(address).hangs = true; }
  void slow(const std::string& address, Duration latency) { state(address).latency = latency; }
  void restart(const std::string& address);
  /// Delays the next reply, and only that reply, by `latency`.
  void slow_once(const std::string& address, Duration latency) {
    state(address).slow_once = latency;
  }
  void cut(MemberId voter, const std::string& address) { cuts_.insert({voter, address}); }
  void repair(MemberId voter, const std::string& address) { cuts_.erase({voter, address}); }
  void heal();
  bool well(const std::string& address) { return state(address).well(); }
  bool answers(const std::string& address) {
    return !state(address).killed && !state(address).hangs;
  }

  // ---- Probes.

  /// `order.deadline` is in the local time of `voter_process`.
  void probe(MemberId voter, Process& voter_process, const std::string& address,
             const group::ProbeOrder& order, Answer answer);
  /// Resets the counts of a voter whose process has ended.
  void forget(MemberId voter);
  /// Returns the results that the voter can have received so far.
  Seen seen(MemberId voter, BackendSerial backend);

 private:
  struct State {
    bool killed = false;
    bool hangs = false;
    Duration latency = us(200);
    Duration slow_once{};
    uint64_t life = 1;
    bool well() const { return !killed && !hangs && latency < ms(5); }
  };
  struct Track {
    Seen seen;
    uint64_t probe = 0;  ///< the running probe
    Instant deadline{};  ///< approximate, in global time
  };

  State& state(const std::string& address) { return states_[address]; }
  void expire_probe(Track& track);
  void count(Seen& seen, bool may_fail, bool may_answer);

  World& world_;
  cluster::DetectionSpec spec_;
  std::map<std::string, State> states_;
  std::set<std::pair<MemberId, std::string>> cuts_;
  std::map<std::pair<MemberId, BackendSerial>, Track> tracks_;
};

}  // namespace quorate::group_simulation
