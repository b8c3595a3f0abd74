#include "proxy/relay/shared/kept_deletes.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/limits.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::relay {

namespace {

constexpr size_t kBytesOfKeptKey = 112;
/// The due keys take at most max_memory divided by this.
constexpr size_t kDueKeysDivisor = 32;
/// A watched key becomes due twice. That must not cause the purge of a healthy server.
constexpr size_t kWatchedKeysDivisor = 4 * kDueKeysDivisor;
constexpr size_t kWatchedKeyBytes = KeptDeletes::kDueKeysOfServer / 2 * kBytesOfKeptKey;
constexpr size_t kKeysOfDeleteBatch = 256;
constexpr size_t kUnreportedLosses = 64;

std::string kept_name(uint16_t database, std::string_view key) {
  return std::string{static_cast<char>(database >> 8), static_cast<char>(database)}.append(key);
}
uint16_t database_in_kept(std::string_view name) {
  return static_cast<uint16_t>(static_cast<uint8_t>(name[0]) << 8 | static_cast<uint8_t>(name[1]));
}
std::string_view key_in_kept(std::string_view name) { return name.substr(2); }

const std::vector<cluster::BackendId>& homes_of(const PoolPlan& pool) {
  return pool.home_nodes.empty() ? pool.nodes : pool.home_nodes;
}

/// Returns false for a backend that is gone, a placeholder, and a replica.
bool takes_deletes(const ServingPlan& plan, cluster::PoolId pool, cluster::BackendId id) {
  const BackendPlan* backend = plan.find_backend(id);
  if (backend == nullptr || backend->pool != pool || backend->is_placeholder()) return false;
  const PoolPlan& own = *plan.pools[pool];
  const auto has_it = [id](const auto& ids) { return std::ranges::contains(ids, id); };
  return own.replays_deletes() && std::ranges::none_of(own.replicas, has_it) &&
         std::ranges::none_of(own.shards, has_it, &ShardPlan::replicas);
}

}  // namespace

std::shared_ptr<KeptDeletes> make_kept_deletes() { return std::make_shared<KeptDeletes>(); }

cluster::BackendId owner_of(const PoolPlan& pool, std::string_view key) {
  base::Random fixed(0);
  return pool.nodes[pool.placement.owner(key, fixed)];
}

cluster::BackendId home_of(const PoolPlan& pool, std::string_view key) {
  if (pool.home_nodes.empty()) return owner_of(pool, key);
  base::Random fixed(0);
  return pool.home_nodes[pool.home_placement.owner(key, fixed)];
}

// --- filling the list ---

bool KeptDeletes::has(cluster::BackendId server, const Key& key) const {
  const std::string name = kept_name(key.database, key.name);
  const std::scoped_lock lock(mutex_);
  const auto found = servers_.find(server);
  return found != servers_.end() &&
         (found->second.purges.contains(key.database) || found->second.due.contains(name));
}

std::vector<cluster::PoolId> KeptDeletes::keep(const Plan& plan, const Key& key, bool at_owner,
                                               size_t max_memory, base::Instant now) {
  const PoolPlan& pool = *plan->pools[key.pool];
  const std::string name = kept_name(key.database, key.name);
  const cluster::BackendId home = home_of(pool, key.name);
  const cluster::BackendId owner = at_owner ? owner_of(pool, key.name) : home;
  const std::scoped_lock lock(mutex_);
  if (takes_deletes(*plan, key.pool, home)) add(plan, home, name, true, now);
  if (owner != home && takes_deletes(*plan, key.pool, owner)) add(plan, owner, name, false, now);

  std::vector<cluster::PoolId> overflowed;
  for (const cluster::BackendId id : {home, owner}) {
    const auto found = servers_.find(id);
    if (found == servers_.end() || found->second.due.size() <= kDueKeysOfServer) continue;
    overflow(id, found->second);
    overflowed.push_back(key.pool);
  }
  while (due_bytes_ > max_memory / kDueKeysDivisor) {
    auto& [id, largest] = *std::ranges::max_element(
        servers_, {}, [](const auto& entry) { return entry.second.due_bytes; });
    overflow(id, largest);
    overflowed.push_back(largest.pool);
  }
  return overflowed;
}

void KeptDeletes::watch(const Plan& plan, const Key& key, size_t max_memory, base::Instant now) {
  const cluster::BackendId owner = owner_of(*plan->pools[key.pool], key.name);
  const std::scoped_lock lock(mutex_);
  watch_at(server_of(plan, owner), kept_name(key.database, key.name), base::kNever, max_memory,
           now);
}

