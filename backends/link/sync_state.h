// SyncState: one link's sync markers in flight, the bytes that are held for the first sync marker,
// and the clients that got replies since the last matching sync marker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backends/link/sync_marker.h"
#include "backends/wire/resp_reply.h"
#include "consensus/base/reservation.h"
#include "consensus/base/ring_buffer.h"
#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::link {

/// A set of sessions. It has at most one entry for each place of the worker's sessions.
class AnsweredClients {
 public:
  bool contains(base::SlabId id) const {
    return id.place < size_ && generations_[id.place] == id.generation;
  }
  void add(base::SlabId id) {
    if (id.place >= size_) generations_.resize(size_ = id.place + 1);
    if (generations_[id.place] == 0) places_.push_back(id.place);
    generations_[id.place] = id.generation;
  }
  /// Like add(), for a link that serves few of the worker's sessions. contains() stays false, and
  /// the set needs no memory for the other places.
  void add_sparse(base::SlabId id) {
    const auto at = std::ranges::lower_bound(sparse_, id.place, {}, &base::SlabId::place);
    if (at == sparse_.end() || at->place != id.place) {
      sparse_.insert(at, id);
    } else {
      *at = id;
    }
  }
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const base::SlabId id : sparse_) visit(id);
    for (const uint32_t place : places_) visit(base::SlabId{place, generations_[place]});
  }
  void clear() {
    for (const uint32_t place : places_) generations_[place] = 0;
    places_.clear();
    sparse_.clear();
  }

 private:
  uint32_t size_ = 0;                  // generations_.size(), cached because every reply needs it
  std::vector<uint32_t> generations_;  // by place; 0 if the place is not in the set
  std::vector<uint32_t> places_;
  std::vector<base::SlabId> sparse_;  // ordered by place
};

/// Bytes that wait for the first sync marker in flight.
struct HeldReplies {
  std::string bytes;
  base::Reservation reservation;  ///< for the copy that the client gets
  base::Instant since{};
  bool is_cut = false;  ///< the reply is no longer needed, and only its last bytes are kept
  /// Redis: a second sync marker that cannot be refused, sent if the first sync marker may have
  /// been refused.
  std::optional<SyncMarker> probe;
  // Redis: the progress of the scan that decides on a probe.
  wire::ReplyScanner scanner;
  size_t scanned = 0;
  size_t reply_begin = 0;
  uint32_t replies = 0;
};

struct SyncState {
  /// The sync markers in the order sent, at most three per request on the link.
  base::RingBuffer<SyncMarker> in_flight;
  uint32_t last_position = 0;  ///< position of the last queued sync marker
  bool ran_unknown = false;    ///< a lent link: its client has sent a command of an unknown form
  /// a shared link: clients that got replies since the last matching sync marker
  AnsweredClients answered;
  std::optional<HeldReplies> held;

  /// Returns true if the next bytes on a lent link may answer a command of an unknown form.
  bool may_get_anything() const {
    return ran_unknown || (!in_flight.empty() && in_flight.front().follows_unknown);
  }

  /// Returns the first offset from `offset` on at which no sync marker begins. A walk along the
  /// requests keeps its place among the sync markers in `next`, which begins at 0.
  uint64_t skip(uint64_t offset, uint32_t& next) const {
    for (; next < in_flight.size() && in_flight[next].begin <= offset; ++next)
      offset = std::max(offset, in_flight[next].end);
    return offset;
  }
};

}  // namespace quorate::link
