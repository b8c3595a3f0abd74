// ChangeApi: answers an operator's commands, POST /api/v1/change and POST /api/v1/orphans.
//
//   request ─► OperatorCommand ─► this proxy's refusals ─► predict() ─► ServerCheck ─►
//   OperatorSteps
//
// A component of Process. Called by the admin API.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>

#include "proxy/control/api/io/orphan_job.h"
#include "proxy/control/api/io/server_check.h"
#include "proxy/control/changes/io/operator_steps.h"
#include "proxy/control/discovery/io/resolver.h"
#include "proxy/control/io/component.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/control/release/io/pool_release.h"
#include "proxy/control/scripts/io/busy_script_tracker.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class WorkloadMonitor;

/// The references must outlive the ChangeApi.
struct ChangeApiDependencies {
  uv_loop_t* loop_;
  const Phase& phase_;
  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  const Topology& topology_;
  const Resolver& resolver_;
  const ReplicaAdmission& admission_;
  BusyScriptTracker& busy_scripts_;
  WorkloadMonitor& workload_;
  /// Returns why the process takes no command now, or nullopt.
  const std::function<std::optional<std::string>()> refusal_;
};

class ChangeApi final : public Component, ChangeApiDependencies {
 public:
  explicit ChangeApi(const ChangeApiDependencies& dependencies)
      : ChangeApiDependencies(dependencies) {}

  void set_membership(member::Membership& membership) override;
  /// REQUIRES: no worker has the plan yet.
  void on_plan() override { orphan_job_.on_plan(topology_.plan()); }
  void close() override;

  void change(const std::string& body, OperatorSteps::Answer answer);
  /// `reloaded` has the settings after the plan's reload, or is nullptr if it has none.
  void check_apply(const admin::ApplyCheckRequest& plan, const config::Settings* reloaded,
                   const OperatorSteps::Answer& answer);
  OrphanJob::Answer orphans(const std::string& body);
  bool is_sweeping() const { return orphan_job_.is_sweeping(); }

 private:
  void check_and_change(const std::string& body, const OperatorCommand& planned,
                        OperatorSteps::Answer answer);
  /// Returns the command that `body` asks for, or why this proxy refuses it.
  base::Result<OperatorCommand, std::string> command_of(const std::string& body) const;
  /// Returns the check of the keys that would migrate; it is empty if none would.
  ServerCheck::Survey survey_of(const OperatorCommand& command, const OperatorRequest& request,
                                const config::Settings& settings,
                                const cluster::ClusterMap& before) const;
  /// The same for a step of `apply` that needs the steps before it.
  ServerCheck::Survey early_survey(const std::string& body, const ApplyStart& start) const;
  void found_despite_marks(const OperatorRequest& request, const std::string& marks,
                           OperatorSteps::Answer answer);
  std::optional<std::string> refusal_for_removal(const OperatorCommand& command) const;

  member::Membership* membership_ = nullptr;
  std::optional<OperatorSteps> steps_;  ///< set with the membership
  std::optional<PoolRelease> release_;  ///< likewise
  ServerCheck server_check_{loop_};
  OrphanJob orphan_job_;
};

}  // namespace quorate::control
