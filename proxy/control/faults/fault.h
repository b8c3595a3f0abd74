// Fault: a failure that the proxies inject for a drill. The servers are not touched.
//
// A fault travels as the text of a lease in the cluster map (cluster::LeaseKind::kFault). Each
// proxy reads it there, and counts the fault's time itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

enum class FaultKind : uint8_t {
  kDead,      ///< open connections are reset, and new ones are refused
  kFrozen,    ///< connections are accepted, and nothing is answered
  kSlow,      ///< replies come late, by `delay` with jitter
  kFlaky,     ///< the share `failing` of the requests fails
  kCorrupt,   ///< the server returns changed values of canary keys
  kRollback,  ///< the server returns old states of canary keys
};

struct Fault {
  uint64_t drill = 0;  ///< the number of the drill
  FaultKind kind = FaultKind::kDead;
  base::Duration delay{};  ///< only for kSlow
  double failing = 0;      ///< only for kFlaky; 0 to 1
  double clients = 1;      ///< the share of client connections that notice the fault; 0 to 1

  // The targets. A fault has one kind of target.
  std::vector<std::string> backends;  ///< addresses; in every pool that has the server
  std::string zone;                   ///< the backends and the proxies of this zone
  std::vector<std::string> proxies;   ///< names; these proxies fail for clients and members
  std::vector<std::string> side_a;    ///< names of proxies that do not hear those of `side_b`
  std::vector<std::string> side_b;

  base::Duration length{};
  /// The end in the cluster's time, in ms since 1970. It bounds the fault at a proxy that hears of
  /// the fault late, or reads it from its disk.
  int64_t ends_ms = 0;

  bool changes_answers() const {
    return kind == FaultKind::kCorrupt || kind == FaultKind::kRollback;
  }
  bool operator==(const Fault&) const = default;
};

std::string_view to_string(FaultKind kind);
/// Returns words such as "backend 10.0.1.1:6379 slow by 200ms", without the fault's length.
std::string describe(const Fault& fault);

/// Returns the fault that counts if both hit one target: a fault for all clients before one for a
/// share, then in the order of FaultKind, then `first`. `first` may be nullptr.
const Fault* worse_of(const Fault* first, const Fault& second);

/// Returns a JSON object on one line.
std::string encode(const Fault& fault);
/// Returns nullopt if `text` is not a valid fault. The text may come from any member.
std::optional<Fault> decode_fault(std::string_view text);

/// Returns why the fault's share of the clients has no meaning, or nullopt. `pool` is a
/// pool that has one of the fault's backends.
std::optional<std::string> refusal_for_share(const Fault& fault, const std::string& pool,
                                             cluster::Consistency consistency);

}  // namespace quorate::control
