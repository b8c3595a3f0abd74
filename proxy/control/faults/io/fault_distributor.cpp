#include "proxy/control/faults/io/fault_distributor.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "proxy/client/blocking_faults.h"
#include "proxy/config/address.h"

namespace quorate::control {

namespace {

link::InjectedFault::Kind injected_kind(FaultKind kind) {
  switch (kind) {
    case FaultKind::kDead: return link::InjectedFault::Kind::kDead;
    case FaultKind::kFrozen: return link::InjectedFault::Kind::kFrozen;
    case FaultKind::kSlow: return link::InjectedFault::Kind::kSlow;
    case FaultKind::kFlaky: return link::InjectedFault::Kind::kFlaky;
    case FaultKind::kCorrupt: return link::InjectedFault::Kind::kCorrupt;
    case FaultKind::kRollback: return link::InjectedFault::Kind::kRollback;
  }
  return link::InjectedFault::Kind::kNone;
}

link::InjectedFault injected(const Fault& fault) {
  return {.kind = injected_kind(fault.kind),
          .delay = fault.delay,
          .failing = fault.failing,
          .clients = fault.clients,
          .seed = fault.drill};
}

}  // namespace

link::FaultTable fault_table_of(const ActiveFaults& faults, const cluster::ClusterMap& map,
                                const ProxyName& self) {
  std::map<std::string, const Fault*> worst;
  const auto hit = [&worst](const std::string& text, const Fault& fault) {
    const auto address = config::parse_address(text);
    if (!address.ok()) return;
    const config::Address& server = address.value();
    const Fault*& known = worst[link::fault_address(server.host, server.port, server.path)];
    known = worse_of(known, fault);
  };
  for (const ActiveFault& active : faults.all()) {
    const Fault& fault = active.fault;
    // The servers of a pool with discovery are not in the map.
    for (const std::string& address : fault.backends) hit(address, fault);
    if (fault.zone.empty()) continue;
    for (const auto& [serial, backend] : map.backends) {
      const bool is_removed = backend.state == cluster::BackendState::kRemoved;
      if (backend.spec.zone == fault.zone && !is_removed) hit(backend.spec.address, fault);
    }
  }
  link::FaultTable table;
  for (const auto& [address, fault] : worst) table.servers[address] = injected(*fault);
  if (const Fault* own = faults.on_proxy(self)) table.proxy = injected(*own);
  return table;
}

FaultDistributor::FaultDistributor(uv_loop_t* loop, FaultTracker& faults, const Topology& topology,
                                   const Workers& workers)
    : faults_(faults), topology_(topology), workers_(workers), injector_(loop, false) {
  faults.subscribe([this](const FaultEvent&) { update(); });
}

void FaultDistributor::update() {
  link::FaultTable next = fault_table_of(faults_.active(), topology_.map(), faults_.self());
  if (next == table()) return;
  const auto shared = std::make_shared<const link::FaultTable>(std::move(next));
  for (const auto& worker : workers_) worker->inject(shared);
  injector_.set_table(shared);
  client::BlockingFaults::set_table(shared);
}

}  // namespace quorate::control
