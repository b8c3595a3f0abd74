// Hidden keys: keys that a new pool's servers have, and that its clients would not find. They show
// a mistake in the file, such as backends = [A, B] for [[A, B]], or another hash than before.
//
// This file judges samples of the servers' keys. It is pure: io/first_start.h takes the samples.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/config/settings.h"

namespace quorate::control {

struct KeySample {
  config::BackendSettings server{};
  std::set<uint32_t> foreign_databases{};  ///< those of other backends at the same address
  bool is_only_for_roles = false;          ///< the server is not asked for its keys
  bool is_silent = false;                  ///< the server has not listed its keys
  bool refuses_login = false;
  bool has_mark = false;            ///< a cluster has marked the server's data
  bool is_replica = false;          ///< of any server
  bool has_sentinel = false;        ///< asked only in a pool with shards
  bool is_empty = false;            ///< the server has answered that it has no key at all
  std::vector<std::string> keys{};  ///< first those of the backend's `db`
  size_t keys_of_own_database = 0;  ///< 0 for memcached
  /// Those of `keys` that the first server with keys in the same shard lacks.
  std::set<std::string> only_here{};
  // Only for judge_db_zero().
  std::map<uint32_t, uint64_t> databases{};  ///< those with keys, each with their number
  bool has_run_select = false;
};

struct FirstStartVerdict {
  std::string text{};  ///< empty if no key would be hidden
  bool refuses = false;
  std::set<std::string> unchecked{};  ///< the backends that were silent
  bool is_of_roles = false;  ///< the text is of a Sentinel, or of a primary that is not first
};

/// Returns an empty sample for each server of the pool whose keys tell something, or none if no key
/// can be hidden.
std::vector<KeySample> servers_to_sample(const config::Settings& settings,
                                         const config::PoolSettings& pool);

/// A cache whose ring changes with each ejection only gets a warning. So does a pool that
/// `may_have_served`, unless the ring looks for several keys at an empty server, and no server fits
/// the ring. Otherwise a Redis that refuses the login stops the pool too. So does a
/// shard whose first server a Sentinel manages, or is the replica of a later one.
FirstStartVerdict judge_first_start(const config::PoolSettings& pool, bool may_have_served,
                                    const std::vector<KeySample>& samples);

/// In release 0.3.0, `db = 0` let clients select every database. Returns an empty sample for each
/// server of a pool that has lost its other databases since then, or none.
std::vector<KeySample> servers_with_db_zero(const config::Settings& settings,
                                            const config::PoolSettings& pool);

struct DbZeroVerdict {
  std::string text;
  bool has_keys = false;  ///< otherwise a server has only run SELECT, as for an empty queue
};

/// Returns nullopt if these servers show no use of another database. They do not show whether the
/// pool's clients or another program have used it.
std::optional<DbZeroVerdict> judge_db_zero(const std::vector<KeySample>& samples);

}  // namespace quorate::control
