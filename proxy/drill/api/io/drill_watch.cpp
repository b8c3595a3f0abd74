#include "proxy/drill/api/io/drill_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include <nlohmann/json.hpp>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/metrics/metrics_page.h"

namespace quorate::drill {

namespace {

constexpr const char* kBulletinTopic = "bulletin";
constexpr const char* kSilentCommand = "its command has given no sign of life for 10 s";
/// The lines outlast a drill, because its command still collects the testimony.
constexpr base::Duration kLinesLinger = std::chrono::seconds(60);
/// A new leader may have been cut off. It listens this long before it believes in silence.
constexpr base::Duration kNewLeaderListens = std::chrono::seconds(2);
/// A follower that catches up knows of no commit beyond its own log, so it seems to be current.
constexpr base::Duration kRestOfLogComes = std::chrono::seconds(2);

}  // namespace

void DrillWatch::set_membership(member::Membership& membership) {
  membership_ = &membership;
  faults_.subscribe([this](const control::FaultEvent& event) {
    record(event);
    membership_->imitate(peer_faults());
  });
}

void DrillWatch::update() {
  const cluster::ClusterMap& map = topology_.map();
  const member::Standing standing = membership_->standing();
  const base::Instant now = common::monotonic_now();
  is_member_ = standing.role != "observer";
  if (!standing.leads) followed_ = now;
  const bool is_trusted = trusts_map(standing, now);
  if (is_trusted) docket_.on_map(map, now);
  docket_.on_time(now);
  if (docket_.is_silent() && now - followed_ >= kNewLeaderListens) docket_.end(kSilentCommand);
  carry_out();
  keep_lines(now);
  if (is_trusted && standing.in_touch) clear_map(standing.leads);
}

bool DrillWatch::trusts_map(const member::Standing& standing, base::Instant now) {
  const cluster::ClusterMap& map = topology_.map();
  // After a restart of all members nothing counts as committed at first, so no member is behind.
  const bool has_applied_all =
      map.index != 0 && standing.behind == 0U && standing.applied == map.index;
  if (!caught_up_ && standing.in_touch && has_applied_all) caught_up_ = now;
  return caught_up_ && (now - *caught_up_ >= kRestOfLogComes || standing.leads ||
                        map.drill() == nullptr || map.last_drill == docket_.bulletin().number);
}

void DrillWatch::on_note(const member::DrillNote& note) {
  if (note.topic != kBulletinTopic || !note.is_trusted) return;
  const auto bulletin = decode_bulletin(note.body);
  if (!bulletin) return;
  docket_.on_bulletin(*bulletin, common::monotonic_now());
  carry_out();
}

void DrillWatch::on_line(const std::string& proxy) {
  if (docket_.bulletin().number != 0 && !proxy.empty()) tell(proxy, false);
}

void DrillWatch::alive() {
  // The faults have ended meanwhile, and the command must not report them as complete.
  if (docket_.is_silent()) return end(kSilentCommand);
  docket_.on_alive();
  tell({}, true);
}

void DrillWatch::lift() {
  docket_.lift();
  if (docket_.take_news()) tell({}, false);
  update();
}

void DrillWatch::end(const std::string& ending) {
  ended_here_ = docket_.bulletin().number;
  docket_.end(ending);
  if (docket_.take_news()) tell({}, false);
  update();
}

void DrillWatch::carry_out() {
  // Each member repeats the news, so it passes a broken line. Observers are too many for that.
  if (docket_.take_news() && is_member_) tell({}, false);
  faults_.update(docket_.faults());
  for (const Docket::Event& event : docket_.take_events()) record(event);
}

void DrillWatch::tell(const std::string& proxy, bool is_alive) {
  Bulletin bulletin = docket_.bulletin();
  bulletin.is_alive = is_alive;
  membership_->send_drill_note({.to = proxy, .topic = kBulletinTopic, .body = encode(bulletin)});
}

void DrillWatch::record(const Docket::Event& event) {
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

void DrillWatch::record(const control::FaultEvent& event) {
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
       .text = fmt::format("drill {} {}: {}", fault.drill,
                           began ? "imitates" : "no longer imitates", control::describe(fault))});
}

