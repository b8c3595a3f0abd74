// Locks and records on the backends: their audit, and the faults that strike just when one is
// written. Faults at random times seldom hit the few moments that matter to a transaction.
#include <algorithm>

#include "backends/redis/quorum/lock_mark.h"
#include "consensus/cluster/record_keys.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

namespace {

redis::TransactionId holder_in(const test::AcceptorModel::Register& entry) {
  return redis::mark_of(entry.recorded).value_or(redis::Mark{}).holder;
}

}  // namespace

void World::add_record_keys() {
  for (uint32_t record_key = 0; record_key < profile_.record_keys; ++record_key) {
    keys_.push_back({.name = std::string(cluster::kRecordPrefix) + std::to_string(record_key)});
  }
}

void World::on_written(uint32_t proxy, uint32_t backend, const std::string& key) {
  const test::AcceptorModel& model = backends_[backend].server.model();
  const auto found = model.metas().find(key);
  if (found == model.metas().end()) return;
  const LockAudit::State state{found->second.meta.version, holder_in(found->second),
                               model.value_of(key)};
  const uint16_t slot = table_->slot_of(key);
  if (is_verbose())
    note("      " + key + " holds " + std::string(1, static_cast<char>(found->second.meta.type)) +
         " " + found->second.recorded);
  if (!state.holder.is_zero() && !model.names_as_locked(slot, key)) {
    throw Violation{"backend " + std::to_string(backend) + " does not name " + key + " as locked"};
  }
  audit_.note_accepted(cluster::BackendSerial{backend + 1}, slot, key, state);
  const uint32_t percent = cluster::is_record_key(key) ? profile_.strikes_at_records
                           : state.holder.is_zero()    ? 0
                                                       : profile_.strikes_at_locks;
  if (is_calm_ || counts_[Count::kStrikes] == profile_.strikes) return;
  if (random_.below(100) >= percent) return;
  ++counts_[Count::kStrikes];
  const Duration wait = random_.below(2) == 0 ? Duration{} : delay();
  after(wait, [this, proxy, slot] { strike(proxy, slot); });
}

/// `proxy` has just written to `slot`.
void World::strike(uint32_t proxy, uint16_t slot) {
  if (is_calm_) return;
  note("a fault strikes");
  switch (random_.below(8)) {
    case 0: return kill_proxy(proxy);
    case 1: return hand_over(proxy);
    case 2: return fault();
    case 3: return cut_peers(proxy, static_cast<uint32_t>(random_.below(proxies_.size())));
    case 4: pause(proxy); break;
    case 5: break;
    default:
      for (uint32_t backend = 0; backend < backends_.size(); ++backend) {
        if (random_.below(4) != 0) cut(proxy, backend);
      }
  }
  if (group_down_ || random_.below(4) == 0) return;
  const uint16_t changed = random_.below(3) == 0 ? cluster::kTransactionSlot : slot;
  change_slot(*std::ranges::find(pool().slots, changed, &cluster::SlotRun::first));
  note("the group changes slot " + std::to_string(changed));
  publish();
}

void World::check_nothing_left() const {
  for (const Key& key : keys_) {
    for (uint32_t backend = 0; backend < backends_.size(); ++backend) {
      if (!is_member(backend, key.name) || is_damaged(backend)) continue;
      const test::AcceptorModel& model = backends_[backend].server.model();
      const auto left = [&](const std::string& what) {
        return Violation{"after the faults, backend " + std::to_string(backend) + " still has " +
                         what + " " + key.name};
      };
      const auto found = model.metas().find(key.name);
      if (model.names_as_locked(table_->slot_of(key.name), key.name)) throw left("the locked name");
      if (found == model.metas().end()) continue;
      if (!holder_in(found->second).is_zero()) throw left("a lock on");
      if (cluster::is_record_key(key.name) && found->second.meta.present())
        throw left("the record");
    }
  }
}

}  // namespace quorate::quorum_simulation
