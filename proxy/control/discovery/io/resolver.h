// Resolver: keeps the pools with resolve = "all" in step with DNS; dns_changes.h decides.
//
// Lookups run on libuv's thread pool, one at a time for each name. Every voter looks the names up,
// but only the leader proposes changes, one at a time, so all proxies place a key alike. A proxy
// without a cluster also applies its file to these pools, as Standalone::define() does for others.
//
// Runs on the control loop. Called by Process.
#pragma once

#include <uv.h>

#include <map>
#include <optional>
#include <string>

#include "proxy/control/changes/operator_command.h"
#include "proxy/control/discovery/dns_changes.h"
#include "proxy/control/discovery/io/lookup.h"
#include "proxy/control/io/component.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class Resolver final : public Component {
 public:
  /// All arguments must outlive this object, which uses none of them before on_tick().
  Resolver(uv_loop_t* loop, const config::Settings& settings, const Topology& topology)
      : lookups_(loop), settings_(settings), topology_(topology) {}

  void on_tick(const Tick& tick) override;
  /// Returns why a pool does not follow DNS, by pool.
  const std::map<std::string, std::string>& problems() const { return problems_; }
  /// Returns why an operator may not do this, or nullopt.
  std::optional<std::string> refusal_for(const OperatorCommand& command) const;
  /// The map of the process that this one replaces has the pool already, from the same entries.
  void keep(const config::PoolSettings& pool) { applied_[pool.name] = pool; }
  /// The loop must keep running until the lookups have ended.
  void close() override { lookups_.close(); }

 private:
  struct Asking {
    base::Instant began{};
    bool is_running = false;
  };

  void look_up_names(base::Instant now);
  std::optional<cluster::Change> next_change_of_file();
  void propose(member::Membership& membership, cluster::Change change, base::Instant now);

  Lookups lookups_;
  const config::Settings& settings_;
  const Topology& topology_;
  std::map<std::string, Asking> asking_;  ///< by name
  NameHistories names_;
  std::map<std::string, std::string> problems_;
  std::map<std::string, config::PoolSettings> applied_;  ///< without a cluster: the file's pools
  base::Instant next_proposal_{};                        ///< kNever while a change is under way
};

}  // namespace quorate::control
