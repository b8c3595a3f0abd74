// Backend: one worker's view of one backend: its links, its availability, and the sessions that
// wait for it.
//
// For each flavor in use, the sessions of one user share `connections` main links. Other links are
// lent to one session at a time: up to `side_connections` side links for values above 64 KiB, and
// up to `pinned_connections` pinned links for transactions and blocking commands. One more link,
// the feed, receives the messages for all subscribers of the worker. A replica of a quorum pool has
// a tracking link, on which it reports the changes of keys that the worker's clients have cached.
// In other pools, the near cache uses that link.
//
// A backend is *down* if connecting to it failed. Its commands then fail at once, and the worker
// reconnects in the background with a growing, jittered backoff. A connection that is lost after it
// has served requests gets one immediate reconnect.
//
// The class does no I/O: the relay asks the io layer to open links.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "backends/link/counters.h"
#include "backends/link/greeting.h"
#include "backends/link/injected_fault.h"
#include "backends/link/large_reads.h"
#include "backends/link/link.h"
#include "backends/link/pool_limits.h"
#include "consensus/base/random.h"

namespace quorate::link {

/// A backend gets a health check when it owes a reply and has sent nothing for this long.
inline constexpr base::Duration kLateReply = std::chrono::milliseconds(100);

/// A read that waits for a side link, to be retried there.
struct DeferredAsk {
  Pending pending;
  base::ByteChain bytes;
};

/// The sessions and reads that wait for a link to one backend.
struct Waiters {
  std::deque<base::SlabId> for_side;    ///< sessions that need a free side link
  std::deque<DeferredAsk> deferred;     ///< reads that need a free side link
  std::vector<base::SlabId> for_queue;  ///< sessions that need room in a lent link's queue
  std::deque<base::SlabId> for_pin;     ///< sessions that wait until `pinned_opening` has dropped
  uint32_t pinned_opening = 0;          ///< pinned links that are connecting
};

/// The Redis databases that a server is known to have. Database 0 always exists.
class KnownDatabases {
 public:
  bool contains(Selection selection) const;
  void add(uint16_t database);
  void clear() { databases_.clear(); }

 private:
  std::vector<uint16_t> databases_;
};

/// Limits how often a worker reconnects to a backend that replies READONLY. The backend may really
/// be a replica, and a script can forge the error, so reconnects are at least a second apart.
class ReconnectLimit {
 public:
  /// Returns false if the last reconnect is too recent. Otherwise all connections up to
  /// `last_opening` (see Link::opening()) are stale from now on.
  bool begin(uint64_t last_opening, base::Instant now) {
    if (now < not_before_) return false;
    not_before_ = now + kPause;
    last_stale_ = last_opening;
    return true;
  }
  /// Like begin(), without a limit, for a change of the settings.
  void force(uint64_t last_opening) { last_stale_ = last_opening; }
  uint64_t last_stale() const { return last_stale_; }
  /// Returns true if the connection is older than the last reconnect.
  bool is_stale(uint64_t opening) const { return opening <= last_stale_; }

 private:
  static constexpr base::Duration kPause = std::chrono::seconds(1);

  base::Instant not_before_{};
  uint64_t last_stale_ = 0;
};

/// The users whose commands can reach a backend.
struct Audience {
  uint32_t users = 0;
  UserId first = kNoUser;

  bool operator==(const Audience&) const = default;
};

class Backend {
 public:
  Backend(uint32_t number, uint32_t pool, std::string label, const PoolLimits& limits)
      : number_(number), pool_(pool), label_(std::move(label)), backoff_(limits.reconnect_backoff) {
    set_limits(limits);
  }

  uint32_t number() const { return number_; }
  uint32_t pool() const { return pool_; }
  const std::string& label() const { return label_; }
  const PoolLimits& limits() const { return limits_; }
  void set_limits(const PoolLimits& limits) {
    limits_ = limits;
    first_check_ = std::min(kLateReply, limits.wait_limit());
  }
  /// Returns the delay from a request's arrival to the first check for silence and timeouts.
  base::Duration first_check() const { return first_check_; }

