// Pending: one request on a backend connection that waits for its reply. Replies come in the order
// of requests, so a connection's pendings are a queue and a reply belongs to its front.
#pragma once

#include <cstdint>

#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::link {

/// The destination of a reply.
enum class PendingKind : uint8_t {
  kClient,    ///< the reply fills `slot` of the session `owner`
  kReceiver,  ///< the reply goes to `receiver`, which defines the meaning of `owner` and `slot`
  kDiscard,   ///< the reply is read and dropped
};

struct Pending {
  base::SlabId owner{};
  uint32_t slot = 0;
  /// Redis: the request's Selection. memcached binary: the client's opaque. memcached text: the
  /// letter of a meta flag that quorate has added, or 0.
  uint32_t detail = 0;
  base::Instant arrival{};
  uint64_t end = 0;  ///< offset behind the request's last byte in the connection's requests
  PendingKind kind = PendingKind::kDiscard;
  uint8_t shape = 0;              ///< selects a change to the reply (relay/dialect.h)
  uint16_t opcode = 0;            ///< defined by the dialect
  bool is_write : 1 = false;      ///< may change data: never retried; `unknown` if unanswered
  bool is_retry : 1 = false;      ///< this is the second and last attempt
  bool is_upload : 1 = false;     ///< the request's bytes stream and are not kept
  bool is_timed_out : 1 = false;  ///< the client has its error; the reply will be dropped
  /// The request may block on the server until `arrival` (kNever: without a limit). The timeout
  /// starts only then, and the request's latency is not recorded.
  bool is_blocking : 1 = false;
  bool needs_sync : 1 = false;     ///< the form is unknown, so a retry needs sync markers too
  bool needs_no_acks : 1 = false;  ///< the keys are "async", in a pool that also has "all"
  /// A client's script may have written the errors in the reply (relay/backends/script_errors.h).
  bool runs_script : 1 = false;
  /// Not 0 for a write that a failover has not kept: the Backend::history that lacks it.
  uint8_t missing_from : 8 = 0;
  uint8_t wrong_types = 0;  ///< redis: the wire::ReplyTypes that the reply cannot have
  uint8_t receiver = 0;     ///< kReceiver: the id of a relay::Receiver
};
static_assert(sizeof(Pending) == 40);

}  // namespace quorate::link