void DrillWatch::keep_lines(base::Instant now) {
  if (docket_.running() || topology_.map().drill() != nullptr) lines_until_ = now + kLinesLinger;
  std::set<std::string> addresses;
  if (now < lines_until_) {
    const std::string own_name = faults_.self().name;
    for (const auto& [id, member] : topology_.map().members) {
      const bool has_joined = member.role != cluster::MemberRole::kObserver;
      if (has_joined && member.name != own_name) addresses.insert(member.address);
    }
  }
  membership_->keep_drill_lines(std::move(addresses));
}

/// Proposes one removal. The next map leads to the next one.
void DrillWatch::clear_map(bool leads) {
  const cluster::Lease* agreed = topology_.map().drill();
  const Bulletin& known = docket_.bulletin();
  if (agreed == nullptr || agreed->drill != known.number) return;
  if (!known.ending.empty()) {
    if (!leads && ended_here_ != known.number) return;
    return propose(agreed->id, cluster::EndDrill{known.number, known.ending});
  }
  if (!leads || docket_.awaits_sign_of_life()) return;
  const auto active = faults_.active().all();
  for (const auto& [id, lease] : topology_.map().leases) {
    if (lease.drill == 0 || lease.kind != cluster::LeaseKind::kFault) continue;
    if (std::ranges::find(active, id, &control::ActiveFault::lease) != active.end()) continue;
    return propose(id, cluster::EndLease{id, id > known.lifted});
  }
}

void DrillWatch::propose(cluster::LeaseId lease, const cluster::Change& change) {
  if (!removing_.insert(lease).second) return;
  membership_->request(change, [this, lease](const group::Outcome&) { removing_.erase(lease); });
}

/// A member leaves an observer's fault to that observer. So an observer that starts during its
/// fault still gets the map, and with it the fault.
member::PeerFaults DrillWatch::peer_faults() const {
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

std::vector<control::KnownProxy> DrillWatch::proxies() const {
  std::vector<control::KnownProxy> all = control::proxies_of(topology_.map());
  const control::ProxyName self = faults_.self();
  if (std::ranges::find(all, self.name, &control::KnownProxy::name) == all.end()) {
    all.push_back({self.name, self.zone, membership_->standing().role});
  }
  return all;
}

void DrillWatch::describe(nlohmann::ordered_json& status) const {
  using Page = nlohmann::ordered_json;
  Page rows = Page::array();
  for (const control::KnownProxy& one : proxies()) {
    rows.push_back({{"name", one.name}, {"zone", one.zone}, {"role", one.role}});
  }
  status["cluster"]["zone"] = faults_.self().zone;
  status["cluster"]["proxies"] = std::move(rows);
  status["drill"] = nullptr;
  const std::optional<control::RunningDrill>& running = docket_.running();
  if (!running) return;
  Page active = Page::array();
  for (const control::ActiveFault& one : faults_.active().all()) {
    const int64_t left_ms = (one.ends - common::monotonic_now()) / std::chrono::milliseconds(1);
    active.push_back(
        {{"text", control::describe(one.fault)}, {"left_ms", std::max<int64_t>(left_ms, 0)}});
  }
  status["drill"] = {{"number", running->number},
                     {"title", running->title},
                     {"by", running->by},
                     {"began_ms", running->began_ms},
                     {"faults", std::move(active)}};
}

std::string DrillWatch::metrics() const {
  control::MetricsPage page;
  page.family("quorate_drill_active", "gauge", "1 while a drill runs. Failures may be imitated.");
  page.sample({}, docket_.running() ? 1 : 0);
  page.family("quorate_drill_faults", "gauge", "Faults of a drill that are active at this proxy.");
  page.sample({}, faults_.active().all().size());
  return page.take();
}

}  // namespace quorate::drill
