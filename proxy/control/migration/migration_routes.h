// MigrationRoutes: which keys of a migration go from which server to which. Pure.
//
// A route always leads from the ring that clients use to the migration's other ring. So after the
// cutover the routes point backwards, and their ends have the old copies.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

class MigrationRoutes {
 public:
  /// A node of the pool's ring that takes part.
  struct Node {
    std::string name;
    bool is_owner = false;     ///< routes begin here: clients use its migrating keys
    bool gets_copies = false;  ///< routes end here: no client uses its migrating keys
    bool is_off_ring = false;
  };
  /// Indexes into nodes().
  struct Route {
    size_t owner = 0;
    size_t copy = 0;
  };

  /// REQUIRES: `pool` belongs to `map`, and has a migration.
  MigrationRoutes(const cluster::ClusterMap& map, const cluster::Pool& pool);

  const std::vector<Node>& nodes() const { return nodes_; }
  /// Returns true if the ring in use has one node.
  bool uses_one_node() const { return used_.nodes.size() == 1; }
  const ring::PlacementSpec& used_spec() const { return used_.placement.spec(); }
  /// Returns true if the two rings need different guards for scripts.
  bool changes_guards() const;
  /// Returns the key's hash tag, if it has one and the other ring's `sharded_prefixes` may newly
  /// separate keys with one tag.
  std::optional<std::string_view> separable_tag_of(std::string_view key) const;
  bool will_be_sharded(std::string_view key) const {
    return other_.placement.spec().is_sharded(key);
  }
  /// Returns nullopt if the key stays where it is.
  std::optional<Route> route_of(std::string_view key) const;
  /// Returns true if the key migrates, and clients use it at this node.
  bool is_original_at(std::string_view key, size_t node) const;
  /// Returns true if the key migrates, and this node has or gets its copy. The copier deletes
  /// only such keys.
  bool is_copy_at(std::string_view key, size_t node) const;

 private:
  static constexpr size_t kNoPart = SIZE_MAX;

  struct Ring {
    ring::Placement placement;
    std::vector<size_t> nodes;  ///< for each node of `placement`: an index into nodes_, or kNoPart
  };

  Ring place(const cluster::MigrationRing& ring) const;

  std::vector<Node> nodes_;
  Ring used_;
  Ring other_;
  bool reserves_prefix_;
};

/// What a node keeps on disk: the most that one of its servers keeps.
struct NodePersistence {
  std::string address{};  ///< of its primary
  cluster::Persistence persistence{};
  /// The same for only those servers that save the migrated keys. nullopt if all of them do.
  std::optional<cluster::Persistence> of_savers{};
};

/// Returns a sentence that names a target which persists less than a source, or nullopt. A node
/// whose persistence is unknown does not count. REQUIRES: `nodes` has an entry for each node of
/// `routes`.
std::optional<std::string> loss_of_persistence(const MigrationRoutes& routes,
                                               std::span<const NodePersistence> nodes,
                                               bool is_after_cutover = false);

}  // namespace quorate::control
