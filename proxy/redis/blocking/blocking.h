// Blocking: starts the commands that block on a server: BLPOP and similar pops, XREAD BLOCK, WAIT
// and WAITAOF.
//
// If all keys belong to one backend, the command goes there unchanged, on a pinned link, and the
// backend applies the timeout. The session dispatches nothing meanwhile. Its socket is still read,
// so that no element is popped for a client that has left. A pop on several backends, under
// consistency "all" or in a quorum pool waits in the proxy (pops.h).
//
// WAIT and WAITAOF first wait for the client's replies, and are sent behind a mark (write_marks.h).
#pragma once

#include <string_view>

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/blocking_steps.h"
#include "proxy/redis/blocking/last_stream_ids.h"
#include "proxy/redis/blocking/pops.h"
#include "proxy/redis/blocking/unblocker.h"
#include "proxy/redis/blocking/write_marks.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

struct BlockingDependencies {
  Core& relay_;
  Invalidations& invalidations_;
  BlockingRounds& rounds_;
  OwnReplies& replies_;
  Databases& databases_;
  WriteMarks& marks_;
  BlockingSteps& steps_;
  Unblocker& unblocker_;
  Pops& pops_;
  LastStreamIds& last_ids_;
};

class Blocking : BlockingDependencies {
 public:
  explicit Blocking(const BlockingDependencies& dependencies)
      : BlockingDependencies(dependencies) {}

  /// Starts any blocking command except WAIT and WAITAOF.
  DispatchResult block(const Command& command);
  /// Starts WAIT or WAITAOF.
  DispatchResult wait_for_replicas(const Command& command);
  /// Returns the time by which a blocking request is answered if it is sent now, or kNever.
  base::Instant deadline_of(std::string_view request) const;

 private:
  /// Returns a backend for a command without keys. A session has only one pinned link, so the
  /// backend of its WATCH comes first.
  link::Backend& any_to_wait_on(const Session& session);
  DispatchResult block_on_one(const Command& command, link::Backend& backend);
};

}  // namespace quorate::redis
