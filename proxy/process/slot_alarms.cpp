#include "proxy/process/slot_alarms.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "proxy/io/log.h"

namespace quorate::process {
namespace {

constexpr base::Duration kAlarmInterval = std::chrono::seconds(1);
/// Every takeover leaves slots without an owner for a moment. The warning waits this many reports.
constexpr uint32_t kReportsBeforeWarning = 5;

}  // namespace

std::string damage_text(const replicate::ServerDamage& damage) {
  return fmt::format("slot {}: {}", damage.slot, damage.what);
}

bool SlotAlarms::wants_reports(base::Instant now) {
  if (now < next_reports_) return false;
  next_reports_ = base::kNever;
  return true;
}

void SlotAlarms::on_reports(const relay::ServingPlan& plan,
                            const std::vector<control::WorkerReport>& reports, base::Instant now) {
  next_reports_ = now + kAlarmInterval;
  lines_.clear();
  const auto damaged_before = std::exchange(damaged_, {});
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || pool->replica_table == nullptr) continue;
    uint32_t unowned = 0;
    for (const control::WorkerReport& report : reports) {
      for (const auto& one : report.pools) {
        if (one.id != pool->id) continue;
        unowned += one.alarms.unowned_slots;
        for (const replicate::ServerDamage& damage : one.alarms.damage) {
          note_damage(*pool, damage, !damaged_before.contains(damage.backend));
        }
      }
    }
    note_unowned(*pool, unowned);
  }
}

void SlotAlarms::note_unowned(const relay::PoolPlan& pool, uint32_t slots) {
  uint32_t& in_a_row = unowned_reports_[pool.id];
  if (slots == 0) {
    if (std::exchange(in_a_row, 0) < kReportsBeforeWarning) return;
    return io::log_info("slots have an owner again", {{"pool", pool.name}});
  }
  lines_.push_back(
      fmt::format("[!]pool {}: {} of {} slots have no owner", pool.name, slots, cluster::kSlots));
  if (++in_a_row != kReportsBeforeWarning) return;
  io::log_warn("slots have no owner", {{"pool", pool.name}, {"slots", uint64_t{slots}}});
}

void SlotAlarms::note_damage(const relay::PoolPlan& pool, const replicate::ServerDamage& damage,
                             bool is_new) {
  const cluster::ReplicaBackend* backend = pool.replica_table->find_backend(damage.backend);
  if (backend == nullptr || !damaged_.insert(damage.backend).second) return;
  lines_.push_back(fmt::format("[!]pool {}: backend {} has damaged data ({})", pool.name,
                               backend->name, damage_text(damage)));
  if (!is_new) return;
  io::log_warn("backend has damaged data",
               {{"pool", pool.name},
                {"backend", backend->name},
                {"address", backend->address},
                {"why", damage_text(damage)},
                {"advice", "restart this server while all others are up; a resync follows"}});
}

}  // namespace quorate::process
