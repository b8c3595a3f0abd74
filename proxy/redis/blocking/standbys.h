// Standbys: of all workers whose pops wait for the same keys, at any proxy, one is *active* and
// reacts to a new element at once. The others are *standbys*, and check only at intervals. So a job
// costs the server the same, however many proxies wait. Called by PopQueues.
//
// The workers find each other by channels of one primary, on their links for waits. Nothing is
// stored, and a dead worker's subscriptions end with its connection.
//
//   claim     PUBLISH on "SET!". The active worker listens there, and becomes a standby
//   wake      Each worker subscribes to every prefix of its random bits: "SET:", "SET:0", "SET:01".
//             The waker draws other bits, counts the subscribers of their prefixes, and publishes
//             on the longest prefix that has enough. That wakes 1.44 workers on average. They claim
//   process   A claim is also announced on "SET@run_id". The other workers of the process then are
//             active too, so that PopOrder can order their clients
//
// A worker claims when it begins to wait, and wakes another when it has popped or stops waiting.
// It subscribes only after it has waited in vain, so a busy worker that is alone sends nothing.
//
// No guarantee rests on this: the pop decides who gets an element. A worker that does not subscribe
// is active. If the active worker dies or freezes, the next check of a standby finds the element.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class Standbys final : public Receiver {
 public:
  /// A hash of a command's keys. It is the same at all proxies, and for any order of the keys.
  using KeySet = uint64_t;
  /// The key of a set whose primary has the channels. `queue` is its number in PopOrder.
  struct Home {
    cluster::PoolId pool{};
    std::string key;
    uint64_t queue = 0;
  };
  /// Another worker has woken this one, for the keys of this sleeper.
  using OnActive = std::function<void(uint32_t sleeper)>;

  Standbys(Core& relay, OnActive on_active)
      : Receiver(relay.receivers), relay_(relay), on_active_(std::move(on_active)) {}

  /// `sleeper` is the place of a session's id.
  void add(KeySet keys, uint32_t sleeper, const Home& home);
  /// `elements` are the known elements that no try is about to take. A standby that has popped
  /// may be active afterwards.
  void remove(KeySet keys, uint32_t sleeper, bool has_popped, uint64_t elements);
  /// Notes that a sleeper has waited in vain, perhaps because another proxy was faster.
  void on_empty(KeySet keys) { subscribe(keys, sets_.at(keys)); }
  /// REQUIRES: the set has a sleeper.
  bool is_active(KeySet keys) const { return !sets_.at(keys).is_standby; }
  /// Returns false unless the push belongs to a subscription.
  bool takes(link::Link& link, const link::ReplyPiece& push);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_time() override;

 private:
  /// The kind of a request, in Pending::opcode.
  enum Request : uint16_t { kSubscription = 1, kClaim, kAnnouncement, kCount, kWake };
  struct Set {
    Home home;
    std::set<uint32_t> sleepers;
    link::Link* link = nullptr;  ///< has the subscriptions
    bool is_standby = false;
    bool is_contended = false;  ///< the next sleeper subscribes at once
    uint32_t open_claims = 0;
    base::Instant empty_since{};
    base::Instant passed_at{};  ///< this worker has woken another one, or has seen its claim
  };

  void subscribe(KeySet keys, Set& set);
  void unsubscribe(KeySet keys, Set& set);
  void claim(KeySet keys, Set& set);
  /// Wakes at least `workers` subscribers, or all.
  void wake(link::Link& link, KeySet keys, uint64_t workers);
  void on_counted(link::Link& link, const link::Pending& pending, std::string_view reply);
  void on_message(link::Link& link, KeySet keys, char kind, std::string_view sender);
  void on_refused(link::Link& link, KeySet keys, std::string_view error);
  bool is_usable(const link::Link& link) const;
  /// Sends SUBSCRIBE or UNSUBSCRIBE for `channels`, and for that of the claims.
  void listen(link::Link& link, KeySet keys, std::string_view command,
              std::vector<std::string> channels = {});
  void send(link::Link& link, KeySet keys, Request request, const std::vector<std::string>& words,
            uint64_t workers = 0);
  /// Returns the channels on which this worker can be woken.
  std::vector<std::string> own_channels(KeySet keys);

  Core& relay_;
  const OnActive on_active_;
  std::map<KeySet, Set> sets_;
  size_t contended_ = 0;
  uint64_t bits_ = 0;  // drawn at the first use
  std::map<cluster::BackendId, base::Instant> refuses_until_;
  base::Instant next_sweep_ = base::kNever;
};

}  // namespace quorate::redis
