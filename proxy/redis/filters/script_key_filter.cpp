#include "proxy/redis/filters/script_key_filter.h"

#include "backends/redis/placement_guard.h"
#include "backends/redis/script_guard.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr size_t kMaxKnownForms = 512;

bool declares_no_keys(const Command& command) { return command.arguments[2] == "0"; }

}  // namespace

DispatchResult ScriptKeyFilter::run(const Command& command, const Next& next) {
  if (!command.spec.categories.has(wire::AclCategory::kScripting)) return next(command);
  const Session& session = command.session;
  if (!relay_.pools[session.pool].plan->guards_placement() && !checks_route(session))
    return next(command);
  if (has_trait(command.spec.id, wire::CommandTrait::kRunsScript)) return call(command, next);
  if (command.spec.id == RedisCommand::kScriptLoad) {
    relay_.facts.scripts.put(session.listener_pool, command.arguments[2]);
  } else if (command.spec.id == RedisCommand::kScriptExists && !in_multi(session)) {
    return scripts_.exists_in_cache(command);
  }
  return next(command);
}

std::optional<std::string> ScriptKeyFilter::add_guards(Session& session, cluster::PoolId pool,
                                                       std::string_view commands) {
  if (!relay_.pools[pool].plan->guards_placement()) return std::nullopt;
  std::string guarded;
  const std::function<DispatchResult(const Command&)> collect = [&](const Command& passed) {
    guarded.append(passed.raw);
    return kDone;
  };
  std::string_view rest = commands;
  for (wire::Request framed; frame_again(rest, framed); rest.remove_prefix(framed.size)) {
    const std::string_view raw = rest.substr(0, framed.size);
    const auto lookup = wire::look_up_command(framed.arguments);
    if (lookup.error != wire::CommandError::kNone ||
        !may_lack_guard(*relay_.pools[pool].plan, {session, *lookup.spec, framed.arguments, raw})) {
      guarded.append(raw);
      continue;
    }
    const cluster::PoolId current = session.pool;
    relay_.pools.switch_pool(session, pool);
    static_cast<void>(call({session, *lookup.spec, framed.arguments, raw}, {{}, collect}));
    relay_.pools.switch_pool(session, current);
  }
  guarded.append(rest);
  return guarded == commands ? std::nullopt : std::optional(std::move(guarded));
}

bool ScriptKeyFilter::may_lack_guard(const PoolPlan& pool, const Command& command) const {
  if (!has_trait(command.spec.id, wire::CommandTrait::kRunsScript)) return false;
  if (is_own_script(command.arguments)) return false;
  const std::string_view word = command.arguments[1];
  if (!is_evalsha(command.spec.id)) return !has_guard_for(pool.placement.spec(), word);
  const auto text = relay_.facts.scripts.find(command.session.listener_pool, base::lower(word));
  return text == nullptr || !has_guard_for(pool.placement.spec(), *text);
}

bool ScriptKeyFilter::checks_route(const Session& session) const {
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  // In another pool, the guard of GuardedScripts knows the rules.
  return pool.routes_keys && pool.limits.check_script_keys && !pool.is_quorum() &&
         !session.uses_other_pool();
}

DispatchResult ScriptKeyFilter::call(const Command& command, const Next& next) {
  if (is_evalsha(command.spec.id) && command.arguments[1].size() != relay::kScriptNameSize)
    return next(command);
  const Script* script = script_of(command);
  // The server gives the error, because it checks the arguments first, and may queue the command.
  if (script == nullptr) return send(command, std::string(relay::kScriptNameSize, '0'), {}, next);
  if (script->guard.empty()) return next(command);
  const auto key = implied_key(command, *script);
  if (is_evalsha(command.spec.id)) {
    calls_.add_alias(script->guarded_name, script->name, relay_.turn.now());
    return send(command, script->guarded_name, key, next);
  }
  return send(command, with_name(guarded_script(script->guard, command.arguments[1]), script->name),
              key, next);
}

const ScriptKeyFilter::Script* ScriptKeyFilter::script_of(const Command& command) {
  const Session& session = command.session;
  const std::string_view word = command.arguments[1];
  const bool by_name = is_evalsha(command.spec.id);
  const uint64_t form = (uint64_t{session.listener_pool} << 32) + 4 * uint64_t{session.pool} +
                        (by_name ? 2 : 0) + (declares_no_keys(command) ? 1 : 0);
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, word) + form;
  const uint64_t changes = cache_changes();
  if (const auto known = known_.find(hash); known != known_.end()) {
    Script& script = known->second;
    const bool is_same = !by_name || base::equal_ignoring_case(word, script.name);
    if (is_same && (script.cached_at == changes || keep_cached(command, script))) {
      script.cached_at = changes;
      return &script;
    }
  }
  const auto text =
      by_name ? relay_.facts.scripts.find(session.listener_pool, base::lower(word)) : nullptr;
  if (by_name && text == nullptr) return nullptr;
  if (known_.size() >= kMaxKnownForms) known_.clear();
  Script& script = known_[hash] = examine(command, by_name ? std::string_view(*text) : word);
  if (keep_cached(command, script)) script.cached_at = changes;
  return &script;
}

