// PeerBudget: bounds the memory that all peer connections hold together, mostly for messages that
// are not whole yet. It also keeps restricted peers from taking all connections. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "proxy/peer/pieces.h"

namespace quorate::peer {

/// The longest message, and room for ordinary traffic beside it.
inline constexpr size_t kMaxHeldBytes = kMaxMessageBytes + (size_t{127} << 20);
inline constexpr size_t kMaxRestrictedConnections = 7168;

class PeerBudget {
 public:
  /// Records what a connection holds now. `restricted`: its peer has only observer_secret.
  /// Newer connections have higher numbers.
  void set(uint64_t connection, size_t bytes, bool restricted);
  void remove(uint64_t connection);

  /// Returns the connection that must be closed, or nothing if all are within the bounds.
  std::optional<uint64_t> to_close() const;

 private:
  struct Holders {
    std::map<uint64_t, size_t> bytes;
    size_t sum = 0;
  };
  Holders members_;
  Holders restricted_;
};

}  // namespace quorate::peer
