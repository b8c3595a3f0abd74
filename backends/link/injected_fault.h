// InjectedFault: what a drill makes a connection or a request suffer. The server is not touched.
#pragma once

#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::link {

struct InjectedFault {
  enum class Kind : uint8_t {
    kNone,
    kDead,  ///< open connections are reset, and new ones are refused
    /// Like kDead, but a new connection fails without a refusal. A refusal would prove that the
    /// server's process is gone.
    kUnreachable,
    kFrozen,    ///< no byte passes in either direction
    kSlow,      ///< bytes arrive late
    kFlaky,     ///< a share of the requests fails
    kCorrupt,   ///< reads of canary keys find changed values
    kRollback,  ///< reads of canary keys find old states
  };

  Kind kind = Kind::kNone;
  base::Duration delay{};  ///< only for kSlow
  double failing = 0;      ///< only for kFlaky; 0 to 1
  double clients = 1;      ///< the share of the client connections that notice the fault
  uint64_t seed = 0;       ///< selects these clients

  explicit operator bool() const { return kind != Kind::kNone; }
  bool operator==(const InjectedFault&) const = default;

  bool resets() const { return kind == Kind::kDead || kind == Kind::kUnreachable; }
  bool changes_answers() const { return kind == Kind::kCorrupt || kind == Kind::kRollback; }

  // `draw` is a uniform random number.
  /// Returns `delay`, give or take a quarter.
  base::Duration delay_for(uint64_t draw) const {
    return std::chrono::duration_cast<base::Duration>(delay * (0.75 + fraction(draw) / 2));
  }
  bool fails(uint64_t draw) const { return kind == Kind::kFlaky && fraction(draw) < failing; }

  /// Returns true if the client notices the fault. Steps of the golden ratio spread evenly, so any
  /// run of consecutive ids has almost exactly its share.
  bool hits_client(uint64_t client_id) const {
    return fraction((client_id + seed) * 0x9E3779B97F4A7C15U) < clients;
  }

 private:
  /// Returns a number in [0, 1).
  static double fraction(uint64_t bits) { return static_cast<double>(bits >> 11) * 0x1p-53; }
};

}  // namespace quorate::link
