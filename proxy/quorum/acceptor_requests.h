// AcceptorRequests: puts requests to acceptors into the output, and remembers the purpose of each
// request until it is answered or lost. AnswerDispatcher hands the answer to the part that asked.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

/// Builds the list of a request about many keys (backends/redis/quorum/acceptor.h).
struct BulkList {
  std::string bytes;
  uint32_t count = 0;

  template <class... Words>
  void add(const Words&... words) {
    (wire::append_bulk(bytes, words), ...);
    count += sizeof...(words);
  }
};

/// The record of a request in flight.
struct AcceptorRequest {
  enum class About : uint8_t {
    kFree,         ///< the record is unused
    kVote,         ///< a read or a proposal of an operation
    kFetch,        ///< reads the proposed state, for replicas that lag
    kLazyInstall,  ///< raises a lagging fence before a vote is requested again
    kInstall,
    kScan,  ///< lists a server's keys, or reads its fences
    kBulk,  ///< compares, reads or copies a batch of keys
    kPurge,
    kWatermark,  ///< the last step of a move
    kCollect,    ///< drops tombstones
    kDrop,       ///< drops one tombstone of a byzantine pool
    kPart,       ///< reads one part of a large state
    kStage,      ///< writes one part of a large state
    kUnawaited,  ///< nothing waits for the answer
  };
  About about = About::kFree;
  uint8_t replica = 0;
  bool is_copy = false;  ///< the request carries a state, or a part of a state
  std::optional<acceptor::ReadForm> read_form{};  ///< set if the request reads a key
  uint16_t slot = 0;
  uint32_t generation = 0;
  uint32_t step = 0;  ///< the operation's step, or the number of the copy or of the bulk request
  OperationRef operation{};
  base::Term term{};
  cluster::BackendSerial backend{};
  cluster::BackendIndex backend_index = cluster::kNobody;  ///< set if the request is about one key
  base::Instant sent_at{};                                 ///< likewise
  WriteId write = 0;     ///< set if the request carries a proposed version
  uint64_t counter = 0;  ///< of that version
};
using About = AcceptorRequest::About;

/// Returns true if the server has applied the request, now or earlier. `answer` may be nullptr.
inline bool is_applied(const acceptor::Answer* answer) {
  return answer != nullptr && (answer->kind == acceptor::AnswerKind::kOk ||
                               answer->kind == acceptor::AnswerKind::kDuplicate);
}

class AcceptorRequests {
 public:
  AcceptorRequests(const Context& context, Output& output, WriteTracker& writes)
      : context_(context), output_(output), writes_(writes) {}

  template <class What>
  void send(const AcceptorRequest& request, cluster::BackendSerial backend,
            const acceptor::Target& target, What&& what) {
    output_.asked.push_back(
        {add(request), backend, {target, std::forward<What>(what)}, request.about == About::kVote});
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
    using Kind = std::decay_t<What>;
    constexpr bool kIsFull = std::is_same_v<Kind, acceptor::Full>;
    constexpr bool kIsWrite =
        kIsFull || std::is_same_v<Kind, acceptor::Delta> || std::is_same_v<Kind, acceptor::Adopt>;
    const bool is_copy =
        kIsFull || about == About::kFetch || about == About::kPart || about == About::kStage;
    if constexpr (kIsWrite) writes_.on_sent(operation.write);
    std::optional<acceptor::ReadForm> read_form;
    if constexpr (std::is_same_v<Kind, acceptor::Read>) read_form = what.form;
    send({.about = about,
          .replica = replica,
          .is_copy = is_copy,
          .read_form = read_form,
          .slot = key.slot,
          .step = step,
          .operation = operation.ref(),
          .backend = to.serial,
          .backend_index = to.index,
          .sent_at = context_.now(),
          .write = kIsWrite ? operation.write : 0,
          .counter = operation.proposal.version.counter},
         to.serial, {context_.options().pool, key.slot, to.incarnation, key.name},
         std::forward<What>(what));
  }

  /// Returns a view of the list that stays valid until carried_out().
  acceptor::Bulks keep(BulkList list) {
    return {lists_.emplace_back(std::move(list.bytes)), list.count};
  }
  void carried_out() {
    if (!lists_.empty()) lists_.clear();  // clearing even an empty deque has a cost
  }

  /// Returns false if `id` is not in flight. Otherwise moves its record into `request`.
  bool take(RequestId id, AcceptorRequest& request);

 private:
  RequestId add(const AcceptorRequest& request);

  const Context& context_;
  Output& output_;
  WriteTracker& writes_;

  std::deque<std::string> lists_;
  std::vector<AcceptorRequest> records_;
  std::vector<uint32_t> free_;
};

}  // namespace quorate::quorum
