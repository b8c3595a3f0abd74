#include "consensus/failover/handing_over.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/failover/admission.h"
#include "consensus/failover/leading.h"

namespace quorate::failover {
namespace {

/// The time in which the heir must reach the primary's offset. A follower that is not prompted
/// tells its offset once a second.
constexpr uint32_t kCatchUpMs = 1'500;
/// The time in which workers learn of the heir, and the replies that wait for an echo leave.
constexpr std::chrono::milliseconds kBeforeHandingOver{100};
constexpr std::chrono::seconds kLongestAttempt{4};
constexpr std::chrono::milliseconds kWhileHandingOver{2};

bool can_inherit(const Desk& desk, const cluster::Follower& follower, const Sighting& seen) {
  return follower.stage == cluster::FollowerStage::kCounts && seen.is_linked &&
         is_promotable(seen) &&
         desk.state_of(follower.server.backend) == cluster::BackendState::kUp &&
         is_fit_to_lead(desk, follower, seen) && objection_to_role(seen).empty();
}

}  // namespace

void HandingOver::consider(Desk& desk) {
  attempt_ = {};
  const cluster::Shard& shard = desk.shard();
  if (desk.state_of(shard.primary.backend) != cluster::BackendState::kDraining) {
    *this = {};
    return;
  }
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || primary->view != shard.view || desk.now() < next_attempt_) return;
  cluster::Shard next = shard;
  for (const cluster::Follower& follower : shard.followers) {
    const Sighting* seen = desk.seen(follower.server.backend);
    if (seen == nullptr || !can_inherit(desk, follower, *seen)) continue;
    // No write is lost here, so the others' ability to follow the new primary comes before offsets.
    const auto rank = [](const Sighting& one) {
      return std::tuple(one.settings.priority, one.software.release, ~one.offset);
    };
    if (next.heir == cluster::BackendSerial{} || rank(*seen) <= rank(*desk.seen(next.heir))) {
      next.heir = follower.server.backend;
    }
  }
  if (next.heir != cluster::BackendSerial{}) desk.propose(std::move(next));
}

void HandingOver::step(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial old = shard.primary.backend;
  if (attempt_.heir != shard.heir) attempt_ = {shard.heir, desk.now(), desk.draw_password()};
  const cluster::Follower& follower = *shard.find_follower(shard.heir);
  const Sighting* primary = desk.seen(old, attempt_.handed);
  const Sighting* heir = desk.seen(shard.heir);

  const bool has_stepped_down =
      primary != nullptr && primary->run_id == shard.primary.run_id && primary->is_replica;
  const bool is_late = desk.now() - attempt_.began_at >= kLongestAttempt;
  if (has_stepped_down && heir != nullptr && !heir->is_replica &&
      is_fit_to_lead(desk, follower, *heir) && !is_late) {
    return crown(desk, shard.heir, *heir);
  }
  const bool has_restarted = primary != nullptr && primary->run_id != shard.primary.run_id;
  if (has_restarted || desk.state_of(old) == cluster::BackendState::kEjected)
    return fail(desk, "it failed");
  if (desk.watch(shard.heir).miss == Miss::kRefused) return fail(desk, "the follower failed");
  if (is_late) return fail(desk, "the follower did not take over in time");

  if (desk.is_done(old, attempt_.handed) || (primary != nullptr && !desk.sound_primary())) {
    if (desk.sound_primary(attempt_.handed)) return fail(desk, "the follower did not catch up");
    desk.prompt(shard.heir);
    desk.hurry(shard.heir, kWhileHandingOver);
    desk.hurry(old, kWhileHandingOver);
  } else if (primary != nullptr && heir != nullptr) {
    give_orders(desk, *primary, *heir);
  }
}

void HandingOver::give_orders(Desk& desk, const Sighting& primary, const Sighting& heir) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial old = shard.primary.backend;
  if (!can_inherit(desk, *shard.find_follower(shard.heir), heir) || primary.has_sentinel) {
    return fail(desk, "the follower cannot lead");
  }
  for (const cluster::BackendSerial backend : {old, shard.heir}) {
    const Watch& watch = desk.watch(backend);
    if (!watch.refusal.empty() && watch.refused_at >= attempt_.began_at) {
      return fail(desk, watch.refusal);
    }
  }
  if (!desk.is_done(shard.heir, attempt_.invited)) {
    attempt_.invited = desk.order(shard.heir, Invite{attempt_.password});
  } else if (desk.now() - attempt_.began_at < kBeforeHandingOver) {
    desk.hurry(old, kBeforeHandingOver / 10);
  } else if (desk.clear(old)) {
    attempt_.handed = desk.order(old, HandOver{shard.heir, attempt_.password, kCatchUpMs});
  }
}

void HandingOver::fail(Desk& desk, const std::string& why) {
  if (desk.now() >= next_attempt_) {
    next_attempt_ = desk.now() + std::chrono::seconds(1 << std::min(failures_++, 6U));
  }
  obstacle_ = "could not hand the lead over: " + why;
  cluster::Shard next = desk.shard();
  next.heir = {};
  desk.propose(std::move(next));
}

}  // namespace quorate::failover