  /// Returns false if the backend is down, ejected or removed. Commands then fail at once.
  bool available() const { return (flags_ & (kDown | kEjected | kRemoved)) == 0; }
  bool down() const { return (flags_ & kDown) != 0; }
  /// Marks the backend down until a new connection is ready. The first attempt is due at `retry`.
  void set_down(base::Instant retry) {
    set(kDown, true);
    retry_at_ = retry;
  }
  /// Returns true if the backend is down, and only end_backoff() brings the next attempt.
  bool awaits_probe() const { return down() && retry_at_ == base::kNever; }
  bool ejected() const { return (flags_ & kEjected) != 0; }
  /// Readmitting a backend resets its count of failures.
  void set_ejected(bool ejected) {
    if (this->ejected() && !ejected) counters.failures_in_a_row = 0;
    set(kEjected, ejected);
  }
  bool removed() const { return (flags_ & kRemoved) != 0; }
  void set_removed() { set(kRemoved, true); }
  /// Puts a removed backend back into service and resets its backoff.
  void set_added_again() {
    set(kRemoved | kDown, false);
    backoff_ = limits_.reconnect_backoff;
  }

  /// Makes this removed backend stand for another server, and forgets what it knew about the former
  /// one. The Link objects stay, because sessions may refer to them. REQUIRES: all links are
  /// closed.
  void reuse(std::string label, uint32_t reuses, base::Instant now);
  uint32_t reuses() const { return reuses_; }

  /// Returns true during a switchover from this backend, a shard's primary, to a replica.
  bool is_switching_over() const { return (flags_ & kSwitchingOver) != 0; }
  void set_switching_over(bool is_moving) { set(kSwitchingOver, is_moving); }

  /// Returns true for the primary of a shard that has fewer copies in sync than its min_copies.
  bool lacks_copies() const { return (flags_ & kLacksCopies) != 0; }
  void set_lacks_copies(bool lacks) { set(kLacksCopies, lacks); }

  /// Returns true if a migration lets no command go to this backend: the pool is paused, or the
  /// server has a `newer_fence`.
  bool is_paused() const { return (flags_ & kPaused) != 0; }
  void set_paused(bool pauses) { set(kPaused, pauses); }

  /// Returns the fault that a drill injects on single requests (relay/backends/request_faults.h).
  const InjectedFault& request_fault() const { return request_fault_; }
  void set_request_fault(const InjectedFault& fault) {
    request_fault_ = fault;
    set(kDrilled, static_cast<bool>(fault));
  }

  /// Returns true if each user has links of its own (proxy/relay/backends/user_links.h).
  bool separates_users() const { return (flags_ & kSeparatesUsers) != 0; }
  const Audience& audience() const { return audience_; }
  void set_audience(const Audience& audience) {
    audience_ = audience;
    set(kSeparatesUsers, audience.users > 1);
  }

  /// Ends the backoff of the backend and of all its links.
  void end_backoff(base::Instant now) {
    backoff_ = limits_.reconnect_backoff;
    retry_at_ = now;
    for_each_link([now](Link& link) { link.times.not_before = now; });
  }

  /// Returns the main link for the session at `place`. The link may be closed, and forget_closed()
  /// frees the closed link of a user.
  Link& main_link(Flavor flavor, uint32_t place, UserId user = kNoUser);
  /// Returns a free side or pinned link, which may be closed. Returns nullptr if all links are lent
  /// or in backoff. The link is open for another user only if no further link should be opened.
  Link* take(LinkKind kind, Flavor flavor, UserId user, base::Instant now);
  void give_back(Link& link, base::Instant now);
  /// Returns true if a link of this kind is not lent. That link may be in backoff.
  bool has_free(LinkKind kind, Flavor flavor) const;

  /// Returns the link for pub/sub messages. The link may be closed.
  Link& feed() { return single_link(Flavor::kResp2, LinkKind::kFeed); }

  /// Returns the link for invalidations. The link may be closed.
  Link& tracking_link() { return single_link(Flavor::kResp3, LinkKind::kTracking); }

  /// Returns the link for the acks of a replica. The link may be closed.
  Link& ack_feed() { return single_link(Flavor::kResp2, LinkKind::kAcks); }
  /// Returns the link for the keys of sleeping pops. The link may be closed.
  Link& waits_link() { return single_link(Flavor::kResp3, LinkKind::kWaits); }
  /// Returns the link for the commands that a busy server answers. The link may be closed.
  Link& urgent_link() { return single_link(Flavor::kResp2, LinkKind::kUrgent); }
  /// Returns a new link that has the socket of `closing`. forget_closed() frees that link.
  Link& linger(Link& closing);
  /// Returns true if so many replies wait for the replicas that new commands must wait.
  bool is_backed_up() const { return (flags_ & kBackedUp) != 0; }
  void set_backed_up(bool is_full) { set(kBackedUp, is_full); }

