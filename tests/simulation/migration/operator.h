// Operator: defines the pool, and then changes its ring in all the ways that migrate keys.
#pragma once

#include <string>
#include <vector>

#include "tests/simulation/migration/site.h"

namespace quorate::migration_simulation {

/// Returns a map with a pool of one to three nodes, in any mode.
cluster::ClusterMap first_map(Scheduler& scheduler);

class Operator {
 public:
  explicit Operator(Site& site) : site_(site), scheduler_(site.scheduler) {}

  /// Begins a migration. Returns the groups that it adds.
  std::vector<size_t> migrate();
  void cancel(bool force);
  void set_max_pause(uint32_t milliseconds);
  /// Does what the problem of the migration asks for, if it is one that does not end by itself.
  void read_status();
  /// Checks what the map says about the migration that has just ended.
  void check_end() const;

 private:
  struct Node {
    std::string name;
    uint32_t weight = 1;
    size_t group = 0;
  };
  struct Ring {
    ring::PlacementSpec placement;
    std::vector<Node> nodes;
  };

  Ring present_ring() const;
  void edit(Ring& wanted, const Ring& present);
  cluster::BeginMigration plan(const Ring& wanted, const Ring& present);

  Site& site_;
  Scheduler& scheduler_;
  Ring former_;
  bool has_cancelled_ = false;
};

}  // namespace quorate::migration_simulation
