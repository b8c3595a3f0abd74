// Group: a model of the proxies' group, with the time and the randomness of one world. The map and
// its changes are the production code.
//
// A member gets each map late, or not at all while it is cut off. A deposed leader may think for up
// to kLongestOverlap that it still leads, and a new leader may begin with an old map. A proposal or
// its outcome may be late or lost.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/random.h"
#include "consensus/cluster/cluster_change.h"
#include "tests/simulation/kit/event_queue.h"

namespace quorate::control_simulation {

using base::Duration;
using base::Instant;
using cluster::BackendSerial;
using cluster::ClusterMap;
using kit::Violation;
using namespace std::chrono_literals;

enum Count : uint8_t {
  kLeaderChanges,
  kUnknownProposals,
  kRefusedProposals,
  kTimeouts,
  kRestarts,
  kEmptiedServers,
  kChangedServers,
  kUnmarkedDuplicates,
  kResyncs,
  kRecoveries,
  kPowerFailures,
  kAutomaticRecoveries,
  kRollouts,
  kFencedProxies,
  kRepairs,
  kCounts
};
inline constexpr std::array<std::string_view, kCounts> kCountNames = {"leader_changes",
                                                                      "unknown_proposals",
                                                                      "refused_proposals",
                                                                      "timeouts",
                                                                      "restarts",
                                                                      "emptied_servers",
                                                                      "changed_servers",
                                                                      "unmarked_duplicates",
                                                                      "resyncs",
                                                                      "recoveries",
                                                                      "power_failures",
                                                                      "automatic_recoveries",
                                                                      "rollouts",
                                                                      "fenced_proxies",
                                                                      "repairs"};

inline constexpr size_t kVoters = 3;
inline constexpr size_t kMaxServers = 4;
inline constexpr cluster::PoolSerial kPool{1};
inline constexpr Duration kTick = 100ms;
inline constexpr Duration kLongestOverlap = 1s;
inline constexpr Duration kLongestDelay = 1500ms;

constexpr BackendSerial serial_of(size_t index) { return BackendSerial(index + 1); }
constexpr size_t index_of(BackendSerial serial) { return number(serial) - 1; }

/// Returns the map of a new cluster with one pool. With `shard`, the servers form one shard.
ClusterMap map_with_pool(cluster::PoolSpec spec, size_t servers, const std::string& shard = {});

class Group : public kit::EventQueue {
 public:
  struct Member {
    std::shared_ptr<const ClusterMap> map;
    bool leads = false;
    Instant applies_from{};                             ///< a new leader may need time for its log
    Instant cut_off_until{};                            ///< from the other members
    std::array<Instant, kMaxServers> link_cut_until{};  ///< by server
  };
  /// Gets the index of the change, or nullopt if it was refused or its outcome is unknown.
  using OnOutcome = std::function<void(std::optional<cluster::Index>)>;

  Group(uint64_t seed, bool is_verbose);

  size_t below(uint64_t bound) { return static_cast<size_t>(random_.below(bound)); }
  bool one_in(uint64_t chances) { return below(chances) == 0; }
  /// Returns a time below `longest`. Short times are more likely.
  Duration some_time(Duration longest);
  /// Returns the time of one message.
  Duration delay();
  /// Calls `arrive` after delay(), unless the link between the member and the server is cut.
  void send(size_t member, size_t server, Action arrive);

  void found(const ClusterMap& first);
  const ClusterMap& latest() const { return *latest_; }
  const cluster::Pool& pool() const { return latest_->pools.at(kPool); }
  size_t leader() const { return leader_; }
  bool is_cut_off(size_t member) const { return now() < members[member].cut_off_until; }

  void propose(size_t member, const cluster::Change& change, const OnOutcome& on_outcome);
  /// Returns false if the map refuses the change.
  bool commit(const cluster::Change& change);
  /// Commits what a part of quorate would do that is not simulated here.
  void edit(const std::function<void(ClusterMap&)>& change);

  void change_leader();
  void cut_off_follower();
  void cut_link();
  /// Repairs all links. No message is late or lost from now on.
  void calm_down();
  bool is_calm() const { return is_calm_; }

  std::array<Member, kVoters> members;
  std::array<uint64_t, kCounts> counts{};
  /// Is called after a change was applied.
  std::function<void(const cluster::Change&)> on_commit;

 private:
  void cut_off(size_t member, Duration length);
  void send_map(size_t member);

  base::Random random_;
  const uint64_t messages_per_late_one_;
  std::shared_ptr<const ClusterMap> latest_;
  size_t leader_ = 0;
  Instant last_commit_{};  // of the entries that leaders have appended
  bool is_calm_ = false;
};

}  // namespace quorate::control_simulation
