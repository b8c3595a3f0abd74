// Oracle: the promises of a migration. Each check throws a Violation.
//
// The oracle knows the value that clients must see for each key. The primary that owns the key by
// the committed ring has that value at all times. So no key is missing, no old value returns, and
// no write is lost. Only two events change a value without a client:
//
//   a failover   loses the writes of clients that the replica lacks. In `all`, these were not
//                acknowledged: simulation/shards shows that.
//   a restart    sets the server's keys back to its files, also those that it has got for a cutover
//
// The files have promises too, so a power failure may come at any time. At the cutover, those of a
// target are newer than the beginning of the migration. Once a source has given up a key, those of
// the owner and of its replica in sync are newer than the beginning of the pause.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <vector>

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
  /// Returns true if the key has migrated, and its target has gone back behind the pause since.
  bool is_lost(size_t key) const { return keys_[key].is_lost; }

  /// A client writes at a primary, or reads at a primary or at a replica that is in sync.
  void write(Process& primary, size_t key, Value value);
  void on_read(const Process& process, size_t key) const;
  void flush(Process& primary);

  void on_new_primary(Process& process);
  void on_begin();
  void on_pause();
  /// `replicas` are those in sync.
  void on_cutover(const Owners& owners, const Lineages& at_pause,
                  std::span<Process* const> replicas, bool skips_saves);
  /// The source of a key that has migrated deletes its copy, or leaves the pool.
  void on_source_gone(size_t key) {
    keys_[key].needs_files = keys_[key].needs_files || keys_[key].has_migrated;
  }
  /// A server starts from its files. They may have copies that were deleted since.
  void on_load(const Process& process);
  /// The operator has been told that servers may have orphaned keys.
  void allow_orphans() { allows_orphans_ = true; }

  void check_owners() const;
  /// Checks that the process has no key of another group.
  void check_no_copies(const Process& process) const;
  /// Checks what a power failure would leave of the migrated keys at an owner, or at its replica.
  void check_files(const Process& process) const;

 private:
  struct Key {
    std::vector<Value> values{0};  ///< all that it has had; clients must see the last one
    /// Indexes into `values`, for the last migration, its last pause, and the key's last cutover.
    size_t at_begin = 0;
    size_t at_pause = 0;
    size_t at_move = 0;
    bool has_migrated = false;  ///< in the last migration
    bool is_lost = false;
    bool needs_files = false;

    bool has_had(Value value, size_t since) const;
  };

  void check_value(const Process& process, size_t key, const char* where) const;

  Servers& servers_;
  Owners owners_;
  std::array<Key, kKeys> keys_{};
  std::array<Process*, kGroups> primaries_{};
  bool has_new_primary_ = false;
  bool allows_orphans_ = false;
};

}  // namespace quorate::migration_simulation
