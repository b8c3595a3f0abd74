#include "proxy/redis/near_cache/near_cache.h"

#include <algorithm>
#include <memory>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/near_cache/mutation.h"
#include "proxy/relay/shared/write_counters.h"
#include "proxy/session/open_writes.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// All pools together get max_memory divided by this.
constexpr size_t kNearCacheDivisor = 8;
constexpr size_t kLongestCachedName = 4 * limits::kKiB;  // the key and the field
constexpr size_t kMaxCachedMgetKeys = 1024;
/// Larger replies, and hits behind so many held bytes, need the pacing of the usual way.
constexpr size_t kLargestHit = 256 * limits::kKiB;
// The hits since the server was last read, with which an entry is read again.
constexpr uint32_t kHitsOfUsedEntry = 2;
constexpr uint32_t kHitsOfBusyEntry = 32;

/// Returns true if the next hit of the entry should read it again.
bool is_due(const CacheEntry& entry, base::Instant now) {
  if (now < entry.renew_if_busy) [[likely]]
    return false;
  return entry.recent_hits + 1 >=
         (now >= entry.renew_if_used ? kHitsOfUsedEntry : kHitsOfBusyEntry);
}

bool may_have_near_cache(const PoolPlan& pool) {
  return pool.has_near_cache() && !pool.is_quorum() && !pool.by_slot;
}

CachedRead read_of(const Command& command) {
  const RedisCommand id = command.spec.id;
  return {id, command.arguments[1], id == RedisCommand::kHget ? command.arguments[2] : ""};
}

std::string_view value_for(const Session& session, const CacheEntry& entry) {
  if (entry.reply[0] == '_' && !is_resp3(session)) return "$-1\r\n";
  return entry.reply;
}

}  // namespace

bool NearCache::is_only_filter(const Session& session) const {
  session::SlowPathFlags flags = session;
  flags.restricted = false;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const bool skips_user = base::mutated(NearMutation::kHitWithoutRight) && session.user != nullptr;
  return !pool.has_codec() && !pool.has_leases() && !flags.needs_slow_path() &&
         !session.routes_keys && (!session.needs_checks() || skips_user);
}

DispatchResult NearCache::run(const Command& command, const Next& next) {
  if (const Stop stop = answer(command)) return *stop;
  const DispatchResult progress = next(command);
  if (progress.is_done()) on_passed(command);
  return progress;
}

// --- hits ---

Stop NearCache::answer(const Command& command) {
  const Session& session = command.session;
  PoolCache* cache = cache_for(command);
  if (cache == nullptr ||
      !relay_.pools[session.pool].plan->policies.is_in_near_cache_list(command.arguments[1]) ||
      !may_use_cache(session) || !may_hit_now(session)) {
    return std::nullopt;
  }
  return command.spec.id == RedisCommand::kMget ? answer_mget(*cache, command)
                                                : answer_one(*cache, command);
}

DispatchResult NearCache::reply(const Command& command, std::string_view bytes) {
  Session& session = command.session;
  link::NearCacheCounters& counters = relay_.pools[session.pool].counters.near_cache;
  const bool has_waited = !waited_.empty() && waited_.erase(session.client_id) != 0;
  ++(has_waited ? counters.misses : counters.hits);
  session.last_command = static_cast<uint16_t>(command.spec.id);
  relay_.output.reply(session, bytes);
  return kDone;
}

PoolCache* NearCache::cache_for(const Command& command) const {
  const RedisCommand id = command.spec.id;
  const size_t words = command.arguments.size();
  // A newer server may accept more arguments than the table does.
  const bool is_read = id == RedisCommand::kGet || id == RedisCommand::kHgetall ? words == 2
                       : id == RedisCommand::kHget ? words == 3
                                                   : id == RedisCommand::kMget && words >= 2;
  if (!is_read) return nullptr;
  PoolCache* cache = caches_[command.session.pool].get();
  return cache != nullptr && cache->is_on() ? cache : nullptr;
}

bool NearCache::may_use_cache(const Session& session) const {
  const bool is_in_transaction = base::mutated(NearMutation::kHitAfterWatch)
                                     ? in_multi(session)
                                     : session.transaction != nullptr;
  return session.database == 0 && !is_in_transaction && session.tracking == nullptr &&
         !session.is_raw && relay_.facts.pool_tracking[session.pool] == 0;
}

bool NearCache::may_hit_now(const Session& session) const {
  if (session.slots.in_flight() == 0 || base::mutated(NearMutation::kHitBehindOwnWrite))
    return true;
  const bool writes = session.has_written && session.slots.is_open(session.last_write_slot);
  return !writes && !session::has_open_writes(session) && session.slots.held_bytes() < kLargestHit;
}

