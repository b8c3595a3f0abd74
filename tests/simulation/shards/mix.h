// Mix: the kinds of faults in a world. A kind that is named twice is twice as likely.
//
// Each seed draws its own mix from all kinds (kit/swarm.h). A named mix only
// shortens the search for a planted fault or a pinned seed.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "tests/simulation/kit/swarm.h"
#include "tests/simulation/shards/scheduler.h"

namespace quorate::shard_simulation {

enum class Fault : uint8_t {
  kKill,  ///< the server comes back empty, or with its file
  kKillPrimary,
  kKillUnseen,          ///< a replica restarts with an old file while its primary is frozen
  kKillFailoverTarget,  ///< in the middle of a switchover
  kFreeze,
  kCutLink,  ///< between a replica and its primary
  kBreakLink,
  kCutLinkOfJoiner,  ///< at a chosen stage of the next join; then the primary is ejected
  kEjectPrimary,     ///< the voters cannot reach it, but some proxies can
  kEvictView,
  kFillDisk,
  kSave,
  kRewriteConfig,
  kLoadUsers,
  kReplicaOfNoOne,
  kReplicaOfStranger,
  kDrain,
  kReplace,        ///< a server is removed, and added again as a new backend
  kGiveUpPrimary,  ///< an operator promotes another server with whatever it has
  kChangeMode,
  kKillLeader,
  kDeposeLeader,
  kFreezeLeader,
  kCutLeader,
  kDeafenProxy,
  kFreezeProxy,
  kLoseLink,
  kLoseFeeds,
  kDelayRequests,  ///< the network holds a proxy's requests for seconds, also after it has closed
  kHideResync,     ///< a write reaches a replica by a full resync that its proxy does not learn of
  kNameLaggingPrimary,  ///< an operator names a replica that still receives writes
  kDenyClientList,      ///< for a while, no server lists its clients
  kDeadlyRequest,       ///< a client sends a request that kills each server that runs it
  kSwapWithNeighbour,   ///< a server of another shard has the address for a while
  kSwapInShard,         ///< two servers restart at each other's address
  kUpgrade,             ///< a server restarts with a newer release
  kSkipCommands,
  kForbidPromotion,  ///< replica-priority 0
  kCutOffProxy,      ///< it keeps its map for many seconds, and reaches all servers
  kLongDrain,        ///< the server is released; somebody may write to it, or empty it
  kStrengthen,       ///< `async`, then `all`; the primary dies around the end of the fencing
  kMissFence,  ///< a proxy of `none` sleeps through the change to `all`; then the mark is evicted
  kBreakReplicas,  ///< this one and the next three: see tampering_client.h
  kKeepBreakingReplicas,
  kForgeMark,
  kOutliveSnapshot,
  kOutliveReplicas,  ///< the primary loses its replicas for 2 s, and then dies
  kPowerFailure,     ///< all servers and proxies; the servers boot in any order, with their files
  kLoseMajority,     ///< a forced recovery from an old map; later the older generation runs again
  kRecover,          ///< after a failover the group goes back to the map before it
  kEnd,
};

inline const char* to_string(Fault fault) {
  static constexpr std::array kNames = {"kill",
                                        "kill primary",
                                        "kill unseen",
                                        "kill failover target",
                                        "freeze",
                                        "cut link",
                                        "break link",
                                        "cut link of joiner",
                                        "eject primary",
                                        "evict view",
                                        "fill disk",
                                        "save",
                                        "rewrite config",
                                        "load users",
                                        "replica of no one",
                                        "replica of stranger",
                                        "drain",
                                        "replace",
                                        "give up primary",
                                        "change mode",
                                        "kill leader",
                                        "depose leader",
                                        "freeze leader",
                                        "cut leader",
                                        "deafen proxy",
                                        "freeze proxy",
                                        "lose link",
                                        "lose feeds",
                                        "delay requests",
                                        "hide resync",
                                        "name lagging primary",
                                        "deny client list",
                                        "deadly request",
                                        "swap with neighbour",
                                        "swap in shard",
                                        "upgrade",
                                        "skip commands",
                                        "forbid promotion",
                                        "cut off proxy",
                                        "long drain",
                                        "strengthen",
                                        "miss fence",
                                        "break replicas",
                                        "keep breaking replicas",
                                        "forge mark",
                                        "outlive snapshot",
                                        "outlive replicas",
                                        "power failure",
                                        "lose majority",
                                        "recover"};
  static_assert(kNames.size() == static_cast<size_t>(Fault::kEnd));
  return kNames.at(static_cast<size_t>(fault));
}

struct Mix {
  std::string_view name;
  std::vector<Fault> faults;
  size_t min_servers = 2;
  size_t max_servers = 3;
  /// The shard has time to repair after each fault. No write may be lost, and a failover is timed.
  bool is_one_at_a_time = false;
  bool always_appends = false;  ///< otherwise the seed chooses whether servers have logs

