// ReadTransactions: the transactions of a RESP3 tracking client in a Redis Cluster that only read.
// Some clients send every cached read in this form (rueidis: MULTI, PTTL k, GET k, EXEC). So these
// transactions follow MOVED and ASK like single commands; other transactions get -TRYAGAIN.
//
//   MULTI, reads   The proxy answers and holds them. Any other command makes the transaction an
//                  ordinary one (transactions.h).
//   EXEC           The node gets all commands at once. The client gets only the reply to EXEC.
//   MOVED, ASK     Redis redirects a queued command, Valkey may redirect EXEC. The named node gets
//                  all commands on a shared link. That link tracks nothing, so the keys are
//                  invalidated after the reply.
//   other errors   The client gets -EXECABORT with that error.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/slab.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

class ReadTransactions final : public Receiver {
 public:
  ReadTransactions(Core& relay, Invalidations& invalidations, Databases& databases)
      : Receiver(relay.receivers),
        relay_(relay),
        invalidations_(invalidations),
        databases_(databases) {}

  /// Returns true if the command counts as one more read of the transaction. The caller must then
  /// hold the command. REQUIRES: the command has a key.
  bool takes(const Command& command);
  /// Returns the backend of the reads that the session's transaction holds, or nullptr.
  link::Backend* backend_of(const Session& session);
  /// Sends the transaction. REQUIRES: takes() has taken all its commands.
  DispatchResult exec(Session& session, link::Backend& backend);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;

 private:
  /// A transaction whose EXEC is not answered.
  struct Sent {
    explicit Sent(base::SlabId own_id) : id(own_id) {}

    const base::SlabId id;
    link::Pending exec;  ///< names the client's reply slot
    std::vector<std::string> reads;
    uint32_t replies_left = 0;
    uint32_t redirections = 0;
    std::string error;  ///< the first error of this attempt
  };

  void send(link::Link& link, Sent& sent, bool asking);
  /// Returns false if the transaction's error is no redirection that can be followed now.
  bool follow(Session& session, const link::Link& from, Sent& sent);
  void abort(const Sent& sent);

  Core& relay_;
  Invalidations& invalidations_;
  Databases& databases_;
  base::Slab<Sent> sent_;
};

}  // namespace quorate::redis
