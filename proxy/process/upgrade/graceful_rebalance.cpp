#include "proxy/process/upgrade/graceful_rebalance.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/cluster/pool_access.h"

namespace quorate::process {

namespace {

/// The pause between rebalances doubles until the distant voters change. The near voters may offer
/// the slots again, because they cannot serve them (quorum/ownership/slot_handover.h).
constexpr base::Duration kShortestPause = std::chrono::seconds(2);
constexpr base::Duration kLongestPause = std::chrono::minutes(1);
/// A step of a distant voter takes several of its round trips.
constexpr int kTimeoutsPerStep = 4;

}  // namespace

void GracefulRebalance::on_map() {
  const cluster::ClusterMap& map = parts_.topology.map();
  if (session_ != parts_.local_member.session()) end();
  session_ = parts_.local_member.session();
  decltype(distant_voters_) distant_voters;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.distant_voters.empty()) distant_voters[serial] = pool.distant_voters;
  }
  if (std::exchange(distant_voters_, distant_voters) != distant_voters) {
    have_voters_changed_ = true;
    pause_ = {};
    not_before_ = {};
  }
  const auto own = map.sessions.find(session_);
  is_wanted_ = own != map.sessions.end() && std::ranges::any_of(map.pools, [&](const auto& one) {
                 const cluster::Pool& pool = one.second;
                 return (have_voters_changed_ || cluster::is_distant(pool, own->second.member)) &&
                        cluster::has_slots_to_hand_over(map, pool, session_);
               });
  if (!is_wanted_) have_voters_changed_ = false;
}

void GracefulRebalance::begin_if_due(base::Instant now) {
  if (!is_wanted_ || is_under_way() || now < not_before_ ||
      !parts_.local_member.member_status().has_leader) {
    return;
  }
  enter(Stage::kTransactions, now);
}

void GracefulRebalance::step(base::Instant now) {
  if (!is_under_way()) return;
  if (!is_wanted_) return enter(Stage::kDone, now);
  if (now >= deadline_ || (stage_ != Stage::kChange && quiescence_->is_reached()))
    enter(static_cast<Stage>(static_cast<int>(stage_) + 1), now);
}

void GracefulRebalance::end() {
  if (std::exchange(stage_, Stage::kDone) == Stage::kDone) return;
  quiescence_.reset();
  set_drain_stage(parts_.workers, quorum::DrainStage::kServing);
}

void GracefulRebalance::enter(Stage stage, base::Instant now) {
  deadline_ = now + kTimeoutsPerStep * parts_.timeout;
  switch (stage) {
    case Stage::kTransactions:
      set_drain_stage(parts_.workers, quorum::DrainStage::kNoTransactions);
      quiescence_.emplace(parts_.workers, quorum::OwnerWork::kTransactions);
      break;
    case Stage::kSlots:
      set_drain_stage(parts_.workers, quorum::DrainStage::kNoOperations);
      quiescence_.emplace(parts_.workers, quorum::OwnerWork::kSlots);
      break;
    case Stage::kChange:
      // The commands of all its slots wait for this step, so it gives up sooner.
      deadline_ = now + parts_.timeout;
      stage_ = stage;
      return parts_.local_member.request(cluster::Change(cluster::HandOverSlots{session_}),
                                         [](const group::Outcome&) {});
    case Stage::kDone:
      pause_ = std::clamp(2 * pause_, kShortestPause, kLongestPause);
      not_before_ = now + pause_;
      return end();
  }
  stage_ = stage;
}

}  // namespace quorate::process
