#include "tests/simulation/quorum/profile.h"

#include <algorithm>

#include "tests/simulation/kit/swarm.h"

namespace quorate::quorum_simulation {

namespace {

class Draw {
 public:
  explicit Draw(base::Random& random) : random_(random) {}
  template <class... Values>
  int64_t one_of(Values... values) {
    const int64_t list[] = {values...};
    return list[random_.below(sizeof...(values))];
  }
  template <class... Values>
  uint32_t small(Values... values) {
    return static_cast<uint32_t>(one_of(values...));
  }

 private:
  base::Random& random_;
};

Profile general(base::Random& random) {
  Draw draw(random);
  Profile profile;
  profile.backends = random.below(5) == 0 ? 5 : 3;
  profile.spares = draw.small(0, 1, 1, 2);
  profile.proxies = static_cast<uint32_t>(random.between(2, 4));
  profile.clients = static_cast<uint32_t>(random.between(2, 5));
  profile.keys = draw.small(1, 1, 2, 4);
  profile.operations = static_cast<uint32_t>(random.between(8, 20));
  profile.depth = random.below(2) == 0 ? 1 : 3;
  profile.delay_us = draw.one_of(200, 1000, 5000, 30'000);
  profile.think_us = draw.one_of(100, 3000, 20'000, 100'000);
  profile.faults = random.below(4) == 0 ? 25 : static_cast<uint32_t>(random.below(9));
  profile.same_slot = random.below(2) == 0;
  profile.slow_ppm = draw.small(0, 0, 20'000, 150'000);
  profile.strings = draw.small(100, 100, 0, 50);
  profile.reads = draw.small(10, 40, 70);
  profile.deletes = draw.small(0, 10, 40);
  profile.expiring = draw.small(0, 0, 10, 50);
  profile.fault_us = draw.one_of(30'000, 300'000, 900'000);
  profile.ends_deleted = random.below(2) == 0;
  profile.late_news = draw.small(12, 60);
  profile.part_size = random.below(2) == 0 ? 20 : 0;
  if (profile.part_size != 0 && profile.faults % 4 == 3) profile.part_size = 2;
  profile.distant_backend = static_cast<uint32_t>(random.below(5));
  profile.distant_proxy = static_cast<uint32_t>(random.below(8));
  profile.distance_us = draw.one_of(0, 0, 0, 2000, 15'000);
  profile.installs_at_once = draw.small(1, 32);
  profile.group_reply_bytes = draw.small(1 << 16, 1 << 16, 40, 12);
  return profile;
}

// Returns a world in which all clients use one key, which every backend holds.
Profile one_key_on_three(base::Random& random) {
  Profile profile = general(random);
  profile.backends = 3;
  profile.spares = 0;
  profile.keys = 1;
  return profile;
}

Profile forgetting(base::Random& random) {
  Draw draw(random);
  Profile profile = general(random);
  profile.backends = 3;
  profile.keys = 1;
  profile.clients = static_cast<uint32_t>(random.between(3, 5));
  profile.operations = static_cast<uint32_t>(random.between(20, 40));
  profile.delay_us = draw.one_of(1000, 5000, 15'000);
  profile.think_us = draw.one_of(20'000, 60'000);
  profile.faults = static_cast<uint32_t>(random.between(8, 30));
  profile.slow_ppm = draw.small(20'000, 150'000);
  profile.reads = draw.small(30, 50);
  profile.deletes = draw.small(50, 70);
  profile.sweep_pause_us = draw.one_of(20'000, 60'000);
  return profile;
}

Profile steady(base::Random& random) {
  Draw draw(random);
  Profile profile = general(random);
  profile.spares = draw.small(0, 1, 2);
  profile.keys = draw.small(1, 1, 2);
  profile.operations = static_cast<uint32_t>(random.between(15, 45));
  profile.delay_us = draw.one_of(1000, 5000, 15'000);
  profile.think_us = draw.one_of(20'000, 60'000);
  profile.faults = static_cast<uint32_t>(random.between(6, 40));
  profile.deletes = draw.small(10, 50);
  profile.fault_us = draw.one_of(20'000, 60'000, 300'000, 900'000);
  profile.sweep_pause_us = draw.one_of(20'000, 300'000);
  return profile;
}

Profile duels(base::Random& random) {
  Draw draw(random);
  Profile profile = one_key_on_three(random);
  profile.proxies = static_cast<uint32_t>(random.between(2, 3));
  profile.clients = static_cast<uint32_t>(random.between(3, 5));
  profile.operations = static_cast<uint32_t>(random.between(12, 20));
  profile.depth = 1;
  profile.delay_us = draw.one_of(1000, 5000);
  profile.think_us = draw.one_of(3000, 20'000);
  profile.faults = static_cast<uint32_t>(random.between(8, 30));
  profile.slow_ppm = draw.small(20'000, 150'000);
  profile.reads = draw.small(10, 30);
  profile.deletes = draw.small(0, 30);
  profile.wrong_types = draw.small(2, 30);
  profile.sweep_pause_us = 1'000'000;
  return profile;
}

Profile expiry(base::Random& random) {
  Draw draw(random);
  Profile profile = one_key_on_three(random);
  profile.proxies = static_cast<uint32_t>(random.between(3, 4));
  profile.clients = static_cast<uint32_t>(random.between(3, 5));
  profile.operations = static_cast<uint32_t>(random.between(20, 40));
  profile.delay_us = draw.one_of(200, 1000);
  profile.think_us = draw.one_of(5000, 20'000);
  profile.faults = draw.small(0, 4);
  profile.strings = 100;
  profile.reads = 80;
  profile.deletes = 0;
  profile.expiring = 100;
  return profile;
}

Profile lists(base::Random& random) {
  Draw draw(random);
  Profile profile = one_key_on_three(random);
  profile.proxies = 2;
  profile.clients = static_cast<uint32_t>(random.between(2, 4));
  profile.operations = static_cast<uint32_t>(random.between(20, 40));
  profile.depth = 1;
  profile.delay_us = draw.one_of(5000, 15'000, 30'000);
  profile.think_us = draw.one_of(20'000, 60'000);
  profile.faults = static_cast<uint32_t>(random.between(20, 50));
  profile.slow_ppm = draw.small(0, 20'000);
  profile.strings = 0;
  profile.reads = 10;
  profile.deletes = 10;
  profile.fault_us = draw.one_of(900'000, 1'500'000);
  profile.sweep_pause_us = 1'000'000;
  return profile;
}

void crowd_one_key(base::Random& random, Profile& profile) {
  Draw draw(random);
  profile.clients = static_cast<uint32_t>(random.between(3, 6));
  profile.depth = draw.small(1, 2, 3);
  profile.delay_us = draw.one_of(2000, 5000, 15'000);
  profile.think_us = profile.delay_us * draw.one_of(1, 2, 4);
}

Profile hot(base::Random& random) {
  Draw draw(random);
  Profile profile = one_key_on_three(random);
  crowd_one_key(random, profile);
  profile.spares = draw.small(0, 1);
  profile.proxies = draw.small(2, 3, 4, 4);
  profile.operations = static_cast<uint32_t>(random.between(20, 40));
  profile.faults = draw.small(2, 5, 12);
  profile.fault_us = draw.one_of(20'000, 60'000, 300'000);
  profile.reads = draw.small(10, 30);
  return profile;
}

Profile byzantine(base::Random& random) {
  Draw draw(random);
  Profile profile = general(random);
  profile.backends = 4;
  profile.spares = draw.small(0, 1, 1, 1);
  profile.proxies = draw.small(2, 2, 3);
  profile.keys = draw.small(1, 1, 2, 2, 3);
  profile.operations = static_cast<uint32_t>(random.between(12, 36));
  profile.delay_us = draw.one_of(500, 2000, 5000, 15'000);
  profile.think_us = draw.one_of(3000, 20'000, 60'000);
  profile.faults = draw.small(0, 3, 6, 10, 20);
  profile.fault_us = draw.one_of(20'000, 60'000, 300'000, 900'000);
  profile.sweep_pause_us =
      random.below(8) == 0 ? 20'000 : draw.one_of(300'000, 1'000'000, 3'000'000);
  profile.part_size = 0;
  if (profile.keys == 1 && random.below(2) == 0) crowd_one_key(random, profile);
  profile.shares = {.alone = 1};
  profile.forgets_idle_keys = random.below(4) == 0;
  profile.rests = random.below(4) == 0;
  profile.liar = static_cast<uint32_t>(random.below(profile.backends + profile.spares));
  profile.liar_stalls = random.below(4) == 0;
  // A command may wait behind a sweep's check, which waits for a slow server in each round.
  if (profile.liar_stalls) profile.timeout_us = 3'000'000;
  return profile;
}

Profile draw_by(base::Random& random, Mix mix) {
  switch (mix) {
    case Mix::kForgetting: return forgetting(random);
    case Mix::kSteady: return steady(random);
    case Mix::kDuels: return duels(random);
    case Mix::kExpiry: return expiry(random);
    case Mix::kLists: return lists(random);
    case Mix::kHot: return hot(random);
    case Mix::kByzantine: return byzantine(random);
    default: return general(random);
  }
}

Profile draw_workload(base::Random& random, Mix mix) {
  if (mix == Mix::kAny) {
    const Mix list[] = {Mix::kGeneral, Mix::kGeneral, Mix::kForgetting, Mix::kSteady, Mix::kSteady,
                        Mix::kDuels,   Mix::kExpiry,  Mix::kLists,      Mix::kHot,    Mix::kHot};
    mix = list[random.below(std::size(list))];
  }
  Profile profile = draw_by(random, mix);
  profile.mix = mix;
  if (mix == Mix::kByzantine) return profile;
  profile.transactions = Draw(random).small(0, 0, 50);
  profile.rests = random.below(2) == 0;
  profile.has_slow_slot_requests = profile.rests && random.below(2) == 0;
  return profile;
}

// ---- Worlds with transactions.

Profile with_transactions(base::Random& random, Mix mix) {
  Draw draw(random);
  Profile profile = draw_workload(random, mix);
  profile.keys = draw.small(2, 2, 3, 4);
  profile.same_slot = random.below(4) == 0;
  profile.operations = static_cast<uint32_t>(random.between(12, 36));
  profile.delay_us = std::min<int64_t>(profile.delay_us, draw.one_of(5000, 5000, 15'000));
  profile.reads = draw.small(30, 60);
  profile.record_keys = draw.small(1, 2, 3);
  profile.blind = draw.small(20, 50, 90);
  profile.shares = {draw.small(2, 6), draw.small(0, 1, 3), draw.small(0, 1, 3),
                    draw.small(1, 2), draw.small(1, 3),    draw.small(0, 1, 3)};
  profile.forgets_idle_keys = random.below(3) == 0;
  return profile;
}

Profile flawless(base::Random& random) {
  Profile profile = with_transactions(random, Mix::kGeneral);
  profile.delay_us = Draw(random).one_of(200, 1000);
  profile.think_us = Draw(random).one_of(100, 3000, 20'000);
  profile.faults = profile.slow_ppm = profile.late_news = 0;
  profile.distance_us = 0;
  profile.sweep_pause_us = Draw(random).one_of(20'000, 300'000);
  profile.is_flawless = true;
  return profile;
}

// Returns a world with few faults at random times, and with clients that outlast them.
Profile commits(base::Random& random) {
  Draw draw(random);
  Profile profile = with_transactions(random, Mix::kGeneral);
  profile.backends = 3;
  profile.proxies = draw.small(2, 3, 3);
  profile.delay_us = draw.one_of(1000, 3000);
  profile.think_us = draw.one_of(10'000, 40'000, 100'000);
  profile.faults = draw.small(0, 3, 8);
  profile.fault_us = draw.one_of(30'000, 100'000, 300'000);
  return profile;
}

Profile locks(base::Random& random) {
  Profile profile = commits(random);
  profile.strings = 100;
  profile.blind = 80;
  profile.shares.alone = 8;
  return profile;
}

Profile snapshots(base::Random& random) {
  Draw draw(random);
  Profile profile = with_transactions(random, Mix::kGeneral);
  profile.keys = 2;
  profile.same_slot = false;
  profile.clients = 5;
  profile.operations = 40;
  profile.delay_us = draw.one_of(500, 2000);
  profile.think_us = draw.one_of(1000, 5000);
  profile.slow_ppm = draw.small(50'000, 200'000);
  profile.faults = draw.small(0, 2);
  profile.reads = 20;
  profile.shares = {draw.small(2, 6), 1, 1, draw.small(1, 4), 1, draw.small(1, 4)};
  return profile;
}

Profile watches(base::Random& random) {
  Profile profile = snapshots(random);
  profile.proxies = 4;
  profile.operations = 50;
  profile.delay_us = 500;
  profile.think_us = 8000;
  profile.slow_ppm = 0;
  profile.slow_locks = 50;
  profile.strings = 100;
  profile.deletes = profile.expiring = 0;
  profile.reads = 60;
  profile.shares = {.alone = 10, .snapshots = 1, .watching = 3};
  return profile;
}

Profile absences(base::Random& random) {
  Draw draw(random);
  Profile profile = commits(random);
  profile.deletes = draw.small(10, 50);
  profile.expiring = draw.small(0, 60, 90);
  profile.sweep_pause_us = draw.one_of(5000, 20'000);
  return profile;
}

Profile draw_transactions(base::Random& random, Mix mix) {
  if (mix == Mix::kTransactions) {
    const Mix list[] = {Mix::kTurmoil,   Mix::kTurmoil, Mix::kTurmoil,
                        Mix::kFlawless,  Mix::kCommits, Mix::kLocks,
                        Mix::kSnapshots, Mix::kWatches, Mix::kAbsences};
    mix = list[random.below(std::size(list))];
  }
  Profile profile = mix == Mix::kFlawless    ? flawless(random)
                    : mix == Mix::kCommits   ? commits(random)
                    : mix == Mix::kLocks     ? locks(random)
                    : mix == Mix::kSnapshots ? snapshots(random)
                    : mix == Mix::kWatches   ? watches(random)
                    : mix == Mix::kAbsences  ? absences(random)
                                             : with_transactions(random, Mix::kAny);
  profile.mix = mix;
  return profile;
}

// ---- Faults.

/// A pool tolerates one faulty server. So the first kind that needs one excludes the others.
void keep_one_faulty_server(Profile& profile) {
  const auto cause_of = [](Fault fault) {
    return fault >= Fault::kLoseMemory && fault <= Fault::kPowerFailure ? Fault::kLoseMemory
                                                                        : fault;
  };
  const auto needs_one = [](Fault fault) { return fault >= Fault::kLoseMemory; };
  const auto first = std::ranges::find_if(profile.swarm, needs_one);
  if (first == profile.swarm.end()) return;
  std::erase_if(profile.swarm, [&, cause = cause_of(*first)](Fault fault) {
    return needs_one(fault) && cause_of(fault) != cause;
  });
}

void draw_faults(base::Random& random, Profile& profile) {
  Draw draw(random);
  // The liar is the faulty server. Only commands on one key have effects.
  std::vector<Fault> kinds = kit::kinds_below(profile.mix == Mix::kByzantine  ? Fault::kDamageFence
                                              : has_transactions(profile.mix) ? Fault::kBreakEffects
                                                                              : Fault::kEnd);
  // Most defects need a replica that has missed a write, or an owner that is outdated.
  kinds.insert(kinds.end(), {Fault::kCut, Fault::kCut, Fault::kCut, Fault::kCut,
                             Fault::kChangeSlots, Fault::kMove});
  profile.swarm = kit::draw_swarm(kinds, random);
  keep_one_faulty_server(profile);
  profile.unreliable = static_cast<uint32_t>(random.below(profile.backends));
  if (profile.has(Fault::kLoseForwards)) {
    profile.lost_forwards = draw.small(3, 10, 30);
    // A command that outlasts the loss of its owner is settled.
    if (random.below(2) == 0) profile.timeout_us = std::max<int64_t>(profile.timeout_us, 1'500'000);
  }
  if (!has_transactions(profile.mix)) return;
  profile.strikes = draw.small(0, 2, 4, 8);
  profile.strikes_at_locks = draw.small(0, 5, 10, 25);
  profile.strikes_at_records = draw.small(0, 5, 15, 40);
}

}  // namespace

std::optional<Mix> mix_named(std::string_view name) {
  const auto found = std::ranges::find(kMixNames, name);
  if (found == kMixNames.end()) return std::nullopt;
  return static_cast<Mix>(found - kMixNames.begin());
}

Profile draw_profile(base::Random& random, Mix mix) {
  Profile profile =
      has_transactions(mix) ? draw_transactions(random, mix) : draw_workload(random, mix);
  if (!profile.is_flawless) draw_faults(random, profile);
  return profile;
}

std::string describe(const Profile& p) {
  const auto text = [](const char* name, int64_t value) {
    return std::string(name) + "=" + std::to_string(value) + " ";
  };
  constexpr auto kFaultNames = std::to_array<const char*>(
      {"cut", "cut_backend", "cut_peers", "pause_backend", "pause_proxy", "kill_proxy", "hand_over",
       "group_down", "change_slots", "exclude_owner", "move", "out_of_memory", "lose_forwards",
       "lose_memory", "lose_what_another_lacks", "swap_addresses", "power_failure", "damage_fence",
       "break_effects"});
  static_assert(kFaultNames.size() == static_cast<size_t>(Fault::kEnd));
  std::string weights;
  for (const Fault fault : kit::kinds_below(Fault::kEnd)) {
    if (p.has(fault))
      weights += text(kFaultNames[static_cast<size_t>(fault)], std::ranges::count(p.swarm, fault));
  }
  return "mix=" + std::string(kMixNames[static_cast<size_t>(p.mix)]) + " " +
         text("backends", p.backends) + text("spares", p.spares) + text("proxies", p.proxies) +
         text("clients", p.clients) + text("keys", p.keys) + text("operations", p.operations) +
         text("depth", p.depth) + text("delay_us", p.delay_us) + text("think_us", p.think_us) +
         text("distance_us", p.distance_us) + text("faults", p.faults) + weights +
         text("slow_ppm", p.slow_ppm) + text("reads", p.reads) + text("deletes", p.deletes) +
         text("expiring", p.expiring) + text("transactions", p.transactions) +
         text("rests", p.rests) + text("slow_slot_requests", p.has_slow_slot_requests) +
         text("record_keys", p.record_keys) + text("strikes", p.strikes) +
         text("part_size", static_cast<int64_t>(p.part_size));
}

}  // namespace quorate::quorum_simulation
