#include "proxy/memcached/shards/cache_replicas.h"

#include <algorithm>

#include "consensus/base/release.h"

namespace quorate::memcached {

namespace {

/// The warmers of all workers may hold max_memory divided by this, and so may the open writes.
constexpr size_t kCopiesDivisor = 16;
constexpr size_t kBytesOfOpenWrite = 96;
/// The gaps between samples are random, so that keys that are read in a cycle all get their turn.
constexpr uint32_t kReadsPerSample = 64;
/// A replica gets two deletes and a copy for each write that a client may queue at the primary.
constexpr double kQueueMultiple = 4;

Tag tag_of(const link::Pending& pending) {
  return {static_cast<Purpose>(pending.opcode), pending.owner.place, pending.slot};
}

// What a client's request may change at a memcached server, as far as replicas must know it. A new
// lifetime is a change, too: a replica must not keep an item longer than the primary does.

/// Returns nullopt if the request changes no item. REQUIRES: the request has at most one key.
std::optional<Write> write_of(const wire::TextRequest& request) {
  using enum wire::TextVerb;
  const auto has_flag = [&](std::string_view letters) {
    return std::any_of(request.words.begin() + 1, request.words.end(), [&](std::string_view word) {
      return letters.find(word.front()) != std::string_view::npos;
    });
  };
  const auto of_key = [&](Write::Kind kind, bool tells_size = false) {
    Write write{.kind = kind, .key = std::string(request.key())};
    if (tells_size) write.size = static_cast<size_t>(request.value_size);
    return write;
  };
  switch (request.verb) {
    case kSet:
    case kReplace:
    case kCas: return of_key(Write::Kind::kChange, true);
    case kAdd:  // a refused add leaves a value of any size
    case kAppend:
    case kPrepend:
    case kIncr:
    case kDecr:
    case kTouch:
    case kGat:
    case kGats:
    case kMetaArithmetic: return of_key(Write::Kind::kChange);
    case kDelete:
    case kMetaDelete: return of_key(Write::Kind::kRemove);
    case kMetaSet: return of_key(Write::Kind::kChange, !has_flag("MIC"));
    case kMetaGet:
      // T sets a lifetime, N creates the item, and R hands out the right to recache it.
      if (request.has_foreign_flag || has_flag("TNR")) return of_key(Write::Kind::kChange);
      return std::nullopt;
    case kFlushAll:
      return Write{.kind = Write::Kind::kFlush, .delay = request.has_exptime ? request.exptime : 0};
    default: return std::nullopt;
  }
}

std::optional<Write> write_of(const wire::BinaryRequest& request) {
  using enum wire::BinaryOpcode;
  Write write{.kind = Write::Kind::kChange, .key = std::string(request.key)};
  switch (request.loud) {
    case kSet:
    case kReplace: write.size = static_cast<size_t>(request.value_size); return write;
    case kAdd:
    case kAppend:
    case kPrepend:
    case kIncrement:
    case kDecrement:
    case kTouch:
    case kGat:
    case kGatK: return write;
    case kDelete: write.kind = Write::Kind::kRemove; return write;
    case kFlush:
      write.kind = Write::Kind::kFlush;
      for (const char byte : request.extras.substr(0, 4)) {
        write.delay = write.delay << 8 | static_cast<unsigned char>(byte);
      }
      return write;
    default: return std::nullopt;
  }
}

}  // namespace

// --- the plan ---

void CacheReplicas::on_plan() {
  adopt_shards();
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
        config.replicas.push_back(server_of(id, std::ranges::count(pool->replicas[i], id) != 0));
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
  if (command_set.value_or(CommandSet::kMeta) != before.value_or(CommandSet::kMeta)) adopt_shards();
  if (ShardInvalidator* shard = shard_of(id)) {
    shard->on_connected(id, relay_.turn.now());
    carry_out(*shard);
  }
}

// --- clients' commands ---

void CacheReplicas::on_request(link::Link& link, const wire::TextRequest& request) {
  if (shard_of(link.backend()) != nullptr) {
    if (auto write = write_of(request)) return on_write(link, std::move(*write));
  }
  const bool is_sample =
      until_sample_ == 0 || (request.verb == wire::TextVerb::kMetaGet && --until_sample_ == 0);
  if (is_sample) sample(link, request.key());
}

void CacheReplicas::on_request(link::Link& link, const wire::BinaryRequest& request) {
  if (until_sample_ == 0) return sample(link, request.key);
  if (shard_of(link.backend()) == nullptr) return;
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
  if (shard == nullptr) return;
  const uint32_t place = link.pushed();
  shard->on_sent(write, link.backend(), relay_.turn.now());
  carry_out(*shard);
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
  ShardInvalidator* shard = shard_of(open.server);
  const size_t before = open.writes.size();
  for (; !open.writes.empty(); open.writes.pop_front()) {
    const auto& [place, write] = open.writes.front();
    if (link != nullptr && static_cast<int32_t>(link->popped() - place) < 0) break;
    open_bytes_ -= kBytesOfOpenWrite + write.key.size();
    if (shard != nullptr) shard->on_ended(write, open.server, relay_.turn.now());
  }
  if (shard != nullptr && open.writes.size() != before) carry_out(*shard);
}

// --- own requests ---

void CacheReplicas::on_reply(link::Link& link, link::Pending& pending,
                             const link::ReplyPiece& piece) {
  if (piece.whole()) return end_request(link.backend(), pending, piece.view());
  const std::pair key(link.backend(), pending.owner.place);
  std::string& reply = pieces_[key];
  if (piece.first) reply.clear();
  // The rest of a value that is too large for a copy is dropped.
  if (reply.size() < CacheWarmer::kLargestValue + limits::kKiB) reply.append(piece.view());
  if (piece.last) end_request(link.backend(), pending, pieces_.extract(key).mapped());
}

void CacheReplicas::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                relay::RequestEnd) {
  pieces_.erase({backend.number(), pending.owner.place});
  ShardInvalidator* shard = shard_of(backend.number());
  if (shard == nullptr) return;
  shard->on_reply(tag_of(pending), {}, relay_.turn.now(), relay_.turn.wall_time());
  // The link is being closed, and takes no request now.
  relay_.turn.wake_at(relay_.turn.now());
}

