#include "proxy/control/quorum/io/slot_mover.h"

#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"

namespace quorate::control {

namespace {

using namespace std::chrono_literals;

/// Time between two checks of an unchanged map: the health of backends changes without the map.
constexpr base::Duration kRecheckInterval = 500ms;
constexpr base::Duration kAfterRefusal = 100ms;
/// Time between two progress lines in the log.
constexpr base::Duration kProgressInterval = 5s;

}  // namespace

void SlotMover::on_tick(member::Membership& membership, uint32_t moving_slots,
                        const Answers& answers, base::Instant now) {
  const auto map = membership.map();
  end_moves(membership, *map, now);
  if (!membership.member_status().leads) {
    pools_.clear();
    return;
  }
  std::erase_if(pools_, [&](const auto& one) { return !map->pools.contains(one.first); });
  for (const auto& [serial, pool] : map->pools) {
    if (pool.spec.is_quorum()) begin_moves(membership, *map, pool, moving_slots, answers, now);
  }
}

void SlotMover::end_move(cluster::PoolSerial pool, uint16_t slot, uint32_t configuration) {
  copied_[pool].slots.add(slot, configuration);
}

void SlotMover::end_moves(member::Membership& membership, const cluster::ClusterMap& map,
                          base::Instant now) {
  std::erase_if(copied_, [&](const auto& one) { return !map.pools.contains(one.first); });
  for (auto& [serial, copied] : copied_) {
    if (copied.is_proposing || now < copied.not_before) continue;
    auto change = copied.slots.next(map, map.pools.at(serial));
    if (!change) continue;
    copied.is_proposing = true;
    membership.request(std::move(*change), [this, key = serial](const group::Outcome& outcome) {
      const auto found = copied_.find(key);
      if (found == copied_.end()) return;
      found->second.is_proposing = false;
      if (const auto* done = std::get_if<group::Done>(&outcome))
        return found->second.slots.on_applied(done->index, done->id);
      found->second.not_before = common::monotonic_now() + kAfterRefusal;
      common::log_debug("cannot end slot moves", {{"why", member::text_of(outcome)}});
    });
  }
}

void SlotMover::begin_moves(member::Membership& membership, const cluster::ClusterMap& map,
                            const cluster::Pool& pool, uint32_t moving_slots,
                            const Answers& answers, base::Instant now) {
  Pool& state = pools_[pool.serial];
  if (state.is_proposing) return;
  if (now < state.next_check && state.checked_index == map.index) return;
  state.next_check = now + kRecheckInterval;
  state.checked_index = map.index;
  for (cluster::Change& change : reconfiguration_.next(map, pool, moving_slots, answers)) {
    state.is_proposing = state.has_moved = true;
    membership.request(std::move(change), [this, serial = pool.serial](const group::Outcome& end) {
      const auto found = pools_.find(serial);
      if (found == pools_.end()) return;
      found->second.is_proposing = false;
      if (std::holds_alternative<group::Done>(end)) return;
      found->second.next_check = common::monotonic_now() + kAfterRefusal;
      common::log_debug("cannot begin slot moves", {{"why", member::text_of(end)}});
    });
  }
  log_progress(map, pool, now);
}

void SlotMover::log_progress(const cluster::ClusterMap& map, const cluster::Pool& pool,
                             base::Instant now) {
  Pool& state = pools_[pool.serial];
  if (!state.has_moved || now < state.next_line) return;
  state.next_line = now + kProgressInterval;
  const cluster::SlotCounts slots = reconfiguration_.rebalance_status_of(map, pool).slots;
  state.has_moved = slots.moving + slots.waiting > 0 || state.is_proposing;
  common::log_info(state.has_moved ? "slots move" : "slots have moved",
                   {{"pool", pool.spec.name},
                    {"in_place", slots.in_place},
                    {"moving", slots.moving},
                    {"waiting", slots.waiting},
                    {"held", slots.held},
                    {"frozen", slots.frozen}});
}

}  // namespace quorate::control
