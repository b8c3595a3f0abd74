// Memory: one worker's side of the process' budget (memory_budget.h).
//
// Measuring is a system call, so a worker measures only when it has used up its *allowance*. The io
// layer subtracts every allocation of the worker's thread from the allowance. A warm relay
// allocates nothing, and so never measures. While the allowance is used up, no command starts, and
// no command takes a further step.
//
//   allowance used up --> io: write, measure --> Shedding --> io: close, measure --> renew()
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "consensus/base/reservation.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Memory {
 public:
  Memory(ProcessFacts& facts, Turn& turn, Clients& clients)
      : facts_(facts), budget_(facts.memory), turn_(turn), clients_(clients) {}

  /// Returns the bytes that the worker may allocate before it must measure again.
  int64_t& allowance() { return allowance_; }
  bool must_measure() const { return allowance_ <= 0; }
  void measure_soon() { allowance_ = 0; }
  /// Makes the session's next command, or the next step of its command, wait for renew().
  void hold(Session& session);
  /// Grants a new allowance after a measurement, and resumes the sessions that waited for it.
  void renew();
  /// Requests a measurement at `time`, even if the worker allocates nothing until then.
  void measure_at(base::Instant time);
  void on_time();

  bool is_tight() const { return budget_.is_tight(); }
  /// Returns the bytes that may be allocated at once without filling the budget.
  size_t room() const;
  /// Returns true if `bytes` may be allocated at once. The size of one read always fits, so that a
  /// small command is never refused.
  bool fits(size_t bytes) const { return bytes <= limits::kReadBytes || bytes <= room(); }
  /// Returns false, and changes nothing, if the budget has no room. Sets the reservation to
  /// `bytes`. A modest reservation always succeeds, because shedding makes room for it.
  [[nodiscard]] bool reserve(base::Reservation& reservation, size_t bytes);
  /// Returns this worker's part of max_memory / `divisor`: the bound of a queue or a cache that
  /// belongs to no client.
  size_t share(size_t divisor) const { return budget_.limit / divisor / facts_.workers; }

 private:
  const ProcessFacts& facts_;
  MemoryBudget& budget_;
  Turn& turn_;
  Clients& clients_;
  int64_t allowance_ = 0;
  std::vector<base::SlabId> waiters_;
  base::Instant next_measurement_ = base::kNever;
};

}  // namespace quorate::relay