void KeptDeletes::watch_at(Server& server, std::string name, base::Instant until, size_t max_memory,
                           base::Instant now) {
  if (now >= next_expiry_) {
    next_expiry_ = now + std::chrono::seconds(10);
    for (auto& [id, one] : servers_) forget_expired(one, now);
  }
  const size_t bytes = kBytesOfKeptKey + name.size();
  if (watched_bytes_ + bytes > std::min(max_memory / kWatchedKeysDivisor, kWatchedKeyBytes)) return;
  const auto [entry, is_new] = server.watched.try_emplace(std::move(name), until);
  entry->second = std::max(entry->second, until);
  if (is_new) watched_bytes_ += bytes;
}

KeptDeletes::Server& KeptDeletes::server_of(const Plan& plan, cluster::BackendId id) {
  Server& server = servers_[id];
  if (server.plan == nullptr) {
    server.plan = plan;
    server.pool = plan->backends[id]->pool;
  }
  return server;
}

void KeptDeletes::add(const Plan& plan, cluster::BackendId id, const std::string& name,
                      bool is_for_home, base::Instant now) {
  Server& server = server_of(plan, id);
  // A purge that has not begun covers the key.
  if (server.purges.contains(database_in_kept(name)) && !in_batch_.contains(id)) return;
  const auto [entry, is_new] = server.due.try_emplace(name);
  entry->second = {++last_stamp_, is_for_home || entry->second.is_for_home};
  if (!is_new) return;
  server.due_bytes += kBytesOfKeptKey + name.size();
  due_bytes_ += kBytesOfKeptKey + name.size();
  publish(id, server, now);
}

void KeptDeletes::remove(Server& server, std::map<std::string, Due>::iterator entry) {
  server.due_bytes -= kBytesOfKeptKey + entry->first.size();
  due_bytes_ -= kBytesOfKeptKey + entry->first.size();
  server.due.erase(entry);
}

void KeptDeletes::overflow(cluster::BackendId id, Server& server) {
  note_loss(id, server, true);
  for (; !server.due.empty(); remove(server, server.due.begin()))
    server.purges[database_in_kept(server.due.begin()->first)] = ++last_stamp_;
}

void KeptDeletes::forget_expired(Server& server, base::Instant now) {
  std::erase_if(server.watched, [&](const auto& entry) {
    if (entry.second > now) return false;
    watched_bytes_ -= kBytesOfKeptKey + entry.first.size();
    return true;
  });
}

void KeptDeletes::publish(cluster::BackendId id, Server& server, base::Instant now) {
  const bool is_due = !server.due.empty() || !server.purges.empty();
  if (is_due == server.since.has_value()) return;
  server.since = is_due ? std::optional(now) : std::nullopt;
  server.error.clear();
  for (auto* count : {&due_by_id_[id % kIdBuckets], &due_servers_}) is_due ? ++*count : --*count;
}

// --- a new plan ---

void KeptDeletes::adopt(const Plan& plan, cluster::Protocol protocol, base::Instant now) {
  const std::scoped_lock lock(mutex_);
  for (auto next = servers_.begin(); next != servers_.end();) {
    auto& [id, server] = *next;
    const PoolPlan& before = *server.plan->pools[server.pool];
    if (before.protocol != protocol || server.plan->epoch > plan->epoch) {
      ++next;
      continue;
    }
    forget_expired(server, now);
    const PoolPlan* pool = plan->find_pool(server.pool);
    if (pool != nullptr && pool->replays_deletes()) {
      move_keys(plan, id, server, now);
      move_purges(plan, id, server, now);
    }
    if (takes_deletes(*plan, server.pool, id)) {
      server.plan = plan;
    } else {
      if (!server.due.empty() || !server.purges.empty()) note_loss(id, server, false);
      while (!server.due.empty()) remove(server, server.due.begin());
      server.purges.clear();
      forget_expired(server, base::kNever);
    }
    publish(id, server, now);
    next = server.since || !server.watched.empty() ? std::next(next) : servers_.erase(next);
  }
}

void KeptDeletes::move_keys(const Plan& plan, cluster::BackendId id, Server& server,
                            base::Instant now) {
  const PoolPlan& pool = *plan->pools[server.pool];
  for (auto next = server.due.begin(); next != server.due.end();) {
    const auto entry = next++;
    const cluster::BackendId home = home_of(pool, key_in_kept(entry->first));
    if (home == id || !entry->second.is_for_home || !takes_deletes(*plan, pool.id, home)) continue;
    add(plan, home, entry->first, true, now);
    remove(server, entry);
  }
  for (auto& [name, until] : server.watched) {
    if (owner_of(pool, key_in_kept(name)) == id) continue;
    const cluster::BackendId home = home_of(pool, key_in_kept(name));
    if (takes_deletes(*plan, pool.id, home)) add(plan, home, name, true, now);
    if (takes_deletes(*plan, pool.id, id)) add(plan, id, name, false, now);
    until = now;
  }
  forget_expired(server, now);
}

