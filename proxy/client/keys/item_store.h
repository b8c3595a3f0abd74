// ItemStore: lists, reads and writes the items of a memcached pool. Each function repeats its
// commands after a transient error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "proxy/client/keys/input.h"
#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::keys {

struct Item {
  std::string key;
  std::string value;
  uint32_t flags = 0;
  int64_t expires_s = 0;  ///< since 1970; 0 for never
  // A backup does not hold these two.
  uint64_t token = 0;  ///< for CAS; 0 from a server with -C
  bool is_stale = false;
};

/// Appends the item in the form of a backup: the meta command "ms" that stores it. With
/// `only_if_new`, the command leaves an existing item alone.
void append_item(std::string& out, const Item& item, bool only_if_new);
/// Reads what append_item() has written.
Item parse_item(Input& input);

class ItemStore {
 public:
  static constexpr size_t kKeysAtOnce = 32;  ///< their values fit into a pool's max_client_output

  ItemStore(const Endpoint& endpoint, RetryPolicy& retry_policy)
      : server_(endpoint), retry_policy_(retry_policy) {}

  /// Passes every key to `visit`, and calls `on_restart` before each attempt. `visit` must not read
  /// an item: a server whose listing is not taken holds the locks of items.
  void list(const std::function<void(const std::string&)>& visit,
            const std::function<void()>& on_restart);
  /// Passes the items that exist to `sink`. REQUIRES: meta commands can name the keys.
  void read(const Words& keys, const std::function<void(const Item&)>& sink);
  /// Returns for each item whether it was stored. An error ends the call, unless `skips` returns
  /// true.
  std::vector<bool> write(std::span<const Item> items, bool only_if_new,
                          const std::function<bool(const Item&, std::string_view error)>& skips);
  /// Stores each item unless it has changed since read(). Returns the replies of `cas` or `ms`.
  Words compare_and_set(std::span<const Item> items);

 private:
  Server server_;
  RetryPolicy& retry_policy_;
};

}  // namespace quorate::keys
