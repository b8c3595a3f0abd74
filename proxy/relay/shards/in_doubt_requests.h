// InDoubtRequests: commands that were sent to a shard's primary, and have lost their link or their
// primary before the client had the reply. They wait here for their outcome (settlement.h).
//
//                  a write                              a read
//   applied        gets its reply; unknown without one  gets its reply; without one, as below
//   not applied    is sent again                        is sent again
//   unknown        ends as unknown                      is sent again, unless it could then see
//                                                       a later write of its client
//
// HeldRequests sends them again, in the order of each client. A client's new commands wait for
// that. A suspect request (suspect_requests.h) gets an error in place of a second attempt.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/core.h"
#include "proxy/relay/shards/marker_tracker.h"

namespace quorate::relay {

struct InDoubtRequest {
  link::Pending pending;
  RequestPlace place;
  base::Instant deadline;
  base::ByteChain bytes{};  ///< empty if the request was not kept
  /// The rest of the reply, which the client's slot or the join does not have yet.
  std::optional<std::string> reply{};
  bool is_whole = true;     ///< `reply` is the whole reply
  bool is_bound = false;    ///< see HeldRequests::is_bound()
  bool is_suspect = false;  ///< it may have stopped the primary
};

class InDoubtRequests {
 public:
  using Judge = std::function<Applied(const InDoubtRequest&)>;

  explicit InDoubtRequests(Core& core) : core_(core) {}
  ~InDoubtRequests();
  InDoubtRequests(const InDoubtRequests&) = delete;
  InDoubtRequests& operator=(const InDoubtRequests&) = delete;

  bool empty() const { return requests_.empty(); }
  /// Returns the time for the next expire(), or kNever.
  base::Instant deadline() const { return deadline_; }

  void add(InDoubtRequest request);
  /// Takes the sent commands of a link that is about to close, except for blocking commands. Takes
  /// none if it has limits::kHeldRequests already. `markers` is the receiver of the link's markers.
  void take_from(link::Link& link, LinkLoss loss, const Receiver& markers);

  /// Ends all requests, which were sent to `primary`. The outcomes hold in `history`. If the shard
  /// `lacks_copies`, the applied writes stay, with their replies.
  void settle(link::Backend& primary, const Judge& judge, uint8_t history, bool lacks_copies);
  /// Ends all requests as unknown. Their clients may have later writes that are not among them.
  void give_up(link::Backend& primary);
  /// Ends the requests that have waited too long, as a timeout.
  void expire(link::Backend& primary);

 private:
  /// Returns the time before which the scripts of a lost link must not be sent again.
  base::Instant end_of_suspects(const link::Link& link, LinkLoss loss) const;
  void take_gated_reply(link::Link& link, InDoubtRequest& request);
  /// Keeps an applied write until its shard has enough copies, or for the wait limit.
  void keep(const link::Backend& primary, InDoubtRequest& request);
  void deliver(const InDoubtRequest& request);
  void resend(link::Backend& primary, InDoubtRequest& request);
  void fail(link::Backend& primary, const InDoubtRequest& request, RequestEnd end);
  /// Takes back the beginning of the request's reply, or closes the client that has got it.
  void drop_reply(const InDoubtRequest& request);

  Core& core_;
  std::vector<InDoubtRequest> requests_;
  size_t bytes_ = 0;  // of the requests
  base::Instant deadline_ = base::kNever;
};

}  // namespace quorate::relay
