#include "tests/simulation/migration/oracle.h"

#include <utility>

namespace quorate::migration_simulation {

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
  servers_.write(primary, key, values_[key] = value, true);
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
        values_[write->key] = write->replaced;
    }
  } else if (process.lineage != former->lineage) {
    for (size_t key = 0; key < kKeys; ++key) {
      if (owners_[key] == group) values_[key] = 0;
    }
  }
  check_owners();
}

void Oracle::on_cutover(const Owners& owners, const Lineages& at_pause,
                        std::span<Process* const> replicas) {
  const Owners before = std::exchange(owners_, owners);
  const auto is_emptied = [&](size_t group) {
    return primaries_[group]->lineage != at_pause[group];
  };
  for (size_t key = 0; key < kKeys; ++key) {
    const size_t target = owners[key];
    if (target == before[key]) continue;
    if (is_emptied(before[key]) || is_emptied(target)) values_[key] = primaries_[target]->data[key];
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

void Oracle::check_value(const Process& process, size_t key, const char* where) const {
  if (process.data[key] == values_[key]) return;
  throw Violation{key_name(key) + (process.data[key] == 0 ? " is missing " : " has an old value ") +
                  where};
}

}  // namespace quorate::migration_simulation
