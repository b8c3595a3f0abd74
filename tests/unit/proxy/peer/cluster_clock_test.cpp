// The cluster's clock, on machines whose own clocks are wrong, jump or stop.
#include "proxy/peer/cluster_clock.h"

#include <doctest/doctest.h>

#include <memory>

namespace quorate::peer {
namespace {

using namespace std::chrono_literals;

/// Members that ask each other twice a second.
struct ClockedMachines {
  struct Machine {
    base::WallTime skew;
    base::WallTime uptime;
    std::unique_ptr<ClusterClock> clock;
  };
  std::vector<Machine> all;
  base::WallTime truth = 500'000h;
  base::Duration delay = 1ms;  ///< the delay of replies

  explicit ClockedMachines(std::initializer_list<base::WallTime> skews) {
    for (const base::WallTime skew : skews) {
      start(all.emplace_back(Machine{skew, 100h + skew * 3, nullptr}));
    }
    pass(1s);
  }
  ClusterClock::Now now(const Machine& one) const {
    return {base::Instant(one.uptime), truth + one.skew};
  }
  void start(Machine& one) const { one.clock = std::make_unique<ClusterClock>(true, now(one)); }
  void pass(base::WallTime time) {
    for (; time > 0s; time -= 100ms) {
      truth += 100ms;
      for (Machine& one : all) one.uptime += 100ms;
      for (Machine& one : all) {
        if (time % 500ms == 0s) ask_others(one);
        one.clock->on_time(all.size(), now(one));
      }
    }
  }
  void ask_others(Machine& one) {
    const auto late = std::chrono::duration_cast<base::WallTime>(delay);
    for (size_t i = 0; i < all.size(); ++i) {
      if (&all[i] == &one) continue;
      const auto reading =
          all[i].clock->read({now(all[i]).instant - late, now(all[i]).wall - late});
      one.clock->on_reading(raft::MemberId{i + 1}, reading, now(one).instant - late, now(one));
    }
  }
  void check_ahead_by(base::WallTime wanted) const {
    for (const Machine& one : all) {
      CHECK(std::chrono::abs(one.clock->read(now(one)).cluster - truth - wanted).count() < 20'000);
    }
  }
};

TEST_CASE("cluster clock: it begins at the median, and one machine does not move it") {
  ClockedMachines machines{5s, 0s, -1h};
  machines.check_ahead_by(0s);
  SUBCASE("a wall clock jumps") { machines.all[0].skew = 9h; }
  SUBCASE("a machine was suspended") { machines.all[1].uptime -= 1h; }
  SUBCASE("a monotonic clock jumps") { machines.all[1].uptime += 1h; }
  SUBCASE("a proxy starts again") { machines.start(machines.all[2]); }
  SUBCASE("a member is gone") { machines.all.erase(machines.all.begin()); }
  SUBCASE("answers are late") { machines.delay = 2s; }
  for (const auto time : {1s, 200s}) {
    machines.pass(time);
    machines.check_ahead_by(0s);
  }
}

TEST_CASE(
    "cluster clock: it follows most wall clocks slowly, and jumps only if they stay far away") {
  for (const int sign : {1, -1}) {
    ClockedMachines machines{0s, 0s, 0s};
    machines.all[0].skew = machines.all[1].skew = sign * 2s;
    machines.pass(100s);
    machines.check_ahead_by(sign * 1s);
    machines.pass(200s);
    machines.check_ahead_by(sign * 2s);
    machines.all[0].skew = machines.all[1].skew = sign * 1h;
    machines.pass(50s);
    machines.check_ahead_by(sign * 2500ms);
    machines.pass(12s);
    machines.check_ahead_by(sign * 1h);
  }
}

TEST_CASE("cluster clock: an impossible answer is ignored") {
  const ClusterClock::Now now{base::Instant(1h), 9h};
  ClusterClock clock(true, now);
  clock.on_reading(raft::MemberId{1}, {base::WallTime::min(), 1h, true}, now.instant, now);
  clock.on_reading(raft::MemberId{1}, {base::WallTime::max(), 1h, true}, now.instant, now);
  clock.on_reading(raft::MemberId{1}, {1h, 1h, true}, base::Instant::min(), now);
  clock.on_reading(raft::MemberId{1}, {1h, 1h, true}, base::Instant::max(), now);
  CHECK(clock.read(now).cluster.count() == now.wall.count());
}

}  // namespace
}  // namespace quorate::peer
