#include "proxy/control/faults/active_faults.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::control {

namespace {

bool is_named(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

base::Duration time_left(const Fault& fault, int64_t cluster_ms) {
  if (fault.ends_ms == 0) return fault.length;
  if (fault.ends_ms <= cluster_ms) return {};
  // The difference may be too large for a Duration.
  const uint64_t left_ms = static_cast<uint64_t>(fault.ends_ms) - static_cast<uint64_t>(cluster_ms);
  const auto length_ms = static_cast<uint64_t>(fault.length / std::chrono::milliseconds(1));
  return std::chrono::milliseconds(std::min(left_ms, length_ms));
}

}  // namespace

bool hits_proxy(const Fault& fault, const ProxyName& proxy) {
  if (fault.kind != FaultKind::kDead && fault.kind != FaultKind::kFrozen) return false;
  return is_named(fault.proxies, proxy.name) || (!fault.zone.empty() && fault.zone == proxy.zone);
}

bool hits_backend(const Fault& fault, std::string_view address, std::string_view zone) {
  return is_named(fault.backends, address) || (!fault.zone.empty() && fault.zone == zone);
}

template <class Predicate>
void ActiveFaults::end_if(FaultEvent::Kind kind, base::Instant now, Predicate has_ended) {
  for (const ActiveFault& active : active_) {
    if (has_ended(active)) events_.emplace_back(FaultEvent{kind, active}).active.ends = now;
  }
  std::erase_if(active_, has_ended);
}

void ActiveFaults::on_leases(const std::map<cluster::LeaseId, cluster::Lease>& leases,
                             base::Instant now, int64_t cluster_ms) {
  on_time(now);
  // After a forced recovery, another lease may have the same id.
  std::erase_if(heard_, [&leases](const auto& heard) {
    const auto lease = leases.find(heard.first);
    return lease == leases.end() || lease->second.nonce != heard.second;
  });
  end_if(FaultEvent::Kind::kLifted, now,
         [this](const ActiveFault& active) { return !heard_.contains(active.lease); });
  for (const auto& [id, lease] : leases) {
    if (lease.kind != cluster::LeaseKind::kFault || !heard_.emplace(id, lease.nonce).second) {
      continue;
    }
    auto fault = decode_fault(lease.what);
    if (!fault) continue;
    const base::Duration left = time_left(*fault, cluster_ms);
    if (left <= base::Duration{}) continue;
    active_.push_back({.fault = std::move(*fault), .lease = id, .began = now, .ends = now + left});
    events_.push_back({FaultEvent::Kind::kBegan, active_.back()});
  }
}

void ActiveFaults::on_time(base::Instant now) {
  end_if(FaultEvent::Kind::kExpired, now,
         [now](const ActiveFault& active) { return active.ends <= now; });
}

base::Instant ActiveFaults::next_deadline() const {
  base::Instant next = base::kNever;
  for (const ActiveFault& active : active_) next = std::min(next, active.ends);
  return next;
}

std::vector<FaultEvent> ActiveFaults::take_events() { return std::exchange(events_, {}); }

const Fault* ActiveFaults::on_proxy(const ProxyName& proxy) const {
  const Fault* worst = nullptr;
  for (const ActiveFault& active : active_) {
    if (hits_proxy(active.fault, proxy)) worst = worse_of(worst, active.fault);
  }
  return worst;
}

const Fault* ActiveFaults::between(const ProxyName& one, const ProxyName& other) const {
  const Fault* worst = nullptr;
  for (const ActiveFault& active : active_) {
    const Fault& fault = active.fault;
    const bool cuts = (is_named(fault.side_a, one.name) && is_named(fault.side_b, other.name)) ||
                      (is_named(fault.side_b, one.name) && is_named(fault.side_a, other.name));
    if (fault.clients == 1 && (cuts || hits_proxy(fault, one) || hits_proxy(fault, other))) {
      worst = worse_of(worst, fault);
    }
  }
  return worst;
}

}  // namespace quorate::control
