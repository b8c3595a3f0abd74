// Deduplicator: makes one message from the copies that the servers of a quorum pool send to one
// worker. docs/internals/messages.md has the argument. Pure; QuorumFeeds calls it.
//
// A message leaves with the copy that makes a majority, behind the earlier messages of its
// publisher. The first copy is not enough: its server may have missed those earlier messages.
//
// Invariant: a publisher's messages leave in the order of their sequence numbers, and at most once
// for each topic.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/base/time.h"
#include "proxy/redis/messages/message_id.h"

namespace quorate::redis {

class Deduplicator {
 public:
  /// A message without a majority leaves after this time, and before twice this time.
  static constexpr base::Duration kMaxWait = std::chrono::milliseconds(500);
  /// Beyond this number, the publisher that has been silent for longest is forgotten.
  static constexpr size_t kMaxPublishers = 8192;

  struct Limits {
    size_t majority = 1;
    size_t max_bytes = 0;  ///< above this size, waiting messages leave without a majority
  };

  /// Takes one server's copy. `topic` is a number for the channel or pattern that has matched.
  void on_copy(MessageId id, uint32_t topic, std::string_view message, Limits limits,
               base::Instant now);
  void on_time(base::Instant now);
  /// Returns the time for on_time(), or kNever.
  base::Instant deadline() const { return deadline_; }
  /// Returns the next message to deliver.
  std::optional<std::string> next();

 private:
  struct Entry {
    std::string message;  // empty once it has left
    base::Instant arrival;
    size_t copies = 0;
  };
  struct Publisher {
    uint64_t lowest = 0;  // the copies with lower sequence numbers are late
    base::Instant heard_at{};
    std::map<std::pair<uint64_t, uint32_t>, Entry> entries;  // by sequence number and topic
  };

  Publisher& find_or_add(uint64_t publisher);
  void release(Entry& entry);
  void release_below(Publisher& publisher, uint64_t sequence);
  /// Releases the messages that had arrived at `time`.
  void release_until(Publisher& publisher, base::Instant time);

  std::map<uint64_t, Publisher> publishers_;
  std::deque<std::string> ready_;
  size_t bytes_ = 0;  // of the messages that wait
  base::Instant deadline_ = base::kNever;
};

}  // namespace quorate::redis
