// Oracle: the promises of a migration. Each check throws a Violation.
//
// The oracle knows the value that clients must see for each key. The primary that owns the key by
// the committed ring has that value at all times. So no key is missing, no old value returns, and
// no write is lost. Only two events change a value without a client:
//
//   a failover                   loses the writes of clients that the replica lacks. In `all`,
//   these
//                                were not acknowledged: simulation/shards shows that.
//   a restart without the data   loses the server's keys, and those that it has got for a cutover
#pragma once

#include <array>
#include <span>

#include "tests/simulation/migration/servers.h"

namespace quorate::migration_simulation {

/// For each key, the group that owns it.
using Owners = std::array<size_t, kKeys>;
/// For each group, the Process::lineage of its primary.
using Lineages = std::array<uint64_t, kGroups>;

class Oracle {
 public:
  Oracle(Servers& servers, const Owners& owners);

  /// Returns the process that has the group's data. It may be dead.
  Process& primary_of(size_t group) const { return *primaries_[group]; }
  Lineages lineages() const;
  /// Returns true if some group has got another primary process since the last pause began.
  bool has_new_primary() const { return has_new_primary_; }
  bool allows_orphans() const { return allows_orphans_; }

  /// A client writes at a primary, or reads at a primary or at a replica that is in sync.
  void write(Process& primary, size_t key, Value value);
  void on_read(const Process& process, size_t key) const;
  void flush(Process& primary);

  void on_new_primary(Process& process);
  void on_pause() { has_new_primary_ = false; }
  /// `replicas` are those in sync.
  void on_cutover(const Owners& owners, const Lineages& at_pause,
                  std::span<Process* const> replicas);
  /// The operator has been told that servers may have orphaned keys.
  void allow_orphans() { allows_orphans_ = true; }

  void check_owners() const;
  /// Checks that the process has no key of another group.
  void check_no_copies(const Process& process) const;

 private:
  void check_value(const Process& process, size_t key, const char* where) const;

  Servers& servers_;
  Owners owners_;
  std::array<Value, kKeys> values_{};
  std::array<Process*, kGroups> primaries_{};
  bool has_new_primary_ = false;
  bool allows_orphans_ = false;
};

}  // namespace quorate::migration_simulation
