#include "proxy/memcached/shards/cache_replicas.h"

#include <algorithm>

#include "consensus/base/release.h"
#include "proxy/memcached/shards/write_of.h"

namespace quorate::memcached {

namespace {

/// The warmers of all workers may hold max_memory divided by this, and so may the open writes.
constexpr size_t kCopiesDivisor = 16;
constexpr size_t kBytesOfOpenWrite = 96;
/// The gaps between samples are random, so that keys that are read in a cycle all get their turn.
constexpr uint32_t kReadsPerSample = 64;
/// A replica gets two deletes and a copy for each write that a client may queue at the primary.
constexpr double kQueueMultiple = 4;
/// In Pending::opcode, beside the Purpose: the request belongs to a MigrationInvalidator.
constexpr uint16_t kOfMigration = 0x100;
/// A larger reply to a write has a value, and does not wait.
constexpr size_t kLongestWaitingReply = limits::kKiB;

Tag tag_of(const link::Pending& pending) {
  return {static_cast<Purpose>(pending.opcode & ~kOfMigration), pending.owner.place, pending.slot};
}

}  // namespace

// --- the plan ---

void CacheReplicas::on_keys_moved(uint32_t pool) {
  // A client's next command at the new owner must not overtake its write at the old one.
  if (migrations_.contains(pool)) relay_.clients.on_keys_moved(pool);
}

void CacheReplicas::on_plan() {
  adopt_shards();
  adopt_migrations();
  // A silent server that is no longer primary would keep its clients until their timeouts.
  std::vector<link::Link*> links;
  for (cluster::BackendId id = 0; id < servers_.size(); ++id) {
    const ShardInvalidator* shard = shard_of(id);
    if (shard == nullptr || shard->primary().id == id || !relay_.backends[id].ejected()) continue;
    relay_.backends[id].for_each_link([&links](link::Link& link) { links.push_back(&link); });
  }
  for (link::Link* link : links) relay_.closer.give_up(*link);
}

void CacheReplicas::adopt_shards() {
  const relay::ServingPlan& plan = relay_.pools.plan();
  std::vector<const relay::PoolPlan*> pools;
  size_t replicas = 0;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || pool->protocol != cluster::Protocol::kMemcached ||
        !cluster::has_shard_replicas(pool->consistency)) {
      continue;
    }
    pools.push_back(pool.get());
    for (const relay::ShardPlan& shard : pool->shards) replicas += shard.replicas.size();
  }
  servers_.resize(relay_.backends.size());
  auto before = std::exchange(shards_, {});
  for (const relay::PoolPlan* pool : pools) {
    for (size_t i = 0; i < pool->shards.size(); ++i) {
      const relay::ShardPlan& shard = pool->shards[i];
      auto copies = std::move(before[{pool->id, shard.name}]);
      if (copies == nullptr) copies = std::make_shared<ShardInvalidator>(relay_.random.next());
      shards_[{pool->id, shard.name}] = servers_[shard.primary].shard = copies;
      ShardInvalidator::Config config{
          .primary = server_of(shard.primary, false),
          .view = shard.view,
          .since = shard.since,
          .max_bytes = relay_.memory.share(kCopiesDivisor) / std::max<size_t>(replicas, 1)};
      for (const cluster::BackendId id : shard.replicas) {
        config.replicas.push_back(server_of(id, std::ranges::contains(pool->replicas[i], id)));
        servers_[id].shard = copies;
        // The handshake shows which commands the replica understands.
        link::Backend& backend = relay_.backends[id];
        if (!servers_[id].command_set && backend.available()) relay_.backends.reconnect(backend);
      }
      copies->adopt(config, relay_.turn.now());
      carry_out(*copies);
    }
  }
  for (const auto& [name, gone] : before) {
    for (Server& server : servers_) {
      if (server.shard == gone) server.shard.reset();
    }
  }
  // Another server may get the id of a backend whose pool is gone.
  relay_.backends.for_each([this](const link::Backend& backend) {
    if (relay_.pools[backend.pool()].is_gone) servers_[backend.number()] = {};
  });
}

