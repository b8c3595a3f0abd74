#include "proxy/process/readiness_tracker.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/metrics/tls_report.h"

namespace quorate::process {

void ReadinessTracker::on_tick(const control::Tick&) {
  // Perhaps nobody asks for /readyz.
  if (is_needed() && !from_.pages.has_been_ready()) from_.pages.readiness();
  update();
}

void ReadinessTracker::update() {
  if (membership_ == nullptr || from_.phase == control::Phase::kStopping) return;
  if (!is_needed()) {
    proxies_ = {};
    return from_.incident_tracker.set_readiness({});
  }
  // In an upgrade one of two processes serves, so the state of this one does not count.
  const bool is_upgrading = from_.upgrader.is_upgrading() || from_.upgrader.is_replaced();
  const bool is_impaired = !is_upgrading && from_.incident_tracker.unready_reason();
  // A Sentinel port names no unready proxy, even if the impairment is too short to close clients.
  const bool serves = !from_.pages.is_shutting_down() && from_.pages.has_been_ready() &&
                      !(is_impaired && has_sentinel_port()) &&
                      !control::have_listeners_expired(from_.settings, common::calendar_now());
  if (!from_.settings.cluster.grouped()) {
    control::ProxyList alone;
    if (serves || is_upgrading) alone.ready.push_back(from_.settings.cluster.member);
    if (from_.topology.set_proxies(alone)) publish_plan_();
    return;
  }
  const auto connectivity = membership_->connectivity();
  const control::ProxyList list =
      proxies_.update({.map = from_.topology.map(),
                       .connectivity = *connectivity,
                       .unreached = membership_->unreached_members(),
                       .has_leader = membership_->member_status().has_leader,
                       .name = from_.settings.cluster.member,
                       .session = membership_->session(),
                       .is_ready = is_upgrading ? proxies_.own().since_ms != 0 : serves,
                       .is_impaired = is_impaired,
                       .is_upgrading = is_upgrading,
                       .cluster_time_ms = from_.incident_tracker.now_ms()},
                      common::monotonic_now());
  if (from_.topology.set_proxies(list)) {
    publish_plan_();
    common::log_info("ready proxies",
                     {{"in_order", fmt::format("{}", fmt::join(list.ready, ","))}});
  }
  from_.incident_tracker.set_readiness(proxies_.own());
}

bool ReadinessTracker::is_needed() const {
  if (!from_.settings.cluster.grouped()) return has_sentinel_port();
  return std::ranges::any_of(from_.settings.pools, &config::PoolSettings::lists_proxies);
}

bool ReadinessTracker::has_sentinel_port() const {
  return std::ranges::any_of(from_.settings.pools, &config::PoolSettings::has_sentinel_port);
}

}  // namespace quorate::process
