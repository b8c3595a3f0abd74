#include "proxy/control/quorum/io/slot_requests.h"

#include <chrono>

namespace quorate::control {

namespace {

constexpr base::Duration kSlotRequestDelay = std::chrono::seconds(1);
constexpr size_t kSlotRequestsPerTick = 16;

}  // namespace

void SlotRequests::add(const std::vector<relay::PoolSlotRequest>& slot_requests,
                       base::Instant now) {
  using Kind = quorum::Output::SlotRequest::Kind;
  for (const relay::PoolSlotRequest& one : slot_requests) {
    if (one.slot_request.kind == Kind::kEndMove) {
      mover_.end_move(one.pool, one.slot_request.slot, one.slot_request.configuration);
    } else if (one.slot_request.kind == Kind::kRaiseWatermark) {
      rewritten_[one.pool].watermarks[one.slot_request.slot] = one.slot_request.watermark;
    } else {
      const auto [known, is_new] =
          waiting_.try_emplace({one.pool, one.slot_request.slot}, Waiting{one.slot_request, now});
      // A later request replaces the waiting one, except that a new configuration goes first. The
      // coordinator repeats the dropped request afterwards.
      if (!is_new && known->second.slot_request.kind != Kind::kRaiseConfiguration) {
        known->second.slot_request = one.slot_request;
      }
    }
  }
}

void SlotRequests::propose_due(member::Membership& membership, base::Instant now) {
  using Kind = quorum::Output::SlotRequest::Kind;
  size_t proposed = 0;
  for (auto it = waiting_.begin(); it != waiting_.end() && proposed < kSlotRequestsPerTick;) {
    const auto& [where, entry] = *it;
    if (now - entry.since < kSlotRequestDelay) {
      ++it;
      continue;
    }
    const auto pool = topology_.map().pools.find(where.first);
    const bool raise = entry.slot_request.kind == Kind::kRaiseConfiguration;
    const bool is_obsolete =
        pool == topology_.map().pools.end() || !pool->second.spec.is_quorum() ||
        (!raise && cluster::run_of(pool->second, where.second).owner == entry.slot_request.owner);
    if (!is_obsolete) {
      cluster::Change change =
          cluster::SetSlotOwner{where.first, where.second, 1, entry.slot_request.owner};
      if (raise) change = cluster::RaiseSlotConfiguration{where.first, where.second, 1};
      membership.request(std::move(change), [](const group::Outcome&) {});
      ++proposed;
    }
    it = waiting_.erase(it);
  }
  propose_watermarks(membership);
}

void SlotRequests::propose_watermarks(member::Membership& membership) {
  const cluster::ClusterMap& map = topology_.map();
  std::erase_if(rewritten_, [&](const auto& one) { return !map.pools.contains(one.first); });
  for (auto& [serial, rewritten] : rewritten_) {
    if (rewritten.is_proposing) continue;
    const cluster::Pool& pool = map.pools.at(serial);
    cluster::RaiseGcWatermarks raise{.pool = serial, .slots = {}};
    while (!rewritten.watermarks.empty() && raise.slots.size() < cluster::kMaxSlotsInMove) {
      const auto next = rewritten.watermarks.extract(rewritten.watermarks.begin());
      if (cluster::run_of(pool, next.key()).configuration == next.mapped().term.configuration())
        raise.slots.push_back({next.key(), next.mapped()});
    }
    if (raise.slots.empty()) continue;
    rewritten.is_proposing = true;
    membership.request(cluster::Change(std::move(raise)),
                       [this, key = serial](const group::Outcome&) {
                         const auto found = rewritten_.find(key);
                         if (found != rewritten_.end()) found->second.is_proposing = false;
                       });
    return;  // the request may have replaced the map
  }
}

}  // namespace quorate::control
