// PeerBudget: limits the total memory of all peer connections, which is mostly incomplete messages,
// and the number of restricted connections. The class is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "proxy/peer/pieces.h"

namespace quorate::peer {

/// The longest message, and room for ordinary traffic beside it.
inline constexpr size_t kMaxHeldBytes = kMaxMessageBytes + (size_t{127} << 20);
/// An observer has up to two connections to a voter: one for the map, and one for forwards.
inline constexpr size_t kMaxRestrictedConnections = 15360;

class PeerBudget {
 public:
  /// Records a connection's memory use. `restricted` is true if the peer has only observer_secret.
  void set(uint64_t connection, size_t bytes, bool restricted);
  /// Returns false if the credential, one of `credentials`, has its share of the connections.
  /// Otherwise counts the connection until remove().
  bool admit(uint64_t connection, const std::string& credential, size_t credentials);
  void remove(uint64_t connection);

  /// Returns the connection that must be closed, or nullopt if no limit is exceeded.
  /// The peers may hold a third of `max_memory`, and at most kMaxHeldBytes.
  std::optional<uint64_t> to_close(size_t max_memory = SIZE_MAX) const;

 private:
  struct Holders {
    std::map<uint64_t, size_t> bytes;
    size_t sum = 0;
  };
  Holders& holders_of_restricted(uint64_t connection);
  /// Returns the bytes that the connection held.
  size_t release(uint64_t connection);

  Holders members_;
  std::map<std::string, Holders> restricted_;  ///< by credential; before admit(), by the empty name
  size_t restricted_sum_ = 0;
  std::map<uint64_t, std::string> credentials_;  ///< by connection
};

}  // namespace quorate::peer
