// DrillState: what this proxy knows of the last drill, from its map, from the gossip messages of
// other proxies and from its own operator. Pure. It decides which leases are in force here.
//
// Knowledge only grows, so maps and gossip messages may come in any order and any number of times:
// a higher number replaces a drill, an end is final, and a lifted fault stays lifted.
//
// Without a heartbeat for kHeartbeatTimeout, the faults end at this proxy only. The silence may be
// this proxy's own problem, so only the caller decides whether it ends the drill for all.
//
// An end needs no agreement, so no disk may have it. A proxy that starts during a drill therefore
// takes the faults only after a heartbeat.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/control/plan/running_drill.h"

namespace quorate::drill {

using Leases = std::map<cluster::LeaseId, cluster::Lease>;

/// All that one proxy knows of the last drill. The proxies exchange it in drill messages, which
/// pass every injected fault, because the cluster map does not reach a proxy that is cut off. It
/// carries only leases that the cluster has agreed on. It can end them, but not add one.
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

class DrillState {
 public:
  static constexpr base::Duration kHeartbeatTimeout = std::chrono::seconds(10);

  struct Event {
    control::RunningDrill drill;
    std::string ending;  ///< empty if the drill has begun
  };

  /// REQUIRES: the map is not from the disk or from a replayed log.
  void on_map(const cluster::ClusterMap& map, base::Instant now);
  void on_gossip(const DrillGossip& heard, base::Instant now);
  /// Must be called several times a second. A longer gap is a pause of this process.
  void on_time(base::Instant now);
  void on_alive();
  /// Ends the known faults, for all proxies.
  void lift();
  /// Ends the running drill, for all proxies. REQUIRES: `ending` is not empty.
  void end(const std::string& ending);

  /// Returns true if gossip() has something new since the last call.
  bool take_news() { return std::exchange(has_news_, false); }
  std::vector<Event> take_events() { return std::exchange(events_, {}); }

  /// The number is 0 if no drill is known.
  const DrillGossip& gossip() const { return known_; }
  const std::optional<control::RunningDrill>& running() const { return running_; }
  /// Returns the faults that have neither been lifted nor ended by silence. Their time may be over.
  Leases faults() const;
  /// Returns true while faults() is empty because this proxy has started during the drill.
  bool awaits_heartbeat() const { return awaits_heartbeat_; }
  bool is_silent() const { return running_ && silence_ >= kHeartbeatTimeout; }

 private:
  void add(const cluster::Lease& lease, base::Instant now);
  void lift_up_to(cluster::LeaseId last);

  DrillGossip known_;
  std::optional<control::RunningDrill> running_;
  uint64_t mapped_below_ = 0;  ///< the map has decided on all leases below this id
  cluster::LeaseId lapsed_{};  ///< the faults up to this lease have ended here by silence
  base::Instant ends_{};
  base::Instant counted_{};  ///< `silence_` is counted up to this time
  base::Duration silence_{};
  bool awaits_heartbeat_ = true;
  bool has_news_ = false;
  std::vector<Event> events_;
};

}  // namespace quorate::drill
