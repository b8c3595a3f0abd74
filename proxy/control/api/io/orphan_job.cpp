#include "proxy/control/api/io/orphan_job.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/command_names.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/events/keyspace_event.h"
#include "proxy/admin/command_replies.h"
#include "proxy/common/json_fields.h"
#include "proxy/common/log.h"
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

namespace {

constexpr uint64_t kKeysForPlan = 1'000'000;
constexpr std::chrono::seconds kSweepTimeout{10};
constexpr const char* kOutdatedRing = "the ring has changed, or the cluster is unreachable";

OrphanJob::Answer orphan_refusal(const admin::SweepRefusal& refusal) {
  return {409, common::write_json(refusal) + "\n"};
}

}  // namespace

OrphanJob::Answer OrphanJob::answer(const std::string& text, const Context& context) {
  using admin::CommandOutcome;
  if (!common::is_json_object(text))
    return orphan_refusal({CommandOutcome::kInvalid, "the body is not a JSON object"});
  const auto request = common::read_json_loosely<admin::SweepRequest>(text);
  const bool has_change = !request.change.text.empty();
  if (!request.id.text.empty()) {
    if (deletes_ && !context.has_leader) job_.cancel(kOutdatedRing);
    if (job_.id() == 0 || request.id.text != std::to_string(job_.id())) {
      return orphan_refusal({CommandOutcome::kGone, "this sweep no longer exists"});
    }
    if (request.cancel) job_.cancel();
    return progress(context);
  }
  // Its login may lack CLIENT LIST, which tells whether another program uses the keys.
  const config::ClusterSettings& own = context.settings.cluster;
  if (request.deletes && own.secret.empty() && !own.observer_secret.empty())
    return orphan_refusal({CommandOutcome::kInvalid, "this observer deletes no keys: ask a voter"});
  std::string name = request.pool;
  OperatorCommand command;
  if (has_change) {
    auto parsed = parse_operator_command(request.change.text, context.map, {}, &context.settings);
    if (!parsed.ok()) return orphan_refusal({CommandOutcome::kInvalid, parsed.error()});
    command = std::move(parsed).value();
    name = command.pool;
  }
  const auto found = pool_to_sweep(
      name, *context.plan, context.map,
      {.deletes = request.deletes, .has_leader = context.has_leader, .is_busy = job_.is_running()});
  if (!found) return orphan_refusal(found.error());
  const relay::PoolPlan* pool = found.value();
  deletes_ = request.deletes;
  const auto after =
      command.steps.empty()
          ? context.plan
          : PlanBuilder(context.builder).build(context.settings, map_after(command, context.map));
  begin(context, *pool, OrphanFinder::of_pool(pool->id, context.plan, after, context.map, deletes_),
        servers_in_use(pool->id, *context.plan, *after, context.map), has_change && !deletes_);
  must_record_ = !has_change;
  return progress(context);
}

void OrphanJob::begin(const Context& context, const relay::PoolPlan& pool,
                      std::vector<OrphanFinder> finders, std::vector<ServerInUse> others,
                      bool is_for_plan) {
  pool_ = pool.id;
  pool_name_ = pool.name;
  epoch_ = pool.epoch;
  servers_.clear();
  SweepOptions order{.protocol = pool.protocol, .deletes = deletes_, .timeout = kSweepTimeout};
  if (is_for_plan) {  // an operator waits, perhaps to remove a server that has failed
    order.max_keys = kKeysForPlan / std::max<size_t>(finders.size(), 1);
    order.timeout = std::max<base::Duration>(pool.limits.connect_timeout, std::chrono::seconds(2));
  }
  if (deletes_ && !pool.migration.fence_name.empty()) {
    order.connection_name = redis::copier_name(pool.epoch, UINT32_MAX) +
                            redis::migration_suffix(pool.migration.fence_name, pool.epoch);
  }
  if (const config::PoolSettings* own = context.settings.find_pool(pool.name))
    order.client_command = redis::CommandNames{own->rename_commands}("CLIENT");
  if (context.map.cluster_version >= 4 && pool.may_migrate() && pool.epoch != 0) {
    order.marker = {"PUBLISH", redis::event_marker_channel(pool.migration.fence_name),
                    redis::EventMarker{.epoch = pool.epoch - 1}.text()};
  }
  order.interruption = [this] { return job_.interruption(); };
  job_.start([this, order, all = std::move(finders), in_use = std::move(others)] {
    const auto refusals = order.deletes ? find_aliases(all, in_use, order)
                                        : std::vector<std::optional<std::string>>(all.size());
    for (size_t i = 0; i < all.size(); ++i) {
      const OrphanFinder& finder = all[i];
      if (const std::optional<std::string>& refusal = refusals[i]) {
        servers_.push_back({.label = finder.server().label, .counts = {}, .problem = *refusal});
        continue;
      }
      const SweptServer& swept = servers_.emplace_back(sweep_orphans(finder, order));
      if (swept.counts.deleted == 0) continue;
      common::log_info(
          "orphans deleted",
          {{"pool", pool_name_}, {"backend", swept.label}, {"keys", swept.counts.deleted}});
    }
  });
}

bool OrphanJob::is_recording(const Context& context) {
  const cluster::Pool* pool = context.map.find_pool(pool_name_);
  const uint64_t index = context.map.index;  // a proxy that is alone has a new map after a request
  const auto note = std::exchange(must_record_, false) && pool != nullptr && pool->epoch == epoch_
                        ? note_of_sweep(*pool, servers_, deletes_)
                        : std::nullopt;
  if (note) {
    recorded_at_ = UINT64_MAX;
    context.membership.request(cluster::Change(*note), [this](const group::Outcome& outcome) {
      const auto* done = std::get_if<group::Done>(&outcome);
      recorded_at_ = done != nullptr ? done->index : 0;
    });
  }
  return context.has_leader && index < recorded_at_;
}

OrphanJob::Answer OrphanJob::progress(const Context& context) {
  job_.on_poll();
  admin::SweepReply reply{.ok = true,
                          .id = job_.id(),
                          .pool = pool_name_,
                          .done = !job_.is_running() && !is_recording(context)};
  if (reply.done) {
    for (const SweptServer& server : servers_) {
      reply.servers.push_back({.address = server.label,
                               .keys = server.counts.keys,
                               .orphans = server.counts.orphans,
                               .returning = server.counts.returning,
                               .leaving = server.counts.leaving,
                               .deleted = server.counts.deleted,
                               .partial = server.is_partial,
                               .problem = server.problem,
                               .databases = server.databases});
    }
  }
  return {200, common::write_json(reply) + "\n"};
}

void OrphanJob::on_plan(const relay::ServingPlan& plan) {
  const bool is_same = pool_ < plan.pools.size() && plan.pools[pool_] != nullptr &&
                       plan.pools[pool_]->epoch == epoch_;
  if (!is_same) job_.cancel(kOutdatedRing);
}

}  // namespace quorate::control