void CacheReplicas::adopt_migrations() {
  const relay::ServingPlan& plan = relay_.pools.plan();
  for (const auto& pool : plan.pools) {
    if (pool != nullptr && pool->migration.items != nullptr && !migrations_.contains(pool->id))
      migrations_.try_emplace(pool->id, relay_.random.next());
  }
  std::erase_if(migrations_, [&](const auto& one) { return plan.find_pool(one.first) == nullptr; });
  for (auto& [id, migration] : migrations_) {
    const relay::PoolPlan& pool = *plan.pools[id];
    MigrationInvalidator::Config config{
        .routes = pool.migration.items,
        .servers = {},
        .max_bytes = relay_.memory.share(kCopiesDivisor) / migrations_.size()};
    for (const cluster::BackendId node : pool.nodes)
      config.servers.push_back(server_of(node, true));
    for (const OpenWrites& open : open_) {
      if (relay_.backends[open.server].pool() != id) continue;
      for (const auto& [place, write] : open.writes) {
        migration.invalidator.on_still_open(write, open.server, config.routes.get(),
                                            relay_.turn.now());
      }
    }
    migration.invalidator.adopt(config, relay_.turn.now());
    carry_out(migration);
  }
  drop_idle_migrations();
}

void CacheReplicas::drop_idle_migrations() {
  std::erase_if(migrations_, [](const auto& one) { return one.second.invalidator.is_idle(); });
  are_used_ = !shards_.empty() || !migrations_.empty();
}

CacheReplicas::Migration* CacheReplicas::migration_of(cluster::BackendId server) {
  if (migrations_.empty()) return nullptr;
  const auto found = migrations_.find(relay_.backends[server].pool());
  return found != migrations_.end() ? &found->second : nullptr;
}

CacheServer CacheReplicas::server_of(cluster::BackendId id, bool counts) const {
  return {id, relay_.backends.plan_of(id).serial,
          servers_[id].command_set.value_or(CommandSet::kMeta), counts};
}

ShardInvalidator* CacheReplicas::shard_of(cluster::BackendId server) const {
  return server < servers_.size() ? servers_[server].shard.get() : nullptr;
}

void CacheReplicas::on_backend_ready(link::Backend& backend, const link::Link& link) {
  const cluster::BackendId id = backend.number();
  if (link.speaks_resp() || link.is_lent()) return;
  std::optional<CommandSet>& command_set = servers_[id].command_set;
  const std::optional<CommandSet> before = command_set;
  if (link.flavor() == link::Flavor::kMemcachedText) {
    command_set = command_set_of(backend.server_version);
  } else if (!command_set && !relay_.backends.plan_of(id).password.empty()) {
    command_set = CommandSet::kBinary;
  }
  if (command_set.value_or(CommandSet::kMeta) != before.value_or(CommandSet::kMeta)) {
    adopt_shards();
    adopt_migrations();
  }
  if (ShardInvalidator* shard = shard_of(id)) shard->on_connected(id, relay_.turn.now());
  if (Migration* migration = migration_of(id))
    migration->invalidator.on_connected(id, relay_.turn.now());
  carry_out(id);
}

// --- clients' commands ---

void CacheReplicas::on_request(link::Link& link, const wire::TextRequest& request) {
  if (has_copies(link.backend())) {
    if (auto write = write_of(request)) return on_write(link, std::move(*write));
  }
  const bool is_sample =
      until_sample_ == 0 || (request.verb == wire::TextVerb::kMetaGet && --until_sample_ == 0);
  if (is_sample) sample(link, request.key());
}

void CacheReplicas::on_request(link::Link& link, const wire::BinaryRequest& request) {
  if (until_sample_ == 0) return sample(link, request.key);
  if (!has_copies(link.backend())) return;
  if (auto write = write_of(request)) on_write(link, std::move(*write));
}

void CacheReplicas::on_retrieval(link::Link& link, std::string_view key, bool touches) {
  if (!touches) return sample(link, key);
  on_write(link, {.kind = Write::Kind::kChange, .key = std::string(key)});
}

