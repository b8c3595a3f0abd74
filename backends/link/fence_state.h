// FenceState: what one link remembers for its fences: those in flight, the bytes that are held for
// the first of them, and the clients that were answered since the last right one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backends/link/fence.h"
#include "backends/wire/resp_reply.h"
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
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const uint32_t place : places_) visit(base::SlabId{place, generations_[place]});
  }
  void clear() {
    for (const uint32_t place : places_) generations_[place] = 0;
    places_.clear();
  }

 private:
  uint32_t size_ = 0;                  // of generations_: every reply asks for it
  std::vector<uint32_t> generations_;  // by place; 0: not in the set
  std::vector<uint32_t> places_;
};

/// Bytes that wait for the first fence in flight.
struct HeldReplies {
  std::string bytes;
  base::Instant since{};
  bool is_cut = false;  ///< nobody wants the reply any more, and only the last bytes are kept
  /// Redis: a later fence that cannot be refused, sent because the first one may have been.
  std::optional<Fence> probe;
  // Redis: how far the bytes were looked at to decide on a probe.
  wire::ReplyScanner scanner;
  size_t scanned = 0;
  size_t reply_begin = 0;
  uint32_t replies = 0;
};

struct FenceState {
  /// In the order sent. Bounded by the link's requests: there are at most three for each.
  base::RingBuffer<Fence> in_flight;
  uint32_t last_position = 0;  ///< of the last fence that was queued
  bool ran_unknown = false;    ///< a lent link: its client has sent a command of an unknown form
  AnsweredClients answered;    ///< a shared link: since the last right fence
  std::optional<HeldReplies> held;

  /// A lent link: returns true if the next bytes may answer a command of an unknown form.
  bool may_get_anything() const {
    return ran_unknown || (!in_flight.empty() && in_flight.front().follows_unknown);
  }

  /// Returns the first offset from `offset` on at which no fence begins. Fences before it are
  /// forgotten, so this is only for a link that is being closed.
  uint64_t skip(uint64_t offset) {
    for (; !in_flight.empty() && in_flight.front().begin <= offset; in_flight.pop_front()) {
      if (in_flight.front().end > offset) offset = in_flight.front().end;
    }
    return offset;
  }
};

}  // namespace quorate::link
