// CacheConnection: the blocking connection to one memcached server of a migration, and what the
// copier and the survey ask there. A lost connection stays lost. Failures are thrown as
// keys::Error.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/client/keys/server.h"
#include "proxy/control/migration/io/node_connection.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Raises the value of the fence item, on a connection of its own.
void raise_fence_item(const keys::Endpoint& endpoint, const std::string& item, uint64_t fence);

/// Returns a sentence for each of these nodes whose server may have the items of another backend,
/// also under another address. Nothing may be deleted there.
std::vector<std::string> shared_servers(const MigrationSite& site, std::span<const size_t> nodes,
                                        const keys::Canceller& canceller);

class CacheConnection {
 public:
  /// Connects with the first request. `server` must outlive the object.
  CacheConnection(const relay::BackendPlan& server, base::Duration timeout,
                  std::shared_ptr<keys::Canceller> canceller = {});

  const relay::BackendPlan& server() const { return plan_; }
  const keys::Endpoint& endpoint() const { return endpoint_; }

  /// Sends `count` requests, and returns their replies.
  std::vector<std::string> ask(std::string_view requests, size_t count);
  /// Returns the reply to "stats", with `topic` behind it.
  std::string stats(std::string_view topic = {});
  /// Returns "" if the item is missing.
  std::string get(std::string_view key);
  void set(std::string_view key, std::string_view value, uint32_t seconds);
  void remove(std::span<const std::string> keys);
  /// Makes those of the items that exist the last ones to be evicted. They keep their lifetimes.
  /// Does not wait for the server, and does nothing while the last call has no answer.
  /// REQUIRES: the connection has no other use, and each call has the same keys.
  void refresh(std::span<const std::string_view> keys);
  /// Returns false if the server refuses flush_all.
  bool flush();

  /// Passes the keys to `visit`, until that returns false. `visit` must not wait, and must not use
  /// the server. Returns false if another listing runs there.
  bool list(const std::function<bool(std::string key)>& visit);
  /// Throws unless the server lists its keys, and has the meta commands with CAS.
  void require_abilities();
  /// Throws if the server's mark shows the items of another shard or cluster.
  void require_own_data();

 private:
  /// For a key that the text protocol cannot name.
  void remove_in_binary(std::string_view key);

  const relay::BackendPlan& plan_;
  const keys::Endpoint endpoint_;
  keys::Server server_;
  std::optional<base::Instant> refreshed_at_;
};

}  // namespace quorate::control
