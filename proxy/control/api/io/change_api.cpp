#include "proxy/control/api/io/change_api.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "consensus/base/error.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/changes/io/outcome_page.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/migration/io/cache_survey.h"
#include "proxy/control/migration/io/migration_survey.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/workload/io/workload_monitor.h"
#include "proxy/control/workload/prediction.h"

namespace quorate::control {

namespace {

/// Each proxy takes `db` from its own file, so a migration carries the limit of its plan.
void keep_to_one_database(OperatorCommand& command, const cluster::ClusterMap& map,
                          const relay::ServingPlan& plan) {
  const relay::PoolPlan* pool = plan.pool_named(command.pool);
  if (map.cluster_version < 4 || pool == nullptr || !plan.names_databases(*pool)) return;
  for (group::Request& step : command.steps) {
    auto* begin = std::get_if<cluster::BeginMigration>(std::get_if<cluster::Change>(&step));
    if (begin != nullptr) begin->has_one_database = true;
  }
}

/// Returns a refusal if the command removes a voter, and too few of the others run. The cluster
/// could then not even undo the removal. The leader ends the session of a member that is down.
std::optional<std::string> refusal_for_voters(const OperatorCommand& command,
                                              const cluster::ClusterMap& map,
                                              const group::Connectivity& table) {
  const auto* step =
      command.steps.empty() ? nullptr : std::get_if<raft::Change>(&command.steps.front());
  const auto* removal = step != nullptr ? std::get_if<raft::Remove>(&step->front()) : nullptr;
  if (removal == nullptr || map.members.at(removal->id).role != cluster::MemberRole::kVoter)
    return std::nullopt;
  size_t voters = 0;
  std::vector<std::string> down;
  for (const auto& [id, member] : map.members) {
    if (member.role != cluster::MemberRole::kVoter || id == removal->id) continue;
    ++voters;
    const bool has_session = std::ranges::any_of(
        map.sessions, [voter = id](const auto& one) { return one.second.member == voter; });
    const bool runs = has_session && (table.members.empty() || table.find(id) != nullptr);
    if (!runs) down.push_back(member.name);
  }
  if (down.empty() || 2 * down.size() < voters) return std::nullopt;
  return "the other voters would have no majority, because member " + down.front() +
         " is down: start or remove that member first";
}

/// Returns a refusal if the command adds a server that would get none of its pool's passwords.
std::optional<std::string> refusal_for_logins(const OperatorCommand& command,
                                              const config::Settings& settings,
                                              const cluster::ClusterMap& map) {
  const std::vector<std::string> before = withheld_passwords(settings, map);
  for (const std::string& warning : withheld_passwords(settings, map_after(command, map))) {
    if (std::ranges::find(before, warning) == before.end()) {
      return warning + "; then repeat this command";
    }
  }
  return std::nullopt;
}

/// Returns true for an observer that cannot change the cluster. Its login at the servers may lack
/// the administrative commands.
bool is_restricted(const config::ClusterSettings& own) {
  return own.secret.empty() && !own.observer_secret.empty();
}

}  // namespace

void ChangeApi::set_membership(member::Membership& membership) {
  membership_ = &membership;
  steps_.emplace(loop_, phase_, membership);
  release_.emplace(loop_, *steps_);
}

void ChangeApi::close() {
  server_check_.close();
  if (release_) release_->close();
}

void ChangeApi::change(const std::string& body, OperatorSteps::Answer answer) {
  if (const auto why = refusal_()) {
    return answer(409, invalid_json(*why));
  }
  const OperatorRequest request = parse_operator_request(body).value_or(OperatorRequest{});
  if (request.action == "pool release") {
    auto plan = plan_release(request, topology_.map(), settings_);
    if (!plan.ok()) return answer(409, invalid_json(plan.error()));
    return release_->run(std::move(plan).value(), std::move(answer));
  }
  if (const auto problem = membership_->member_status().problem;
      request.action == "pool adopt" && problem &&
      problem->kind == base::ErrorKind::kServersAreMarked) {
    return found_despite_marks(request, problem->text, std::move(answer));
  }
  if (!settings_.cluster.grouped() && needs_cluster(request)) {
    return answer(409, invalid_json("this proxy is in no cluster: edit its configuration file and "
                                    "run quorate reload. Replicas need a [cluster] and a restart"));
  }
  if (const std::string why = membership_->member_status().outdated; !why.empty()) {
    return answer(409, invalid_json(why));
  }
  if (busy_scripts_.allows_locally(body))
    return steps_->carry_out({.text = "allow the script at this proxy"}, std::move(answer));
  const auto planned = command_of(body);
  if (!planned.ok()) return answer(409, invalid_json(planned.error()));
  const PoolLayouts before = layouts_in(topology_.map());
  const PoolLayouts after = layouts_in(map_after(planned.value(), topology_.map()));
  if (request.is_predicted || !may_refuse(before, after))
    return check_and_change(body, planned.value(), std::move(answer));
  workload_.fetch([=, this](const FleetWorkload& workload) {
    auto command = command_of(body);  // the map may have changed meanwhile
    if (!command.ok()) return answer(409, invalid_json(command.error()));
    const Prediction prediction = predict(workload, before, after, settings_);
    command.value().traffic = prediction.lines;
    const bool removes_dead_server = request.action == "backend remove" && request.no_migrate;
    if (request.allow_refusals || removes_dead_server || !prediction.has_refusals)
      return check_and_change(body, command.value(), answer);
    answer(409, outcome_json(command.value(), admin::CommandOutcome::kInvalid,
                             std::string("nothing was changed, because ") + kWouldRefuse));
  });
}

void ChangeApi::check_and_change(const std::string& body, const OperatorCommand& planned,
                                 OperatorSteps::Answer answer) {
  const OperatorRequest request = parse_operator_request(body).value_or(OperatorRequest{});
  if (is_restricted(settings_.cluster)) {
    OperatorCommand unchecked = planned;
    unchecked.consequences.emplace_back("this observer does not check the servers: ask a voter");
    return steps_->carry_out(std::move(unchecked), std::move(answer));
  }
  // An adoption exchanges the addresses of servers that the pool has already.
  if (request.skips_check || request.action == "pool adopt")
    return steps_->carry_out(planned, std::move(answer));
  // `backend add` may come before its server starts: that server waits, and takes nobody's place.
  const bool needs_answer = request.action == "backend replace" || !request.fingerprint.empty();
  const auto on_checked = [this, body, traffic = planned.traffic, answer,
                           needs_answer](const std::vector<ServerCheck::Failure>& failures) {
    auto command = command_of(body);  // the map may have changed during the check
    if (!command.ok()) return answer(409, invalid_json(command.error()));
    command.value().traffic = traffic;
    const bool is_final = std::ranges::any_of(failures, &ServerCheck::Failure::is_final);
    for (const ServerCheck::Failure& failure : failures) {
      if (failure.is_absent ? needs_answer : !failure.is_warning) {
        return answer(409, invalid_json("nothing was changed, because " + failure.text +
                                        (is_final ? "" : ServerCheck::kWayOut)));
      }
      if (failure.is_unknown) command.value().warnings.push_back(failure.text);
      if (failure.is_absent) command.value().lacks_new_server = command.value().migrates;
      command.value().consequences.push_back(
          failure.text + (failure.is_absent ? "; it is not used until it passes" : ""));
    }
    steps_->carry_out(std::move(command).value(), answer);
  };
  PlanNeeds needs;
  needs.add_step(request, planned, topology_.map());
  server_check_.check(settings_, *membership_, std::move(needs),
                      request.fingerprint.empty() ? CheckScope::kCommand : CheckScope::kStepOfApply,
                      {survey_of(planned, request, settings_, topology_.map())}, on_checked);
}

ServerCheck::Survey ChangeApi::survey_of(const OperatorCommand& command,
                                         const OperatorRequest& request,
                                         const config::Settings& settings,
                                         const cluster::ClusterMap& before) const {
  if (!command.migrates || topology_.plan().pool_named(command.pool) == nullptr ||
      settings.find_pool(command.pool) == nullptr)
    return {};
  const cluster::ClusterMap map = map_after_steps(command, before);
  const cluster::Pool& pool = *map.find_pool(command.pool);
  if (!pool.migration) return {};
  const MigrationSite site(map, pool, PlanBuilder(topology_.builder()).build(settings, map),
                           std::make_shared<const MigrationRoutes>(map, pool), settings,
                           facts_.memory.limit);
  const MigrationConsent consent{
      .accepts_orphans = request.keeps_orphans || request.deletes_orphans,
      .is_forced = request.force,
      .skips_saves = request.skips_saves,
      .has_saves = map.cluster_version >= 4};
  return [site, consent] {
    MigrationSurvey survey = site.pool->protocol == cluster::Protocol::kRedis
                                 ? survey_migration(site, consent)
                                 : survey_cache_migration(site);
    std::vector<ServerCheck::Failure> findings = {
        {.text = std::move(survey.refusal), .is_final = true}};
    for (std::string& line : survey.lines)
      findings.push_back({.text = std::move(line), .is_warning = true});
    return findings;
  };
}

/// The first half of `pool adopt` after all members have lost their data.
void ChangeApi::found_despite_marks(const OperatorRequest& request, const std::string& marks,
                                    OperatorSteps::Answer answer) {
  if (!request.pool.empty() && settings_.find_pool(request.pool) == nullptr) {
    return answer(409, invalid_json("there is no pool \"" + request.pool + "\""));
  }
  OperatorCommand command{
      .text = "found a new cluster",
      .consequences = {marks, "no member of that cluster may ever run again",
                       "the servers stay unchanged until their pool is adopted, which comes next"},
      .dry_run = request.dry_run,
      .then = common::write_json(OperatorRequest{.action = "pool adopt"})};
  if (!request.dry_run) membership_->found_despite_marks();
  steps_->carry_out(std::move(command), std::move(answer));
}

OrphanJob::Answer ChangeApi::orphans(const std::string& body) {
  if (const auto why = refusal_()) {
    return {409, outcome_json({}, admin::CommandOutcome::kBusy, *why)};
  }
  return orphan_job_.answer(
      body, {settings_, topology_.map(), topology_.builder(), topology_.shared_plan(), *membership_,
             topology_.member_status(*membership_).has_leader});
}

base::Result<OperatorCommand, std::string> ChangeApi::command_of(const std::string& body) const {
  if (auto why = refusal_()) return base::Failure{std::move(*why)};
  const OperatorRequest request = parse_operator_request(body).value_or(OperatorRequest{});
  if (!request.fingerprint.empty() && request.fingerprint != fingerprint_of(topology_.map()))
    return base::Failure{std::string("the cluster has changed since the plan was made")};
  auto parsed = parse_operator_command(body, topology_.map(), admission_.returned(topology_.map()),
                                       &settings_);
  if (!parsed.ok()) return parsed;
  keep_to_one_database(parsed.value(), topology_.map(), topology_.plan());
  const OperatorCommand& command = parsed.value();
  for (const auto& why :
       {resolver_.refusal_for(command), refusal_for_removal(command),
        max_pause_refusal(settings_, command.pool, request.number_or("max_pause_ms", 0)),
        refusal_for_voters(command, topology_.map(), *membership_->connectivity()),
        refusal_for_logins(command, settings_, topology_.map())}) {
    if (why) return base::Failure{*why};
  }
  return parsed;
}

/// Returns why `command` must not remove a pool, or nullopt. A pool that is created anew
/// cannot use the keys of its servers if they have versions.
std::optional<std::string> ChangeApi::refusal_for_removal(const OperatorCommand& command) const {
  const std::string& name = command.removed_pool;
  if (name.empty()) return std::nullopt;
  const config::PoolSettings* own = settings_.find_pool(name);
  const bool has_gone_to_sentinel = own != nullptr && own->discovery != config::Discovery::kNone &&
                                    topology_.map().find_pool(name)->is_released();
  if (own != nullptr && !has_gone_to_sentinel) {
    return "this proxy still serves pool " + name +
           ": delete the pool from the file of each proxy, and run quorate reload first";
  }
  if (!topology_.map().find_pool(name)->spec.is_quorum()) return std::nullopt;
  const auto plan = topology_.plan_for_workers();
  const bool has_clients = std::ranges::any_of(plan->pools, [&](const auto& pool) {
    return pool != nullptr && pool->name == name && facts_.pool_clients[pool->id].load() != 0;
  });
  if (!has_clients) return std::nullopt;
  return "pool " + name + " still has clients at this proxy; try again after drain_timeout";
}

}  // namespace quorate::control
