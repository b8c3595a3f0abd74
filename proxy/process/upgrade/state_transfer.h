// StateTransfer: the state that a new process inherits in an upgrade (protocol.h), besides sockets
// and clients: backend ids, the map of a proxy without a cluster, readiness, scripts and pauses.
// Upgrader calls the half that writes this state, and Takeover the half that reads it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/control/discovery/io/resolver.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/status/admin_pages.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/process/upgrade/protocol.h"

namespace quorate::process {

struct StateTransferDependencies {
  const config::Settings& settings_;
  relay::ProcessFacts& facts_;
  control::Topology& topology_;
  control::WorkerQueries& queries_;
  control::Resolver& resolver_;
  const control::Health& health_;
  const MembershipDriver& membership_;
  AdminPages& pages_;
  control::WorkloadMonitor& workload_;
};

class StateTransfer : StateTransferDependencies {
 public:
  explicit StateTransfer(const StateTransferDependencies& dependencies)
      : StateTransferDependencies(dependencies) {}

  // The old process.
  /// Returns false if the cluster version is too new for a program that reads only this format.
  bool fits_format(uint16_t format) const;
  void send_offer(upgrade::Offer offer, upgrade::Channel& channel);
  /// Sends all scripts, and then the Commit.
  void send_commit(upgrade::Channel& channel);
  /// Sends the scripts that clients have loaded since then, so that EVALSHA goes on there.
  void send_new_scripts(upgrade::Channel& channel);

  // The new process.
  /// REQUIRES: no plan is built yet.
  void inherit_backend_ids(const upgrade::Offer& offer);
  /// Returns an error text, or nullopt. Continues the old process's map, so that the file's pools
  /// are then defined as in a reload. REQUIRES: there is no cluster.
  std::optional<std::string> inherit_map(const upgrade::Offer& offer);
  /// Returns a warning for each part of the old process's map that does not apply any more.
  std::vector<std::string> warnings(const upgrade::Offer& offer) const;
  /// Returns a warning for each pool whose keys this process refuses until an `apply`.
  std::vector<std::string> refusals() const;
  /// Returns what works in the old process, but not yet in this one, or nullopt.
  std::optional<std::string> blocker(const upgrade::Offer& offer);
  void on_script(const upgrade::Script& script);
  void on_stages(const upgrade::Stages& stages);
  void on_workloads(const upgrade::Workloads& workloads);
  void on_commit(const upgrade::Commit& commit);
  void on_last_client() { facts_.awaits_clients = false; }

 private:
  uint64_t script_puts_ = 0;
  std::map<cluster::PoolId, std::set<std::string>> sent_scripts_;  ///< only those in the cache
};

}  // namespace quorate::process
