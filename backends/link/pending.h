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
  /// Redis: the database it runs in. memcached binary: the client's opaque. memcached text: the
  /// letter of a meta flag that quorate has added, or 0.
  uint32_t detail = 0;
  base::Instant arrival{};
  uint64_t end = 0;  ///< offset behind its last byte in the connection's requests
  PendingKind kind = PendingKind::kDiscard;
  uint8_t shape = 0;           ///< how the reply is changed on its way
  uint16_t opcode = 0;         ///< the dialect's business
  bool is_write : 1 = false;   ///< may change data: an unanswered one is `unknown`, never re-sent
  bool is_retry : 1 = false;   ///< was asked before: not asked a third time
  bool is_upload : 1 = false;  ///< its bytes stream and are not kept
  bool is_timed_out : 1 = false;  ///< its client has been told; the reply is still to be dropped
  /// The server may let it wait until `arrival`, for ever if that is kNever; then only the time
  /// limit begins. No measure of the server's speed.
  bool is_blocking : 1 = false;
  bool needs_fences : 1 = false;  ///< its form is unknown: it is fenced again if it is sent again
  uint8_t wrong_types = 0;        ///< redis: wire::ReplyTypes that its reply never has
  uint8_t receiver = 0;           ///< kReceiver: the id of a relay::Receiver
};
static_assert(sizeof(Pending) == 40);

}  // namespace quorate::link
