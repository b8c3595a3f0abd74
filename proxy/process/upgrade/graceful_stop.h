// GracefulStop: a member gives up all that the cluster would miss, while it still serves its
// clients.
//
//   kLeadership     another voter becomes the leader, so that the cluster needs no election timeout
//   kTransactions   the running transactions end, and no new one begins
//   kSlots          the running writes end; new commands wait for the next owner
//   kSession        the session ends, and with this one change the others own all slots
//   kPeers          the other members and this member's observers learn of it, and stop forwarding
//   kLinger         the observers of other members do the same
//
// Each step has a time limit. A member without a leader stops at once, because no change can be
// agreed. The others then take the slots as after a crash.
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/base/time.h"
#include "proxy/process/upgrade/handover_parts.h"
#include "proxy/process/upgrade/worker_quiescence.h"

namespace quorate::process {

class GracefulStop {
 public:
  explicit GracefulStop(HandoverParts& parts) : parts_(parts) {}

  /// The only owner of a cluster keeps its slots to the end, unless it `has_successor`.
  void begin(bool has_successor, base::Instant now);
  bool is_under_way() const { return stage_ != Stage::kDone; }
  void step(base::Instant now);

 private:
  enum class Stage : uint8_t {
    kLeadership,
    kTransactions,
    kSlots,
    kSession,
    kPeers,
    kLinger,
    kDone
  };

  void enter(Stage stage, base::Instant now);
  bool has_ended_stage();
  bool gives_up_slots() const;
  void request(group::Request request);
  void finish(base::Instant now);

  HandoverParts& parts_;
  Stage stage_ = Stage::kDone;
  bool has_successor_ = false;
  bool gave_leadership_ = false;
  bool gave_slots_ = false;
  uint32_t open_requests_ = 0;
  base::Instant began_{};
  base::Instant deadline_{};
  raft::Index left_at_ = 0;  ///< the index of a map without this member's session
  std::optional<WorkerQuiescence> quiescence_;
};

}  // namespace quorate::process
