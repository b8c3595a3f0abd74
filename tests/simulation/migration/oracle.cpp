#include "tests/simulation/migration/oracle.h"

#include <algorithm>
#include <utility>

namespace quorate::migration_simulation {

bool Oracle::Key::has_had(Value value, size_t since) const {
  return std::ranges::count(std::span(values).subspan(since), value) != 0;
}

Oracle::Oracle(Servers& servers, const Owners& owners) : servers_(servers), owners_(owners) {
  for (size_t group = 0; group < kGroups; ++group) primaries_[group] = &servers[2 * group];
}

Lineages Oracle::lineages() const {
  Lineages lineages{};
  for (size_t group = 0; group < kGroups; ++group) lineages[group] = primaries_[group]->lineage;
  return lineages;
}

void Oracle::write(Process& primary, size_t key, Value value) {
  if (primary.group() != owners_[key]) {
    throw Violation{"a write of " + key_name(key) + " is lost at its former owner"};
  }
  keys_[key].values.push_back(value);
  servers_.write(primary, key, value, true);
}

void Oracle::on_read(const Process& process, size_t key) const {
  // A replica of the owner may lag.
  if (process.group() != owners_[key]) check_value(process, key, "in a read at its former owner");
}

void Oracle::flush(Process& primary) {
  for (size_t key = 0; key < kKeys; ++key) {
    primary.group() == owners_[key] ? write(primary, key, 0) : servers_.write(primary, key, 0);
  }
  for (Connection* connection : primary.connections) connection->has_gap = true;
}

void Oracle::on_new_primary(Process& process) {
  const size_t group = process.group();
  const Process* former = std::exchange(primaries_[group], &process);
  has_new_primary_ = has_new_primary_ || former != &process;
  if (process.primary == former) {
    const std::span<const Write> lost = process.missing_writes();
    for (auto write = lost.rbegin(); write != lost.rend(); ++write) {
      if (write->is_by_client && owners_[write->key] == group)
        keys_[write->key].values.push_back(write->replaced);
    }
  } else if (process.lineage != former->lineage) {
    for (size_t key = 0; key < kKeys; ++key) {
      if (owners_[key] != group) continue;
      Key& known = keys_[key];
      if (known.has_migrated && !known.has_had(process.data[key], known.at_move))
        known.is_lost = true;
      known.values.push_back(process.data[key]);
    }
  }
  check_owners();
}

void Oracle::on_load(const Process& process) {
  for (size_t key = 0; key < kKeys; ++key) {
    if (owners_[key] != process.group() && process.data[key] != 0) allow_orphans();
  }
}

void Oracle::on_begin() {
  for (Key& key : keys_) {
    key.at_begin = key.values.size() - 1;
    key.has_migrated = key.is_lost = false;
  }
}

void Oracle::on_pause() {
  has_new_primary_ = false;
  for (Key& key : keys_) key.at_pause = key.values.size() - 1;
}

void Oracle::on_cutover(const Owners& owners, const Lineages& at_pause,
                        std::span<Process* const> replicas, bool skips_saves) {
  const Owners before = std::exchange(owners_, owners);
  const auto is_emptied = [&](size_t group) {
    return primaries_[group]->lineage != at_pause[group];
  };
  for (size_t key = 0; key < kKeys; ++key) {
    const size_t target = owners[key];
    if (target == before[key]) continue;
    Key& known = keys_[key];
    const Process& owner = *primaries_[target];
    known.at_move = known.at_pause;
    known.has_migrated = true;
    known.needs_files = false;
    known.is_lost = is_emptied(target) && !known.has_had(owner.data[key], known.at_move);
    if (is_emptied(before[key]) || is_emptied(target)) known.values.push_back(owner.data[key]);
    if (!skips_saves && owner.is_alive() && has_files(owner.disk->persistence()) &&
        !known.has_had(owner.disk->after_power_failure()[key], known.at_begin)) {
      throw Violation{key_name(key) + " is in no file of its target at the cutover"};
    }
    check_value(*primaries_[target], key, "at its target after the cutover");
    for (const Process* replica : replicas) {
      if (replica->group() == target) check_value(*replica, key, "at a replica after the cutover");
    }
  }
}

void Oracle::check_owners() const {
  for (size_t key = 0; key < kKeys; ++key)
    check_value(*primaries_[owners_[key]], key, "at its owner");
}

void Oracle::check_no_copies(const Process& process) const {
  for (size_t key = 0; key < kKeys && !allows_orphans_; ++key) {
    if (owners_[key] == process.group() || process.data[key] == 0) continue;
    throw Violation{"a copy of " + key_name(key) + " is left at " + address_of(process.server)};
  }
}

void Oracle::check_files(const Process& process) const {
  if (!process.is_alive() || !has_files(process.disk->persistence())) return;
  for (size_t key = 0; key < kKeys; ++key) {
    const Key& known = keys_[key];
    if (known.needs_files && owners_[key] == process.group() &&
        !known.has_had(process.disk->after_power_failure()[key], known.at_move)) {
      throw Violation{"a power failure would lose the migrated " + key_name(key) + " at " +
                      address_of(process.server)};
    }
  }
}

void Oracle::check_value(const Process& process, size_t key, const char* where) const {
  if (process.data[key] == keys_[key].values.back()) return;
  throw Violation{key_name(key) + (process.data[key] == 0 ? " is missing " : " has an old value ") +
                  where};
}

}  // namespace quorate::migration_simulation
