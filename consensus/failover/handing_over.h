// HandingOver: moves the lead from a draining primary to a follower that counts, without a loss.
//
//   SetShard names the heir ─► Invite at the heir ─► FAILOVER TO ─► SET view ─► SetShard: it leads
//
// Workers hold commands while the map names an heir. An attempt that fails takes the name out
// again, and the next one waits.
#pragma once

#include <string>

#include "consensus/failover/desk.h"

namespace quorate::failover {

class HandingOver {
 public:
  /// Names an heir if the primary drains and a follower can take over.
  void consider(Desk& desk);
  /// REQUIRES: the shard has an heir.
  void step(Desk& desk);

  /// Returns why the primary has not handed the lead over, or an empty string.
  const std::string& obstacle() const { return obstacle_; }

 private:
  struct Attempt {
    cluster::BackendSerial heir{};
    base::Instant began_at{};
    cluster::Nonce password;
    Moment invited = 0;
    Moment handed = 0;
  };

  void give_orders(Desk& desk, const Sighting& primary, const Sighting& heir);
  void fail(Desk& desk, const std::string& why);

  Attempt attempt_;
  uint32_t failures_ = 0;
  base::Instant next_attempt_{};
  std::string obstacle_;
};

}  // namespace quorate::failover
