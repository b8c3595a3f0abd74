// KeyTransfer: reads keys at one node of a migration, and writes them at the other end of their
// routes. KeyCopier says which keys, and when. It blocks. Failures are thrown as keys::Error.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "proxy/client/keys/key_reader.h"
#include "proxy/control/migration/io/proxy_fence.h"
#include "proxy/control/migration/server_activity.h"

namespace quorate::control {

class KeyTransfer {
 public:
  using Group = std::span<const keys::KeyFacts>;

  /// `idle` is called during long steps. The references must outlive the object.
  KeyTransfer(const MigrationSite& site, NodeConnections& nodes, std::function<void()> idle);

  keys::KeyReader& reader_at(size_t node);
  bool is_large(const keys::KeyFacts& facts) const {
    return facts.bytes > large_bytes_ && keys::has_parts(facts.type);
  }
  /// Calls `visit` with groups of keys that fit into memory together. A large key is alone.
  void in_groups(size_t node, uint32_t database, keys::Words keys,
                 const std::function<void(Group)>& visit);
  /// Copies keys that are not large, and deletes the copies of those that are gone.
  void copy_whole(size_t node, uint32_t database, Group keys);
  /// `on_part` sees each part before it is written, and may copy other keys.
  keys::KeyReader::Reading copy_parts(size_t node, uint32_t database, const keys::KeyFacts& facts,
                                      const keys::PartSink& on_part);
  void write(size_t node, uint32_t database, std::span<keys::Record> records);
  /// Copies keys to their owners, except where the owner has one.
  void keep_orphans(size_t node, uint32_t database, keys::Words keys);
  /// Tells the targets of the misses that a source has not counted (docs/internals/leases.md).
  void copy_uncounted_misses(size_t source);
  /// Throws if a target has evicted keys since its first copy.
  void require_no_evictions();

 private:
  struct NodeState {
    bool has_exact_expiry = true;
    bool has_max_memory = false;
    int64_t clock_ms = 0;  ///< how far the server's clock is ahead of this proxy's
    std::string usage_kind{};
    bool has_refused_dumps = false;  ///< some target cannot read those of this node
    std::optional<ServerActivity> since_first_copy{};
  };

  void require_room(size_t target, uint64_t bytes);
  /// Returns the keys that must be copied by commands instead.
  keys::Words copy_dumps(size_t node, uint32_t database, Group keys);
  void keep_large_orphan(size_t node, uint32_t database, const keys::KeyFacts& facts);
  void delete_partial_key(NodeConnection& owner, uint32_t database);
  size_t target_of(const std::string& key) const { return site_.routes->route_of(key)->copy; }
  int64_t shift_ms(size_t from, size_t to) const {
    return expiry_shift_ms(states_.at(from).clock_ms, states_.at(to).clock_ms);
  }

  const MigrationSite& site_;
  NodeConnections& nodes_;
  const std::function<void()> idle_;
  keys::RetryPolicy reader_policy_;
  std::map<size_t, NodeState> states_;
  std::map<size_t, keys::KeyReader> readers_;
  uint64_t large_bytes_;  // a key above this size moves in parts
};

}  // namespace quorate::control