  bool has(Fault fault) const { return std::ranges::count(faults, fault) != 0; }
};

inline const std::vector<Mix>& named_mixes() {
  using enum Fault;
  static const std::vector<Mix> mixes = {
      {"storm",
       {kKill,
        kKillPrimary,
        kFreeze,
        kCutLink,
        kBreakLink,
        kEjectPrimary,
        kEvictView,
        kFillDisk,
        kSave,
        kRewriteConfig,
        kLoadUsers,
        kReplicaOfNoOne,
        kReplicaOfStranger,
        kDrain,
        kReplace,
        kChangeMode,
        kKillLeader,
        kDeposeLeader,
        kFreezeLeader,
        kCutLeader,
        kDeafenProxy,
        kFreezeProxy,
        kLoseLink,
        kLoseFeeds,
        kDelayRequests},
       2,
       4},
      {"single",
       {kKillPrimary, kKillPrimary, kKill, kFreeze, kCutLink, kEjectPrimary, kEvictView, kLoadUsers,
        kReplicaOfNoOne, kReplicaOfStranger, kDrain, kReplace, kKillFailoverTarget, kRecover},
       2,
       3,
       true},
      {"sleepers",
       {kEjectPrimary, kEjectPrimary, kEjectPrimary, kDeafenProxy, kDeafenProxy, kBreakLink,
        kDenyClientList},
       2,
       2},
      {"lagging",
       {kCutLink, kCutLink, kEjectPrimary, kKillPrimary, kKill, kLoseFeeds, kDeafenProxy,
        kCutLeader}},
      {"joins", {kBreakLink, kCutLinkOfJoiner, kCutLinkOfJoiner, kEjectPrimary, kDeafenProxy}},
      {"restarts",
       {kKill, kKill, kKillPrimary, kKillUnseen, kSave, kRewriteConfig, kEjectPrimary,
        kKillLeader}},
      {"leaders",
       {kDeposeLeader, kDeposeLeader, kFreezeLeader, kCutLeader, kEjectPrimary, kBreakLink,
        kEvictView, kEvictView, kDeafenProxy}},
      {"operators",
       {kReplicaOfStranger, kReplicaOfNoOne, kEjectPrimary, kEvictView, kKillLeader, kChangeMode,
        kReplace, kLoadUsers, kGiveUpPrimary, kKillPrimary}},
      {"drains",
       {kDrain, kDrain, kDrain, kKill, kFreeze, kCutLink, kDeposeLeader, kKillLeader, kDeafenProxy,
        kChangeMode}},
      {"swaps",
       {kSwapWithNeighbour, kSwapWithNeighbour, kSwapInShard, kKillPrimary, kSave, kEvictView,
        kKillLeader, kDeafenProxy}},
      {"versions",
       {kUpgrade, kUpgrade, kSkipCommands, kSkipCommands, kForbidPromotion, kDrain, kKillPrimary,
        kEjectPrimary, kKillLeader}},
      {"old_maps",
       {kCutOffProxy, kCutOffProxy, kLongDrain, kStrengthen, kChangeMode, kEjectPrimary, kEvictView,
        kCutLink, kDeposeLeader}},
      {"resends",
       {kEjectPrimary, kEjectPrimary, kEjectPrimary, kKillPrimary, kDelayRequests, kCutLink,
        kBreakLink, kLoseLink, kLoseFeeds, kDeafenProxy, kHideResync, kNameLaggingPrimary,
        kLoadUsers}},
      {"deadly",
       {kDeadlyRequest, kDeadlyRequest, kDeadlyRequest, kEjectPrimary, kBreakLink, kLoseLink,
        kLoseFeeds, kDeafenProxy, kKillLeader}},
      {"modes",
       {kChangeMode, kChangeMode, kChangeMode, kReplicaOfStranger, kReplicaOfStranger, kReplace,
        kDrain, kKillPrimary, kSave, kFillDisk, kGiveUpPrimary, kKillLeader, kBreakLink,
        kMissFence}},
      {"power",
       {kPowerFailure, kPowerFailure, kPowerFailure, kSave, kBreakLink, kCutLink, kKillPrimary,
        kEjectPrimary, kDrain, kKillLeader}},
      {"copies",
       {kOutliveReplicas, kOutliveReplicas, kCutLink, kCutLink, kBreakLink, kKill, kKillPrimary,
        kEjectPrimary, kFreeze, kDrain, kReplace, kDeafenProxy, kLoseLink, kDeposeLeader,
        kChangeMode},
       2,
       4},
      {"recover",
       {kLoseMajority, kLoseMajority, kSave, kBreakLink, kKillPrimary, kEjectPrimary, kKillLeader}},
      {"tampering",
       {kBreakReplicas, kBreakReplicas,   kBreakReplicas,  kBreakReplicas, kKeepBreakingReplicas,
        kForgeMark,     kForgeMark,       kForgeMark,      kForgeMark,     kForgeMark,
        kKillPrimary,   kKillPrimary,     kKillPrimary,    kKill,          kEjectPrimary,
        kKillLeader,    kDeposeLeader,    kDrain,          kSave,          kBreakLink,
        kChangeMode,    kOutliveSnapshot, kOutliveSnapshot}},
  };
  return mixes;
}

/// Returns the mix of `seed`. In one world of twelve, the faults come one at a time.
inline Mix draw_mix(uint64_t seed, bool is_before_version_4 = false) {
  using enum Fault;
  base::Random random(~seed);
  if (random.below(12) == 0 && !is_before_version_4)
    return *std::ranges::find(named_mixes(), "single", &Mix::name);
  std::vector<Fault> kinds = kit::kinds_below(kEnd);
  // Older cluster versions promise nothing for the last kinds.
  if (is_before_version_4) kinds.resize(static_cast<size_t>(kMissFence));
  Mix mix{"swarm", kit::draw_swarm(kinds, random), 2, 4};
  // Most mistakes show only when the primary changes.
  for (uint64_t i = random.below(2 + mix.faults.size() / 2); i > 0; --i)
    mix.faults.push_back(random.below(2) == 0 ? kKillPrimary : kEjectPrimary);
  return mix;
}

}  // namespace quorate::shard_simulation
