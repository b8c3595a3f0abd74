// MarkCheck: what a worker demands of a server's mark before it uses a new connection. It keeps a
// worker from foreign data (data_mark.h), and from a server that has fenced it
// (consensus/failover/fencing.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/data_mark.h"

namespace quorate::cluster {

struct MarkCheck {
  Origin own{};  ///< without an origin, nothing is checked
  Origin adopted{};
  uint32_t view = 0;  ///< of the server's shard
  /// Not 0 while the leader fences this primary. The worker must then show the server its view.
  uint32_t fence = 0;
  /// False for a server of a pool without copies. Such a server may keep the mark of a pool that
  /// this cluster has removed.
  bool has_copies = false;
  /// True if the server must have a mark. A former primary may have been emptied, and the leader
  /// writes a primary's mark again at once.
  bool needs_mark = false;
  /// True if the map has chosen the server as the primary, but does not name its process yet. A
  /// restart would then go unnoticed.
  bool is_pending = false;
  /// True for the first server of a shard that is not open. If that server is somebody's replica,
  /// its next resync would delete the clients' writes.
  bool refuses_replica = false;
  std::vector<PoolSerial> pools{};  ///< ascending; only without `has_copies`
  uint32_t next_pool = 0;           ///< likewise: pools from this serial on are newer than the map
  uint32_t forgeries = 0;           ///< likewise: Backend::forgeries
  Origin ignored{};                 ///< likewise: JoinRefusal::ignored
  uint64_t data_id = 0;             ///< likewise: Backend::data_id

  explicit operator bool() const { return static_cast<bool>(own); }

  struct Verdict {
    std::string refusal{};  ///< empty if the server may be used
    bool may_pass = false;  ///< true if a newer map or the leader may soon end the refusal
  };
  /// `known_fence` is the fence that the server has shown last, or 0. The call updates it. It
  /// stands in for a mark that is missing or cannot be read.
  Verdict judge(const std::optional<DataMark>& mark, uint32_t& known_fence) const;
  /// Returns why the cluster must not move or delete the server's keys, or nullopt. No mark is
  /// ignored.
  std::optional<std::string> refusal_for_deleting(const std::optional<DataMark>& mark) const;
  /// Returns why the server must not be used at all, or nullopt. `value` is that of kViewKey.
  std::optional<std::string> refusal_for_data_id(std::string_view value) const;
};

MarkCheck mark_check_of(const ClusterMap& map, const Backend& backend);

}  // namespace quorate::cluster