void CacheReplicas::sample(const link::Link& link, std::string_view key) {
  until_sample_ = 1 + static_cast<uint32_t>(relay_.random.below(2 * kReadsPerSample - 1));
  ShardInvalidator* shard = shard_of(link.backend());
  if (shard == nullptr) return;
  shard->warm(key, relay_.turn.now());
  carry_out(*shard);
}

void CacheReplicas::on_write(link::Link& link, Write write) {
  ShardInvalidator* shard = shard_of(link.backend());
  Migration* migration = migration_of(link.backend());
  const bool migrates = migration != nullptr && migration->invalidator.concerns(write);
  if (shard == nullptr && !migrates) return;
  const uint32_t place = link.pushed();
  if (shard != nullptr) shard->on_sent(write, link.backend(), relay_.turn.now());
  if (migrates) {
    migration->invalidator.on_sent(write, link.backend());
    link.offers_replies = true;
  }
  carry_out(link.backend());
  auto open = std::ranges::find(open_, link.opening(), &OpenWrites::opening);
  if (open == open_.end()) open = open_.insert(open, {link.backend(), &link, link.opening()});
  relay_.receivers.call_after_event(*this);
  if (open_bytes_ > std::max(relay_.memory.share(kCopiesDivisor), limits::kMiB)) {
    // One flush stands for all the keys that there is no room to remember.
    write = {.kind = Write::Kind::kFlush};
    if (!open->writes.empty() && open->writes.back().first == place &&
        open->writes.back().second.kind == write.kind) {
      return;
    }
  }
  open_bytes_ += kBytesOfOpenWrite + write.key.size();
  open->writes.emplace_back(place, std::move(write));
}

bool CacheReplicas::after_event() {
  for (OpenWrites& open : open_) look_at(open);
  std::erase_if(open_, [](const OpenWrites& open) { return open.writes.empty(); });
  return !open_.empty();
}

void CacheReplicas::look_at(OpenWrites& open) {
  const link::Link* link = nullptr;
  relay_.backends[open.server].for_each_link([&](const link::Link& one) {
    if (&one == open.link && one.state() != link::LinkState::kClosed) link = &one;
  });
  if (link != nullptr && link->opening() != open.opening) {
    // The connection was lost, and the new one carries the writes that had not been sent.
    open.opening = link->opening();
    for (auto& [place, write] : open.writes) place = link->pushed();
  }
  const size_t before = open.writes.size();
  while (!open.writes.empty() &&
         (link == nullptr || static_cast<int32_t>(link->popped() - open.writes.front().first) >= 0))
    end_write(open);
  if (open.writes.size() != before) carry_out(open.server);
}

MigrationInvalidator::Ticket CacheReplicas::end_write(OpenWrites& open) {
  const Write write = std::move(open.writes.front().second);
  open.writes.pop_front();
  open_bytes_ -= kBytesOfOpenWrite + write.key.size();
  const base::Instant now = relay_.turn.now();
  if (ShardInvalidator* shard = shard_of(open.server)) shard->on_ended(write, open.server, now);
  Migration* migration = migration_of(open.server);
  return migration != nullptr ? migration->invalidator.on_ended(write, open.server, now) : 0;
}

bool CacheReplicas::takes_reply(link::Link& link, const link::ReplyPiece& piece) {
  const auto open = std::ranges::find(open_, link.opening(), &OpenWrites::opening);
  if (open != open_.end()) look_at(*open);
  link.offers_replies = open != open_.end() && !open->writes.empty();
  if (!link.offers_replies || open->writes.front().first != link.popped() + 1) return false;
  Migration* migration = migration_of(open->server);
  if (migration == nullptr || !migration->invalidator.concerns(open->writes.front().second) ||
      piece.size > kLongestWaitingReply || !relay_.delivery.may_answer_later(link, piece)) {
    return false;
  }
  const MigrationInvalidator::Ticket ticket = end_write(*open);
  if (ticket != 0) {
    migration->replies[ticket] = {link.pendings().front(), std::string(piece.view())};
    relay_.delivery.take_off(link);
  }
  carry_out(open->server);
  return ticket != 0;
}

// --- own requests ---

