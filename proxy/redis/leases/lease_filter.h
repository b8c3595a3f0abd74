// LeaseFilter: the filter for keys under lease_prefixes. It refuses a command, or puts the script
// (backends/redis/lease_script.h) in its place. See docs/internals/leases.md.
//
// QUORATE PREPARE and RELEASE are dispatched as a DEL of their key. So they need the same rights,
// and the other filters see a write of that key.
#pragma once

#include <optional>
#include <string>

#include "backends/wire/key_walk.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/redis/leases/fill_counter.h"
#include "proxy/redis/leases/lease_classes.h"
#include "proxy/redis/leases/lease_waits.h"
#include "proxy/redis/prefixes/cross_pool_commands.h"

namespace quorate::redis {

/// Returns true for QUORATE PREPARE and QUORATE RELEASE, with any further arguments.
bool is_lock_command(Arguments arguments);
/// Returns the client's error, without its "-", unless this lock command can run.
std::optional<std::string> refusal_of_lock(const Core& relay, const Session& session,
                                           Arguments arguments);

struct LeaseFilterDependencies {
  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  CrossPoolCommands& splitter_;
  LeaseWaits& waits_;
};

class LeaseFilter final : public Filter, LeaseFilterDependencies {
 public:
  explicit LeaseFilter(const LeaseFilterDependencies& dependencies)
      : LeaseFilterDependencies(dependencies) {}

  bool is_needed(const PoolPlan& pool) const override { return pool.has_leases(); }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  /// Puts the call of the script into call_.
  void make_call(const Command& command, LeaseClass kind);
  FillCounter::Place place_of_fill(const Command& command) const;
  DispatchResult queue(const Command& command, LeaseClass kind, const Next& next);
  DispatchResult send(const Command& command, LeaseClass kind, const wire::KeyWalk& keys);
  DispatchResult forward(const Command& command, LeaseClass kind, link::Backend& backend);

  FillCounter fill_counter_{relay_};
  std::string call_;
};

}  // namespace quorate::redis
