// ReplyGuard: keeps one client from getting another's reply when a server sends too many or too
// few. Replies are matched to requests only by their order, so sync markers
// (backends/link/sync_marker.h) check that order.
//
// - A command of an unknown form (backends/wire/known_forms.h) is sent between two sync markers.
//   The bytes between their replies are held. If they are not one reply, only this command fails.
// - Requests of a quorum pool are treated in the same way, in batches. Those of a byzantine pool
//   are not: they hold no client's command, and each answer is checked.
// - So are the proxy's own requests for a client's key, if they serve several users (user_links.h).
// - A lent link gets a sync marker between two clients. Replies before it are dropped.
// - Replies to all other commands pass at once. A sync marker follows within 100 ms, also if the
//   link is idle by then. A wrong sync marker, type, key or opaque, or a reply without a request,
//   closes the link and the clients that were answered on it since the last matching sync marker.
//
// SyncMarkers (sync_markers.h) sends the sync markers. LinkReader calls this class for every reply.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/link/link.h"
#include "backends/wire/known_forms.h"
#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/delivery.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/joins.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct ReplyGuardDependencies {
  base::ChunkPool& chunks_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
  SyncMarkers& sync_markers_;
  Joins& joins_;
  Links& links_;
  LinkCloser& closer_;
  Delivery& delivery_;
};

class ReplyGuard : ReplyGuardDependencies {
 public:
  explicit ReplyGuard(const ReplyGuardDependencies& dependencies)
      : ReplyGuardDependencies(dependencies) {}

  /// Replaces Link::next_piece() for a link with sync markers in flight: removes the sync markers'
  /// replies, and holds the replies that wait for a sync marker. Returns kBroken also after closing
  /// the link.
  link::ReadResult next_piece(link::Link& link, link::ReplyPiece& piece);

  /// Returns false if `piece` cannot belong to the reply to the link's oldest request. Removes the
  /// meta flag that the proxy has added for this check.
  [[gnu::always_inline]] bool accepts(link::Link& link, link::ReplyPiece& piece) {
    if (!link.speaks_resp()) return !piece.first || accepts_memcached(link, piece);
    const wire::ReplyTypes type = wire::kReplyTypeOf[static_cast<unsigned char>(*piece.bytes)];
    return (type & link.pendings().front().wrong_types) == 0 || !piece.first;
  }
  /// Closes the link, and the clients that may have got wrong replies on it. `why` is for the log.
  void close_out_of_step(link::Link& link, std::string_view why);
  /// Frees the bytes that were held and have been delivered. REQUIRES: no link is being read.
  void free_released();

 private:
  enum class Outcome : uint8_t { kGoOn, kWait, kClosed };

  bool accepts_memcached(link::Link& link, link::ReplyPiece& piece);
  Outcome on_sync_reply(link::Link& link, const link::ReplyPiece& piece);
  uint32_t close_client(base::SlabId id);
  void report(const link::Link& link, std::string_view why, uint32_t closed_clients);

  // Held replies (reply_guard_holding.cpp).
  Outcome hold(link::Link& link);
  size_t find_reply(const link::Link& link, const link::SyncMarker& marker, std::string_view bytes,
                    size_t searched);
  void read_held_again(link::Link& link, link::HeldReplies& held);
  Outcome release(link::Link& link, size_t size, bool is_cut);
  Outcome release_up_to_probe(link::Link& link, link::HeldReplies& held,
                              const link::SyncMarker& probe, size_t size);
  void note_large_reply(link::Link& link, size_t size);
  bool may_hold_more(const link::Link& link, link::HeldReplies& held, const Session* session);
  Outcome limit_held(link::Link& link, link::HeldReplies& held);

  std::string scratch_;
  std::string released_;  // bytes that were held, while a link reads them
};

}  // namespace quorate::relay
