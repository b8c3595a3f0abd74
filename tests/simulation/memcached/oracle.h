// Oracle: the guarantees of a memcached shard, checked at the primary and at every replica in sync,
// because such a replica may be promoted at any moment.
//
// An acknowledged write *binds*: no server has an older value of its key, or keeps the value
// longer. It binds as soon as its last delete has arrived. If the proxy could not reach a replica,
// or had an old map, the write binds 2.5 s later, unless a second fault has come meanwhile. At the
// end all writes bind whose proxy has lived on and knew the map. An unchecked copy may break a bond
// for as long as two steps take, and for 3 s if its proxy was disturbed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/memcached/cache_model.h"

namespace quorate::memcached_simulation {

using kit::Violation;

struct Fault {
  static constexpr int kNoProxy = -1;
  static constexpr int kAllProxies = -2;

  base::Instant begin{};
  base::Instant end{};
  int proxy = kNoProxy;        ///< whose requests may be late or lost
  bool is_reportable = false;  ///< that proxy still reaches the primary
  bool hides_map = false;
  int kills = kNoProxy;
};

/// A write that the primary has executed.
struct Bond {
  size_t key = 0;
  uint64_t sequence = 0;  ///< the order of execution
  uint64_t version = 0;   ///< lower versions are old. A value begins with its version.
  base::Instant expires = base::kNever;
  int proxy = 0;
  base::Instant acknowledged{};
  bool is_doubted = false;
};

class Oracle {
 public:
  /// `latency` is the longest way of a message without a fault.
  Oracle(std::vector<std::string> keys, base::Duration latency)
      : keys_(std::move(keys)), latency_(latency), firm_(keys_.size()), touched_(keys_.size()) {}

  void add(const Fault& fault) { faults_.push_back(fault); }
  bool has_seen_faults() const { return !faults_.empty(); }
  void on_touch(size_t key, uint64_t sequence) { touched_[key] = sequence; }
  void on_acknowledged(const Bond& bond) { waiting_.push_back(bond); }
  /// Returns the number of writes that bind from now on although their proxy was disturbed.
  uint64_t advance(base::Instant now);
  /// All faults have ended long ago.
  void bind_the_rest();
  /// Throws a Violation if the server breaks a bond.
  void check(CacheModel& server, const std::string& role, base::Instant now) const;

 private:
  bool is_disturbed(int proxy, base::Instant from, base::Instant to) const;
  bool can_report(const Bond& bond) const;
  void bind(const Bond& bond);

  std::vector<std::string> keys_;
  base::Duration latency_;
  std::vector<Fault> faults_;
  std::vector<Bond> waiting_;
  std::vector<Bond> excused_;
  std::vector<Bond> firm_;         // by key
  std::vector<uint64_t> touched_;  // by key: the sequence of the last touch
};

}  // namespace quorate::memcached_simulation
