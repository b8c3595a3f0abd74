// Lists the keys of a server or a pool: SCAN for Redis, and "lru_crawler metadump" for memcached.
// Backups, imports and the sweep for orphaned keys call these functions. They repeat nothing.
//
// A *refusal* is a reply that is no listing, such as an error. Its text is empty if the connection
// has failed; then the client has the problem.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/client/blocking_client.h"

namespace quorate::keys {

/// A page has about this many keys, and may have none.
inline constexpr size_t kKeysPerScanPage = 500;

/// Sends SCAN. The cursor is "0" before the first page and after the last one. Only a quorum pool
/// accepts `with_types` (SCAN … WITHTYPES).
void ask_for_page(client::BlockingClient& server, const std::string& cursor,
                  bool with_types = false);
/// Returns the keys of that page and advances `cursor`, or returns a refusal. `types` is given if
/// they were asked for. It gets the type of each key, or "" unless the value is small.
base::Result<std::vector<std::string>, wire::RespTree> receive_page(
    client::BlockingClient& server, std::string& cursor, std::vector<std::string>* types = nullptr);

/// Returns a refusal, or nullopt after it has passed every key to `visit`. If `visit` returns
/// false, the dump stops, and the connection must not be used again. `visit` must not use the
/// server's items: a crawler whose output is not taken holds their locks. An old server
/// cannot list every key, so it refuses unless `may_miss_keys`.
std::optional<std::string> dump_keys(client::BlockingClient& server,
                                     const std::function<bool(std::string key)>& visit,
                                     bool may_miss_keys = false);

}  // namespace quorate::keys
