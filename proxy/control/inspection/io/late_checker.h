// LateChecker: looks for hidden keys (hidden_keys.h) at each server that was silent at the first
// start of its pool, as soon as that server answers. The pool serves by then, so a finding begins
// the incident of orphaned keys.
//
// A component of Process. One server at a time is sampled, on the thread of a Job.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "proxy/config/settings.h"
#include "proxy/control/health/health.h"
#include "proxy/control/inspection/hidden_keys.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/job.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class LateChecker final : public Component {
 public:
  /// The references must outlive this object.
  LateChecker(const config::Settings& settings, const Topology& topology, const Health& health)
      : settings_(settings), topology_(topology), health_(health) {}

  /// `backends` are names in the file.
  void watch(const std::string& pool, const std::set<std::string>& backends);
  /// Watches the servers that have never answered the cluster, so that a restart forgets none.
  void watch_unseen_servers();
  void on_tick(const Tick& tick) override;

 private:
  using Server = std::pair<std::string, std::string>;  // the names of the pool and the backend

  /// Returns false if the file has no such server to sample any more.
  bool begin(const Server& server);
  void end(const Tick& tick);

  const config::Settings& settings_;
  const Topology& topology_;
  const Health& health_;
  std::map<Server, base::Instant> watched_;  // with the earliest time of the next sample
  std::optional<Server> sampled_;
  std::optional<FirstStartVerdict> verdict_;  // belongs to the job while it runs
  Job job_{std::chrono::seconds(10)};         // declared last, so that its thread ends first
};

}  // namespace quorate::control
