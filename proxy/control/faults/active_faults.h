// ActiveFaults: the faults that this proxy injects now. It reads the leases that are in force.
//
// The proxy counts a fault's length on its own monotonic clock, from when it first hears of the
// fault. So the fault ends here even if the leader dies and the lease stays in the map.
//
// Invariants: a fault lasts at most its length, and not beyond its `ends_ms`; a fault ends when its
// lease is gone; a fault that has ended here never begins again.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/faults/fault.h"

namespace quorate::control {

struct ActiveFault {
  Fault fault;
  cluster::LeaseId lease{};
  base::Instant began{};
  base::Instant ends{};
};

struct FaultEvent {
  enum class Kind : uint8_t {
    kBegan,
    kExpired,  ///< the fault's time is over
    kLifted,   ///< the lease is gone
  };
  Kind kind{};
  ActiveFault active;  ///< after an end, `ends` is the time of that end
};

/// A proxy, as faults name it.
struct ProxyName {
  std::string name;
  std::string zone;  ///< empty if the proxy has no zone
};

class ActiveFaults {
 public:
  /// `leases` come from the DrillState. `cluster_ms` is the cluster's time.
  void on_leases(const std::map<cluster::LeaseId, cluster::Lease>& leases, base::Instant now,
                 int64_t cluster_ms);
  void on_time(base::Instant now);

  base::Instant next_deadline() const;
  std::vector<FaultEvent> take_events();

  /// Returns the active faults in the order of their beginning.
  std::span<const ActiveFault> all() const { return active_; }
  /// Returns the fault that hits the proxy itself, or nullptr. That fault may be meant for only a
  /// share of the clients.
  const Fault* on_proxy(const ProxyName& proxy) const;
  /// Returns the fault on the connections between two proxies, or nullptr. One of them is a target,
  /// or they are on different sides of a cut. A fault for a share of the clients does not count.
  const Fault* between(const ProxyName& one, const ProxyName& other) const;

 private:
  template <class Predicate>
  void end_if(FaultEvent::Kind kind, base::Instant now, Predicate has_ended);

  std::vector<ActiveFault> active_;
  std::map<cluster::LeaseId, cluster::Nonce> heard_;  ///< the fault leases of the last call
  std::vector<FaultEvent> events_;
};

/// Only dead and frozen hit a proxy. A slow or flaky zone means the zone's backends.
bool hits_proxy(const Fault& fault, const ProxyName& proxy);
/// `zone` is the backend's zone, and may be empty.
bool hits_backend(const Fault& fault, std::string_view address, std::string_view zone);

}  // namespace quorate::control