CacheEntry* NearCache::find_valid(PoolCache& cache, PoolRuntime& pool, const CachedRead& read,
                                  base::Duration grace) {
  CacheEntry* entry = cache.entries.find(read);
  if (entry == nullptr) return nullptr;
  relay::WriteCounters& writes = *relay_.facts.writes;
  if (entry->writes != writes.of_key(read.key_hash) || entry->generation != writes.generation()) {
    cache.invalidate(*entry);
  } else if (relay_.turn.now() - grace >= entry->expires ||
             relay_.turn.now() >= entry->next_expires ||
             (entry->plan != plan_ && !is_allowed(pool, *entry))) {
    cache.end(*entry);
  } else {
    entry->plan = plan_;
    return entry;
  }
  return nullptr;
}

bool NearCache::is_allowed(PoolRuntime& pool, const CacheEntry& entry) {
  const bool is_owner = relay_.backends.for_only_key(pool, entry.key).number() == entry.backend ||
                        base::mutated(NearMutation::kFormerOwnerStays);
  const bool is_string = entry.command == RedisCommand::kGet && !entry.reply.starts_with('_');
  return is_owner && !pool.plan->holds_reply_for(entry.key) &&
         (is_string || !pool.plan->has_lease(entry.key));
}

CacheEntry* NearCache::find_usable(PoolCache& cache, const Session& session, const CachedRead& read,
                                   base::Duration grace) {
  CacheEntry* entry = find_valid(cache, relay_.pools[session.pool], read, grace);
  if (entry == nullptr || !entry->is_filled()) return nullptr;
  link::Backend& backend = relay_.backends[entry->backend];
  // A link that connects again may reach another server. A user's link is closed while idle.
  const link::Link* main = backend.plain_link(session.flavor, session.id.place);
  const bool is_served = main != nullptr ? main->state() == link::LinkState::kReady
                                         : backend.separates_users() && backend.is_undisturbed();
  return is_served ? entry : nullptr;
}

bool NearCache::is_fresh(const CacheEntry& entry) const {
  return relay_.turn.now() < entry.expires && links_.is_confirmed(relay_.backends[entry.backend]);
}

void NearCache::use(PoolCache& cache, CacheEntry& entry) {
  const bool renews = is_due(entry, relay_.turn.now());
  cache.entries.make_newest(entry);
  ++entry.hits;
  ++entry.recent_hits;
  link::Backend& backend = relay_.backends[entry.backend];
  if (renews && links_.prepare(backend)) return links_.fill(backend, entry);
  links_.keep_confirmed(backend);
}

Stop NearCache::await(const Session& session, std::span<CacheEntry* const> entries) {
  if (session.slots.in_flight() != 0) return std::nullopt;
  const base::Instant now = relay_.turn.now();
  // Later commands of a pipeline ask nothing, or each of them could take a round trip.
  const bool may_ask = session.last_input == now;
  link::Backend* awaited = nullptr;
  for (CacheEntry* entry : entries) {
    if (is_fresh(*entry)) continue;
    awaited = &relay_.backends[entry->backend];
    if (!links_.answers_soon(*awaited)) return std::nullopt;
    const bool is_over = now >= entry->expires;
    if (entry->is_being_read() || (!is_over && links_.is_pinged(*awaited))) continue;
    if (!may_ask) return std::nullopt;
    if (is_over || is_due(*entry, now)) {
      links_.fill(*awaited, *entry);
    } else {
      links_.keep_confirmed(*awaited);
    }
  }
  links_.await(*awaited, session);
  waited_.insert(session.client_id);
  return Wait::kQuestion;
}

Stop NearCache::answer_one(PoolCache& cache, const Command& command) {
  CacheEntry* entry = find_usable(cache, command.session, read_of(command), kEntryLifetime);
  if (entry == nullptr) return std::nullopt;
  if (!is_fresh(*entry)) return await(command.session, {&entry, 1});
  use(cache, *entry);
  if (entry->command != RedisCommand::kHgetall || is_resp3(command.session))
    return reply(command, value_for(command.session, *entry));
  // RESP2 has an array in place of the map.
  const std::string_view map = entry->reply;
  const size_t line_end = map.find('\r');
  reply_.clear();
  wire::append_array(reply_,
                     2 * base::parse_integer<size_t>(map.substr(1, line_end - 1)).value_or(0));
  return reply(command, reply_.append(map.substr(line_end + 2)));
}

