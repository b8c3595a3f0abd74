#include "proxy/control/quorum/io/admission_driver.h"

#include <variant>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"
#include "proxy/member/random.h"

namespace quorate::control {

AdmissionDriver::AdmissionDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const Topology& topology)
    : topology_(topology),
      admission_(member::random_nonce),
      client_(loop, buffer, [this](const AdmitResult& result) { on_result(result); }) {}

const relay::BackendPlan* AdmissionDriver::plan_of(cluster::BackendSerial backend) const {
  for (const auto& plan : topology_.plan_for_workers()->backends) {
    if (plan != nullptr && plan->serial == backend) return plan.get();
  }
  return nullptr;
}

ReplicaAdmission::Input AdmissionDriver::input_for(const cluster::ClusterMap& map,
                                                   base::Instant now) const {
  return {map, membership_->member_status().leads,
          [this](cluster::BackendSerial backend) { return plan_of(backend) != nullptr; }, now};
}

void AdmissionDriver::on_tick(member::Membership& membership, base::Instant now) {
  membership_ = &membership;
  for (const AdmitTask& task : admission_.on_tick(input_for(*membership.map(), now)))
    client_.ask(*plan_of(task.backend), task);
}

void AdmissionDriver::on_result(const AdmitResult& result) {
  const auto map = membership_->map();
  const cluster::BackendSerial serial = result.backend;
  const auto output = admission_.on_result(input_for(*map, common::monotonic_now()), result);
  if (!output.new_refusal.empty()) {
    const cluster::BackendSpec& spec = map->backends.at(serial).spec;
    common::log_warn(
        "backend holds no replicas",
        {{"backend", spec.name}, {"address", spec.address}, {"why", output.new_refusal}});
  }
  if (output.task) client_.ask(*plan_of(serial), *output.task);
  if (!output.proposal) return;
  membership_->request(*output.proposal, [this, serial](const group::Outcome& outcome) {
    const bool is_applied = std::holds_alternative<group::Done>(outcome);
    if (!is_applied)
      common::log_debug("admission proposal failed", {{"why", member::text_of(outcome)}});
    admission_.on_outcome(serial, is_applied, common::monotonic_now());
  });
}

}  // namespace quorate::control
