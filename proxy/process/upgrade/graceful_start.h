// GracefulStart: a new session gets slots from the other members, which may still be writing there.
// So the workers learn their session only when those writes have ended.
//
//   new session ─► kSlots          the other members finish their writes
//               ─► kTransactions   the workers take their slots, and the former transaction
//                                  coordinator finishes its transactions
//               ─► kDone           the workers may coordinate transactions
#pragma once

#include <cstdint>
#include <set>

#include "consensus/base/time.h"
#include "proxy/process/upgrade/handover_parts.h"

namespace quorate::process {

class GracefulStart {
 public:
  explicit GracefulStart(HandoverParts& parts) : parts_(parts) {}

  /// Returns the session that the workers may use, or 0.
  cluster::SessionId session() const;
  bool is_under_way() const { return stage_ != Stage::kDone; }
  /// Begins the start if this member has a new session.
  void on_map(base::Instant now);
  void step(base::Instant now);

 private:
  enum class Stage : uint8_t { kSlots, kTransactions, kDone };

  HandoverParts& parts_;
  Stage stage_ = Stage::kDone;
  cluster::SessionId session_{};
  std::set<raft::MemberId> asked_;
  base::Instant deadline_{};
};

}  // namespace quorate::process
