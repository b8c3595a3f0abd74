// FaultModel: what a coordinator may believe of a server. A server of a quorum pool may stop, lag
// or lose its data. In a byzantine pool, one replica of each slot may also answer anything. Both
// modes run the same protocol, and ask these questions where they differ.
// docs/internals/byzantine.md gives the reasons.
#pragma once

#include <optional>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/byzantine/state_mac.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

class FaultModel {
 public:
  /// A pool with a key is byzantine.
  explicit FaultModel(const std::optional<codec::Key>& mac_key) {
    if (mac_key) mac_.emplace(mac_key->bytes);
  }

  /// Returns nullptr if states have no MAC.
  const StateMac* mac() const { return mac_ ? &*mac_ : nullptr; }
  /// Returns true if servers may compute replies and new states, and give states to other servers.
  /// Otherwise the owner reads the whole state from every replica, and proposes only whole states.
  bool trusts_values() const { return !mac_; }
  /// Returns true if a server that has refused a write certainly does not have it.
  bool trusts_refusals() const { return !mac_ || mutated(Mutation::kBelieveRefusals); }
  /// Returns true if servers keep the GC watermarks. Otherwise the group does (slot_rewriter.h).
  bool trusts_watermarks() const { return !mac_ || mutated(Mutation::kDropTombstonesEarly); }
  /// Returns true if a list of names ends in time, has about the length that was asked for, and
  /// names only keys that a client can have made.
  bool trusts_lists() const { return !mac_; }
  /// Returns true if a repair is repeated until it succeeds. Otherwise a replica that lags or
  /// differs gets one repair in each sweep, and a silent one delays no operation.
  bool waits_for_every_replica() const { return !mac_; }

  bool serves(const redis::QuorumCommand& command) const {
    if (trusts_values()) return true;
    if (!command.is_commit_group()) return is_about_string(command);
    redis::QuorumCommand member;
    for (uint32_t i = 0; i < command.member_count(); ++i) {
      command.get_member(i, member);
      if (!is_about_string(member)) return false;
    }
    return true;
  }

 private:
  static bool is_about_string(const redis::QuorumCommand& command) {
    return command.kind() == redis::QuorumCommand::Kind::kCommand && !command.is_coordinated() &&
           redis::is_string_command(command.id()) &&
           command.size() <= limits::kLargestByzantineCommand;
  }

  std::optional<StateMac> mac_;
};

}  // namespace quorate::quorum