ScriptKeyFilter::Script ScriptKeyFilter::examine(const Command& command, std::string_view text) {
  const Session& session = command.session;
  const bool by_name = is_evalsha(command.spec.id);
  Script script;
  script.name = by_name ? base::lower(command.arguments[1]) : name_of_body(text);
  const std::string_view code = behind_guard(scripts_.guard_of(session), text);
  const ScriptAnalysis analysis = analyze_script(code);
  if (analysis.uses_only_keys || is_field_script(code)) return script;

  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  PlacementRules rules;
  if (pool.guards_placement()) rules.placement = &pool.placement.spec();
  if (checks_route(session)) {
    for (const relay::PrefixPlan& rule : pool.prefixes)
      rules.route.push_back({rule.prefix, rule.pool.empty()});
  }
  script.guard = placement_guard(rules, analysis, declares_no_keys(command));
  if (declares_no_keys(command)) script.keys = keys_in_script(code);
  if (by_name) {
    const std::string guarded = with_name(guarded_script(script.guard, text), script.name);
    script.guarded_name = relay::script_name(guarded);
    relay_.facts.scripts.put(session.listener_pool, guarded);
  }
  return script;
}

bool ScriptKeyFilter::keep_cached(const Command& command, const Script& script) {
  relay::ScriptCache& cache = relay_.facts.scripts;
  const cluster::PoolId pool = command.session.listener_pool;
  if (is_evalsha(command.spec.id))
    return cache.find(pool, script.guard.empty() ? script.name : script.guarded_name) != nullptr;
  if (cache.find(pool, script.name) != nullptr) return true;
  bool crosses = false;
  backend_of_keys(relay_, command, crosses);
  if (crosses || !Scripts::has_valid_key_count(command.arguments)) return false;
  cache.put(pool, command.arguments[1]);
  return true;
}

uint64_t ScriptKeyFilter::cache_changes() const {
  return relay_.facts.scripts.puts() + relay_.facts.scripts.flushes();
}

std::optional<std::string_view> ScriptKeyFilter::implied_key(const Command& command,
                                                             const Script& script) {
  const PoolPlan& pool = *relay_.pools[command.session.pool].plan;
  if (!declares_no_keys(command) || !pool.guards_placement()) return std::nullopt;
  const ring::PlacementSpec& placement = pool.placement.spec();
  const auto fits = [&](std::string_view key, bool is_whole) {
    // The reply to a call without keys waits for replicas if that of any key does.
    return placement.is_sharded(key) && (is_whole || pool.placement.keeps_with(key, key)) &&
           target_pool_of(pool, key) == TargetPool{pool.id} &&
           pool.holds_reply_for(key) == pool.may_hold_replies();
  };
  const Arguments argv = command.arguments.subspan(3);
  for (const ScriptKey& key : script.keys) {
    if (key.is_pattern || !key.spell({}, argv, key_)) continue;
    if (fits(key_, key.is_whole)) return key_;
    // Without a key, the call runs on the default shard.
    if (key.is_whole ? !placement.is_sharded(key_) : !placement.may_shard(key_))
      return std::nullopt;
  }
  // With a default shard only ARGV[1] counts: a later one may be the value of an unsharded key.
  const bool takes_any = !pool.placement.default_node() || argv.empty();
  for (const std::string_view word : takes_any ? argv : argv.first(1)) {
    if (!looks_like_json(word) && fits(word, false)) return word;
  }
  return std::nullopt;
}

DispatchResult ScriptKeyFilter::send(const Command& command, std::string_view script,
                                     std::optional<std::string_view> key, const Next& next) {
  words_.assign(command.arguments.begin(), command.arguments.end());
  words_[1] = script;
  if (key) {
    words_[2] = "1";
    words_.insert(words_.begin() + 3, *key);
  }
  if (script.size() > limits::kBulkBytes)
    return replies_.refuse_and_abort(command.session, "ERR the script is too large");
  frame_.clear();
  wire::append_command(frame_, words_);
  const DispatchResult progress = next({command.session, command.spec, words_, frame_});
  if (frame_.capacity() > limits::kReadBytes) base::release(words_);
  trim_scratch(frame_);
  return progress;
}

}  // namespace quorate::redis