void CacheReplicas::on_reply(link::Link& link, link::Pending& pending,
                             const link::ReplyPiece& piece) {
  const cluster::BackendId server = link.backend();
  if (piece.whole()) {
    end_request(server, pending, piece.view());
    return carry_out(server);
  }
  const std::pair key(server, pending.owner.place);
  std::string& reply = pieces_[key];
  if (piece.first) reply.clear();
  // The rest of a value that is too large for a copy is dropped.
  if (reply.size() < CacheWarmer::kLargestValue + limits::kKiB) reply.append(piece.view());
  if (!piece.last) return;
  end_request(server, pending, pieces_.extract(key).mapped());
  carry_out(server);
}

void CacheReplicas::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                relay::RequestEnd) {
  pieces_.erase({backend.number(), pending.owner.place});
  end_request(backend.number(), pending, {});
  // The link is being closed, and takes no request now.
  relay_.turn.wake_at(relay_.turn.now());
}

void CacheReplicas::end_request(cluster::BackendId server, const link::Pending& pending,
                                std::string_view reply) {
  const base::Instant now = relay_.turn.now();
  if ((pending.opcode & kOfMigration) != 0) {
    if (Migration* migration = migration_of(server))
      migration->invalidator.on_reply(tag_of(pending), reply, now, relay_.turn.wall_time());
  } else if (ShardInvalidator* shard = shard_of(server)) {
    shard->on_reply(tag_of(pending), reply, now, relay_.turn.wall_time());
  }
}

void CacheReplicas::on_time() {
  for (const auto& [name, shard] : shards_) {
    shard->on_time(relay_.turn.now());
    carry_out(*shard);
  }
  for (auto& [pool, migration] : migrations_) {
    migration.invalidator.on_time(relay_.turn.now());
    carry_out(migration);
  }
  drop_idle_migrations();
}

void CacheReplicas::carry_out(cluster::BackendId server) {
  if (ShardInvalidator* shard = shard_of(server)) carry_out(*shard);
  if (Migration* migration = migration_of(server)) carry_out(*migration);
}

void CacheReplicas::carry_out(ShardInvalidator& shard) { send_requests(shard, 0); }

void CacheReplicas::carry_out(Migration& migration) {
  send_requests(migration.invalidator, kOfMigration);
  for (const auto& [ticket, server, write] : std::exchange(migration.invalidator.ended(), {})) {
    if (ShardInvalidator* shard = shard_of(server)) {
      shard->on_ended(write, server, relay_.turn.now());
      carry_out(*shard);
    }
    if (auto waiting = migration.replies.extract(ticket))
      relay_.delivery.answer_later(waiting.mapped().pending, waiting.mapped().bytes);
  }
}

template <class Invalidator>
void CacheReplicas::send_requests(Invalidator& invalidator, uint16_t kind) {
  const base::Instant now = relay_.turn.now();
  // A request that cannot be sent ends at once, which may bring further requests.
  while (!invalidator.out().requests.empty()) {
    std::swap(sending_, invalidator.out());
    size_t begin = 0;
    for (const Outbox::Request& request : sending_.requests) {
      const std::string_view bytes(sending_.bytes.data() + begin, request.end - begin);
      begin = request.end;
      if (link::Link* link = link_for(request)) {
        relay_.requests.send(
            *link, bytes, *this,
            {.owner = {.place = request.tag.owner},
             .slot = request.tag.item,
             .arrival = now,
             .opcode = static_cast<uint16_t>(static_cast<uint16_t>(request.tag.purpose) | kind)});
      } else {
        invalidator.on_reply(request.tag, {}, now, relay_.turn.wall_time());
      }
    }
    sending_.requests.clear();
    sending_.bytes.clear();
    if (sending_.bytes.capacity() > limits::kReadBytes) base::release(sending_.bytes);
  }
  relay_.turn.wake_at(invalidator.next_deadline());
}

link::Link* CacheReplicas::link_for(const Outbox::Request& request) {
  link::Backend& backend = relay_.backends[request.server];
  if (!backend.available()) return nullptr;
  link::Link& link = backend.main_link(request.flavor, 0);
  return relay_.backends.ensure_open(link) && link.is_within(kQueueMultiple) ? &link : nullptr;
}

}  // namespace quorate::memcached
