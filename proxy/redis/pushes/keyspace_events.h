// KeyspaceEvents: passes a keyspace event on only if its server owned the key when it made the
// event. docs/internals/keyspace-events.md has the argument. Feeds is the only caller.
//
// A plan may be older or newer than an event. So the runner of a migration publishes a marker at
// each server in the pause, and the events wait until the worker knows how that pause has ended:
//
//   source   set a  expired b │ expired a  del a     before the marker, the old ring decides
//   target   restore a  del b │ set a                behind it, the ring that follows the pause
//
// After a cutover they also wait for a PING on each feed, whose reply follows the marker.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

class Feeds;

bool may_bring_events(const Topic& topic);

class KeyspaceEvents {
 public:
  KeyspaceEvents(Core& relay, Feeds& feeds, FanOut& fan_out)
      : relay_(relay), feeds_(feeds), fan_out_(fan_out) {}

  /// Call this before the feeds of the new plan are opened.
  void on_plan();
  /// Subscribes the backend's feed to the markers, if the topic may bring events.
  void before_subscribe(link::Backend& backend, const Topic& topic);
  /// Takes a message on one of the proxies' own channels.
  void on_own_message(const link::Backend& backend, std::string_view channel,
                      std::string_view text);
  /// Returns true if the event must be delivered now. A waiting one goes to Feeds::pass_on() later.
  bool admits(const link::Backend& backend, const FeedMessage& message, const KeyspaceEvent& event);
  /// `request` is the number of the feed's last answered request.
  void on_answered(const link::Backend& backend, uint64_t request);
  void on_feed_lost(const link::Backend& backend);
  /// Returns true if events of the pool wait.
  bool any_in(uint32_t pool) const;
  /// Does the work that is due in all pools.
  void run();

 private:
  using Plan = std::shared_ptr<const relay::ServingPlan>;

  /// A feed that has subscribed to the markers.
  struct Feed {
    uint64_t marker = 0;  // the highest epoch
    uint64_t pause = 0;   // the epoch of the last marker in a pause
    uint64_t pauses = 0;  // the number of such markers; a pause may have several
    uint64_t ping = 0;    // the unanswered request that follows a cutover
  };
  struct Event {
    std::string message;
    cluster::BackendId server{};
    bool is_from_replica = false;
    Feed seen{};                    // when the event arrived
    std::optional<Feed> at_loss{};  // set if the feed was lost afterwards
  };
  struct Pool {
    Plan plan;
    Plan former;           // the plan before a cutover, until the events around it are judged
    uint64_t cutover = 0;  // the epoch of that pause
    bool waits = false;    // no plan can judge the next event yet
    std::map<cluster::BackendId, Feed> feeds;
    std::deque<Event> waiting;
    std::deque<Event> judged;  // these wait only for memory
    size_t bytes = 0;
    base::Instant deadline = base::kNever;
  };
  enum class Ring : uint8_t { kFormer, kCurrent, kEither, kUnknown };

  void on_cutover(cluster::PoolId id, Pool& pool);
  void run(cluster::PoolId id, Pool& pool);
  static Ring ring_for(cluster::PoolId id, const Pool& pool, const Event& event);
  void judge(cluster::PoolId id, Pool& pool);
  /// Drops the events that are not delivered yet, and closes their subscribers.
  void give_up(cluster::PoolId id, Pool& pool);

  Core& relay_;
  Feeds& feeds_;
  FanOut& fan_out_;
  std::map<cluster::PoolId, Pool> pools_;  // those that may migrate
};

}  // namespace quorate::redis
