#include "proxy/drill/api/drill_state.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/base/fields.h"

namespace quorate::drill {

namespace {

struct GossipFormat {
  static void fields(auto& io, base::Is<cluster::LeaseKind> auto& m) {
    io.choice(m, cluster::LeaseKind::kFault);
  }
  static void fields(auto& io, base::Is<cluster::Nonce> auto& m) { io.unbounded(m.high, m.low); }
  static void fields(auto& io, base::Is<cluster::Lease> auto& m) {
    io(m.id, m.nonce, m.kind, m.ttl_ms, m.what, m.drill);
  }
  static void fields(auto& io, base::Is<DrillGossip> auto& m) {
    io(m.generation, m.number, m.lifted, m.ending, m.is_alive);
    io.table(m.leases, &cluster::Lease::id);
  }
};

bool is_sound(const DrillGossip& gossip) {
  size_t drills = 0;
  for (const auto& [id, lease] : gossip.leases) {
    if (lease.drill != gossip.number || lease.what.size() > cluster::kMaxTextBytes) return false;
    drills += lease.kind == cluster::LeaseKind::kDrill ? 1 : 0;
  }
  return gossip.number != 0 && gossip.leases.size() <= cluster::kMaxLeases &&
         gossip.ending.size() <= cluster::kMaxNameBytes &&
         (gossip.ending.empty() ? drills == 1 : gossip.leases.empty());
}

/// A process that was paused has not read its sockets, so it cannot tell that there was silence.
constexpr base::Duration kLongestCountedGap = std::chrono::seconds(1);

auto position_of(const DrillGossip& gossip) { return std::tie(gossip.generation, gossip.number); }

}  // namespace

std::string encode(const DrillGossip& gossip) {
  std::string bytes;
  base::FieldWriter<GossipFormat>{bytes}(gossip);
  return bytes;
}

std::optional<DrillGossip> decode_gossip(std::string_view bytes) {
  auto gossip = base::decode_fields<GossipFormat, DrillGossip>(bytes);
  if (!gossip || !is_sound(gossip.value())) return std::nullopt;
  return std::move(gossip).value();
}

void DrillState::on_map(const cluster::ClusterMap& map, base::Instant now) {
  if (map.drill() == nullptr) awaits_heartbeat_ = false;
  if (map.last_drill == 0) {
    if (map.generation > known_.generation) end("lost in the recovery of the cluster");
    return;
  }
  DrillGossip agreed{
      .generation = map.generation, .number = map.last_drill, .ending = map.drill_ending};
  for (const auto& [id, lease] : map.leases) {
    if (lease.drill != 0) agreed.leases.emplace(id, lease);
  }
  on_gossip(agreed, now);
  if (position_of(agreed) != position_of(known_) || map.next_lease < mapped_below_) return;
  mapped_below_ = map.next_lease;
  std::erase_if(known_.leases, [&](const auto& one) {
    return number(one.first) < mapped_below_ && !agreed.leases.contains(one.first);
  });
}

void DrillState::on_gossip(const DrillGossip& heard, base::Instant now) {
  if (position_of(heard) < position_of(known_)) return;
  if (position_of(heard) > position_of(known_)) {
    end("this proxy has not heard how");
    known_ = {.generation = heard.generation, .number = heard.number, .ending = heard.ending};
    mapped_below_ = 0;
    lapsed_ = {};
  }
  if (!heard.ending.empty()) end(heard.ending);
  if (!known_.ending.empty()) return;
  if (heard.is_alive) on_alive();
  lift_up_to(heard.lifted);
  for (const auto& [id, lease] : heard.leases) add(lease, now);
}

void DrillState::add(const cluster::Lease& lease, base::Instant now) {
  if (lease.kind == cluster::LeaseKind::kFault) {
    if (lease.id <= known_.lifted || number(lease.id) < mapped_below_) return;
    if (known_.leases.size() >= cluster::kMaxLeases) return;
  } else if (running_) {
    return;
  } else {
    running_ = control::drill_of(lease);
    events_.push_back({*running_, {}});
    ends_ = now + std::chrono::milliseconds(lease.ttl_ms);
    counted_ = now;
    silence_ = {};
  }
  if (known_.leases.emplace(lease.id, lease).second) has_news_ = true;
}

void DrillState::on_time(base::Instant now) {
  if (!running_) return;
  silence_ += std::min(now - std::exchange(counted_, now), kLongestCountedGap);
  if (is_silent()) lapsed_ = std::max(lapsed_, known_.leases.rbegin()->first);
  if (now >= ends_) end(cluster::kDrillExpired);
}

void DrillState::on_alive() {
  silence_ = {};
  awaits_heartbeat_ = false;
}

void DrillState::lift() {
  if (running_) lift_up_to(known_.leases.rbegin()->first);
}

void DrillState::lift_up_to(cluster::LeaseId last) {
  if (last <= known_.lifted) return;
  known_.lifted = last;
  std::erase_if(known_.leases, [last](const auto& one) {
    return one.second.kind == cluster::LeaseKind::kFault && one.first <= last;
  });
  has_news_ = true;
}

void DrillState::end(const std::string& ending) {
  if (!running_) return;
  events_.push_back({*running_, ending});
  running_.reset();
  known_.leases.clear();
  known_.ending = ending;
  has_news_ = true;
}

Leases DrillState::faults() const {
  Leases faults;
  if (awaits_heartbeat_) return faults;
  for (const auto& [id, lease] : known_.leases) {
    if (lease.kind == cluster::LeaseKind::kFault && id > lapsed_) faults.emplace(id, lease);
  }
  return faults;
}

}  // namespace quorate::drill
