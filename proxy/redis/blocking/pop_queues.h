// PopQueues: the keys that the pops of an "all" pool wait for, each with its queue of sleeping
// sessions.
//
// A *check* reads a key's length on a link with CLIENT TRACKING. So the server reports the key's
// next change, and a new check follows. A key with n elements wakes its first n sleepers, in the
// order of their arrival at any worker (relay/shared/pop_order.h).
//
// A length is only a hint, because the pop decides. A key that cannot be checked may have an
// element. So may a stream after each change. Keys are also checked at intervals, because some
// changes cause no invalidation (SWAPDB, XGROUP), and a server may refuse CLIENT TRACKING.
//
// A standby (standbys.h) checks only at these intervals.
//
// A check without a reply is repeated. A pop would time out too, and take its element later.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "consensus/base/slab.h"
#include "proxy/redis/blocking/standbys.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class PopQueues final : public Receiver {
 public:
  enum class Type : uint8_t { kList, kSortedSet, kStream };
  struct Name {
    cluster::PoolId pool{};
    std::string key;
    uint16_t database = 0;
    Type type{};
    std::string group{};

    /// Returns the number by which PopOrder knows the queue.
    uint64_t hash() const;
    auto operator<=>(const Name&) const = default;  // NOLINT(modernize-use-nullptr)
  };
  /// Returns false if the session's pop cannot be sent now. `key` is an index of its keys.
  using Wake = std::function<bool(Session&, size_t key)>;

  PopQueues(Core& relay, Wake wake)
      : Receiver(relay.receivers), relay_(relay), wake_(std::move(wake)) {}

  bool has_room(size_t keys) const { return places_ + keys <= limits::kWaitedKeys; }
  bool contains(const Session& session) const { return waiters_.contains(session.id.place); }
  /// Checks the keys of session.blocked, and schedules the session when is_checked().
  void add(Session& session);
  /// Forgets the session's command, if it was added.
  void remove(const Session& session);

  // These functions require contains(session).
  bool is_checked(const Session& session) const {
    return waiters_.at(session.id.place).open_checks == 0;
  }
  /// Returns true if a check of add() has got no reply.
  bool lacks_answer(const Session& session) const {
    return waiters_.at(session.id.place).lacks_answer;
  }
  /// Returns true if the key may have more elements than sleepers, or an error for the client.
  /// The sleepers do not count if a later key of the command has an element.
  bool is_worth_a_try(const Session& session, size_t key) const;
  void on_try_sent(const Session& session, size_t key);
  void on_try_answered(const Session& session, size_t key, bool has_popped);
  /// Puts the session into the queues of its keys, or leaves it at its places. It may wake at once.
  void sleep(const Session& session);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_session_end(Session& session) override { remove(session); }
  void on_keys_moved(uint32_t pool) override;
  void on_time() override;

 private:
  struct Sleeper {
    base::SlabId session;
    size_t key;
    Standbys::KeySet keys;
  };
  struct Queue;
  using Timers = std::multimap<base::Instant, Queue*>;
  struct Queue {
    const Name* name = nullptr;
    uint64_t hash = 0;                     ///< for PopOrder
    std::map<uint64_t, Sleeper> sleepers;  ///< by ticket
    uint32_t users = 0;                    ///< the commands that name the key
    uint32_t open_checks = 0;
    cluster::BackendId backend{};  ///< of the last check
    bool is_tracked = false;       ///< the key has not changed since that check
    bool has_wrong_type = false;
    uint64_t length = 0;       ///< less the tries since that check
    uint64_t answer = 0;       ///< the number of the last answer that has set `length`
    uint64_t groups_hash = 0;  ///< a stream: of the last answer
    base::Instant next_check{};
    uint64_t ticket_ahead = 0;  ///< another worker's sleeper, which has its turn
    base::Instant ahead_since{};
    std::optional<Timers::iterator> timer;
  };
  struct Waiter {
    uint64_t ticket = 0;
    std::vector<Queue*> queues;  ///< one per key
    size_t open_checks = 0;
    bool lacks_answer = false;
    uint64_t answers_at_try = 0;
    std::optional<Standbys::KeySet> keys;  ///< set when the command first sleeps
    bool has_popped = false;
  };
  struct Check {
    explicit Check(base::SlabId own_id) : id(own_id) {}

    const base::SlabId id;
    Queue* queue = nullptr;
    base::SlabId asker{};  ///< the session that waits for the answer, if any
    uint64_t ticket = 0;
  };

  Queue& queue_of(Name name);
  void add_to_standbys(const Session& session, Waiter& waiter);
  void remove_from_standbys(const Session& session, const Waiter& waiter);
  /// Returns true if the worker is a standby for all sleepers of the queue.
  bool is_standby(const Queue& queue) const;
  void on_active(uint32_t sleeper);
  /// Tells Standbys that the queue's first sleepers have waited in vain.
  void report_empty(const Queue& queue);
  /// Returns the link with CLIENT TRACKING, or else a main link, or nullptr.
  link::Link* link_to(link::Backend& backend);
  /// Returns nullptr if the check cannot be sent.
  Check* check(Queue& queue);
  void end_check(base::SlabId id, bool is_answered);
  /// `reply` is empty if the key cannot be checked.
  void note_answer(Queue& queue, std::string_view reply, bool is_tracked);
  /// Has the key checked again after `delay`.
  void invalidate(Queue& queue, base::Duration delay);
  /// Sends the check that is due, wakes sleepers, and sets the timer.
  void advance(Queue& queue);
  void wake_sleepers(Queue& queue);
  /// Returns true if the sleeper with `ticket` must wait for one of another worker.
  bool yields(Queue& queue, uint64_t ticket);
  void publish(const Queue& queue);
  /// Requests advance() at `at` or earlier. A queue that nobody uses is freed then.
  void set_timer(Queue& queue, base::Instant at);

  Core& relay_;
  const Wake wake_;
  Standbys standbys_{relay_, std::bind_front(&PopQueues::on_active, this)};
  std::map<Name, Queue> queues_;
  std::unordered_map<uint32_t, Waiter> waiters_;  // by the place of the session's id
  base::Slab<Check> checks_;
  Timers timers_;
  std::set<cluster::BackendId> tracking_;  // the backends whose link has CLIENT TRACKING
  size_t places_ = 0;
  uint64_t answers_ = 0;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
