// Uploads: commands that are too large for one read buffer (session.large). Their bytes stream to a
// lent link, are collected within max_split and max_memory, or are dropped, as the dialect has
// decided. If all side links are in use, a moderate command (limits::kModerateCommandBytes) is
// collected for a main link instead. max_split does not apply to that command.
#pragma once

#include <string_view>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/held_requests.h"
#include "proxy/relay/backends/lent_links.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct UploadsDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
  Output& output_;
  SyncMarkers& sync_markers_;
  Requests& requests_;
  Links& links_;
  LinkCloser& closer_;
  LentLinks& lent_;
  Primaries& primaries_;
  HeldRequests& held_;
};

class Uploads : UploadsDependencies {
 public:
  explicit Uploads(const UploadsDependencies& dependencies) : UploadsDependencies(dependencies) {}

  /// Sends the beginning of a large command on a lent link. consume() sends the rest. A main link
  /// cannot wait for one client, so a memcached command for such a link is gathered first.
  void begin(Session& session, link::Link& link, std::string_view bytes, RequestTraits traits);
  /// Returns Wait::kNone if the gathered command was sent or refused. REQUIRES: it is complete.
  Wait send_gathered(Session& session);
  /// Consumes the bytes that belong to the large command, or waits for room on its link.
  Consumed consume(Session& session, const char* begin, const char* end);
  /// Drops an incomplete command. Its link is closed, so the server never executes the command.
  void abandon(Session& session);
  /// Closes the link if an incomplete command streams to it. That command is dispatched again if
  /// the link has kept its bytes, and fails otherwise.
  void take_back(link::Link& link);
  /// Like take_back(), for a link that is being closed.
  void dispatch_again(link::Link& link);
  /// Returns the session whose incomplete command streams to the link, or nullptr.
  Session* uploader_of(const link::Link& link);
  /// Closes a client in the middle of a command of any size, which is not executed. The client gets
  /// `error` as the reply to that command.
  void give_up(Session& session, std::string_view error);

  /// Returns true if the session has a collected command, complete or not, that has not started.
  static bool can_refuse(const Session& session);
  /// Answers that command with an error, and drops its bytes. `limit` is max_split or max_memory.
  void refuse(Session& session, link::ClientLimit limit);

 private:
  void release_sent(link::Link& link);
  void send(Session& session, const char* bytes, size_t count);
  void collect(Session& session, std::string_view bytes);
  void finish(Session& session);
};

}  // namespace quorate::relay
