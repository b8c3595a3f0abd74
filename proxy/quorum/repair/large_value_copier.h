// LargeValueCopier: copies a large value to lagging replicas in parts, so that no server blocks for
// long (acceptor.h: Part, Stage, Adopt). The operation sees the copy as one long request.
//
//   source ─ Part ─► elements ─ Stage ─► replicas ─► the next part …  and at last Adopt ─► votes
//
// A stream, and a collection whose elements do not fit into a reply, travel as pieces of their dump
// (Piece). Making and restoring that dump does block the servers.
//
// A worker runs one copy at a time: this limits the load on the servers, and a slot has only one
// staging key. The operation holds its key meanwhile, because all parts must have the same version.
// So only sweeps copy a state that is already chosen, and they release the key while they wait. A
// running copy also yields to clients, but only a few times, or a busy key would never be repaired.
//
// A replica adopts the parts under any version of the same state. Other writes in the slot, which
// raise the lowest version that a blank key accepts, therefore do not invalidate the copy.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct LargeValueCopierDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  SlotOwnership& slots_;
  CheckQueue& checks_;
  Proposer& proposer_;
};

class LargeValueCopier : LargeValueCopierDependencies {
 public:
  explicit LargeValueCopier(const LargeValueCopierDependencies& dependencies)
      : LargeValueCopierDependencies(dependencies) {}

  /// Queues a copy of the proposed state to this replica, or lets it adopt the parts that it has.
  void send(Operation& operation, uint8_t replica);
  /// Begins the next queued copy unless a copy is running. Called after every event.
  void begin_next();
  bool has_waiting() const { return !waiting_.empty(); }
  bool is_copying() const { return copy_.number != 0; }

  void on_part_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  void on_stage_answer(const AcceptorRequest& request, const acceptor::Answer* answer);

 private:
  struct Copy {
    OperationRef operation;
    uint64_t number = 0;  // identifies the copy on the servers; 0 if no copy is running
    base::Version version;
    uint8_t source = 0;
    uint16_t slot = 0;
    ReplicaSet set;
    ReplicaMask receivers = 0;  // the receiving replicas
    ReplicaMask awaited = 0;    // the receivers that have not acknowledged the current part
    std::string cursor;         // the start of the next part
    std::string elements;       // the current part
    uint32_t element_count = 0;
    uint64_t offset = 0;  // the elements in earlier parts; of a string, the bytes
    bool is_dump = false;

    uint32_t step() const { return static_cast<uint32_t>(number); }
  };

  /// Returns the copy's operation, or nullptr if the copy must stop. Releases the operation if its
  /// term has ended or a client waits for its key.
  Operation* check_operation();
  void ask_part(Operation& operation);
  void ask_adopt(Operation& operation, uint8_t replica);
  /// Reports that these replicas have certainly not accepted the state: staged parts do not count.
  void fail_receivers(Operation& operation, ReplicaMask receivers, const acceptor::Answer* answer);
  void abandon_copy();
  /// Deletes the staged parts by starting an empty copy with a higher number.
  void drop_staged(ReplicaMask receivers);
  void end_copy();

  Copy copy_;
  std::deque<OperationRef> waiting_;
  uint32_t copies_given_up_ = 0;  // since the last complete copy
};

}  // namespace quorate::quorum
