// Redirects: follows the redirections of Redis Cluster and Sentinel servers, in pools with
// PoolPlan::follows_servers. The client gets an error only if no retry is possible in time.
//
//   MOVED, ASK       The request goes to the named server, behind the client's other requests
//                    there. After MOVED, the control thread reads the slot map again.
//   TRYAGAIN, CLUSTERDOWN, READONLY; MOVED to an unknown server; a second MOVED
//                    The request is held and retried (proxy/relay/backends/held_requests.h).
//
// These requests were certainly not executed, so writes may be repeated. A script's own error can
// look like a redirection; it is followed only if the script's probe has got it, too
// (relay/backends/script_errors.h).
//
// State on a pinned link cannot move. A transaction there is refused with -TRYAGAIN, and begins on
// the right server when the client tries again. ReadTransactions and the polls of BlockingSteps
// follow redirections themselves.
#pragma once

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/transactions.h"

namespace quorate::redis {

class Redirects {
 public:
  Redirects(Core& relay, const ReadTransactions& reads, const BlockingRounds& rounds,
            Transactions& transactions)
      : relay_(relay), reads_(reads), rounds_(rounds), transactions_(transactions) {}

  /// Returns true if `error` was a redirection and the link's oldest request is finished.
  bool follow(link::Link& link, const link::ReplyPiece& error);
  /// Sends what must precede a request that is sent again: ASKING, and the probe of a script.
  void prepare(link::Link& link, link::Pending& pending, std::string_view request, bool asking);

 private:
  /// Returns false if the request depends on state of its connection.
  bool can_move(const link::Link& link, const link::Pending& pending, std::string_view request);
  void report_move(const link::Backend& backend);
  void refuse_on_pin(link::Link& link, const link::Pending& pending);

  Core& relay_;
  const ReadTransactions& reads_;
  const BlockingRounds& rounds_;
  Transactions& transactions_;
  base::Instant last_report_{};
};

}  // namespace quorate::redis
