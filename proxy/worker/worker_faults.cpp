#include "proxy/worker/worker_faults.h"

#include <utility>

namespace quorate::worker {

void WorkerFaults::set_table(std::shared_ptr<const link::FaultTable> table) {
  const bool revives = injector_.table().silences_proxy() && !table->silences_proxy();
  injector_.set_table(std::move(table));
  if (revives) forget_failures();
  on_plan();
  core_.clients.for_each([this](relay::Session& session) { on_client(session); });
}

void WorkerFaults::forget_failures() {
  core_.backends.for_each([this](link::Backend& backend) {
    if (backend.removed()) return;
    backend.end_backoff(core_.turn.now());
    if (!backend.down()) return;
    backend.set_added_again();
    core_.backends.reconnect(backend);
  });
}

void WorkerFaults::on_plan() {
  core_.backends.for_each([this](link::Backend& backend) {
    const relay::BackendPlan& plan = core_.backends.plan_of(backend.number());
    backend.set_request_fault(
        injector_.table().on_requests(link::fault_address(plan.host, plan.port, plan.path)));
  });
}

void WorkerFaults::on_client(relay::Session& session) const {
  if (session.io == nullptr) return;
  static_cast<io::Stream*>(session.io)->inject(injector_.table().on_client(session.client_id));
}

}  // namespace quorate::worker
