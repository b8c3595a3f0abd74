// GracefulRebalance: an owner gives slots to other voters after Pool::distant_voters has changed.
// A distant voter also gives back the slots that it has taken over in an emergency.
//
//   kTransactions   the running transactions end, and no new one begins
//   kSlots          the running writes end; new commands wait
//   kChange         HandOverSlots gives the slots to their first candidates
//
// So no write meets the fence of its slot's next owner. Each step has a time limit.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/process/upgrade/handover_parts.h"
#include "proxy/process/upgrade/worker_quiescence.h"

namespace quorate::process {

class GracefulRebalance {
 public:
  explicit GracefulRebalance(HandoverParts& parts) : parts_(parts) {}

  /// Returns true if this member has slots to hand over, now or after a pause.
  bool is_wanted() const { return is_wanted_; }
  bool is_under_way() const { return stage_ != Stage::kDone; }
  /// Must be called before GracefulStart::on_map(), which also sets the workers' drain stage.
  void on_map();
  /// REQUIRES: no GracefulStart or GracefulStop is under way.
  void begin_if_due(base::Instant now);
  void step(base::Instant now);

 private:
  enum class Stage : uint8_t { kTransactions, kSlots, kChange, kDone };

  void enter(Stage stage, base::Instant now);
  /// Lets the workers serve again, if a rebalance is under way.
  void end();

  HandoverParts& parts_;
  Stage stage_ = Stage::kDone;
  cluster::SessionId session_{};
  std::map<cluster::PoolSerial, std::vector<cluster::MemberId>> distant_voters_;
  bool have_voters_changed_ = false;  ///< until the slots have followed
  bool is_wanted_ = false;
  base::Duration pause_{};
  base::Instant not_before_{};
  base::Instant deadline_{};
  std::optional<WorkerQuiescence> quiescence_;
};

}  // namespace quorate::process
