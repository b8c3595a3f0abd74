// The part of ChangeApi that checks a whole plan of `quorate apply`, and changes nothing.
#include <memory>
#include <utility>
#include <vector>

#include "proxy/client/endpoints.h"
#include "proxy/common/background.h"
#include "proxy/control/api/io/change_api.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/changes/io/outcome_page.h"

namespace quorate::control {

namespace {

OperatorRequest request_in(const std::string& json) {
  return parse_operator_request(json).value_or(OperatorRequest{});
}

void answer_check(const std::vector<ServerCheck::Failure>& failures, bool members_may_lag,
                  const OperatorSteps::Answer& answer) {
  OperatorCommand result;
  for (const ServerCheck::Failure& one : failures) {
    if (one.is_unknown || (one.is_of_member && members_may_lag)) {
      result.warnings.push_back(one.text);
    } else if (!one.is_warning) {
      return answer(409, invalid_json(one.text + (one.is_final ? "" : ServerCheck::kWayOut)));
    }
  }
  answer(200, outcome_json(result, admin::CommandOutcome::kPlanned, {}));
}

}  // namespace

void ChangeApi::check_apply(const admin::ApplyCheckRequest& plan, const config::Settings* reloaded,
                            const OperatorSteps::Answer& answer) {
  if (const auto why = refusal_()) return answer(409, invalid_json(*why));
  if (plan.fingerprint != fingerprint_of(topology_.map()))
    return answer(409, invalid_json("the cluster has changed since the plan was made"));
  const auto start = std::make_shared<ApplyStart>(
      ApplyStart{topology_.map(), membership_->member_status().member, settings_,
                 reloaded != nullptr ? *reloaded : settings_, reloaded != nullptr});
  start->reloaded_members = plan.reloaded_members;
  for (const config::PoolSettings& pool : settings_.pools) {
    const relay::PoolPlan* served = topology_.plan().pool_named(pool.name);
    if (served == nullptr || pool.discovery == config::Discovery::kNone) continue;
    for (const cluster::BackendId id : served->nodes) {
      const relay::BackendPlan& server = *topology_.plan().backends[id];
      if (!server.is_placeholder())
        start->discovered[pool.name].push_back(client::address_of(server).text());
    }
  }
  using Needs = std::optional<OrMessage<PlanNeeds>>;
  const auto simulate = [start, bodies = plan.steps]() -> Needs {
    std::vector<OperatorRequest> steps;
    steps.reserve(bodies.size());
    for (const std::string& body : bodies) steps.push_back(request_in(body));
    return needs_of_apply(*start, steps);
  };
  common::run_in_background<Needs>(loop_, simulate, [this, start, plan, answer](Needs needs) {
    if (phase_ == Phase::kStopping) return;
    if (!needs->ok()) return answer(409, invalid_json(needs->error()));
    std::vector<ServerCheck::Survey> surveys;
    surveys.reserve(plan.migrations.size());
    for (const std::string& body : plan.migrations) surveys.push_back(early_survey(body, *start));
    // A dry run may come before the other proxies have reloaded the same file.
    server_check_.check(
        start->next, *membership_, std::move(*needs).value(), CheckScope::kApply,
        std::move(surveys),
        [answer, may_lag = (plan.dry_run && plan.reloads) || !plan.reloaded_members.empty()](
            const auto& failures) { answer_check(failures, may_lag, answer); });
  });
}

ServerCheck::Survey ChangeApi::early_survey(const std::string& body,
                                            const ApplyStart& start) const {
  OperatorRequest request = request_in(body);
  const cluster::Pool* pool = start.map.find_pool(request.pool);
  if (pool == nullptr) return {};
  // Earlier steps allow the replicas and the migration. They do not change which keys move.
  cluster::ClusterMap map = start.map;
  map.pools.at(pool->serial).spec.on_eject = cluster::OnEject::kKeep;
  if (!has_shard_replicas(pool->spec.consistency) && !request.shard_replicas.empty()) {
    request.shard_replicas.clear();
    request.force = true;  // a replica may be the server that persists
  }
  const auto command = plan_operator_command(request, map, {});
  if (command.ok() && command.value().migrates)
    return survey_of(command.value(), request, start.next, map);
  return [text = "the room for the keys of `" + request.action + "` is checked only at that step"] {
    return std::vector<ServerCheck::Failure>{
        {.text = text, .is_warning = true, .is_unknown = true}};
  };
}

}  // namespace quorate::control
