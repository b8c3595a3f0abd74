// ClientReader: passes a client's bytes to its dialect, one command at a time, until the bytes end
// or the session has to wait. Unused bytes stay in the session's carry or backlog.
#pragma once

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/delivery.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/disconnects.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/clients/pauses.h"
#include "proxy/relay/clients/unfinished.h"
#include "proxy/relay/clients/uploads.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/meter.h"
#include "proxy/relay/tracer.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct ClientReaderDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Meter& meter_;
  Tracer& tracer_;
  Clients& clients_;
  Memory& memory_;
  Pauses& pauses_;
  Output& output_;
  Delivery& delivery_;
  Uploads& uploads_;
  Unfinished& unfinished_;
  Disconnects& disconnects_;
};

class ClientReader : ClientReaderDependencies {
 public:
  explicit ClientReader(const ClientReaderDependencies& dependencies)
      : ClientReaderDependencies(dependencies) {}

  /// Dispatches new bytes. `begin` points to the session's carry, and the new bytes follow it.
  void read(Session& session, const char* begin, const char* end);
  /// Continues a scheduled session: its current command first, then the commands that have waited.
  void resume(Session& session);

 private:
  void consume(Session& session, const char* begin, const char* end);
  /// Handles input of a session that waits or has unsent replies. The last `fresh` bytes are new.
  void consume_slow_path(Session& session, const char* begin, const char* end, size_t fresh);
  /// Returns the first byte that was not used: the rest is incomplete, or has to wait.
  const char* dispatch_all(Session& session, const char* begin, const char* end);
  Consumed continue_upload(Session& session, const char* begin, const char* end);
  /// Returns the reason why the session may dispatch no command now, or Wait::kNone.
  Wait backpressure(Session& session);
  /// Returns false if the session has its first window already, or too many have just got theirs.
  bool opens_first_window(Session& session);
  /// Stores the wait of the session's next command. Wait::kNone means that more bytes are needed.
  void begin_wait(Session& session, Wait wait);
  void keep_in_backlog(Session& session, const char* begin, const char* end);
  /// Dispatches the backlog piece by piece, as if it were read now.
  void dispatch_backlog(Session& session);

  uint32_t first_windows_ = 0;  // in the period that ends at first_windows_until_
  base::Instant first_windows_until_{};
};

}  // namespace quorate::relay
