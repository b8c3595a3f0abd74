// Forwarder: carries the commands of quorum pools between members, and their replies. PeerOutbox
// has the contract of each method. This base class reaches nobody, like a proxy that is alone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/raft/ids.h"

namespace quorate::member {

/// The remaining bytes of a long forward or of a long reply.
using Pieces = std::vector<std::string>;

/// The result of sending a forward.
enum class Delivery : uint8_t {
  kOnItsWay,
  kNobody,  ///< there is no connection
  kNotYet,  ///< the member is alive, and its connection is about to open
  kNoRoom,  ///< the connection's queue is full, or the forward is too long
};

class Forwarder {
 public:
  virtual ~Forwarder() = default;

  virtual Delivery forward_to_member(raft::MemberId, std::string_view, Pieces) {
    return Delivery::kNobody;
  }
  virtual bool reply_forward(uint64_t /*reply_to*/, std::string_view, Pieces) { return false; }
  virtual bool takes_replies(uint64_t /*reply_to*/) const { return true; }
  /// Returns true if the sender has only observer_secret, or if its connection is gone.
  virtual bool is_restricted(uint64_t /*reply_to*/) const { return false; }
  /// Returns why a restricted sender may not use the pool, or nullptr.
  virtual const char* refusal_for_forward(uint64_t /*reply_to*/, const std::string& /*pool*/) {
    return nullptr;
  }
  /// Writes the queued messages.
  virtual void flush_forwards() {}
};

}  // namespace quorate::member
