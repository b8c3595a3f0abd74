#include "proxy/redis/quorum/replica_tracking.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/tracking_link.h"

namespace quorate::redis {

namespace {

/// The time between two tests of a tracking link.
constexpr std::chrono::milliseconds kTestLinksEvery{1000};
/// A link that serves only waiters is tested if it has been silent for so long: every other time.
constexpr std::chrono::milliseconds kSilenceForWaiters{1500};
/// The expired or forgotten keys that one timer event removes.
constexpr size_t kKeysAtOnce = 256;

/// Returns true if the reply to the GET of a meta shows no state that is newer than `found`.
bool will_report(std::string_view reply, const quorum::FoundState& found) {
  wire::RespElement element;
  if (!wire::RespCursor(reply).read(element)) return false;
  // A replica without the meta may have forgotten a newer tombstone.
  if (element.is_nil()) return !found.is_present;
  const auto meta = element.is_bulk() ? acceptor::parse_meta(element.text) : std::nullopt;
  // The watermark of an absent key is read last, and may have passed a write of the key meanwhile.
  return meta && meta->version <= found.version && (found.is_present || !meta->present());
}

bool has_same_replicas(const cluster::ReplicaTable& one, const cluster::ReplicaTable& other) {
  if (&one == &other) return true;
  if (one.cluster() != other.cluster() || one.pool() != other.pool()) return false;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (one.slot(slot).configuration != other.slot(slot).configuration) return false;
  }
  return true;
}

int64_t milliseconds_of(quorum::Now now) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(now.wall).count();
}

}  // namespace

// --- finding notifiers ---

void ReplicaTracking::track(Session& session, uint32_t slot, std::string_view key,
                            const quorum::FoundState& found) {
  if (key.size() > limits::kTrackedKeyBytes) return queue_.add_key(session, slot, key);
  const QuorumPool& pool = pools_[session.pool];
  activate(pool);
  const TrackedKeys::State state{
      .version = found.is_present ? std::optional(found.version) : std::nullopt,
      .expires_at_ms = found.is_present ? found.expires_at_ms : 0};
  if (!keys_.add(pool.id, key, state, {session.id, slot})) return;
  find_notifiers(pool, key, found, std::nullopt);
}

void ReplicaTracking::track_waited(cluster::PoolId pool, std::string_view key,
                                   const std::optional<quorum::FoundState>& found) {
  const base::Instant now = relay_.turn.now();
  if (pools_.find(pool) == nullptr || !waited_.may_begin(pool, key, now)) return;
  activate(pools_[pool]);
  waited_.begin(pool, key, {.read_at = now, .exists = found && found->is_present});
  // Without a leader, this proxy would not hear that the slot has other replicas.
  if (!found || !relay_.facts.has_leader) return waited_.invalidate(pool, key);
  find_notifiers(pools_[pool], key, *found, now);
}

void ReplicaTracking::activate(const QuorumPool& pool) {
  if (active_.empty()) next_test_ = relay_.turn.now() + kTestLinksEvery;
  active_.try_emplace(pool.id, pool.table);
}

void ReplicaTracking::find_notifiers(const QuorumPool& pool, std::string_view key,
                                     const quorum::FoundState& found,
                                     std::optional<base::Instant> read_at) {
  arm_timer();
  const cluster::ReplicaTable& table = *pool.table;
  // While a slot moves, a write needs a majority of the old replicas, too.
  const cluster::ReplicaList& replica_set = table.slot(table.slot_of(key)).replica_set;
  Check& check = checks_.emplace();
  check.pool = pool.id;
  check.key = key;
  check.found = found;
  check.read_at = read_at;
  check.missing = replica_set.majority();
  std::string request;
  wire::append_command(request, {"GET", std::string(acceptor::kMetaPrefix).append(key)});
  for (const cluster::ReplicaList::Place& place : replica_set.all()) {
    if (place.backend == cluster::kNobody) continue;
    const auto id = pool.backends.find(table.backends()[place.backend].serial);
    link::Link* link = id != pool.backends.end() ? link_to(relay_.backends[id->second]) : nullptr;
    if (link == nullptr) continue;
    relay_.requests.send(*link, request, *this, {.owner = check.id, .arrival = relay_.turn.now()});
    ++check.open;
  }
  judge(check);
}

link::Link* ReplicaTracking::link_to(link::Backend& backend) {
  if (!backend.available()) return nullptr;
  link::Link& link = backend.tracking_link();
  return open_tracking_link(relay_, link, *this) && link.has_room() ? &link : nullptr;
}

