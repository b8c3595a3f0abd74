// LinkReader: splits a backend's bytes into replies, has each reply checked, and passes it on: to
// the handshake, to a receiver of pushes, to the dialect's redirections, to ReplicaAcks, or to
// Delivery.
#pragma once

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/delivery.h"
#include "proxy/relay/backends/handshakes.h"
#include "proxy/relay/backends/held_requests.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/link_recovery.h"
#include "proxy/relay/backends/reply_guard.h"
#include "proxy/relay/backends/script_errors.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/shards/replica_acks.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct LinkReaderDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  HeldRequests& held_;
  LinkCloser& closer_;
  Delivery& delivery_;
  LinkRecovery& recovery_;
  Handshakes& handshakes_;
  ReplyGuard& guard_;
  ReplicaAcks& acks_;
  Primaries& primaries_;
  ScriptErrors& script_errors_;
};

class LinkReader : LinkReaderDependencies {
 public:
  explicit LinkReader(const LinkReaderDependencies& dependencies)
      : LinkReaderDependencies(dependencies) {}

  /// Reads new bytes. `begin` points to the link's carry, and the new bytes follow it.
  void read(link::Link& link, const char* begin, const char* end);
  /// Reads the replies that were kept while the link was paused.
  void resume(link::Link& link);

 private:
  void read_replies(link::Link& link, const char* begin, const char* end);
  /// Handles a piece of the reply to the link's oldest request. The link may be closed afterwards.
  void on_reply(link::Link& link, link::ReplyPiece& piece);
  void count_handshake_error(link::Link& link, const link::ReplyPiece& piece);
  /// Counts the reply's error, or the errors among its elements.
  void judge_errors(link::Link& link, const link::ReplyPiece& piece);
  void look_for_kill(const link::Link& link, const link::ReplyPiece& piece);
  void note_failure(const link::Link& link);
  /// Returns true if the error was handled and must not be delivered.
  bool intercept_error(link::Link& link, const link::ReplyPiece& piece);
  /// Returns true if the reply must not be delivered. A server may answer a command that its client
  /// sent after a held request on the same hash slot. Such a read is held too, and is repeated in
  /// order. After such a write, the held request fails. In a shard, the keys do not matter.
  bool hold_if_overtaking(link::Link& link, const link::ReplyPiece& piece);
  void on_incomplete_reply(link::Link& link);
  /// Returns true if a client can cause a framing error on this link, by a key in a dump or by a
  /// command of an unknown form. The error is then no failure of the backend.
  bool may_be_broken_by_client(const link::Link& link);
};

}  // namespace quorate::relay
