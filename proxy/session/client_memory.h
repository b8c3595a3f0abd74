// ClientMemory: the memory that the proxy holds for one client, by kind. The sizes are estimates,
// and include the reservations for the client's commands. They choose the clients that are shed at
// max_memory, and appear in the metrics and in CLIENT LIST.
#pragma once

#include <cstddef>

#include "proxy/session/session.h"

namespace quorate::session {

struct ClientMemory {
  size_t commands = 0;       ///< unfinished, waiting or unanswered commands
  size_t replies = 0;        ///< unread replies and messages, and the parts of split replies
  size_t transaction = 0;    ///< commands that are queued in the proxy until EXEC
  size_t subscriptions = 0;  ///< channels, patterns and tracking
  size_t connection = 0;     ///< the session itself, with its names

  size_t total() const { return commands + replies + transaction + subscriptions + connection; }
  ClientMemory& operator+=(const ClientMemory& more);
};

struct ClientMemoryKind {
  const char* name;
  size_t ClientMemory::* bytes;
};
inline constexpr ClientMemoryKind kClientMemoryKinds[] = {
    {"commands", &ClientMemory::commands},
    {"replies", &ClientMemory::replies},
    {"transaction", &ClientMemory::transaction},
    {"subscriptions", &ClientMemory::subscriptions},
    {"connection", &ClientMemory::connection}};

ClientMemory memory_of(const Session& session);

}  // namespace quorate::session
