// EndedScripts: the scripts and functions that have ended normally, at any worker of the process.
// Every other script is *new*: it may loop, or crash its server.
//
// The table has a fixed size and no lock. It may forget a script, which is then new until its next
// normal end. A script is given by KnownScript::hash, which is never 0.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

namespace quorate::relay {

class EndedScripts {
 public:
  bool contains(uint64_t script) const {
    return std::ranges::any_of(buckets_[script % kBuckets],
                               [script](const Place& place) { return place == script; });
  }

  void add(uint64_t script) {
    if (contains(script)) return;
    Bucket& bucket = buckets_[script % kBuckets];
    for (Place& place : bucket) {
      if (uint64_t empty = 0; place.compare_exchange_strong(empty, script)) return;
    }
    bucket[evictions_++ % bucket.size()] = script;
  }

  void remove(uint64_t script) {
    for (Place& place : buckets_[script % kBuckets]) {
      if (place == script) place = 0;
    }
  }

 private:
  using Place = std::atomic<uint64_t>;
  using Bucket = std::array<Place, 8>;
  static constexpr size_t kBuckets = 512;

  std::array<Bucket, kBuckets> buckets_{};
  std::atomic<size_t> evictions_{0};
};

}  // namespace quorate::relay
