// PathRun: one run of the search (search.h). A World with fixed draws opens its shard, suffers the
// faults of a Path, repairs itself, and passes the checks of every other world.
//
// The clients of two proxies take turns: one writes, and the other then reads. They do so at each
// change of the map, at each fault, and at a fixed pace.
#pragma once

#include <array>
#include <functional>
#include <string>
#include <vector>

#include "tests/simulation/shards/placement.h"
#include "tests/simulation/shards/world.h"

namespace quorate::shard_simulation {

class PathRun {
 public:
  /// A point between two events.
  struct State {
    uint64_t digest;
    uint32_t event;
    uint64_t faults;  ///< a bit for the number of each fault that can strike here
    bool is_opening;  ///< the shard has not been healthy yet
  };

  PathRun(const Path& path, bool is_verbose);

  /// Returns the violation, or nullopt. If `is_new` is set, it is asked about each state after the
  /// last fault, and states() has those for which it has returned true.
  std::optional<std::string> run(const std::function<bool(uint64_t digest)>& is_new = {});
  const std::vector<State>& states() const { return states_; }
  uint64_t events() const { return scheduler_.events_run(); }

 private:
  void run_until_healthy();
  void after_event();
  void use_proxies();
  void keep_using_proxies();
  uint64_t possible_faults();
  bool can_strike(const Placement& placement);
  void strike(const Placement& placement);
  void kill(Server& server, Instant until, bool with_file);
  void fail_power(Server& newest, Instant until);
  void check_newest_file_wins();
  void check_service_without(const Server& dead);
  bool has_primary();

  // state_digest.cpp
  uint64_t digest();
  uint64_t digest_of_data(const Server& server);
  uint64_t digest_of_role(const Server& server);
  uint64_t digest_of_proxy(const Proxy& proxy);

  const Path path_;
  Scheduler scheduler_;
  World world_;
  Site& site_;
  std::function<bool(uint64_t)> is_new_;
  std::vector<State> states_;
  size_t struck_ = 0;
  std::array<Instant, kMaxPlacements> ends_{};  // of the faults that have struck
  size_t turn_ = 0;
  raft::Index used_at_ = 0;  // the last map at which the clients have sent commands
  bool was_healthy_ = false;
  bool may_drop_detached_ = false;  // no replica is dropped while its primary is dead
  Elements durable_;                // what the first primary after a power failure must have

  /// What a leader's last poll has found at a server.
  struct Polled {
    uint64_t polls = 0;
    uint64_t data = 0;
  };
  std::array<std::array<Polled, kSearchedServers>, kMaxPlacements + 1> polled_{};  // by leader
  uint64_t last_digest_ = 0;
};

}  // namespace quorate::shard_simulation
