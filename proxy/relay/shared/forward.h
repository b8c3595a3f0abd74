// Forward: a command of a quorum pool that is sent to the worker that owns its slot, or the
// reply to such a command. The owner may be in this process or in another.
//
//   worker ─► outbox ─► (other worker of the process: its mailbox, once a turn)
//                   └─► control thread ─► peer connection ─► control thread ─► worker
//
// A little-endian header of fixed size names the sender and the destination. The coordinator
// (proxy/quorum) defines the payload.
//
// The workers cut a large forward into pieces and join them again. The control thread, which must
// stay responsive for Raft, moves the pieces and copies only a few at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/reservation.h"
#include "consensus/base/version.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/quorum/output.h"

namespace quorate::relay {

struct ForwardHeader {
  cluster::SessionId from{};  ///< the requesting process
  uint32_t worker = 0;        ///< the requesting worker in that process
  cluster::SessionId to{};
  cluster::PoolSerial pool{};
  uint16_t slot = 0;
  uint64_t id = 0;  ///< chosen by the requester
  base::Term seen;  ///< the slot's fence, as the requester knows it

  bool operator==(const ForwardHeader&) const = default;
};
inline constexpr size_t kForwardHeaderBytes = 4 + 4 + 4 + 4 + 2 + 8 + 8 + 4;

struct Forward {
  ForwardHeader header;
  std::string bytes;                ///< the command or its outcome
  std::vector<std::string> more{};  ///< the remaining pieces, after cut()
  uint64_t reply_to = 0;  ///< the connection on which a forward from another process arrived
  /// A large reply: the room for the copies that its worker will make.
  std::shared_ptr<const base::Reservation> room{};
  // For the settlement, from cluster version 3 on. They are encoded only if they are set.
  quorum::WriteIdentity identity{};  ///< of a command
  quorum::OwnerVersion owner{};      ///< of a reply
  bool is_reply = false;
  bool is_local = false;       ///< addressed to a worker of this process
  bool is_restricted = false;  ///< the sender has only observer_secret
};

/// A list of forwards goes to another thread. It begins with this capacity, so that it seldom
/// grows.
inline constexpr size_t kUsualForwards = 6;

/// The workers of a process that own the slots of a pool. They never change while it runs.
///
/// Each of them sends its own batches, and a batch costs a server as much as five writes. So they
/// are few: a quarter of the workers, but at least two. Pools take the workers in turn.
class OwnerWorkers {
 public:
  OwnerWorkers(cluster::PoolSerial pool, uint32_t workers);

  uint32_t count() const { return count_; }
  /// Returns the worker's place among the owners, or at least count() if it is none of them.
  uint32_t rank_of(uint32_t worker) const { return (worker + workers_ - first_) % workers_; }
  /// Returns the worker whose rank is slot % count().
  uint32_t worker_of(uint16_t slot) const { return (first_ + slot % count_) % workers_; }

 private:
  uint32_t workers_;
  uint32_t count_;
  uint32_t first_;
};

/// Cuts the payload into pieces of `piece` bytes: the first stays in `bytes`, the rest go to
/// `more`.
void cut(Forward& forward, size_t piece);
/// Moves all pieces back into `bytes`.
void join(Forward& forward);

/// Appends the header, `identity`, `owner` and `bytes`, but not `more`, to `out`.
void encode(const Forward& forward, std::string& out);
/// Returns a forward with the fields of encode(), or nullopt if they are invalid.
std::optional<Forward> decode_forward(std::string_view bytes);

}  // namespace quorate::relay