void ReplicaTracking::on_reply(link::Link& link, link::Pending& pending,
                               const link::ReplyPiece& piece) {
  if (!piece.last) return;
  uint64_t& confirmed = confirmed_[link.backend()];
  if (pending.owner == base::SlabId{}) {
    if (piece.view() == "+OK\r\n") confirmed = link.opening();
  } else if (Check* check = checks_.find(pending.owner)) {
    count_answer(*check, confirmed == link.opening() && piece.whole() &&
                             will_report(piece.view(), check->found));
  }
}

void ReplicaTracking::on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd) {
  if (Check* check = checks_.find(pending.owner)) count_answer(*check, false);
}

void ReplicaTracking::count_answer(Check& check, bool will_report) {
  --check.open;
  if (will_report) --check.missing;
  judge(check);
}

void ReplicaTracking::judge(Check& check) {
  const bool has_failed = check.open < check.missing;
  if (has_failed) invalidate(check.pool, check.key);
  if (check.missing == 0 && check.read_at) waited_.confirm(check.pool, check.key, *check.read_at);
  if (has_failed || check.missing == 0) checks_.erase(check.id);
}

// --- changes ---

bool ReplicaTracking::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (link.kind() != link::LinkKind::kTracking || !link.framer.piece_is_push()) return false;
  const cluster::PoolId pool = relay_.backends.of(link).pool();
  if (!relay_.pools[pool].plan->is_quorum()) return false;
  if (!piece.first || !piece.view().starts_with(kInvalidate)) return true;
  auto metas = invalidated_keys(piece);
  if (!metas) {
    invalidate_all(pool);
    return true;
  }
  for (wire::RespElement element; metas->read(element);) {
    if (!element.text.starts_with(acceptor::kMetaPrefix)) continue;
    invalidate(pool, element.text.substr(acceptor::kMetaPrefix.size()));
  }
  return true;
}

void ReplicaTracking::on_tracking_link_lost(link::Backend& backend) {
  if (relay_.pools[backend.pool()].plan->is_quorum()) invalidate_all(backend.pool());
}

void ReplicaTracking::on_plan() {
  constexpr size_t kTrackedDivisor = 8;
  keys_.set_bound_in_sum(
      std::min(limits::kTrackedBytes / relay_.facts.workers, relay_.memory.share(kTrackedDivisor)));
  std::erase_if(active_, [this](const auto& one) {
    if (pools_.find(one.first) != nullptr) return false;
    waited_.invalidate_all(one.first);
    return true;
  });
  for (auto& [id, table] : active_) {
    const auto before = std::exchange(table, pools_[id].table);
    if (!has_same_replicas(*before, *table)) invalidate_all(id);
  }
}

void ReplicaTracking::invalidate(cluster::PoolId pool, std::string_view key) {
  keys_.invalidate(pool, key);
  waited_.invalidate(pool, key);
}

void ReplicaTracking::invalidate_all(cluster::PoolId pool) {
  waited_.invalidate_all(pool);
  for (const base::SlabId id : keys_.readers_of(pool)) {
    keys_.forget(id);
    if (Session* session = relay_.clients.find_live(id)) queue_.add_all(*session);
  }
}

// --- time ---

void ReplicaTracking::on_time() {
  if (keys_.catch_up(milliseconds_of(pools_.now()), kKeysAtOnce)) {
    relay_.turn.wake_in(std::chrono::milliseconds(1));
  }
  if (next_test_ <= relay_.turn.now()) {
    next_test_ = relay_.turn.now() + kTestLinksEvery;
    for (auto pool = active_.begin(); pool != active_.end();) {
      pool = keep_links(pool->first) ? std::next(pool) : active_.erase(pool);
    }
  }
  if (!active_.empty()) arm_timer();
}

bool ReplicaTracking::keep_links(cluster::PoolId pool) {
  const base::Instant now = relay_.turn.now();
  const bool has_caches = relay_.facts.pool_tracking[pool] != 0;
  const bool is_used = waited_.forget_old(pool, now) || has_caches;
  if (!relay_.facts.has_leader) invalidate_all(pool);
  for (const auto& [serial, id] : pools_[pool].backends) {
    link::Link& link = relay_.backends[id].tracking_link();
    if (!is_used) {
      relay_.closer.give_up(link);
    } else if (link.state() == link::LinkState::kReady && link.pendings().empty() &&
               (has_caches || now >= link.times.last_received + kSilenceForWaiters)) {
      ask_to_track(relay_, link, *this);
    }
  }
  return is_used;
}

void ReplicaTracking::arm_timer() {
  relay_.turn.wake_at(next_test_);
  const auto expiry = keys_.next_expiry();
  if (!expiry) return;
  const int64_t left = *expiry - milliseconds_of(pools_.now());
  relay_.turn.wake_in(
      std::chrono::milliseconds(std::clamp<int64_t>(left, 1, kTestLinksEvery.count())));
}

}  // namespace quorate::redis
