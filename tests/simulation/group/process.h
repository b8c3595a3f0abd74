// A simulated process, which has its own clock and can be paused, killed and restarted. Events
// scheduled before a restart are dropped.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "tests/simulation/group/setting.h"

namespace quorate::group_simulation {

class Process {
 public:
  Process(World& world, uint32_t clock_ppm)
      : world_(world),
        clock_began_(ms(world.random.between(0, 1'000'000))),
        clock_ppm_(world.random.between(-static_cast<int64_t>(clock_ppm), clock_ppm)) {}
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  bool running() const { return running_; }
  bool paused() const { return world_.now() < paused_until_; }
  void pause(Duration duration) {
    paused_until_ = std::max(paused_until_, world_.now() + duration);
  }
  void wake() {
    paused_until_ = world_.now();
    catch_up_later();
  }

  const cluster::Program& program() const { return program_; }
  /// REQUIRES: the process does not run.
  void install(const cluster::Program& program) { program_ = program; }
  /// Returns true if a program that knows `cluster_version` has run at any time since `since`.
  bool has_known(cluster::ClusterVersion cluster_version, Instant since) const {
    return (running_ && program_.cluster_version >= cluster_version) ||
           std::any_of(ended_.lower_bound(cluster_version), ended_.end(),
                       [since](const auto& one) { return one.second >= since; });
  }

  Instant local(Instant global) const {
    const int64_t passed = global.time_since_epoch().count();
    return clock_began_ + Duration(passed + passed / 1'000'000 * clock_ppm_ +
                                   passed % 1'000'000 * clock_ppm_ / 1'000'000);
  }
  Instant local_now() const { return local(world_.now()); }

  /// Runs `what` after all earlier events, once the process is not paused. A restart drops it.
  void when_awake(std::function<void()> what) {
    if (!running_) return;
    if (!paused() && missed_.empty()) return what();
    missed_.push_back(std::move(what));
    if (missed_.size() == 1) catch_up_later();
  }
  std::function<void()> in_this_life(std::function<void()> what) {
    return [this, life = life_, what = std::move(what)] {
      if (running_ && life == life_) what();
    };
  }

 protected:
  void begin_life() {
    ++life_;
    running_ = true;
    timer_ = base::kNever;
  }
  void end_life() {
    ++life_;
    running_ = false;
    ended_[program_.cluster_version] = world_.now();
    missed_.clear();
  }

  /// Calls `what` when the local clock shows `wanted`, or a little later.
  void arm(Instant wanted, std::function<void()> what) {
    if (wanted == base::kNever) return;
    const int64_t wait = std::max<int64_t>(1000, (wanted - local_now()).count());
    const Instant when = world_.now() + Duration(wait + wait / 1'000'000 * 20'000 + wait / 1000);
    // With a slow clock the timer is armed again; with a fast clock it fires up to 2 % late.
    if (timer_ != base::kNever && timer_ <= when && timer_ > world_.now()) return;
    timer_ = when;
    world_.at(when, in_this_life([this, when, what] {
                if (timer_ != when) return;
                timer_ = base::kNever;
                when_awake(what);
              }));
  }

  World& world_;

 private:
  void catch_up_later() {
    world_.at(std::max(paused_until_, world_.now()), in_this_life([this] { catch_up(); }));
  }
  void catch_up() {
    while (!missed_.empty()) {
      if (paused()) return catch_up_later();
      const std::function<void()> next = std::move(missed_.front());
      missed_.pop_front();
      next();
    }
  }

  Instant clock_began_;
  int64_t clock_ppm_;
  cluster::Program program_;
  std::map<cluster::ClusterVersion, Instant> ended_;  ///< when a program of this version ran last
  uint64_t life_ = 0;
  bool running_ = false;
  Instant paused_until_{};
  std::deque<std::function<void()>> missed_;  ///< events that arrived during a pause, oldest first
  Instant timer_ = base::kNever;
};

}  // namespace quorate::group_simulation
