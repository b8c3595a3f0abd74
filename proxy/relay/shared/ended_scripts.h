// EndedScripts: the scripts and functions that have ended normally, at any worker of the process.
// Every other script is *new*: it may loop, or crash its server.
//
// The table has a fixed size and no lock. It may forget a script, which is then new until its next
// normal end. A full bucket forgets a script of the user who has added most of its scripts, so a
// flood displaces its own user's scripts. A script is given by KnownScript::hash, which is never 0.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

namespace quorate::relay {

class EndedScripts {
 public:
  bool contains(uint64_t script) const {
    return std::ranges::any_of(buckets_[script % kBuckets],
                               [script](const Place& place) { return place.script == script; });
  }

  void add(uint64_t script, std::string_view user) {
    if (contains(script)) return;
    Bucket& bucket = buckets_[script % kBuckets];
    const size_t adder = std::hash<std::string_view>()(user);
    const size_t first = additions_++;
    Place* victim = &bucket.front();
    size_t most = 0;
    for (size_t i = 0; i < bucket.size(); ++i) {
      Place& place = bucket[(first + i) % bucket.size()];
      const size_t owner = place.user;
      if (uint64_t empty = 0; place.script.compare_exchange_strong(empty, script)) {
        place.user = adder;
        return;
      }
      size_t count = owner == adder ? 2 : 1;  // among equals, the adder gives way
      for (const Place& other : bucket) count += other.user == owner ? 2 : 0;
      if (count <= most) continue;
      most = count;
      victim = &place;
    }
    victim->script = script;
    victim->user = adder;
  }

  void remove(uint64_t script) {
    for (Place& place : buckets_[script % kBuckets]) {
      if (place.script == script) place.script = 0;
    }
  }

 private:
  struct Place {
    std::atomic<uint64_t> script;
    std::atomic<size_t> user;  ///< a hash of the name
  };
  using Bucket = std::array<Place, 16>;
  static constexpr size_t kBuckets = 256;

  std::array<Bucket, kBuckets> buckets_{};
  std::atomic<size_t> additions_{0};
};

}  // namespace quorate::relay