  /// Frees the place of `link` for a new link. The old link closes once it is empty.
  void retire(Link& link);
  /// Returns true if replaced links still hold requests. A session must not overtake its own
  /// requests on those links.
  bool has_retiring() const { return (flags_ & kRetiring) != 0; }
  size_t retiring_count() const { return retiring_.size(); }

  /// Returns false if the backend is unavailable or paused, has retiring links, lacks_copies(), or
  /// has a request_fault().
  bool is_undisturbed() const { return (flags_ & ~(kSeparatesUsers | kHasLargeReads)) == 0; }
  /// The fast path of main_link(). Returns nullptr if the link does not exist yet, or if the
  /// backend separates users, or is not is_undisturbed().
  Link* plain_link(Flavor flavor, uint32_t place) {
    if ((flags_ & ~kHasLargeReads) != 0) [[unlikely]]
      return nullptr;
    return existing_main_link(flavor, place);
  }
  /// Like the function above, but also returns nullptr if `request` is one of the large_reads().
  [[gnu::always_inline]] Link* plain_link(Flavor flavor, uint32_t place, std::string_view request) {
    if (flags_ != 0) [[unlikely]]
      return plain_link_beside_large_reads(flavor, place, request);
    return existing_main_link(flavor, place);
  }

  const LargeReads& large_reads() const { return large_reads_; }
  /// Notes the size of the reply to a read.
  void note_reply_size(Flavor flavor, std::string_view request, size_t size, base::Instant now) {
    large_reads_.on_reply(flavor, request, size, now);
    set(kHasLargeReads, !large_reads_.empty());
  }
  void expire_large_reads(base::Instant now) {
    large_reads_.expire(now);
    set(kHasLargeReads, !large_reads_.empty());
  }

  /// Records that `link` failed to connect or broke before its first use. The backend is down if no
  /// other link is connected.
  void on_failure(Link& link, base::Instant now, base::Random& random);
  /// Takes a link that is about to be closed out of the counts of connected and opening links.
  void count_closed(const Link& link) {
    if (link.state() >= LinkState::kReady) {
      --counters.connected;
    } else if (link.kind() == LinkKind::kPinned) {
      --waiters.pinned_opening;
    }
  }
  void on_timeout() { ++counters.failures_in_a_row; }
  /// Returns true at most once per kLateReply.
  bool may_report_lateness(base::Instant now) {
    if (now < next_lateness_report_) return false;
    next_lateness_report_ = now + kLateReply;
    return true;
  }
  /// Stores what the server says about itself, if the verdict has that.
  void learn(const GreetingVerdict& verdict, base::Instant now);
  void on_ready();
  void on_answer() {
    if (counters.failures_in_a_row != 0) [[unlikely]]
      counters.failures_in_a_row = 0;
  }
  /// Returns the end of the backoff after the last failure, also if the backend is not down.
  base::Instant next_attempt() const { return retry_at_; }
  /// Returns the time of the next reconnect, or kNever if the backend is not down.
  base::Instant retry_at() const { return down() ? retry_at_ : base::kNever; }

  template <class Visit>
  void for_each_link(Visit&& visit) {
    for (auto& set : flavors_) {
      for (auto& link : set.main) {
        if (link != nullptr) visit(*link);
      }
      for (auto& lendable : set.lendable) {
        for (auto& link : lendable.links) visit(*link);
      }
    }
    for (auto& [key, link] : of_users_) visit(*link);
    for (auto& link : retiring_) visit(*link);
    for (auto& link : single_) {
      if (link != nullptr) visit(*link);
    }
    for (auto& link : lingering_) visit(*link);
  }
  /// Returns a list of all links, for a caller that closes or retires some of them. That would
  /// change the lists that for_each_link() walks.
  std::vector<Link*> links() {
    std::vector<Link*> all;
    for_each_link([&all](Link& link) { all.push_back(&link); });
    return all;
  }
  /// Frees the retiring, lingering and users' main links that are closed and no longer needed.
  void forget_closed(base::Instant now);

  BackendCounters counters;
  ReconnectLimit reconnects;
  Waiters waiters;
  KnownDatabases databases;
  std::string server_version;     ///< from a handshake; empty until known
  ServerDescription description;  ///< redis: from a handshake
  base::Instant described{};      ///< the last time at which the description was read or asked for
  std::string last_refusal;       ///< the error that ended the last handshake
  uint32_t known_fence = 0;       ///< for cluster::MarkCheck::judge()
  uint64_t newer_fence = 0;       ///< the server's migration fence if it is above the plan's, or 0
  uint64_t rollout_fence = 0;  ///< memcached: the highest Rollout::fence that the server has shown

