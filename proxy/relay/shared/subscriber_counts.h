// SubscriberCounts: the number of subscribers of each topic, over all workers. A worker subscribes
// to a channel once for all its clients, so a backend counts only workers. PUBLISH and PUBSUB use
// these counts to report clients.
//
// One lock guards the counts. Only subscribing, unsubscribing and PUBSUB take the lock, and PUBLISH
// while a worker has several clients on one topic. Each worker of another quorate process counts as
// one client.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "proxy/session/subscriber.h"

namespace quorate::relay {

class SubscriberCounts {
 public:
  using Kind = session::TopicKind;

  /// Counts a subscription. `first` is true for a worker's first subscriber to the topic.
  void add(uint32_t pool, Kind kind, std::string_view topic, bool first);
  void remove(uint32_t pool, Kind kind, std::string_view topic, bool last);

  /// Returns true if any topic has more clients than the backends count.
  bool any_unseen() const { return unseen_.load(std::memory_order_acquire) != 0; }
  /// Returns the number of receivers on `channel` that no backend has counted. The number is too
  /// low if matching the patterns takes too many steps.
  uint64_t unseen_receivers(uint32_t pool, std::string_view channel, bool is_shard) const;

  /// Returns false if matching takes too many steps (wire::GlobBudget). Visits the topics that
  /// match `pattern` (all for nullptr) until `visit` returns false, for PUBSUB CHANNELS and
  /// SHARDCHANNELS.
  bool visit_names(uint32_t pool, Kind kind, const std::string_view* pattern,
                   const std::function<bool(std::string_view)>& visit) const;
  /// Returns the number of subscribers, for PUBSUB NUMSUB and SHARDNUMSUB.
  uint64_t clients(uint32_t pool, Kind kind, std::string_view topic) const;
  /// Returns the number of topics, for PUBSUB NUMPAT.
  uint64_t topics(uint32_t pool, Kind kind) const;

 private:
  struct Count {
    uint32_t clients = 0;
    uint32_t workers = 0;
  };
  // A tree, because clients can choose names that all have the same std::hash.
  using Topics = std::map<std::string, Count, std::less<>>;
  using Pool = std::array<Topics, session::kTopicKinds>;

  const Topics& topics_of(uint32_t pool, Kind kind) const;

  mutable std::mutex mutex_;
  std::unordered_map<uint32_t, Pool> pools_;
  std::atomic<uint64_t> unseen_{0};
};

}  // namespace quorate::relay
