// MultiGets: get, gets, gat and gats with several keys. Each backend gets one line with the keys
// that it owns, or several lines if one would be too long. The client gets one reply, in the order
// of its keys.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class MultiGets {
 public:
  MultiGets(relay::Core& relay, TextReplies& replies, CacheReplicas& replicas)
      : relay_(relay), replies_(replies), replicas_(replicas) {}

  /// Splits and sends a retrieval. `head` is the command's line up to its keys.
  DispatchResult send(Session& session, std::string_view head,
                      const std::vector<std::string_view>& keys);
  /// Returns false if the backends' replies do not fit the keys. Writes the client's reply to
  /// `out`.
  static bool render(const relay::Join& join, std::string& out);

 private:
  /// One line for one backend.
  struct Part {
    link::Backend* backend;
    link::Link* link;
    std::string line;
  };
  static constexpr uint32_t kNoPart = UINT32_MAX;

  DispatchResult split(Session& session, std::string_view head,
                       const std::vector<std::string_view>& keys);
  /// REQUIRES: split() has just sent the keys.
  void notify_replicas(std::string_view head, const std::vector<std::string_view>& keys);

  relay::Core& relay_;
  TextReplies& replies_;
  CacheReplicas& replicas_;
  std::vector<Part> parts_;
  size_t part_count_ = 0;          // parts in use; the remaining parts keep their memory
  std::vector<uint32_t> part_of_;  // by backend: the part that takes its next key
  std::vector<uint16_t> part_of_key_;
};

}  // namespace quorate::memcached
