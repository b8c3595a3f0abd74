// DrillGossip: all that one proxy knows of the last drill. The proxies exchange it in drill
// messages, which pass every injected fault, because the cluster map does not reach a proxy that is
// cut off.
//
// A gossip message carries only leases that the cluster has agreed on. It can end them, but not add
// one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"

namespace quorate::drill {

using Leases = std::map<cluster::LeaseId, cluster::Lease>;

struct DrillGossip {
  uint32_t generation = 0;  ///< of the map; a forced recovery may give a number a second time
  uint64_t number = 0;
  Leases leases{};            ///< the drill and its faults; empty after the end
  cluster::LeaseId lifted{};  ///< the faults up to this lease have ended early
  std::string ending{};       ///< such as "stopped by ops@host"; empty while the drill runs
  bool is_alive = false;      ///< the drill's command has sent a heartbeat just now

  bool operator==(const DrillGossip&) const = default;
};

std::string encode(const DrillGossip& gossip);
/// Returns nullopt if the bytes are not a valid gossip message.
std::optional<DrillGossip> decode_gossip(std::string_view bytes);

}  // namespace quorate::drill