void KeptDeletes::move_purges(const Plan& plan, cluster::BackendId id, Server& server,
                              base::Instant now) {
  if (server.purges.empty()) return;
  const PoolPlan& before = *server.plan->pools[server.pool];
  const PoolPlan& pool = *plan->pools[server.pool];
  const auto is_home = [](const PoolPlan& of, cluster::BackendId one) {
    return std::ranges::contains(homes_of(of), one);
  };
  // A migration may have copied the old values to any server. A new primary has them, too.
  const bool has_migrated =
      (before.migration.is_paused() && !pool.migration.is_paused()) ||
      (before.migration.items && before.migration.state != pool.migration.state);
  const bool has_left = is_home(before, id) && !is_home(pool, id);
  bool has_moved = false;
  for (const cluster::BackendId home : homes_of(pool)) {
    const bool may_have_values = has_migrated || (has_left && !is_home(before, home));
    if (home == id || !may_have_values || !takes_deletes(*plan, pool.id, home)) continue;
    Server& other = server_of(plan, home);
    for (const auto& [database, stamp] : server.purges) other.purges[database] = ++last_stamp_;
    publish(home, other, now);
    has_moved = true;
  }
  if (has_left && has_moved) server.purges.clear();
}

// --- emptying the list ---

std::vector<cluster::BackendId> KeptDeletes::due_servers() const {
  std::vector<cluster::BackendId> ids;
  const std::scoped_lock lock(mutex_);
  for (const auto& [id, server] : servers_) {
    if (server.since) ids.push_back(id);
  }
  return ids;
}

std::optional<KeptDeletes::Batch> KeptDeletes::begin_batch(cluster::BackendId server) {
  const std::scoped_lock lock(mutex_);
  const auto found = servers_.find(server);
  if (found == servers_.end() || !found->second.since || !in_batch_.insert(server).second)
    return std::nullopt;
  const Server& own = found->second;
  if (own.due.empty()) return Batch{.database = own.purges.begin()->first, .stamp = last_stamp_};
  Batch batch{.database = database_in_kept(own.due.begin()->first), .stamp = last_stamp_};
  size_t bytes = 0;
  for (const auto& [name, due] : own.due) {
    if (database_in_kept(name) != batch.database) break;
    bytes += batch.keys.emplace_back(key_in_kept(name)).size();
    if (batch.keys.size() == kKeysOfDeleteBatch || bytes >= limits::kReadBytes) break;
  }
  return batch;
}

void KeptDeletes::finish_batch(cluster::BackendId server, const Batch& batch,
                               base::Instant watch_until, size_t max_memory, base::Instant now) {
  const std::scoped_lock lock(mutex_);
  in_batch_.erase(server);
  const auto found = servers_.find(server);
  if (found == servers_.end()) return;
  Server& own = found->second;
  own.error.clear();
  for (const std::string& key : batch.keys) {
    const auto entry = own.due.find(kept_name(batch.database, key));
    if (entry == own.due.end() || entry->second.stamp > batch.stamp) continue;
    if (watch_until > now && entry->second.is_for_home)
      watch_at(own, entry->first, watch_until, max_memory, now);
    remove(own, entry);
  }
  const auto purge = own.purges.find(batch.database);
  if (batch.is_purge() && purge != own.purges.end() && purge->second <= batch.stamp)
    own.purges.erase(purge);
  publish(server, own, now);
}

void KeptDeletes::fail_batch(cluster::BackendId server, std::string_view error) {
  const std::scoped_lock lock(mutex_);
  in_batch_.erase(server);
  if (const auto found = servers_.find(server); found != servers_.end())
    found->second.error = error;
}

// --- reports ---

std::vector<KeptDeletes::Summary> KeptDeletes::summaries(base::Instant due_by) const {
  std::vector<Summary> all;
  const std::scoped_lock lock(mutex_);
  for (const auto& [id, one] : servers_) {
    if (!one.since || *one.since > due_by) continue;
    all.push_back(
        {one.plan->backends[id]->label, one.pool, one.due.size(), !one.purges.empty(), one.error});
  }
  return all;
}

size_t KeptDeletes::count_keys(cluster::PoolId pool) const {
  size_t keys = 0;
  const std::scoped_lock lock(mutex_);
  for (const auto& [id, server] : servers_) keys += server.pool == pool ? server.due.size() : 0;
  return keys;
}

void KeptDeletes::note_loss(cluster::BackendId id, const Server& server, bool is_overflow) {
  if (losses_.size() == kUnreportedLosses) return;
  losses_.push_back({is_overflow, server.plan->pools[server.pool]->name,
                     server.plan->backends[id]->label, server.due.size()});
}

void KeptDeletes::give_up() {
  const std::scoped_lock lock(mutex_);
  for (const auto& [id, server] : servers_) {
    if (server.since) note_loss(id, server, false);
  }
}

std::vector<KeptDeletes::Loss> KeptDeletes::take_losses() {
  const std::scoped_lock lock(mutex_);
  return std::exchange(losses_, {});
}

}  // namespace quorate::relay
