// Uploads: commands that are too large for one read buffer (session.large). Their bytes stream to a
// lent link, are collected up to max_split, or are dropped, as the dialect has decided.
#pragma once

#include <string_view>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends.h"
#include "proxy/relay/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/lent_links.h"
#include "proxy/relay/losses.h"
#include "proxy/relay/output.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/requests.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Uploads {
 public:
  Uploads(base::ChunkPool& chunks, Dialects& dialects, Turn& turn, Pools& pools, Backends& backends,
          Clients& clients, Output& output, Requests& requests, Losses& losses, LentLinks& lent)
      : chunks_(chunks),
        dialects_(dialects),
        turn_(turn),
        pools_(pools),
        backends_(backends),
        clients_(clients),
        output_(output),
        requests_(requests),
        losses_(losses),
        lent_(lent) {}

  /// Sends the beginning of a large command on a lent link. consume() sends the rest.
  void begin(Session& session, link::Link& link, std::string_view bytes, RequestTraits traits);
  /// Consumes the bytes that belong to the large command, or waits for room on its link.
  Consumed consume(Session& session, const char* begin, const char* end);
  /// Drops an incomplete command. Its link is closed, so the server never executes the command.
  void abandon(Session& session);

 private:
  void send(Session& session, const char* bytes, size_t count);
  void finish(Session& session);
  /// Closes a client that broke the protocol inside a large command. The command is not executed.
  void lose_framing(Session& session, std::string_view error);

  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Output& output_;
  Requests& requests_;
  Losses& losses_;
  LentLinks& lent_;
};

}  // namespace quorate::relay
