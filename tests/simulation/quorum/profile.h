// Profile: the sizes, speeds and faults of a world. The profile is drawn first from the seed.
//
// A mix is a workload: what the clients do, and how fast. kAny draws another mix for each seed.
// Each planted fault is tested in the mix that reveals it soonest. No mix chooses the faults: each
// seed draws its own from all kinds (kit/swarm.h).
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/random.h"

namespace quorate::quorum_simulation {

enum class Mix : uint8_t {
  kAny,
  kGeneral,     ///< every parameter is drawn independently
  kForgetting,  ///< one hot key is deleted again and again, and sweeps hardly rest
  kSteady,      ///< clients keep using one or two keys for a long time
  kDuels,       ///< several proxies write one key at the same time
  kExpiry,      ///< keys expire soon, and clocks differ
  kLists,       ///< a list grows on a slow network, so that it is often being transferred
  kHot,         ///< many clients send pipelines to one key, so that most commands are in groups
  kByzantine,   ///< four replicas, and one backend lies (liar.h); kAny does not draw it
  // Worlds with transactions on several keys.
  kTransactions,  ///< one of the following for each seed
  kTurmoil,       ///< the sizes and speeds of one of the mixes above
  kFlawless,      ///< no fault, so every call must succeed
  kCommits,       ///< slow clients commit transactions of all kinds
  kLocks,         ///< keys are locked among blind SETs
  kSnapshots,     ///< reads and WATCH race with writes on a slow network
  kWatches,       ///< watched keys change while the locks of their transaction are on their way
  kAbsences,      ///< locked keys are absent or expire, and sweeps hardly rest
  kEnd,
};
inline constexpr std::array<std::string_view, static_cast<size_t>(Mix::kEnd)> kMixNames = {
    "any",     "general", "forgetting", "steady",       "duels",   "expiry",
    "lists",   "hot",     "byzantine",  "transactions", "turmoil", "flawless",
    "commits", "locks",   "snapshots",  "watches",      "absences"};
std::optional<Mix> mix_named(std::string_view name);

inline bool has_transactions(Mix mix) { return mix >= Mix::kTransactions; }

enum class Fault : uint8_t {
  kCut,         ///< one proxy loses one backend
  kCutBackend,  ///< all proxies do
  kCutPeers,
  kPauseBackend,
  kPauseProxy,
  kKillProxy,
  kHandOver,
  kGroupDown,
  kChangeSlots,   ///< slots get other owners or configurations
  kExcludeOwner,  ///< the group takes all slots from a living proxy
  kMove,
  kOutOfMemory,
  kLoseForwards,  ///< owners die or are cut off just when a write is forwarded
  // Servers restart.
  kLoseMemory,
  kLoseWhatAnotherLacks,
  kSwapAddresses,
  kPowerFailure,  ///< the servers of such a world sync every write (power.cpp)
  // One server is faulty all the time.
  kDamageFence,   ///< backend 0 gets a fence with a nonexistent configuration
  kBreakEffects,  ///< backend 1 meets an error in the middle of effects
  kEnd,
};

/// The weights of the kinds of calls in a world with transactions.
struct Shares {
  uint32_t alone = 0;  ///< commands on one key
  uint32_t msets = 0;
  uint32_t moves = 0;      ///< RENAME, COPY, LMOVE and their like
  uint32_t snapshots = 0;  ///< MULTI that only reads
  uint32_t mixed = 0;      ///< MULTI that writes
  uint32_t watching = 0;
};

struct Profile {
  bool has(Fault fault) const { return std::ranges::count(swarm, fault) != 0; }

  Mix mix = Mix::kGeneral;  ///< never kAny or kTransactions
  uint32_t backends = 3;
  uint32_t spares = 0;  ///< extra backends to which slots can move
  uint32_t proxies = 2;
  uint32_t clients = 3;
  uint32_t keys = 1;
  uint32_t operations = 12;      ///< for each key; with transactions, for all keys together
  uint32_t depth = 1;            ///< commands in flight per client
  int64_t delay_us = 500;        ///< the longest normal network delay
  int64_t think_us = 5000;       ///< the longest pause between two commands
  int64_t timeout_us = 400'000;  ///< of a command
  /// This backend and this proxy, if they exist, are so much farther from the others.
  uint32_t distant_backend = 0, distant_proxy = 0;
  int64_t distance_us = 0;
  uint32_t group_reply_bytes = 1 << 16;
  uint32_t installs_at_once = 32;
  uint32_t faults = 4;
  std::vector<Fault> swarm;    ///< each fault is a random one of these
  uint32_t lost_forwards = 0;  ///< percent of forwards that bring the loss of their owner
  uint32_t late_news = 12;     ///< percent of new tables that reach a proxy late
  uint32_t slow_ppm = 0;       ///< slow messages per million
  bool same_slot = false;      ///< all keys are in one slot
  uint32_t strings = 100;      ///< percent of keys; the others are lists, or with a liar counters
  uint32_t reads = 40;         ///< percent of commands
  uint32_t deletes = 10;
  uint32_t wrong_types = 2;  ///< percent of commands that do not fit the key's type
  uint32_t expiring = 10;
  int64_t fault_us = 300'000;        ///< the longest duration of a fault
  int64_t sweep_pause_us = 300'000;  ///< between two passes
  uint64_t part_size = 0;            ///< the size of a part of a large state; 0 sends states whole
  bool ends_deleted = false;         ///< the last command on each key deletes it
  uint32_t transactions = 0;         ///< percent of pushes and pops in MULTI
  bool rests = false;  ///< after the faults, clients pause until owners and replicas are checked
  bool has_slow_slot_requests = false;  ///< they wait for a second, as in the program
  uint32_t unreliable = 0;              ///< the backend whose disk only pretends to sync

  // Only for byzantine worlds.
  uint32_t liar = 0;  ///< a backend
  bool liar_stalls = false;

  // Only for worlds with transactions.
  Shares shares;
  uint32_t record_keys = 0;  ///< the number of keys for records
  uint32_t blind = 50;       ///< percent of the writes of strings
  uint32_t strikes = 0;      ///< the most faults that come just when a lock or a record is written
  uint32_t strikes_at_locks = 0;    ///< percent of such writes that bring a fault
  uint32_t strikes_at_records = 0;  ///< likewise
  uint32_t slow_locks = 0;          ///< percent of forwarded locks that take long
  bool forgets_idle_keys = false;   ///< owners have no room for the states of idle keys
  bool is_flawless = false;
};

/// `mix` may be kAny.
Profile draw_profile(base::Random& random, Mix mix);
std::string describe(const Profile& profile);

}  // namespace quorate::quorum_simulation