Stop NearCache::answer_mget(PoolCache& cache, const Command& command) {
  const Arguments keys = command.arguments.subspan(1);
  if (keys.size() > kMaxCachedMgetKeys) return std::nullopt;
  found_.clear();
  size_t bytes = 0;
  bool are_fresh = true;
  for (const std::string_view key : keys) {
    CacheEntry* entry = find_usable(cache, command.session, {RedisCommand::kGet, key, {}});
    if (entry == nullptr) return std::nullopt;
    are_fresh = are_fresh && is_fresh(*entry);
    bytes += entry->reply.size();
    found_.push_back(entry);
  }
  if (bytes > kLargestHit) return std::nullopt;
  if (!are_fresh) return await(command.session, found_);
  reply_.clear();
  wire::append_array(reply_, keys.size());
  for (CacheEntry* entry : found_) {
    use(cache, *entry);
    reply_.append(value_for(command.session, *entry));
  }
  return reply(command, reply_);
}

// --- misses ---

void NearCache::on_passed(const Command& command) {
  PoolCache* cache = cache_for(command);
  if (cache == nullptr) return;
  const Session& session = command.session;
  waited_.erase(session.client_id);
  PoolRuntime& pool = relay_.pools[session.pool];
  const bool is_mget = command.spec.id == RedisCommand::kMget;
  const Arguments keys = command.arguments.subspan(1, is_mget ? std::dynamic_extent : 1);
  size_t listed = 0;
  for (const std::string_view key : keys)
    listed += pool.plan->policies.is_in_near_cache_list(key) ? 1 : 0;
  if (listed == 0) return;
  ++pool.counters.near_cache.misses;
  if (relay_.facts.pool_tracking[session.pool] != 0) ++pool.counters.near_cache.tracking_bypasses;
  if (listed != keys.size() || listed > kMaxCachedMgetKeys || !may_use_cache(session)) return;
  if (!is_mget) return on_miss(*cache, session, read_of(command));
  for (const std::string_view key : keys) on_miss(*cache, session, {RedisCommand::kGet, key, {}});
}

void NearCache::on_miss(PoolCache& cache, const Session& session, const CachedRead& read) {
  PoolRuntime& pool = relay_.pools[session.pool];
  if (const CacheEntry* known = find_valid(cache, pool, read)) {
    if (known->is_filled()) links_.keep_confirmed(relay_.backends[known->backend]);
    return;
  }
  if (read.key.size() + read.field.size() > kLongestCachedName || relay_.memory.is_tight()) return;
  if (!cache.admits(read) || pool.plan->holds_reply_for(read.key)) return;
  if (read.command != RedisCommand::kGet && pool.plan->has_lease(read.key)) return;

  relay::WriteCounters& writes = *relay_.facts.writes;
  const uint32_t generation = writes.generation();
  if (!writes.is_agreed(relay_.facts.workers) && !base::mutated(NearMutation::kIgnoreOtherWorkers))
    return;
  link::Backend& backend = relay_.backends.for_only_key(pool, read.key);
  if (!backend.is_undisturbed() || !links_.prepare(backend)) return;
  CacheEntry* entry = cache.add(read);
  if (entry == nullptr) return;
  entry->backend = backend.number();
  entry->writes = writes.of_key(read.key_hash);
  entry->generation = generation;
  entry->plan = plan_;
  links_.fill(backend, *entry);
}

// --- plans and memory ---

void NearCache::on_plan() {
  ++plan_;
  const auto& pools = relay_.pools.plan().pools;
  const auto has_cache = [](const auto& pool) { return pool && may_have_near_cache(*pool); };
  const auto size_of = [this](const PoolPlan& pool) {
    return static_cast<double>(pool.limits.near_cache_size) / relay_.facts.workers;
  };
  double wanted = 0;
  for (const auto& pool : pools) wanted += has_cache(pool) ? size_of(*pool) : 0;
  const double granted =
      std::min(wanted, static_cast<double>(relay_.memory.share(kNearCacheDivisor)));

  caches_.resize(std::max(caches_.size(), pools.size()));
  for (cluster::PoolId id = 0; id < caches_.size(); ++id) {
    std::unique_ptr<PoolCache>& cache = caches_[id];
    if (id >= pools.size() || !has_cache(pools[id])) {
      if (cache != nullptr) cache->set_capacity(0);
      continue;
    }
    if (cache == nullptr)
      cache = std::make_unique<PoolCache>(relay_.pools[id], relay_.turn, relay_.random.next());
    cache->set_capacity(static_cast<size_t>(size_of(*pools[id]) * granted / wanted));
  }
}

size_t NearCache::drop_caches() {
  size_t freed = 0;
  for (const auto& cache : caches_) freed += cache != nullptr ? cache->clear() : 0;
  return freed;
}

}  // namespace quorate::redis
