// ByzantineValidator: takes the place of ReplyValidator in a byzantine pool. It replaces each part
// of an answer that one server could use against the others.
//
//   a state           needs its MAC, if the value was read too
//   a higher term     needs a second server (unconfirmed_terms.h)
//   a GC watermark    is replaced by the group's
//   locks, marks      are dropped, because the pool has no transactions
//   other answers     that do not fit the request are refusals
//
// The first forged state of a read counts as blank, which the server could have answered as well.
// So that server is repaired even while another one is down. Further forged states are refusals.
#pragma once

#include <optional>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

class ByzantineValidator {
 public:
  ByzantineValidator(const Context& context, Operations& operations, UnconfirmedTerms& terms,
                     Evidence& evidence)
      : context_(context), operations_(operations), terms_(terms), evidence_(evidence) {}

  /// Returns the answer that the other parts may believe. REQUIRES: FaultModel::mac().
  acceptor::Answer validate(const AcceptorRequest& request, acceptor::Answer answer);

 private:
  acceptor::Answer validate_read(const AcceptorRequest& request, acceptor::Answer answer);
  /// Returns what is wrong with the answer to a read of this key, or nullopt.
  std::optional<std::string_view> damage_in(const acceptor::Answer& answer, std::string_view key,
                                            acceptor::ReadForm form) const;

  const Context& context_;
  Operations& operations_;
  UnconfirmedTerms& terms_;
  Evidence& evidence_;
};

}  // namespace quorate::quorum
