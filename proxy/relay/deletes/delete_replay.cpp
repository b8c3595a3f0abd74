#include "proxy/relay/deletes/delete_replay.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

namespace quorate::relay {

namespace {

constexpr base::Duration kReplayRetry = std::chrono::milliseconds(100);
/// Another worker may have the batch, so a waiting command asks again after this time.
constexpr base::Duration kKeptKeyPoll = std::chrono::milliseconds(5);
/// If no command has asked for this long, the next one gets a new deadline.
constexpr base::Duration kKeptKeyPause = std::chrono::milliseconds(500);
/// A replica may lack a replayed delete. So a failover within this time repeats the delete.
constexpr base::Duration kWatchAfterReplay = std::chrono::minutes(1);
constexpr size_t kKeptErrorBytes = 200;

struct NotedKey {
  cluster::PoolId pool;
  uint32_t database;
  uint32_t size;
};

link::Link* ready_link_to(link::Backend& backend) {
  link::Link* found = nullptr;
  backend.for_each_link([&found](link::Link& link) {
    if (found == nullptr && link.kind() == link::LinkKind::kMain && link.user == link::kNoUser &&
        link.state() == link::LinkState::kReady && link.has_room()) {
      found = &link;
    }
  });
  return found;
}

}  // namespace

// --- clients' commands ---

OrWait<Pick> DeleteReplay::admit(link::Backend& owner, const Key& key) {
  if (!kept_.may_have(owner.number()) || !kept_.has(owner.number(), key)) return Pick::kLink;
  replay_soon();
  if (relay_.primaries.holds_commands(owner)) return Wait::kPrimary;
  const base::Instant now = relay_.turn.now();
  if (owner.available()) {
    Waiting& waiting = waiting_[owner.number()];
    if (now - waiting.last_asked > kKeptKeyPause)
      waiting.deadline = now + owner.limits().wait_limit();
    waiting.last_asked = now;
    if (now < waiting.deadline) {
      relay_.primaries.resume_soon(now + kKeptKeyPoll);
      return Wait::kPrimary;
    }
  }
  ++owner.counters.unavailable;
  return Pick::kUnavailable;
}

void DeleteReplay::note_write(const Key& key) {
  const PoolPlan& pool = *relay_.pools[key.pool].plan;
  if (pool.home_nodes.empty() || home_of(pool, key.name) == owner_of(pool, key.name)) return;
  kept_.watch(relay_.pools.shared_plan(), key, relay_.facts.memory.limit, relay_.turn.now());
}

void DeleteReplay::append_to_note(std::string& note, const Key& key) {
  const NotedKey head{key.pool, key.database, static_cast<uint32_t>(key.name.size())};
  note.append(reinterpret_cast<const char*>(&head), sizeof head).append(key.name);
}

DeleteReplay::Key DeleteReplay::take_from_note(std::string_view& note) {
  NotedKey head{};
  std::memcpy(&head, note.data(), sizeof head);
  const std::string_view name = note.substr(sizeof head, head.size);
  note.remove_prefix(sizeof head + head.size);
  return {head.pool, static_cast<uint16_t>(head.database), name};
}

void DeleteReplay::on_dispatched(Session& session, uint32_t slot, std::string_view note,
                                 DispatchResult progress) {
  const bool has_slot = session.slots.next() != slot;
  if (!has_slot) session.hooks->remove_last(slot);
  while (progress.is_done() && !note.empty()) {
    const Key key = take_from_note(note);
    const PoolPlan& pool = *relay_.pools[key.pool].plan;
    if (!has_slot) {
      keep(key, true);  // the delete was refused without a reply
    } else if (!pool.home_nodes.empty() && home_of(pool, key.name) != owner_of(pool, key.name)) {
      keep(key, false);
    }
  }
}

void DeleteReplay::on_failure(std::string_view note, link::Failure failure) {
  while (link::is_fleet_failure(failure) && !note.empty()) keep(take_from_note(note), true);
}

void DeleteReplay::on_session_end(Session& session) {
  if (session.hooks == nullptr || relay_.pools[session.listener_pool].plan->protocol != protocol_)
    return;
  for (uint32_t slot = session.slots.head(); slot != session.slots.next(); ++slot)
    session.hooks->report_failure(slot, link::Failure::kUnknownClosed);
}

void DeleteReplay::keep(const Key& key, bool at_owner) {
  const KeptDeletes::Plan& plan = relay_.pools.shared_plan();
  if (plan->find_pool(key.pool) == nullptr) return;
  for (const cluster::PoolId pool :
       kept_.keep(plan, key, at_owner, relay_.facts.memory.limit, relay_.turn.now())) {
    // Another worker may have kept keys of a pool that this worker does not know yet.
    if (plan->find_pool(pool) != nullptr) ++relay_.pools[pool].counters.kept_delete_overflows;
  }
  replay_soon();
}

// --- replaying ---

void DeleteReplay::on_plan() {
  is_used_ = std::ranges::any_of(relay_.pools.plan().pools, [this](const auto& pool) {
    return pool != nullptr && pool->protocol == protocol_ && pool->replays_deletes();
  });
  kept_.adopt(relay_.pools.shared_plan(), protocol_, relay_.turn.now());
  replay_soon();
}

void DeleteReplay::on_backend_ready(link::Backend& backend, const link::Link&) {
  retry_at_.erase(backend.number());
  replay_soon();
}

void DeleteReplay::replay_soon() {
  if (!kept_.empty()) relay_.receivers.call_after_event(*this);
}

bool DeleteReplay::after_event() {
  replay();
  return false;
}

bool DeleteReplay::may_replay_at(const link::Backend& backend) const {
  const PoolPlan& pool = *relay_.pools[backend.pool()].plan;
  if (pool.protocol != protocol_ || backend.removed() || backend.down()) return false;
  // An ejected server gets its deletes before any proxy reads there, unless it is to be replaced.
  if (backend.ejected() && relay_.primaries.has_failover_target(backend)) return false;
  const auto retry = retry_at_.find(backend.number());
  return !backend.is_paused() && !backend.is_switching_over() &&
         (retry == retry_at_.end() || retry->second <= relay_.turn.now());
}

void DeleteReplay::replay() {
  std::erase_if(waiting_, [this](const auto& entry) { return !kept_.may_have(entry.first); });
  if (kept_.empty()) return;
  relay_.turn.wake_in(kReplayRetry);
  for (const cluster::BackendId id : kept_.due_servers()) {
    link::Backend* backend = relay_.backends.find(id);
    if (backend == nullptr || !may_replay_at(*backend)) continue;
    link::Link* link = ready_link_to(*backend);
    if (link == nullptr) {
      retry_at_[id] = relay_.turn.now() + kReplayRetry;
      relay_.backends.reconnect(*backend);
    } else if (auto batch = kept_.begin_batch(id)) {
      begin(*link, replays_[id] = {.batch = std::move(*batch)});
    }
  }
}

void DeleteReplay::send(link::Link& link, Replay& replay, std::string_view request) {
  const auto checked = SyncScope::if_shared_by_users(relay_.sync_markers, link);
  relay_.requests.send(
      link, request, *this,
      {.detail = link.speaks_resp() ? link.redis.database : 0, .arrival = relay_.turn.now()});
  ++replay.awaited;
}

void DeleteReplay::fail(Replay& replay, std::string_view error) {
  replay.has_failed = true;
  replay.error = error.substr(0, std::min(error.find('\r'), kKeptErrorBytes));
}

void DeleteReplay::on_reply(link::Link& link, link::Pending&, const link::ReplyPiece& piece) {
  link::Backend& backend = relay_.backends.of(link);
  Replay& replay = replays_.at(backend.number());
  if (piece.first) replay.reply.clear();
  if (!relay_.memory.fits(replay.reply.size() + piece.size))
    fail(replay, "its reply does not fit into max_memory");
  if (!replay.has_failed) replay.reply.append(piece.view());
  if (!piece.last) return;
  if (!replay.has_failed) {
    // A long purge must outlast a link that retires.
    link::Link* next = link.takes_requests() ? &link : &backend.main_link(link.flavor(), 0);
    const bool goes_on = may_replay_at(backend) && relay_.backends.ensure_open(*next);
    on_answer(goes_on ? next : nullptr, replay, replay.reply);
  }
  end_request(backend, replay);
}

void DeleteReplay::on_no_reply(link::Backend& backend, const link::Pending&, RequestEnd) {
  Replay& replay = replays_.at(backend.number());
  fail(replay, {});
  end_request(backend, replay);
}

void DeleteReplay::end_request(link::Backend& backend, Replay& replay) {
  if (--replay.awaited != 0) return;
  const cluster::BackendId id = backend.number();
  const base::Instant now = relay_.turn.now();
  PoolRuntime& pool = relay_.pools[backend.pool()];
  const KeptDeletes::Batch& batch = replay.batch;
  if (replay.has_failed) {
    kept_.fail_batch(id, replay.error);
    retry_at_[id] = now + kReplayRetry;
  } else {
    pool.counters.replayed_deletes += batch.keys.size();
    const bool may_be_lost = protocol_ == cluster::Protocol::kRedis &&
                             (pool.plan->has_shard_replicas() || pool.plan->follows_servers);
    kept_.finish_batch(id, batch, may_be_lost ? now + kWatchAfterReplay : now,
                       relay_.facts.memory.limit, now);
    relay_.primaries.resume_all();
  }
  replays_.erase(id);
  replay_soon();
}

}  // namespace quorate::relay
