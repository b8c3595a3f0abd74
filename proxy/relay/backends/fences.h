// Fences: sends the fences (backends/link/fence.h) that check the order of replies on a link.
// ReplyGuard (reply_guard.h) checks their replies, and explains where fences are needed.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/base/byte_chain.h"
#include "consensus/base/random.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Fences {
 public:
  Fences(base::ChunkPool& chunks, Turn& turn, Backends& backends, uint64_t seed)
      : chunks_(chunks), turn_(turn), backends_(backends), nonces_(seed) {}

  /// Queues a fence behind the requests of a shared link, unless a fence is already there. kCommand
  /// and kBatch hold the replies to all requests since the last fence.
  void add(link::Link& link, link::FencePurpose purpose);
  /// Queues a fence in the given form, without any condition.
  link::Fence& queue(link::Link& link, link::FencePurpose purpose, link::FenceForm form);
  /// Queues a fence on a lent link that its client gives back. The fence leaves with the next
  /// client's first request, or when the interval is over.
  void on_given_back(link::Link& lent);
  void on_sent(const link::Link& link) {
    if (!is_timed_) [[unlikely]]
      start_interval_for(link);
  }
  /// Records that the live session `client` gets a reply from `link`. If the link's next fence is
  /// wrong, that client is closed.
  [[gnu::always_inline]] static void note_answered(link::Link& link, base::SlabId client) {
    if (!link.fences.answered.contains(client) && !link.is_lent()) [[unlikely]]
      add_answered(link, client);
  }
  /// Returns true if the link is the proxy's own at a Redis server of several users.
  bool serves_several_users(const link::Link& link) const {
    return backends_.of(link).separates_users() && link.user == link::kNoUser && link.speaks_resp();
  }
  /// Starts the interval at whose end every link with unchecked requests gets a fence.
  void start_interval();
  /// Returns true if the interval has ended, and sends the fences then.
  bool on_time();

 private:
  static void add_answered(link::Link& link, base::SlabId client);
  link::FenceForm form_for(const link::Link& link, link::FencePurpose purpose) const;
  void start_interval_for(const link::Link& link);

  base::ChunkPool& chunks_;
  Turn& turn_;
  Backends& backends_;
  base::Random nonces_;
  bool is_timed_ = false;  // an interval runs until due_
  base::Instant due_{};
  std::string scratch_;
};

/// A scope guard: if `is_needed`, sends a fence before and after the requests that the scope queues
/// on `link`. A lent link gets no fences, because it has only one client.
class Fenced {
 public:
  Fenced(Fences& fences, link::Link& link, bool is_needed)
      : fences_(fences), link_(is_needed ? &link : nullptr) {
    if (link_ != nullptr) fences_.add(*link_, link::FencePurpose::kCheck);
  }
  /// For a request of the proxy that has a known form, but contains a client's bytes, such as a
  /// key. It gets fences only if the link serves several users.
  static Fenced if_shared_by_users(Fences& fences, link::Link& link) {
    return {fences, link, fences.serves_several_users(link)};
  }
  ~Fenced() {
    if (link_ != nullptr) fences_.add(*link_, link::FencePurpose::kCommand);
  }
  Fenced(const Fenced&) = delete;
  Fenced& operator=(const Fenced&) = delete;

 private:
  Fences& fences_;
  link::Link* link_;
};

}  // namespace quorate::relay
