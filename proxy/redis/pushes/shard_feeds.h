// ShardFeeds: the feeds of pools with consistency "all". A worker subscribes at the primary and at
// each awaited replica, so its subscribers outlive any one of these servers.
//
// An "async" pool has these feeds while it has subscribers of keyspace events. Its replicas are
// *standbys*: their messages count only from the marker of a switchover on.
//
// A FeedMerger for each shard decides. This class tells it about plans and feeds, publishes its
// markers, and passes its messages on. Feeds opens the feeds, and is the only caller.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/redis/messages/feed_merger.h"
#include "proxy/redis/pushes/fan_out.h"

namespace quorate::redis {

class Feeds;

class ShardFeeds {
 public:
  ShardFeeds(Core& relay, Feeds& feeds, FanOut& fan_out)
      : relay_(relay), feeds_(feeds), fan_out_(fan_out) {}

  void on_plan();
  /// Returns the backends at which the worker subscribes, in a pool of any kind.
  const std::vector<cluster::BackendId>& servers_of(uint32_t pool) const;
  /// Returns true if the messages of the backend's feed must go to on_message().
  bool merges(const link::Backend& backend) const { return shard_of(backend) != nullptr; }
  bool is_standby(const link::Backend& backend) const;
  /// Returns true for a standby outside a switchover.
  bool ignores(const link::Backend& backend) const {
    return is_standby(backend) && !shard_of(backend)->merger.has(backend.number());
  }
  /// Returns true if the worker gets the messages of the backend's shard from any server.
  bool has_source(const link::Backend& backend) const;
  /// Returns the number of the feed's unanswered request for markers, or 0.
  uint64_t open_request(const link::Backend& backend) const {
    return merges(backend) ? servers_[backend.number()].request : 0;
  }

  /// The feed was opened, is ready, or has sent more subscriptions.
  void on_progress(const link::Backend& backend);
  /// The feed has the reply to open_request(). `is_complete` means that it has refused no topic.
  void on_confirmed(const link::Backend& backend, bool is_complete);
  /// `request` is the number of the feed's last answered request.
  void on_answered(const link::Backend& backend, uint64_t request);
  void on_feed_lost(const link::Backend& backend);
  /// The reply to Feeds::ask_for_view(). `view` is empty if the server has shown none.
  void on_view(const link::Backend& backend, uint32_t join, std::optional<uint32_t> view);
  /// `is_local` means that each server makes such messages itself. REQUIRES: merges(backend).
  void on_message(const link::Backend& backend, std::string_view message, bool is_local);
  /// Takes a message on one of the proxies' own channels.
  void on_own_message(const link::Backend& backend, std::string_view channel,
                      std::string_view text);
  /// Does the work that is due in all shards.
  void run();
  void on_time();

  /// Returns true while messages or joiners wait that did so at the first call. The session's
  /// command must then return Wait::kQuestion.
  bool await_messages(Session& session);
  /// Like await_messages(), but waits only while the pool has a joiner.
  bool await_joiners(Session& session);

 private:
  /// The marker of a switchover is older than the plan with the new primary. So that plan waits for
  /// a PING at the former primary, and then for one at the new primary.
  struct Handover {
    std::vector<cluster::BackendId> servers;  // these have not answered yet
    uint64_t ping = 0;                        // at the first of them
  };
  struct Shard {
    cluster::PoolId pool{};
    std::vector<cluster::BackendId> servers;  // the primary, and then the awaited replicas
    uint32_t view = 0;
    uint32_t unchecked_join = 0;  // a replica's last join, until the primary has shown its view
    base::Instant next_join{};    // after the primary has shown a newer view, or none
    bool has_standbys = false;
    bool is_switching_over = false;
    FeedMerger merger;
    std::string switchover;  // the text of the last such marker, and its number for `merger`
    FeedMerger::Marker switchover_marker = 0;
    std::optional<Handover> handover;
    base::Duration max_wait{};
    base::Instant lacks_primary_since = base::kNever;  // and has other sources
    std::vector<base::SlabId> waiters;
    FeedMerger::Marker awaited = 0;  // the lowest marker of `waiters`
  };
  struct Server {
    Shard* shard = nullptr;
    uint64_t request = 0;
    FeedMerger::Marker switchover_marker = 0;  // the last one that the feed has brought
    bool gets_markers = false;
    bool has_refused = false;  // on_time() closes the feed
  };

  Shard* shard_of(const link::Backend& backend) const {
    return backend.number() < servers_.size() ? servers_[backend.number()].shard : nullptr;
  }
  bool merges_feeds(const PoolPlan& pool) const;
  /// Returns true if the shard cannot adopt the plan yet.
  bool awaits_handover(Shard& shard, const relay::ShardPlan& plan);
  void ping_next(Handover& handover);
  void on_switchover(Shard& shard, const link::Backend& backend, std::string_view text);
  void adopt(Shard& shard, const PoolPlan& pool, const relay::ShardPlan& plan);
  /// Ends a shard whose pool has another consistency now, or lacks the shard.
  void end(Shard& shard, std::string_view name);
  void run(Shard& shard);
  void report_gap(Shard& shard);
  void add_feeds(Shard& shard);
  void watch_primary(Shard& shard);
  void send_marker(Shard& shard);
  void wake_waiters(Shard& shard);

  Core& relay_;
  Feeds& feeds_;
  FanOut& fan_out_;
  std::map<std::pair<cluster::PoolId, std::string>, Shard> shards_;
  std::map<cluster::PoolId, std::vector<cluster::BackendId>> servers_by_pool_;
  std::vector<Server> servers_;  // by BackendId
  std::string channel_;          // of this worker's markers
  FeedMerger::Marker last_marker_ = 0;
  uint32_t last_join_ = 0;
};

}  // namespace quorate::redis
