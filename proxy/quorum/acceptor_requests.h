// AcceptorRequests: puts requests to acceptors into the output, and remembers the purpose of each
// request until it is answered or lost. AnswerDispatcher hands the answer to the part that asked.
#pragma once

#include <cstdint>
#include <type_traits>
#include <utility>
#include <vector>

#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

/// The record of a request in flight.
struct AcceptorRequest {
  enum class About : uint8_t {
    kFree,         ///< the record is unused
    kVote,         ///< a read or a proposal of an operation
    kFetch,        ///< reads the proposed state, for replicas that lag
    kLazyInstall,  ///< raises a lagging fence before a vote is requested again
    kInstall,
    kScan,
    kWatermark,
    kDropTombstone,
    kPurge,
    kPart,       ///< reads one part of a large state
    kStage,      ///< writes one part of a large state
    kUnawaited,  ///< nothing waits for the answer
  };
  About about = About::kFree;
  uint8_t replica = 0;
  bool is_proposal = false;          ///< even a late answer shows whether the replica lags
  bool is_copy = false;              ///< the request carries a state, or a part of a state
  bool is_before_watermark = false;  ///< an install that the following kWatermark depends on
  uint16_t slot = 0;
  uint32_t generation = 0;
  uint32_t step = 0;  ///< the operation's step, or the number of the copy or of the sweep's pass
  OperationRef operation{};
  base::Term term{};
  cluster::BackendSerial backend{};
};
using About = AcceptorRequest::About;

/// Returns true if the server has applied the request, now or earlier. `answer` may be nullptr.
inline bool is_applied(const acceptor::Answer* answer) {
  return answer != nullptr && (answer->kind == acceptor::AnswerKind::kOk ||
                               answer->kind == acceptor::AnswerKind::kDuplicate);
}

class AcceptorRequests {
 public:
  AcceptorRequests(const Context& context, Output& output);

  template <class What>
  void send(const AcceptorRequest& request, cluster::BackendSerial backend,
            const acceptor::Target& target, What&& what) {
    output_.asked.push_back({add(request), backend, {target, std::forward<What>(what)}});
  }

  /// Sends a request about the operation's key to one replica, and marks its vote as outstanding.
  template <class What>
  void ask_vote(Operation& operation, uint8_t replica, What&& what, About about = About::kVote) {
    ask(operation, replica, std::forward<What>(what), about, operation.step);
    operation.votes[replica].kind = Vote::Kind::kAsked;
    operation.votes[replica].is_outstanding = true;
  }

  /// Sends a request about the operation's key to one replica, and leaves its vote unchanged.
  template <class What>
  void ask(const Operation& operation, uint8_t replica, What&& what, About about, uint32_t step) {
    const ReplicaSet::Replica& to = operation.set.replicas[replica];
    const Key& key = *operation.key;
    const bool is_copy = about == About::kFetch || about == About::kPart ||
                         about == About::kStage ||
                         std::is_same_v<std::decay_t<What>, acceptor::Full>;
    send({.about = about,
          .replica = replica,
          .is_proposal = operation.is<Proposing>(),
          .is_copy = is_copy,
          .slot = key.slot,
          .step = step,
          .operation = operation.ref(),
          .backend = to.serial},
         to.serial, {context_.options().pool, key.slot, to.incarnation, key.name},
         std::forward<What>(what));
  }

  /// Returns false if `id` is not in flight. Otherwise moves its record into `request`.
  bool take(RequestId id, AcceptorRequest& request);

 private:
  RequestId add(const AcceptorRequest& request);

  const Context& context_;
  Output& output_;

  std::vector<AcceptorRequest> records_;
  std::vector<uint32_t> free_;
};

}  // namespace quorate::quorum
