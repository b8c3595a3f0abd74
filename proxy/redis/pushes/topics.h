// Topics: the channels and patterns that this worker's clients have subscribed to, each with its
// subscribers. Subscriptions changes the table, and Feeds and FanOut read it.
#pragma once

#include <array>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "consensus/base/short_list.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

using session::Subscriber;
using session::TopicKind;

struct Topic {
  using Key = std::tuple<uint32_t, TopicKind, std::string_view>;  // pool, kind, name

  uint32_t number;
  uint16_t pool;
  TopicKind kind;
  std::string name;
  // These lists are not part of the topic's key.
  mutable base::ShortList<Subscriber> subscribers{};
  mutable base::ShortList<Subscriber> candidates{};  // their SUBSCRIBE is not answered

  Key key() const { return {pool, kind, name}; }
  /// Invalidations come from the proxy, so their listeners outlive the loss of any backend.
  bool is_for_invalidations() const {
    return kind == TopicKind::kChannel && name == "__redis__:invalidate";
  }
};

inline size_t index_of(TopicKind kind) { return static_cast<size_t>(kind); }

/// Returns true if the topic's subscribers miss messages without this backend.
bool has_home(Core& relay, const Topic& topic, const link::Backend& backend);

class Topics {
  struct ByKey {
    using is_transparent = void;
    bool operator()(const Topic& a, const Topic& b) const { return a.key() < b.key(); }
    bool operator()(const Topic& a, const Topic::Key& b) const { return a.key() < b; }
    bool operator()(const Topic::Key& a, const Topic& b) const { return a < b.key(); }
  };
  // A tree, because clients can choose names that all have the same std::hash.
  using Tree = std::set<Topic, ByKey>;

 public:
  struct Range {
    Tree::const_iterator first;
    Tree::const_iterator last;

    auto begin() const { return first; }
    auto end() const { return last; }
    bool empty() const { return first == last; }
  };

  const Topic& operator[](uint32_t number) const { return *by_number_[number]; }
  const Topic* find(uint32_t pool, TopicKind kind, std::string_view name) const;
  /// Returns the pool's topics from this kind and name on, until a topic is added or erased.
  Range of_pool(uint32_t pool, TopicKind kind = TopicKind::kChannel,
                std::string_view name = {}) const;
  /// Returns the sum of glob_factor() for the pool's patterns.
  size_t glob_factors(uint32_t pool) const { return glob_factors_[pool]; }

  const Topic& find_or_add(uint32_t pool, TopicKind kind, std::string_view name);
  void erase(const Topic& topic);
  /// Returns the new bound of the numbers, if many numbers at the end were unused and are freed.
  std::optional<size_t> shrink();

 private:
  Tree topics_;
  std::array<size_t, limits::kPools> glob_factors_{};
  std::vector<const Topic*> by_number_;  // nullptr if the number is free
  std::vector<uint32_t> free_numbers_;   // a heap with the lowest number on top
};

}  // namespace quorate::redis