  /// a shard's primary: commands wait for their outcome (relay/shards/settlement.h)
  bool has_requests_in_doubt = false;
  uint8_t history = 0;  ///< a shard's primary: MarkerTracker::history(); else 0
  /// redis: busy-reply-threshold is above its default; from a handshake
  bool is_busy_late = false;
  bool refuses_echo = false;              ///< redis: sync markers take the form that needs no ECHO
  base::Instant may_refuse_echo_until{};  ///< redis: a sync marker got -BUSY or -LOADING lately
  /// redis: the latest refusal that no script can have written (relay/backends/script_errors.h)
  ErrorCode refusal = ErrorCode::kOther;
  base::Instant refused_at{};
  base::Instant next_probe{};
  /// rate limit for logging mismatches that close no client
  base::Instant next_mismatch_log{};
  base::Instant used_at{};  ///< these two only in an observer: see relay/backends/idle_backends.h
  bool is_idle = false;

 private:
  struct Lendable {
    std::vector<std::unique_ptr<Link>> links;
    std::vector<Link*> free;
  };
  struct FlavorLinks {
    std::vector<std::unique_ptr<Link>> main;
    std::array<Lendable, 2> lendable;  // side, pinned

    Lendable& of(LinkKind kind) { return lendable[kind == LinkKind::kSide ? 0 : 1]; }
    const Lendable& of(LinkKind kind) const { return lendable[kind == LinkKind::kSide ? 0 : 1]; }
  };
  // Bits of flags_, so that one comparison checks them all.
  static constexpr uint16_t kDown = 1;
  static constexpr uint16_t kEjected = 2;
  static constexpr uint16_t kRemoved = 4;
  static constexpr uint16_t kRetiring = 8;
  static constexpr uint16_t kDrilled = 16;
  static constexpr uint16_t kPaused = 32;
  static constexpr uint16_t kSwitchingOver = 64;
  static constexpr uint16_t kBackedUp = 128;
  static constexpr uint16_t kSeparatesUsers = 256;
  static constexpr uint16_t kLacksCopies = 512;
  static constexpr uint16_t kHasLargeReads = 1024;
  void set(uint16_t flags, bool on) {
    flags_ = static_cast<uint16_t>(on ? flags_ | flags : flags_ & ~flags);
  }
  Link& single_link(Flavor flavor, LinkKind kind) {
    auto& link = single_[static_cast<size_t>(kind)];
    if (link == nullptr) link = std::make_unique<Link>(number_, flavor, kind);
    return *link;
  }
  [[gnu::always_inline]] Link* existing_main_link(Flavor flavor, uint32_t place) {
    const auto& main = links_of(flavor).main;
    if (place_of(place) >= main.size()) [[unlikely]]
      return nullptr;
    return main[place_of(place)].get();
  }
  [[gnu::cold]] Link* plain_link_beside_large_reads(Flavor flavor, uint32_t place,
                                                    std::string_view request);
  uint32_t place_of(uint32_t place) const {
    return limits_.connections == 1 ? 0 : place % limits_.connections;
  }
  uint32_t max(LinkKind kind) const {
    return kind == LinkKind::kSide ? limits_.side_connections : limits_.pinned_connections;
  }
  FlavorLinks& links_of(Flavor flavor) { return flavors_[static_cast<size_t>(flavor) & 1]; }
  const FlavorLinks& links_of(Flavor flavor) const {
    return flavors_[static_cast<size_t>(flavor) & 1];
  }

  const uint32_t number_;
  const uint32_t pool_;
  std::string label_;
  uint32_t reuses_ = 0;
  PoolLimits limits_;
  base::Duration first_check_{};

  std::array<FlavorLinks, 2> flavors_;
  std::map<std::tuple<UserId, Flavor, uint32_t>, std::unique_ptr<Link>> of_users_;  // main links
  Audience audience_;
  std::vector<std::unique_ptr<Link>> retiring_;
  std::array<std::unique_ptr<Link>, static_cast<size_t>(LinkKind::kUrgent) + 1> single_;  // by kind
  std::vector<std::unique_ptr<Link>> lingering_;

  uint16_t flags_ = 0;
  base::Duration backoff_;
  base::Instant retry_at_{};
  base::Instant next_lateness_report_{};
  InjectedFault request_fault_;
  LargeReads large_reads_;
};

}  // namespace quorate::link
