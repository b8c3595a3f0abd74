// Handshakes: sends the dialect's greeting on a new connection and checks the replies. Queued
// requests leave only after the handshake, so a failed handshake executes no command.
#pragma once

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends.h"
#include "proxy/relay/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/leads.h"
#include "proxy/relay/links.h"
#include "proxy/relay/losses.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Handshakes {
 public:
  Handshakes(base::ChunkPool& chunks, Dialects& dialects, Receivers& receivers, Turn& turn,
             Backends& backends, Clients& clients, Links& links, Losses& losses, Leads& leads)
      : chunks_(chunks),
        dialects_(dialects),
        receivers_(receivers),
        turn_(turn),
        backends_(backends),
        clients_(clients),
        links_(links),
        losses_(losses),
        leads_(leads) {}

  /// Sends the greeting on a link whose socket has connected.
  void begin(link::Link& link);
  /// Checks one reply. A refusal closes the link, and the last reply makes the link ready.
  void on_reply(link::Link& link, const link::ReplyPiece& piece);

 private:
  void on_ready(link::Backend& backend, link::Link& link);

  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  Links& links_;
  Losses& losses_;
  Leads& leads_;
};

}  // namespace quorate::relay
