#include "proxy/control/quorum/io/wishes.h"

#include <chrono>

namespace quorate::control {

namespace {

constexpr base::Duration kWishDelay = std::chrono::seconds(1);
constexpr size_t kWishesPerTick = 16;

}  // namespace

void Wishes::add(const std::vector<relay::PoolWish>& wishes, base::Instant now) {
  using Kind = quorum::Output::Wish::Kind;
  for (const relay::PoolWish& one : wishes) {
    if (one.wish.kind == Kind::kEndMove) {
      mover_.end_move(one.pool, one.wish.slot, one.wish.configuration);
    } else {
      const auto [known, is_new] =
          waiting_.try_emplace({one.pool, one.wish.slot}, Waiting{one.wish, now});
      // A later wish replaces the waiting wish, except that a new configuration goes first. The
      // coordinator repeats the dropped wish afterwards.
      if (!is_new && known->second.wish.kind != Kind::kRaiseConfiguration) {
        known->second.wish = one.wish;
      }
    }
  }
}

void Wishes::propose_due(member::Membership& membership, base::Instant now) {
  using Kind = quorum::Output::Wish::Kind;
  size_t proposed = 0;
  for (auto it = waiting_.begin(); it != waiting_.end() && proposed < kWishesPerTick;) {
    const auto& [where, entry] = *it;
    if (now - entry.since < kWishDelay) {
      ++it;
      continue;
    }
    const auto pool = topology_.map().pools.find(where.first);
    const bool raise = entry.wish.kind == Kind::kRaiseConfiguration;
    const bool is_obsolete =
        pool == topology_.map().pools.end() || !pool->second.rules.versioned() ||
        (!raise && cluster::run_of(pool->second, where.second).owner == entry.wish.owner);
    if (!is_obsolete) {
      cluster::Change change =
          cluster::SetSlotOwner{where.first, where.second, 1, entry.wish.owner};
      if (raise) change = cluster::RaiseSlotConfiguration{where.first, where.second, 1};
      membership.request(std::move(change), [](const group::Outcome&) {});
      ++proposed;
    }
    it = waiting_.erase(it);
  }
}

}  // namespace quorate::control
