// TrackingLinks: the near cache's requests to servers. They all use Backend::tracking_link(), on
// which the server reports the next change of each key that was read there.
//
//   CLIENT TRACKING ON     first, once
//   PTTL key, GET key      a fill; an invalidation before the second reply ends the entry. With
//                          several users it has sync markers, so that no key can forge another fill
//   GET key                a later fill, while the TTL is known
//   PING                   only while there are reads, and no fill does the same
//
// A server sends an invalidation before its replies to later requests. So each reply *confirms* the
// link: all writes that had ended before its request was sent are reported. A client waits for
// these requests only briefly, and a failure of the link is no failure of the backend.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/near_cache/pool_cache.h"

namespace quorate::redis {

/// A server does not report SWAPDB, so no entry serves longer without being read again.
inline constexpr base::Duration kEntryLifetime = std::chrono::seconds(10);

class TrackingLinks final : public Receiver {
 public:
  TrackingLinks(Core& relay, PoolCaches& caches)
      : Receiver(relay.receivers), relay_(relay), caches_(caches) {}

  /// Returns false if the backend's tracking link takes no request now. Opens a closed link.
  bool prepare(link::Backend& backend);
  /// Reads the entry's reply from the server. REQUIRES: prepare() has returned true.
  void fill(link::Backend& backend, CacheEntry& entry);
  /// Returns true if the link was confirmed within near_cache_max_staleness, and after the last
  /// write whose keys are unknown.
  bool is_confirmed(const link::Backend& backend) const;
  /// Sends PING if the link is not confirmed, or soon will not be.
  void keep_confirmed(link::Backend& backend);
  bool is_pinged(const link::Backend& backend) const { return states_[backend.number()].is_pinged; }
  /// Returns true if a request would probably confirm the link before await() gives up.
  bool answers_soon(link::Backend& backend);
  /// Resumes the session, which has Wait::kQuestion, when the link's present requests are answered,
  /// or when that takes too long.
  void await(link::Backend& backend, const Session& session);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd) override;
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_time() override;
  void on_plan() override;

 private:
  enum class Request : uint8_t { kTracking, kPing, kTtl, kValue };

  struct State {
    base::Instant confirmed_at{};
    uint32_t confirmed_writes = 0;  ///< WriteCounters::of_pool() at that time
    bool is_pinged = false;
    base::Duration round_trip{};  ///< of the last reply
    base::Duration backoff{};
    base::Instant not_before{};
  };
  struct Waiter {
    base::SlabId session;
    uint32_t position = 0;  ///< Link::pushed() when the wait began
    base::Instant deadline;
  };

  /// Returns nullptr unless the link is the tracking link of a near cache.
  PoolCache* cache_of(const link::Link& link) const;
  bool is_confirmed_within(const link::Backend& backend, base::Duration age) const;
  void send(link::Backend& backend, std::initializer_list<std::string_view> words,
            const link::Pending& pending);
  link::Pending pending_of(const link::Backend& backend, Request request, wire::ReplyTypes types,
                           base::SlabId entry) const;
  void on_value(const link::Backend& backend, CacheEntry& entry, base::Instant sent,
                std::string_view reply);
  void count_refusal(const link::Backend& backend);
  /// Resumes the backend's oldest waiters, while `is_over` returns true for them.
  template <class IsOver>
  void resume_waiters(cluster::BackendId backend, IsOver is_over);

  Core& relay_;
  PoolCaches& caches_;
  std::vector<State> states_;                                 // by BackendId
  std::map<cluster::BackendId, std::deque<Waiter>> waiters_;  // no list is empty
  std::string request_;                                       // scratch buffer
};

}  // namespace quorate::redis
