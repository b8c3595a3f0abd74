#include "proxy/process/drills/imitations.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "proxy/config/address.h"
#include "proxy/io/blocking_faults.h"

namespace quorate::process {

namespace {

link::ImitatedFault::Kind imitated_kind(drill::FaultKind kind) {
  switch (kind) {
    case drill::FaultKind::kDead: return link::ImitatedFault::Kind::kDead;
    case drill::FaultKind::kFrozen: return link::ImitatedFault::Kind::kFrozen;
    case drill::FaultKind::kSlow: return link::ImitatedFault::Kind::kSlow;
    case drill::FaultKind::kFlaky: return link::ImitatedFault::Kind::kFlaky;
  }
  return link::ImitatedFault::Kind::kNone;
}

link::ImitatedFault imitated(const drill::Fault& fault) {
  return {.kind = imitated_kind(fault.kind),
          .delay = fault.delay,
          .failing = fault.failing,
          .clients = fault.clients,
          .seed = fault.drill};
}

}  // namespace

link::FaultTable fault_table_of(const drill::ActiveFaults& faults, const cluster::ClusterMap& map,
                                const drill::ProxyName& self) {
  std::map<std::string, const drill::Fault*> worst;
  const auto hit = [&worst](const std::string& text, const drill::Fault& fault) {
    const auto address = config::parse_address(text);
    if (!address.ok()) return;
    const config::Address& server = address.value();
    const drill::Fault*& known = worst[link::fault_address(server.host, server.port, server.path)];
    known = drill::worse_of(known, fault);
  };
  for (const drill::ActiveFault& active : faults.all()) {
    const drill::Fault& fault = active.fault;
    // The servers of a pool with discovery are not in the map.
    for (const std::string& address : fault.backends) hit(address, fault);
    if (fault.zone.empty()) continue;
    for (const auto& [serial, backend] : map.backends) {
      const bool is_removed = backend.state == cluster::BackendState::kRemoved;
      if (backend.rules.zone == fault.zone && !is_removed) hit(backend.rules.address, fault);
    }
  }
  link::FaultTable table;
  for (const auto& [address, fault] : worst) table.servers[address] = imitated(*fault);
  if (const drill::Fault* own = faults.on_proxy(self)) table.proxy = imitated(*own);
  return table;
}

Imitations::Imitations(uv_loop_t* loop, FaultKeeper& faults, const Topology& topology,
                       const Workers& workers)
    : faults_(faults), topology_(topology), workers_(workers), imitator_(loop, false) {
  faults.subscribe([this](const drill::FaultEvent&) { update(); });
}

void Imitations::update() {
  link::FaultTable next = fault_table_of(faults_.active(), topology_.map(), faults_.self());
  if (next == table()) return;
  const auto shared = std::make_shared<const link::FaultTable>(std::move(next));
  for (const auto& worker : workers_) worker->imitate(shared);
  imitator_.set_table(shared);
  io::BlockingFaults::set_table(shared);
}

}  // namespace quorate::process
