// Servers: a model of Redis servers with CLIENT TRACKING, which records the history of each key.
// Only the owner has the keys. The other server keeps what it had when it was the owner.
//
// Like Redis, a server does not report SWAPDB, and notices an expiry only when the key is used.
// Each write stores a value of its own, and that value names the write.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/relay/relay_loop.h"

namespace quorate::near_cache_simulation {

inline constexpr std::array<std::string_view, 2> kKeys = {"{a}0", "{a}1"};
/// The name of the last FLUSHALL or SWAPDB in Servers::executed.
inline constexpr std::string_view kWipe = "wipe";

using Words = std::vector<std::string>;
using Versions = std::array<size_t, kKeys.size()>;  ///< by key, an index of its history

struct Version {
  std::string value;  ///< empty if the key is missing
  base::Instant ended = base::kNever;
  base::Instant expires = base::kNever;
};

class Servers {
 public:
  /// Returns false unless the socket has a whole request. Executes that request.
  bool serve(simulation::Socket& socket);
  /// Executes a write of a client that does not use the proxy.
  void write_directly(const Words& command);
  /// Copies the keys to the other server, which becomes the owner.
  void move_keys();
  /// Drops the state of a connection that has ended.
  void forget(simulation::Socket& socket) { connections_.erase(&socket); }

  base::Instant now{};
  uint32_t owner = 0;
  std::string version = "7.0.15";
  uint64_t commands = 0;  ///< that serve() has executed
  std::array<std::vector<Version>, kKeys.size()> history{{{{}}, {{}}}};
  /// The versions that each write has made, and that each WATCH has seen.
  std::map<std::string, Versions, std::less<>> executed;

 private:
  struct Connection {
    bool is_resp3 = false;
    bool tracks = false;
    bool in_multi = false;
    std::vector<Words> queued;
    std::set<size_t> tracked;
  };
  struct Item {
    std::string value;
    base::Instant expires = base::kNever;
  };

  std::string execute(uint32_t server, Connection& connection, const Words& command);
  const Item& read(uint32_t server, Connection& connection, std::string_view key);
  void set(uint32_t server, size_t key, const Item& item);
  void wipe(uint32_t server, bool is_reported);
  void add_version(size_t key, const Item& item);

  std::array<std::array<Item, kKeys.size()>, 2> items_;
  std::map<simulation::Socket*, Connection> connections_;  // the order has no effect
};

}  // namespace quorate::near_cache_simulation
