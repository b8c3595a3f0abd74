// Judges whether the keys and the search indexes of a server still work after a change. Pure.
// Called by check_needs().
//
// RediSearch 2 and valkey-search index the keys with some prefixes, and keep the index outside the
// keyspace. RediSearch 1 keeps it in keys, and any hash may be one of its documents.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/link/pool_limits.h"
#include "backends/wire/resp_tree.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// Where a pool keeps its keys, and in which form.
struct KeyLayout {
  cluster::PoolSpec spec{};
  /// The address of the one server that answers searches, or empty if there is none.
  std::string search_server{};
  bool has_one_node = false;
  bool can_encrypt_hashes = true;  ///< false below cluster version 4
  bool compresses_hashes = false;  ///< by this proxy's file

  /// Returns true if that server has all keys with the prefix.
  bool keeps_together(std::string_view prefix) const;
  /// Returns true if that server has the key.
  bool keeps(std::string_view key) const;
  /// Returns true if the values of such a hash are stored in another form, now or at a later stage.
  bool encodes_hash(std::string_view key) const;
};

KeyLayout layout_of(const cluster::ClusterMap& map, const cluster::Pool& pool);

struct SearchIndex {
  std::string name;
  std::vector<std::string> prefixes{};
  bool is_of_hashes = true;
  bool is_in_keys = false;  ///< `prefixes` are those of the index itself, and not of its documents
};

/// `info` is the reply to FT.INFO. An index without a readable definition covers all keys.
SearchIndex read_index(std::string name, const wire::RespTree& info);
/// Returns the index of RediSearch 1 that this key defines, if any.
std::optional<SearchIndex> index_in_key(std::string_view key, std::string_view type);
bool is_module_type(std::string_view type);

/// Each refusal continues "SERVER has", and names the remedy.
struct LayoutChange {
  KeyLayout before{};
  KeyLayout after{};
  bool rewrites = false;  ///< `pool reencrypt` runs

  /// Returns the start of all keys whose type matters, or nullopt if there are no such keys.
  std::optional<std::string> start_of_listed_keys() const;
  /// Returns true if keys that one server has now may get several servers.
  bool spreads_keys() const;

  /// Returns true if the key may be plain now, and is encrypted later.
  bool encrypts(std::string_view key) const;
  bool decompresses(std::string_view key) const;
  /// Estimates the further bytes that a server needs for a string. `start` is its stored value, up
  /// to kStartOfValue bytes.
  uint64_t growth_of_string(std::string_view key, uint64_t size, std::string_view start) const;
  /// The same for a hash whose values are all plain.
  uint64_t growth_of_hash(std::string_view key, uint64_t fields) const;

  std::optional<std::string> refusal_for_key(const std::string& key, std::string_view type) const;
  std::optional<std::string> refusal_for_size(const std::string& key, uint64_t size,
                                              std::string_view start,
                                              const link::PoolLimits& bounds) const;
  std::optional<std::string> refusal_for_index(const SearchIndex& index) const;
  /// Returns true if an index could not use this hash any more.
  bool takes_from_index(std::string_view hash) const;
  /// REQUIRES: takes_from_index(hash).
  std::optional<std::string> refusal_for_document(const SearchIndex& index,
                                                  const std::string& hash) const;
};

/// These bytes hold the codec's header, and that of a zstd frame.
inline constexpr size_t kStartOfValue = 32;

/// Ends the warning of a scan that has run out of time.
inline constexpr const char* kScanIsIncomplete = ", so the types of the others are unknown";

/// Returns `the search index "NAME"`.
std::string named_index(const SearchIndex& index);

}  // namespace quorate::control
