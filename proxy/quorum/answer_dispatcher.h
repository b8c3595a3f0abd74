// AnswerDispatcher: has each answer of a server validated, and hands it to the part that sent the
// request. All parts receive a lost request as an answer that is nullptr.
#pragma once

#include <cstdint>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct AnswerDispatcherDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  Servers& servers_;
  SlotOwnership& slots_;
  CopyErrorTracker& copy_errors_;
  ReplyValidator& validator_;
  ByzantineValidator& byzantine_validator_;
  DirectReader& direct_reader_;
  LargeValueCopier& copier_;
  ProposalSender& sender_;
  Proposer& proposer_;
  OwnerReader& owner_reader_;
  SweepState& sweep_state_;
  Sweeper& sweeper_;
  WriteTracker& writes_;
  Tombstones& tombstones_;
};

class AnswerDispatcher : AnswerDispatcherDependencies {
 public:
  explicit AnswerDispatcher(const AnswerDispatcherDependencies& dependencies)
      : AnswerDispatcherDependencies(dependencies) {}

  void on_answer(RequestId id, const acceptor::Answer& answer);
  void on_request_lost(RequestId id, bool certainly_not_sent);

 private:
  void on_answer(const AcceptorRequest& request, const acceptor::Answer& answer, bool is_validated);
  void on_no_answer(const AcceptorRequest& request, bool certainly_not_sent);
  void dispatch(const AcceptorRequest& request, const acceptor::Answer* answer,
                bool certainly_not_sent);
  void dispatch_to_operation(const AcceptorRequest& request, const acceptor::Answer* answer,
                             bool certainly_not_sent);
  /// Repeats the request that a lagging fence refused, if the fence is now raised.
  void on_lazy_install(Operation& operation, uint8_t replica, const acceptor::Answer* answer);
};

}  // namespace quorate::quorum
