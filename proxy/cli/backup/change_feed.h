// ChangeFeed: the names of the keys that change on a Redis server, by CLIENT TRACKING ON BCAST. The
// server names no database. A *gap* means that changes are unknown, so every key must be copied
// again: after a flush, a lost connection, or more names than the bound allows.
#pragma once

#include <cstddef>
#include <string>
#include <unordered_set>

#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

class ChangeFeed {
 public:
  ChangeFeed(const Endpoint& source, size_t max_bytes, RetryPolicy& retry_policy)
      : server_(source), max_bytes_(max_bytes), retry_policy_(retry_policy) {}

  /// On return, every change before the call is among the keys, or there is a gap.
  void catch_up();
  /// Takes the names that have arrived, so that the server need not hold them. Does not wait.
  void listen();

  bool is_half_full() const { return bytes_ > max_bytes_ / 2; }
  Words take_keys();
  /// Returns the reason for a gap, or "". The gap is then forgotten.
  std::string take_gap();

 private:
  void subscribe();
  /// Returns true for the reply to PING.
  bool receive();
  void open_gap(const char* reason);
  void lose_connection();

  Server server_;
  size_t max_bytes_;
  RetryPolicy& retry_policy_;
  bool is_subscribed_ = false;
  std::unordered_set<std::string> keys_;
  size_t bytes_ = 0;
  std::string gap_;
};

}  // namespace quorate::backup
