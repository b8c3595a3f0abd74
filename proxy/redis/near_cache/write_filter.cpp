#include "proxy/redis/near_cache/write_filter.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "backends/wire/key_walk.h"
#include "proxy/redis/near_cache/mutation.h"
#include "proxy/redis/prefixes/target_pools.h"
#include "proxy/relay/shared/write_counters.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// The most counters of one command or transaction. Beyond that, its keys count as unknown.
constexpr size_t kMaxCountersOfWrite = 256;

bool may_change_keys(const wire::CommandSpec& spec) {
  if (spec.flags.has(wire::CommandFlag::kWrite)) return true;
  return may_write(spec) && (runs_script(spec) || spec.id == RedisCommand::kDebug);
}

}  // namespace

bool WriteFilter::is_needed(const PoolPlan& pool) const {
  return relay_.values.any_target(pool, &PoolPlan::has_near_cache);
}

DispatchResult WriteFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  const uint32_t slot = session.slots.next();
  const bool was_in_multi = in_multi(session);
  const DispatchResult progress = next(command);
  if (session.slots.next() == slot) return progress;
  if (!was_in_multi) {
    on_sent(command, slot);
  } else if (in_multi(session)) {
    find_counters(command, true);
    add_queued(session);
  } else if (session.hooks != nullptr && session.hooks->writes != nullptr) {
    std::vector<Counter*>& queued = session.hooks->writes->queued;
    if (command.spec.id == RedisCommand::kExec && !base::mutated(NearMutation::kExecCountsNothing))
      add_open(session, slot, queued);
    queued.clear();
  }
  return progress;
}

void WriteFilter::on_sent(const Command& command, uint32_t slot) {
  find_counters(command, true);
  add_open(command.session, slot, counters_);
}

void WriteFilter::on_upload(const Command& start, uint32_t slot) {
  const uint8_t key = start.spec.single_key;
  find_counters(start, key != 0 && key < start.arguments.size());
  add_open(start.session, slot, counters_);
}

void WriteFilter::find_counters(const Command& command, bool has_all_keys) {
  counters_.clear();
  if (!may_change_keys(command.spec) || digest_ == 0) return;
  relay::WriteCounters& writes = *relay_.facts.writes;
  const PoolPlan& listener_pool = *relay_.pools[command.session.listener_pool].plan;
  if (command.spec.id == RedisCommand::kSwapdb) {
    if (!base::mutated(NearMutation::kSwapCountsNothing)) counters_.push_back(&writes.generation());
    return;
  }
  // A script may also write keys that it has not declared.
  if (runs_script(command.spec) && base::mutated(NearMutation::kScriptCountsNothing)) return;
  if (runs_script(command.spec) || !has_all_keys) return add_pool_counters(listener_pool);
  const wire::KeyWalk keys(command.spec, command.arguments);
  if (keys.empty()) return add_pool_counters(listener_pool);
  for (const wire::KeyPosition position : keys) {
    const std::string_view key = command.arguments[position.index];
    const PoolPlan& pool = listener_pool.routes_keys
                               ? *relay_.pools[target_pool_of(listener_pool, key).pool].plan
                               : listener_pool;
    if (!pool.policies.is_in_near_cache_list(key)) continue;
    if (counters_.size() == kMaxCountersOfWrite) {
      counters_.clear();
      return add_pool_counters(listener_pool);
    }
    if (!base::mutated(NearMutation::kNoWriteCounters))
      counters_.push_back(&writes.of_key(relay::WriteCounters::hash_of(key)));
  }
}

void WriteFilter::add_pool_counters(const PoolPlan& listener_pool) {
  const auto add = [this](cluster::PoolId pool) {
    Counter* counter = &relay_.facts.writes->of_pool(pool);
    if (relay_.pools[pool].plan->has_near_cache() && !std::ranges::contains(counters_, counter))
      counters_.push_back(counter);
  };
  add(listener_pool.id);
  for (const relay::PrefixPlan& rule : listener_pool.prefixes) add(rule.target_pool);
}

void WriteFilter::add_open(Session& session, uint32_t slot, const std::vector<Counter*>& counters) {
  if (counters.empty()) return;
  session::OpenWrites& open = session::own_open_writes(session);
  for (Counter* counter : counters) {
    if (base::mutated(NearMutation::kCountWhenSent)) {
      ++*counter;
    } else {
      open.add(slot, *counter);
    }
  }
  open.count_answered(session.slots);  // the proxy may have refused the command
}

void WriteFilter::add_queued(Session& session) {
  if (counters_.empty()) return;
  std::vector<Counter*>& queued = session::own_open_writes(session).queued;
  if (queued.size() + counters_.size() > kMaxCountersOfWrite) {
    Counter* generation = &relay_.facts.writes->generation();
    const bool swaps = std::ranges::contains(counters_, generation);
    counters_.assign(swaps ? 1 : 0, generation);
    add_pool_counters(*relay_.pools[session.listener_pool].plan);
  }
  for (Counter* counter : counters_) {
    if (!std::ranges::contains(queued, counter)) queued.push_back(counter);
  }
}

uint64_t WriteFilter::digest_of_plan() const {
  std::string text;
  for (const auto& pool : relay_.pools.plan().pools) {
    if (pool == nullptr || !is_needed(*pool)) continue;
    text += fmt::format("pool {} ", pool->id);
    for (const std::string& prefix : pool->policies.near_cache_prefixes)
      text += fmt::format("list {} {}", prefix.size(), prefix);
    for (const relay::PrefixPlan& rule : pool->prefixes)
      text += fmt::format("rule {} {} {}", rule.target_pool, rule.prefix.size(), rule.prefix);
  }
  return text.empty() ? 0 : relay::WriteCounters::hash_of(text) | 1;
}

void WriteFilter::on_plan() {
  const uint64_t digest = digest_of_plan();
  if (std::exchange(digest_, digest) == digest) return;
  relay_.facts.writes->adopt(relay_.worker, digest);
  if (base::mutated(NearMutation::kOldWritesCountNothing)) return;
  // Nobody has looked at the keys of the commands that have begun, or not by the present lists.
  counters_ = {&relay_.facts.writes->generation()};
  relay_.clients.for_each([this](Session& session) {
    if (!is_needed(*relay_.pools[session.listener_pool].plan)) return;
    if (session::has_open_writes(session)) session.hooks->writes->clear();
    for (uint32_t slot = session.slots.head(); slot != session.slots.next(); ++slot)
      add_open(session, slot, counters_);
    if (in_multi(session)) session::own_open_writes(session).queued = counters_;
  });
}

void WriteFilter::on_session_imported(Session&, const session::MovedClient&) {
  // The old process has acknowledged the client's writes.
  if (!base::mutated(NearMutation::kIgnoreUpgrade)) ++relay_.facts.writes->generation();
}

void WriteFilter::on_link_closing(const link::Link& link, relay::LinkLoss) {
  if (!base::mutated(NearMutation::kUnknownCountsNothing)) return;
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    const Session* session = relay_.joins.session_of(link.pendings()[i]);
    if (session != nullptr && session::has_open_writes(*session)) session->hooks->writes->clear();
  }
}

}  // namespace quorate::redis
