#include "proxy/drill/api/io/drill_agent.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/metrics/metrics_page.h"

namespace quorate::drill {

namespace {

constexpr const char* kGossipTopic = "bulletin";
constexpr const char* kSilentCommand = "its command has sent no heartbeat for 10 s";
/// The drill links outlast a drill, because its command still collects the observations.
constexpr base::Duration kLinksLinger = std::chrono::seconds(60);
/// A new leader may have been cut off. It listens this long before it believes in silence.
constexpr base::Duration kNewLeaderListens = std::chrono::seconds(2);
/// A Raft follower that catches up knows of no commit beyond its own log, so it seems to be
/// current.
constexpr base::Duration kRestOfLogComes = std::chrono::seconds(2);

}  // namespace

void DrillAgent::set_membership(member::Membership& membership) {
  membership_ = &membership;
  faults_.subscribe([this](const control::FaultEvent& event) {
    record(event);
    membership_->inject(peer_faults());
  });
}

void DrillAgent::update() {
  const cluster::ClusterMap& map = topology_.map();
  const member::MemberStatus member_status = membership_->member_status();
  const base::Instant now = common::monotonic_now();
  is_member_ = member_status.role != member::Role::kObserver;
  if (!member_status.leads) last_not_leader_ = now;
  const bool is_trusted = trusts_map(member_status, now);
  if (is_trusted) drill_state_.on_map(map, now);
  drill_state_.on_time(now);
  if (drill_state_.is_silent() && now - last_not_leader_ >= kNewLeaderListens)
    drill_state_.end(kSilentCommand);
  carry_out();
  keep_links(now);
  if (is_trusted && member_status.has_leader) clear_map(member_status.leads);
}

bool DrillAgent::trusts_map(const member::MemberStatus& member_status, base::Instant now) {
  const cluster::ClusterMap& map = topology_.map();
  // After a restart of all members nothing counts as committed at first, so no member is behind.
  const bool has_applied_all =
      map.index != 0 && member_status.behind == 0U && member_status.applied == map.index;
  if (!caught_up_ && member_status.has_leader && has_applied_all) caught_up_ = now;
  return caught_up_ && (now - *caught_up_ >= kRestOfLogComes || member_status.leads ||
                        map.drill() == nullptr || map.last_drill == drill_state_.gossip().number);
}

void DrillAgent::on_message(const member::DrillMessage& message) {
  if (message.topic != kGossipTopic || !message.is_trusted) return;
  const auto gossip = decode_gossip(message.body);
  if (!gossip) return;
  drill_state_.on_gossip(*gossip, common::monotonic_now());
  carry_out();
}

void DrillAgent::on_link(const std::string& proxy) {
  if (drill_state_.gossip().number != 0 && !proxy.empty()) tell(proxy, false);
}

void DrillAgent::alive() {
  // The faults have ended meanwhile, and the command must not report them as complete.
  if (drill_state_.is_silent()) return end(kSilentCommand);
  drill_state_.on_alive();
  tell({}, true);
}

void DrillAgent::lift() {
  drill_state_.lift();
  if (drill_state_.take_news()) tell({}, false);
  update();
}

void DrillAgent::end(const std::string& ending) {
  ended_here_ = drill_state_.gossip().number;
  drill_state_.end(ending);
  if (drill_state_.take_news()) tell({}, false);
  update();
}

void DrillAgent::carry_out() {
  // Each member repeats what is new, so it gets past a broken link. Observers are too many for
  // that.
  if (drill_state_.take_news() && is_member_) tell({}, false);
  faults_.update(drill_state_.faults());
  for (const DrillState::Event& event : drill_state_.take_events()) record(event);
}

void DrillAgent::tell(const std::string& proxy, bool is_alive) {
  DrillGossip gossip = drill_state_.gossip();
  gossip.is_alive = is_alive;
  membership_->send_drill_message({.to = proxy, .topic = kGossipTopic, .body = encode(gossip)});
}

void DrillAgent::record(const DrillState::Event& event) {
  const control::RunningDrill& one = event.drill;
  if (event.ending.empty()) {
    common::log_warn("drill began", {{"drill", one.number},
                                     {"title", one.title},
                                     {"by", one.by},
                                     {"hint", "quorate drill stop ends it"}});
    return timeline_.add(
        {.time_ms = static_cast<uint64_t>(one.began_ms),
         .kind = control::EventKind::kDrillBegan,
         .level = control::EventLevel::kWarn,
         .text = fmt::format("drill {} began: {} (by {})", one.number, one.title, one.by)});
  }
  common::log_info(
      "drill ended",
      {{"drill", one.number}, {"title", one.title}, {"by", one.by}, {"how", event.ending}});
  timeline_.add({.time_ms = static_cast<uint64_t>(faults_.cluster_ms()),
                 .kind = control::EventKind::kDrillEnded,
                 .text = fmt::format("drill {} ended: {}", one.number, event.ending)});
}

void DrillAgent::record(const control::FaultEvent& event) {
  const control::Fault& fault = event.active.fault;
  const bool began = event.kind == control::FaultEvent::Kind::kBegan;
  const base::Duration ago =
      common::monotonic_now() - (began ? event.active.began : event.active.ends);
  timeline_.add(
      {.time_ms = static_cast<uint64_t>(faults_.cluster_ms() - ago / std::chrono::milliseconds(1)),
       .kind = began ? control::EventKind::kFaultBegan : control::EventKind::kFaultEnded,
       .level = began ? control::EventLevel::kWarn : control::EventLevel::kInfo,
       .backend = fault.backends.size() == 1 ? fault.backends.front() : "",
       .member = fault.proxies.size() == 1 ? fault.proxies.front() : "",
       .text = fmt::format("drill {} {}: {}", fault.drill, began ? "injects" : "no longer injects",
                           control::describe(fault))});
}

void DrillAgent::keep_links(base::Instant now) {
  if (drill_state_.running() || topology_.map().drill() != nullptr)
    links_until_ = now + kLinksLinger;
  std::set<std::string> addresses;
  if (now < links_until_) {
    const std::string own_name = faults_.self().name;
    for (const auto& [id, member] : topology_.map().members) {
      const bool has_joined = member.role != cluster::MemberRole::kObserver;
      if (has_joined && member.name != own_name) addresses.insert(member.address);
    }
  }
  membership_->keep_drill_links(std::move(addresses));
}

/// Proposes one removal. The next map leads to the next one.
void DrillAgent::clear_map(bool leads) {
  const cluster::Lease* agreed = topology_.map().drill();
  const DrillGossip& known = drill_state_.gossip();
  if (agreed == nullptr || agreed->drill != known.number) return;
  if (!known.ending.empty()) {
    if (!leads && ended_here_ != known.number) return;
    return propose(agreed->id, cluster::EndDrill{known.number, known.ending});
  }
  if (!leads || drill_state_.awaits_heartbeat()) return;
  const auto active = faults_.active().all();
  for (const auto& [id, lease] : topology_.map().leases) {
    if (lease.drill == 0 || lease.kind != cluster::LeaseKind::kFault) continue;
    if (std::ranges::find(active, id, &control::ActiveFault::lease) != active.end()) continue;
    return propose(id, cluster::EndLease{id, id > known.lifted});
  }
}

void DrillAgent::propose(cluster::LeaseId lease, const cluster::Change& change) {
  if (!removing_.insert(lease).second) return;
  membership_->request(change, [this, lease](const group::Outcome&) { removing_.erase(lease); });
}

/// A member leaves an observer's fault to that observer. So an observer that starts during its
/// fault still gets the map, and with it the fault.
member::PeerFaults DrillAgent::peer_faults() const {
  if (faults_.active().all().empty()) return nullptr;
  return [this](const std::string& name, bool is_member) {
    control::ProxyName peer;
    if (is_member) {
      const cluster::Member* known = topology_.map().find_member(name);
      peer = {name, known != nullptr ? known->zone : ""};
    }
    const control::Fault* fault = faults_.active().between(faults_.self(), peer);
    if (fault == nullptr) return member::PeerFault::kNone;
    if (!fault->side_a.empty() || fault->kind == control::FaultKind::kFrozen) {
      return member::PeerFault::kSilent;
    }
    return fault->kind == control::FaultKind::kDead ? member::PeerFault::kBroken
                                                    : member::PeerFault::kNone;
  };
}

std::vector<control::KnownProxy> DrillAgent::proxies() const {
  std::vector<control::KnownProxy> all = control::proxies_of(topology_.map());
  const control::ProxyName self = faults_.self();
  if (std::ranges::find(all, self.name, &control::KnownProxy::name) == all.end()) {
    all.push_back(
        {self.name, self.zone, std::string(common::json_name(membership_->member_status().role))});
  }
  return all;
}

void DrillAgent::describe(admin::StatusReply& status) const {
  for (const control::KnownProxy& one : proxies())
    status.cluster.proxies.push_back(
        {one.name, one.zone, common::OpenEnum<member::Role>(one.role)});
  status.cluster.zone = faults_.self().zone;
  const std::optional<control::RunningDrill>& running = drill_state_.running();
  if (!running) return;
  status.drill = {.number = running->number,
                  .title = running->title,
                  .by = running->by,
                  .began_ms = running->began_ms};
  for (const control::ActiveFault& one : faults_.active().all()) {
    const int64_t left_ms = (one.ends - common::monotonic_now()) / std::chrono::milliseconds(1);
    status.drill->faults.push_back(
        {control::describe(one.fault), static_cast<uint64_t>(std::max<int64_t>(left_ms, 0))});
  }
}

std::string DrillAgent::metrics() const {
  control::MetricsPage page;
  page.single("quorate_drill_active", "1 while a drill runs. Failures may be injected.",
              drill_state_.running() ? 1 : 0);
  page.single("quorate_drill_faults", "Faults of a drill that are active at this proxy.",
              faults_.active().all().size());
  return page.take();
}

}  // namespace quorate::drill
