// ItemStore: lists, reads and writes the items of a memcached pool. Each function repeats its
// commands after a transient error.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "proxy/cli/backup/file.h"
#include "proxy/client/keys/item.h"
#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::backup {

class ItemStore {
 public:
  ItemStore(const Endpoint& endpoint, RetryPolicy& retry_policy)
      : server_(endpoint), retry_policy_(retry_policy) {}

  /// Returns the number of keys, and writes a line for each (see listed_key()) to `listing`. No
  /// item is read meanwhile: a server whose listing is not taken holds the locks of items.
  uint64_t list(File& listing);
  /// Passes the items that exist to `sink`. REQUIRES: meta commands can name the keys.
  void read(const Words& keys, const std::function<void(const Item&)>& sink);
  /// Returns the number of items that were stored.
  uint64_t write(std::span<const Item> items, bool only_if_new);

 private:
  Server server_;
  RetryPolicy& retry_policy_;
};

}  // namespace quorate::backup
