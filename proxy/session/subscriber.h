// Subscriber: a session's subscriptions and the state of its pushes. A topic is identified by its
// number within the worker (proxy/redis/pushes/topics.h).
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::session {

enum class TopicKind : uint8_t { kChannel, kPattern, kShard };
inline constexpr size_t kTopicKinds = 3;

/// The rest of a SUBSCRIBE or UNSUBSCRIBE that has too many topics for one step.
struct TopicsLeft {
  TopicKind kind{};
  bool unsubscribes = false;
  std::string names;         ///< RESP bulks; empty means all of the session's topics of this kind
  size_t done = 0;           ///< the bytes of `names` that earlier steps have handled
  bool has_yielded = false;  ///< other clients have had their turn before the current step
};

struct Subscriber {
  explicit Subscriber(base::SlabId owner = {}) : session(owner) {}

  /// No session if the client is gone, and the subscriptions are removed step by step.
  base::SlabId session;
  /// For each kind: maps a topic's number to the session's index among the topic's subscribers.
  std::array<std::unordered_map<uint32_t, uint32_t>, kTopicKinds> topics;
  /// The approximate memory of `topics` and `wanted`, as if no other client shared a topic.
  size_t topic_bytes = 0;
  std::unique_ptr<TopicsLeft> rest;
  /// The subscriptions to the events of a Sentinel, which no backend knows of.
  std::vector<std::pair<TopicKind, std::string>> sentinel_topics;
  /// The topics of a SUBSCRIBE that waits for the backends.
  std::deque<uint32_t> wanted;
  /// Messages for the `wanted` topics that arrived before SUBSCRIBE was answered.
  std::vector<std::string> early;
  size_t early_bytes = 0;
  /// The requests that an UNSUBSCRIBE waits for, as (backend, request number on its feed). First
  /// these are PINGs, which flush all messages published earlier. Then they are the UNSUBSCRIBEs,
  /// after which the client gets its reply, `unsubscribe_reply`.
  std::vector<std::pair<uint32_t, uint64_t>> unconfirmed;
  bool has_pinged = false;
  /// The marker that a command waits for in an `all` pool (redis/pushes/shard_feeds.h), or 0.
  uint64_t awaited_marker = 0;
  std::string unsubscribe_reply;
  /// The slot of the last message that was queued behind replies. Later messages must not overtake
  /// it.
  uint32_t queued_slot = 0;
  bool has_queued = false;
  /// Another client has named this client in CLIENT TRACKING ON REDIRECT.
  bool is_redirect_target = false;
  /// The new process of an upgrade keeps the client's messages, so this one sends no more.
  bool is_muted = false;
  /// The time when the unsent output rose above the soft limit for subscribers.
  base::Instant slow_since = base::kNever;

  size_t count(TopicKind kind) const { return topics[static_cast<size_t>(kind)].size(); }
  /// Returns the count that replies to SUBSCRIBE and PSUBSCRIBE report.
  size_t count() const { return count(TopicKind::kChannel) + count(TopicKind::kPattern); }
  bool any() const { return count() + count(TopicKind::kShard) > 0; }
  size_t held_bytes() const {
    return sizeof(Subscriber) + topic_bytes + early_bytes + unsubscribe_reply.size() +
           (rest != nullptr ? rest->names.size() : 0);
  }
};

}  // namespace quorate::session
