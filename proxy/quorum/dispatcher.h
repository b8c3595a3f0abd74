// Dispatcher: has each answer of a server screened, and hands it to the part that sent the request.
// All parts receive a lost request as an answer that is nullptr.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/requests.h"

namespace quorate::quorum {

class Copier;
class CopyWatch;
class DirectReader;
class Operations;
class OwnerReader;
class ProposalSender;
class Proposer;
class Screener;
class Servers;
class Slots;
class SweepLedger;
class Sweeper;

class Dispatcher {
 public:
  Dispatcher(const Context& context, Counters& counters, Operations& operations, Requests& requests,
             Servers& servers, Slots& slots, SweepLedger& ledger, CopyWatch& copy_watch,
             Screener& screener, DirectReader& direct_reader, Copier& copier,
             ProposalSender& sender, Proposer& proposer, OwnerReader& owner_reader,
             Sweeper& sweeper);

  void on_answer(RequestId id, const acceptor::Answer& answer);
  void on_request_lost(RequestId id, bool certainly_not_sent);

 private:
  void on_no_answer(const AcceptorRequest& request, bool certainly_not_sent);
  void dispatch(const AcceptorRequest& request, const acceptor::Answer* answer,
                bool certainly_not_sent);
  void dispatch_to_operation(const AcceptorRequest& request, const acceptor::Answer* answer,
                             bool certainly_not_sent);
  void on_late_answer(const AcceptorRequest& request, const acceptor::Answer& answer);
  /// Repeats the request that a lagging fence refused, if the fence is now raised.
  void on_lazy_install(Operation& operation, uint8_t place, const acceptor::Answer* answer);
  void note_missed(const AcceptorRequest& request);

  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Requests& requests_;
  Servers& servers_;
  Slots& slots_;
  SweepLedger& ledger_;
  CopyWatch& copy_watch_;
  Screener& screener_;
  DirectReader& direct_reader_;
  Copier& copier_;
  ProposalSender& sender_;
  Proposer& proposer_;
  OwnerReader& owner_reader_;
  Sweeper& sweeper_;
};

}  // namespace quorate::quorum