void CacheReplicas::end_request(cluster::BackendId server, const link::Pending& pending,
                                std::string_view reply) {
  ShardInvalidator* shard = shard_of(server);
  if (shard == nullptr) return;
  shard->on_reply(tag_of(pending), reply, relay_.turn.now(), relay_.turn.wall_time());
  carry_out(*shard);
}

void CacheReplicas::on_time() {
  for (const auto& [name, shard] : shards_) {
    shard->on_time(relay_.turn.now());
    carry_out(*shard);
  }
}

void CacheReplicas::carry_out(ShardInvalidator& shard) {
  const base::Instant now = relay_.turn.now();
  // A request that cannot be sent ends at once, which may bring further requests.
  while (!shard.out().requests.empty()) {
    std::swap(sending_, shard.out());
    size_t begin = 0;
    for (const Outbox::Request& request : sending_.requests) {
      const std::string_view bytes(sending_.bytes.data() + begin, request.end - begin);
      begin = request.end;
      if (link::Link* link = link_for(request)) {
        relay_.requests.send(*link, bytes, *this,
                             {.owner = {.place = request.tag.owner},
                              .slot = request.tag.item,
                              .arrival = now,
                              .opcode = static_cast<uint16_t>(request.tag.purpose)});
      } else {
        shard.on_reply(request.tag, {}, now, relay_.turn.wall_time());
      }
    }
    sending_.requests.clear();
    sending_.bytes.clear();
    if (sending_.bytes.capacity() > limits::kReadBytes) base::release(sending_.bytes);
  }
  relay_.turn.wake_at(shard.next_deadline());
}

link::Link* CacheReplicas::link_for(const Outbox::Request& request) {
  link::Backend& backend = relay_.backends[request.server];
  if (!backend.available()) return nullptr;
  link::Link& link = backend.main_link(request.flavor, 0);
  return relay_.backends.ensure_open(link) && link.is_within(kQueueMultiple) ? &link : nullptr;
}

}  // namespace quorate::memcached
