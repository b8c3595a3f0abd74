#include "proxy/control/quorum/io/quorum_controller.h"

#include <algorithm>
#include <chrono>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/quorum/faulty_servers.h"

namespace quorate::control {

namespace {

constexpr base::Duration kTimeBetweenDrains = std::chrono::milliseconds(500);

void log_loss(const CopyAlarms::Loss& loss) {
  for (const std::string& key : loss.keys) {
    common::log_warn("key lost: no server has a whole copy of its newest value",
                     {{"pool", loss.pool}, {"key", key}});
  }
  if (loss.unnamed == 0) return;
  common::log_warn("more keys lost, too many to list",
                   {{"pool", loss.pool}, {"keys", loss.unnamed}});
}

}  // namespace

void QuorumController::on_tick(const Tick& tick) {
  slot_requests_.propose_due(tick.membership, tick.now);
  if (!tick.is_serving) return;
  watch_copies(tick.now);
  const auto is_quorum_pool = [](const auto& pool) { return pool != nullptr && pool->is_quorum(); };
  if (std::ranges::any_of(topology_.plan_for_workers()->pools, is_quorum_pool))
    admit_and_move(tick.now);
}

void QuorumController::admit_and_move(base::Instant now) {
  admission_.on_tick(*membership_, now);
  const auto answers = [this](cluster::BackendSerial serial) {
    const auto id = topology_.backend_of(serial);
    return !id || health_.answers(*id);
  };
  mover_.on_tick(*membership_, settings_.cluster.moving_slots, answers, now);
  if (now < next_drains_ || !membership_->member_status().leads) return;
  next_drains_ = now + kTimeBetweenDrains;
  membership_->request_all(due_drains(topology_.map(), answers));
}

void QuorumController::note_evidence(const std::vector<relay::WorkerReport>& reports,
                                     const cluster::ClusterMap& map) {
  // Such an observer may not change the map. Only its own status shows its evidence.
  const config::ClusterSettings& own = settings_.cluster;
  if (own.secret.empty() && !own.observer_secret.empty()) return;
  membership_->request_all(new_evidence(reports, map, own.member, common::unix_seconds()));
}

void QuorumController::watch_copies(base::Instant now) {
  if (!topology_.has_replicas() || !copy_alarms_.wants_reports(now)) return;
  queries_.gather_reports([this, asked_with = topology_.shared_map()](
                              const std::vector<relay::WorkerReport>& reports) {
    if (phase_ == Phase::kStopping) return;
    note_evidence(reports, *asked_with);
    const auto news = copy_alarms_.on_reports(reports, topology_.plan(), topology_.map(),
                                              common::monotonic_now());
    for (const CopyAlarms::Loss& loss : news.losses) log_loss(loss);
    for (const cluster::BackendSerial serial : news.failing) {
      const cluster::Backend& backend = topology_.map().backends.at(serial);
      const base::Problem failure = copy_alarms_.failure_at(serial).value_or(base::Problem());
      common::log_warn("copies fail", {{"pool", topology_.map().pools.at(backend.pool).spec.name},
                                       {"backend", backend.spec.address},
                                       {"why", failure.text},
                                       {"client_data", failure.client_data}});
    }
    if (news.notes.empty()) return;
    for (const auto& [id, session] : topology_.map().sessions) {
      if (id == topology_.plan().session || raft::number(session.member) == 0) continue;
      for (const std::string& note : news.notes) {
        membership_->forwarder().forward_to_member(session.member, note, {});
      }
    }
    membership_->forwarder().flush_forwards();
  });
}

}  // namespace quorate::control
