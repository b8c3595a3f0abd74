// ChangeFeed: the names of the keys that change on a Redis server, by CLIENT TRACKING ON BCAST. The
// server names no database. A *gap* means that changes are unknown, so every key must be copied
// again: after a flush, a lost connection, or more names than the bound allows.
//
// A proxy answers PING itself, but repeats CLIENT TRACKING on each connection that reports changes
// to it. So the feed of the pool catches up by that command, which needs RESP3.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::keys {

class ChangeFeed {
 public:
  enum class Side : uint8_t { kSource, kPool };

  /// `bound` names `max_bytes` for the operator, and must be a literal.
  ChangeFeed(const Endpoint& endpoint, Side side, size_t max_bytes, const char* bound,
             RetryPolicy& retry_policy)
      : endpoint_(endpoint),
        side_(side),
        max_bytes_(max_bytes),
        bound_(bound),
        retry_policy_(retry_policy) {
    endpoint_.subscribes = true;
    server_ = std::make_unique<Server>(endpoint_);
  }

  /// From now on, the feed forgets the keys for which `is_wanted` returns false.
  void keep_only(std::function<bool(const std::string&)> is_wanted) {
    is_wanted_ = std::move(is_wanted);
  }

  /// On return, every change before the call is among the keys, or there is a gap.
  void catch_up();
  /// Takes the names that have arrived, so that the server need not hold them. Does not wait.
  void listen();

  /// Closes the connection, so that the server holds no names for it. The keys so far stay.
  void disconnect();
  /// Counts the key as changed.
  void add(std::string key);

  /// Returns true if the key is among the keys, or there is a gap.
  bool covers(const std::string& key) const { return gap_ || keys_.contains(key); }
  bool is_empty() const { return !gap_ && keys_.empty(); }
  bool is_half_full() const { return bytes_ > max_bytes_ / 2; }
  bool has_gap() const { return gap_.has_value(); }
  Words take_keys();
  /// Returns the reason for a gap, or nullopt. The gap is then forgotten.
  std::optional<std::string> take_gap();

 private:
  void subscribe(Server& server) const;
  void receive_all();
  /// Goes on with a connection that has the new login. Both report changes for a moment.
  void replace_connection();
  /// Returns true for the reply that catch_up() waits for.
  bool receive();
  void take_names(RespTree& names);
  void open_gap(std::string reason);
  void lose_connection();

  Endpoint endpoint_;
  std::unique_ptr<Server> server_;
  Side side_;
  size_t max_bytes_;
  const char* bound_;
  std::function<bool(const std::string&)> is_wanted_;
  RetryPolicy& retry_policy_;
  bool is_subscribed_ = false;
  std::unordered_set<std::string> keys_;
  size_t bytes_ = 0;
  std::optional<std::string> gap_;
};

/// The keys that a copy has seen as streams. A feed reports no change of a consumer group
/// (XREADGROUP, XACK, XCLAIM, XGROUP), so the copy must look at these keys again.
class StreamNames {
 public:
  explicit StreamNames(size_t max_bytes) : max_bytes_(max_bytes) {}

  void add(uint32_t database, const std::string& key);
  void remove(uint32_t database, const std::string& key);
  bool contains(uint32_t database, const std::string& key) const {
    return names_.contains({database, key});
  }
  /// Returns false if the names have exceeded the bound. Then any key may be a stream.
  bool is_complete() const { return bytes_ <= max_bytes_; }
  /// Returns the names in small groups, each with its database.
  std::vector<std::pair<uint32_t, Words>> pages() const;

 private:
  size_t max_bytes_;
  size_t bytes_ = 0;
  std::set<std::pair<uint32_t, std::string>> names_;
};

}  // namespace quorate::keys
