#include "proxy/control/orphans/io/orphan_counter.h"

#include <utility>

namespace quorate::control {

void OrphanCounter::on_map() {
  schedule_.on_map(topology_.map());
  if (counted_ && !schedule_.is_current(*counted_)) job_.cancel();
}

void OrphanCounter::on_tick(const Tick& tick) {
  job_.on_poll();
  if (job_.is_running() || !tick.is_serving) return;
  if (counted_) end(tick);
  const cluster::ClusterMap& map = topology_.map();
  for (const auto& plan : topology_.plan().pools) {
    const cluster::Pool* pool = plan != nullptr ? map.find_pool(plan->name) : nullptr;
    if (pool == nullptr || !schedule_.is_due(pool->serial, tick.now)) continue;
    const member::MemberStatus self = tick.membership.member_status();
    if (settings_.cluster.grouped() &&
        (!self.has_leader || self.role == member::Role::kObserver ||
         orphan_counter_of(map, *pool) != cluster::MemberId{self.id})) {
      continue;
    }
    schedule_.on_begin(pool->serial, tick.now);
    return begin(*pool, *plan);
  }
}

void OrphanCounter::begin(const cluster::Pool& pool, const relay::PoolPlan& plan) {
  counted_ = pool.serial;
  servers_.clear();
  if (!OrphanFinder::applies_to(plan, topology_.map())) return;
  const auto& now = topology_.shared_plan();
  // The timeout is short, because the process waits for this thread when it ends.
  const SweepOptions order{.protocol = plan.protocol,
                           .max_orphans = kEnoughOrphans,
                           .keys_per_second = plan.limits.sweep_rate,
                           .timeout = std::chrono::seconds(2),
                           .interruption = [this] { return job_.interruption(); }};
  job_.start([this, order, finders = OrphanFinder::of_pool(plan.id, now, now, topology_.map())] {
    uint64_t found = 0;
    for (const OrphanFinder& finder : finders) {
      found += servers_.emplace_back(sweep_orphans(finder, order)).counts.orphans;
      if (found >= kEnoughOrphans) return;
    }
  });
}

void OrphanCounter::end(const Tick& tick) {
  const cluster::PoolSerial serial = *std::exchange(counted_, std::nullopt);
  if (!schedule_.is_current(serial)) return;
  schedule_.on_end(serial, tick.now);
  if (const auto note = note_of_sweep(topology_.map().pools.at(serial), servers_, false))
    tick.membership.request_all({*note});
}

}  // namespace quorate::control
