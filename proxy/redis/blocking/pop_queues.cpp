#include "proxy/redis/blocking/pop_queues.h"

#include <algorithm>
#include <chrono>
#include <span>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/tracking_link.h"

namespace quorate::redis {

namespace {

// The time between two checks of a key. It grows with the number of keys, which bounds the load.
// A standby must find an element within a second.
constexpr base::Duration kTrackedKeyInterval = std::chrono::milliseconds(900);
constexpr base::Duration kUntrackedKeyInterval = std::chrono::milliseconds(50);
constexpr base::Duration kIntervalPerKey = std::chrono::microseconds(100);
/// A sleeper of another worker that does not use its turn delays the others only for so long.
constexpr base::Duration kLongestTurn = std::chrono::milliseconds(50);
constexpr base::Duration kLookAtTurn = std::chrono::milliseconds(1);
/// Up to so many keys are remembered from one command to the next.
constexpr size_t kRememberedQueues = 8192;
/// The sleepers of a queue usually have the same keys, so an empty key is reported for only a few.
constexpr size_t kReportedSleepers = 8;

uint64_t xxh3_of(std::string_view text) { return ring::hash_of(ring::HashKind::kXxh3, text); }

/// Returns the unread entries of `group`, if the reply to XINFO GROUPS tells. Redis 6.2 never does.
std::optional<uint64_t> lag_of(std::string_view reply, std::string_view group) {
  wire::RespCursor cursor(reply);
  wire::RespElement field;
  wire::RespElement value;
  bool is_its = false;
  while (cursor.read(field)) {
    if (!field.is_bulk() || !cursor.read(value)) continue;
    if (field.text == "name") is_its = value.text == group;
    if (is_its && field.text == "lag") return base::parse_integer<uint64_t>(value.text);
  }
  return std::nullopt;
}

/// Returns how many commands like the session's XREADGROUP it takes to read `entries`; at least 1.
uint64_t reads_for(uint64_t entries, const Session* session) {
  if (entries == 0 || session == nullptr) return 1;
  const std::vector<std::string>& words = session->blocked->words;
  uint64_t count = 0;  // no limit
  for (size_t i = 1; i + 1 < words.size() && !wire::is_option(words[i], "STREAMS"); ++i) {
    if (wire::is_option(words[i], "GROUP")) {
      i += 2;
    } else if (wire::is_option(words[i], "COUNT")) {
      count = base::parse_integer<uint64_t>(words[++i]).value_or(0);
    } else if (wire::is_option(words[i], "BLOCK")) {
      ++i;
    }
  }
  return count == 0 ? 1 : 1 + (entries - 1) / count;
}

}  // namespace

// --- commands ---

uint64_t PopQueues::Name::hash() const {
  const uint64_t place =
      uint64_t{pool} << 24 | uint64_t{database} << 8 | static_cast<uint64_t>(type);
  return xxh3_of(key) + 3 * xxh3_of(group) + place;
}

PopQueues::Queue& PopQueues::queue_of(Name name) {
  const auto [entry, is_new] = queues_.try_emplace(std::move(name));
  auto& [stored, queue] = *entry;
  if (is_new) {
    queue.name = &stored;
    queue.hash = stored.hash();
  }
  return queue;
}

void PopQueues::add(Session& session) {
  const session::BlockedCommand& blocked = *session.blocked;
  const bool is_list = blocked.spec->categories.has(wire::AclCategory::kList);
  const Type type = blocked.reads_streams ? Type::kStream
                    : is_list             ? Type::kList
                                          : Type::kSortedSet;
  const std::string_view group = blocked.reads_streams ? group_of(blocked.words) : "";
  Waiter& waiter = waiters_[session.id.place];
  waiter.ticket = blocked.ticket;
  // The answer to one check comes behind all earlier invalidations of that backend.
  std::set<cluster::BackendId> asked;
  for (const std::string& key : blocked.keys) {
    Queue& queue = queue_of(
        {session.pool, key, link::database_of(session.database), type, std::string(group)});
    ++queue.users;
    waiter.queues.push_back(&queue);
    const bool is_known = queue.is_tracked && queue.length == 0 && asked.contains(queue.backend);
    if (type == Type::kStream || is_known) continue;
    if (Check* sent = check(queue)) {
      sent->asker = session.id;
      sent->ticket = waiter.ticket;
      ++waiter.open_checks;
      asked.insert(queue.backend);
    }
  }
  places_ += waiter.queues.size();
}

void PopQueues::remove(const Session& session) {
  const auto entry = waiters_.extract(session.id.place);
  if (entry.empty()) return;
  places_ -= entry.mapped().queues.size();
  remove_from_standbys(session, entry.mapped());
  for (Queue* queue : entry.mapped().queues) {
    --queue->users;
    if (queue->sleepers.erase(entry.mapped().ticket) != 0) publish(*queue);
    const bool is_small =
        queues_.size() <= kRememberedQueues &&
        queue->name->key.size() + queue->name->group.size() <= limits::kCheckedKeyBytes;
    const bool is_urgent =
        queue->users == 0 ? !is_small : queue->length != 0 && !queue->sleepers.empty();
    set_timer(*queue, relay_.turn.now() + (is_urgent ? base::Duration() : kTrackedKeyInterval));
  }
}

bool PopQueues::is_worth_a_try(const Session& session, size_t key) const {
  const std::span queues = waiters_.at(session.id.place).queues;
  const Queue& queue = *queues[key];
  const uint64_t length = std::max<uint64_t>(queue.length, queue.is_tracked ? 0 : 1);
  if (length == 0 || queue.has_wrong_type) return queue.has_wrong_type;
  // A sleeper counts until its reply arrives. That must not let a later key win.
  if (std::ranges::any_of(queues.subspan(key + 1), &Queue::length)) return true;
  return length >
         queue.sleepers.size() + relay_.facts.pop_order.of_others(queue.hash, relay_.worker).count;
}

void PopQueues::on_try_sent(const Session& session, size_t key) {
  Waiter& waiter = waiters_.at(session.id.place);
  waiter.answers_at_try = answers_;
  if (waiter.queues[key]->length != 0) --waiter.queues[key]->length;
}

void PopQueues::on_try_answered(const Session& session, size_t key, bool has_popped) {
  Waiter& waiter = waiters_.at(session.id.place);
  waiter.has_popped = has_popped;
  // No check shows that another consumer has emptied a stream.
  if (!has_popped && waiter.keys && session.blocked->reads_streams)
    standbys_.on_empty(*waiter.keys);
  for (Queue* queue : waiter.queues) {
    // A try reads all its streams, and causes no invalidation.
    const bool is_stream = queue->name->type == Type::kStream;
    if (!is_stream && queue != waiter.queues[key]) continue;
    if (has_popped && is_stream) queue->length = std::max<uint64_t>(queue->length, 1);
    if (!has_popped && queue->answer <= waiter.answers_at_try) queue->length = 0;
  }
}

void PopQueues::sleep(const Session& session) {
  Waiter& waiter = waiters_.at(session.id.place);
  const bool is_first_sleep = !waiter.keys;
  if (is_first_sleep) add_to_standbys(session, waiter);
  for (size_t key = 0; key < waiter.queues.size(); ++key) {
    Queue& queue = *waiter.queues[key];
    const Sleeper sleeper{session.id, key, waiter.keys.value_or(0)};
    if (queue.sleepers.try_emplace(waiter.ticket, sleeper).second) publish(queue);
    // add() checks no stream, and a former standby has ignored its invalidation.
    if (is_first_sleep && queue.name->type == Type::kStream && !queue.is_tracked &&
        tracking_.contains(queue.backend) && !is_standby(queue)) {
      queue.next_check = {};
    }
    advance(queue);
  }
}

// --- standbys ---

void PopQueues::add_to_standbys(const Session& session, Waiter& waiter) {
  // Each proxy has its own numbers for the pools.
  Standbys::KeySet keys = xxh3_of(relay_.pools[session.pool].plan->name);
  for (const Queue* queue : waiter.queues) keys += queue->hash - (uint64_t{session.pool} << 24);
  const Queue& home = **std::ranges::min_element(
      waiter.queues, {}, [](const Queue* queue) -> const Name& { return *queue->name; });
  standbys_.add(keys, session.id.place, {session.pool, home.name->key, home.hash});
  waiter.keys = keys;
}

void PopQueues::remove_from_standbys(const Session& session, const Waiter& waiter) {
  if (!waiter.keys) return;
  const bool has_missed_changes = waiter.has_popped && !standbys_.is_active(*waiter.keys);
  uint64_t elements = 0;
  for (Queue* queue : waiter.queues) {
    elements += queue->length;
    if (has_missed_changes && !queue->is_tracked) invalidate(*queue, {});
  }
  standbys_.remove(*waiter.keys, session.id.place, waiter.has_popped, elements);
}

bool PopQueues::is_standby(const Queue& queue) const {
  return !queue.sleepers.empty() && std::ranges::none_of(queue.sleepers, [this](const auto& one) {
    return standbys_.is_active(one.second.keys);
  });
}

void PopQueues::on_active(uint32_t sleeper) {
  for (Queue* queue : waiters_.at(sleeper).queues) {
    if (!queue->is_tracked) queue->next_check = {};
    advance(*queue);
  }
}

void PopQueues::report_empty(const Queue& queue) {
  size_t reported = 0;
  for (const auto& [ticket, sleeper] : queue.sleepers) {
    if (reported++ == kReportedSleepers) return;
    const Session* session = relay_.clients.find_live(sleeper.session);
    // The sleeper's own pop may have emptied the key.
    if (session != nullptr && !session->blocked->is_asked) standbys_.on_empty(sleeper.keys);
  }
}

// --- checks ---

link::Link* PopQueues::link_to(link::Backend& backend) {
  if (!backend.available()) return nullptr;
  link::Link& link = backend.waits_link();
  const bool is_open =
      open_tracking_link(relay_, link, *this, {.name = wire::own_spelling("CLIENT")});
  return is_open && link.takes_commands() ? &link : relay_.links.for_question(backend);
}

PopQueues::Check* PopQueues::check(Queue& queue) {
  const Name& name = *queue.name;
  link::Backend& backend = relay_.backends.for_key(relay_.pools[name.pool], name.key);
  queue.backend = backend.number();
  link::Link* link = link_to(backend);
  if (link == nullptr) {
    note_answer(queue, {}, false);
    return nullptr;
  }
  relay_.requests.select_database(*link, name.database);
  text_.clear();
  if (name.type == Type::kStream) {
    wire::append_command(text_, {wire::own_spelling("XINFO"), "GROUPS", name.key});
  } else {
    wire::append_command(
        text_, {name.type == Type::kList ? wire::own_spelling("LLEN") : wire::own_spelling("ZCARD"),
                name.key});
  }
  Check& sent = checks_.emplace();
  sent.queue = &queue;
  ++queue.open_checks;
  const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, *link);
  relay_.requests.send(*link, text_, *this,
                       {.owner = sent.id, .detail = name.database, .arrival = relay_.turn.now()});
  return &sent;
}

void PopQueues::on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) {
  if (!piece.last) return;
  const Check* sent = checks_.find(pending.owner);
  if (sent == nullptr) {
    if (piece.view().starts_with('+')) tracking_.insert(link.backend());
    return;
  }
  Queue& queue = *sent->queue;
  const bool is_owner =
      queue.users != 0 &&
      relay_.backends.for_key(relay_.pools[queue.name->pool], queue.name->key).number() ==
          link.backend();
  note_answer(queue, piece.whole() && is_owner ? piece.view() : std::string_view(),
              link.kind() == link::LinkKind::kWaits && tracking_.contains(link.backend()));
  const bool is_first = sent->asker != base::SlabId{};
  end_check(pending.owner, true);
  if (!is_first && queue.length == 0 && queue.is_tracked && !queue.has_wrong_type)
    report_empty(queue);
  advance(queue);
}

void PopQueues::on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd) {
  if (const Check* sent = checks_.find(pending.owner)) {
    set_timer(*sent->queue, relay_.turn.now() + kUntrackedKeyInterval);
    invalidate(*sent->queue, kUntrackedKeyInterval);
    end_check(pending.owner, false);
  }
}

void PopQueues::end_check(base::SlabId id, bool is_answered) {
  const Check& sent = *checks_.find(id);
  --sent.queue->open_checks;
  Session* asker = relay_.clients.find_live(sent.asker);
  const auto waiter = asker != nullptr ? waiters_.find(sent.asker.place) : waiters_.end();
  if (waiter != waiters_.end() && waiter->second.ticket == sent.ticket) {
    if (!is_answered) waiter->second.lacks_answer = true;
    if (--waiter->second.open_checks == 0) relay_.clients.schedule(*asker);
  }
  checks_.erase(id);
}

void PopQueues::note_answer(Queue& queue, std::string_view reply, bool is_tracked) {
  const bool is_stream = queue.name->type == Type::kStream;
  queue.has_wrong_type = !is_stream && reply.starts_with("-WRONGTYPE");
  const bool has_failed = reply.empty() || (reply.starts_with('-') && !queue.has_wrong_type);
  if (!is_stream && !has_failed) {
    queue.length = base::parse_integer<uint64_t>(reply.substr(1, reply.size() - 3)).value_or(0);
    queue.answer = ++answers_;
  } else if (const uint64_t hash = xxh3_of(reply);
             std::exchange(queue.groups_hash, hash) != hash || has_failed || !queue.is_tracked) {
    // Only a standby relies on the lag, which a client can forge with XGROUP SETID.
    const auto lag = is_stream ? lag_of(reply, queue.name->group) : std::nullopt;
    const Session* first = queue.sleepers.empty()
                               ? nullptr
                               : relay_.clients.find_live(queue.sleepers.begin()->second.session);
    queue.length = lag == 0U && is_standby(queue) ? 0 : reads_for(lag.value_or(0), first);
    queue.answer = ++answers_;
  }
  queue.is_tracked = !has_failed && is_tracked;
  queue.next_check = relay_.turn.now() +
                     (queue.is_tracked ? kTrackedKeyInterval : kUntrackedKeyInterval) +
                     kIntervalPerKey * static_cast<int64_t>(queues_.size());
}

// --- invalidations ---

void PopQueues::invalidate(Queue& queue, base::Duration delay) {
  queue.is_tracked = false;
  queue.next_check = relay_.turn.now() + delay;
  if (!queue.sleepers.empty()) set_timer(queue, queue.next_check);
}

bool PopQueues::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (link.kind() != link::LinkKind::kWaits || !link.framer.piece_is_push()) return false;
  if (standbys_.takes(link, piece)) return true;
  const cluster::PoolId pool = relay_.backends.of(link).pool();
  auto keys = invalidated_keys(piece);
  if (!keys) {
    on_keys_moved(pool);
    return true;
  }
  for (wire::RespElement element; keys->read(element);) {
    for (auto entry = queues_.lower_bound({pool, std::string(element.text)});
         entry != queues_.end() && entry->first.pool == pool && entry->first.key == element.text;
         ++entry) {
      Queue& queue = entry->second;
      queue.is_tracked = false;
      if (is_standby(queue)) continue;
      queue.next_check = {};
      if (!queue.sleepers.empty() && queue.open_checks == 0 && check(queue) == nullptr)
        advance(queue);
    }
  }
  return true;
}

void PopQueues::on_link_closing(const link::Link& link, relay::LinkLoss) {
  if (link.kind() != link::LinkKind::kWaits || tracking_.erase(link.backend()) == 0) return;
  for (auto& [name, queue] : queues_) {
    if (queue.backend == link.backend()) invalidate(queue, kUntrackedKeyInterval);
  }
}

void PopQueues::on_keys_moved(uint32_t pool) {
  for (auto& [name, queue] : queues_) {
    if (name.pool == pool) invalidate(queue, {});
  }
}

// --- waking ---

void PopQueues::advance(Queue& queue) {
  if (queue.length == 0) queue.ticket_ahead = 0;  // the next element begins a new turn
  if (queue.sleepers.empty()) return set_timer(queue, relay_.turn.now() + kTrackedKeyInterval);
  if (queue.open_checks == 0 && relay_.turn.now() >= queue.next_check && check(queue) != nullptr)
    return;
  wake_sleepers(queue);
  if (queue.open_checks == 0) set_timer(queue, queue.next_check);
}

void PopQueues::wake_sleepers(Queue& queue) {
  uint64_t reserved = 0;
  for (const auto& [ticket, sleeper] : queue.sleepers) {
    if (queue.length <= reserved) return;
    Session* session = relay_.clients.find_live(sleeper.session);
    if (session == nullptr) continue;
    if (session->blocked->is_asked) {
      // A try that is older than the length may find nothing. Its sleeper is then still the first.
      if (session->blocked->next == sleeper.key &&
          waiters_.at(session->id.place).answers_at_try < queue.answer)
        ++reserved;
      continue;
    }
    if (yields(queue, ticket)) return;
    if (!wake_(*session, sleeper.key))
      return set_timer(queue, relay_.turn.now() + kUntrackedKeyInterval);
  }
}

bool PopQueues::yields(Queue& queue, uint64_t ticket) {
  const uint64_t ahead = relay_.facts.pop_order.of_others(queue.hash, relay_.worker).first_ticket;
  if (ahead > ticket) return false;
  const base::Instant now = relay_.turn.now();
  if (std::exchange(queue.ticket_ahead, ahead) != ahead) queue.ahead_since = now;
  if (now >= queue.ahead_since + kLongestTurn) return false;
  set_timer(queue, now + std::max(kLookAtTurn, (now - queue.ahead_since) / 4));
  return true;
}

void PopQueues::publish(const Queue& queue) {
  const uint64_t first = queue.sleepers.empty() ? UINT64_MAX : queue.sleepers.begin()->first;
  relay_.facts.pop_order.publish(queue.hash, relay_.worker, {queue.sleepers.size(), first});
}

void PopQueues::set_timer(Queue& queue, base::Instant at) {
  if (queue.timer && (*queue.timer)->first <= at) return;
  if (queue.timer) timers_.erase(*queue.timer);
  queue.timer = timers_.emplace(at, &queue);
  relay_.turn.wake_at(at);
}

void PopQueues::on_time() {
  while (!timers_.empty() && timers_.begin()->first <= relay_.turn.now()) {
    Queue& queue = *timers_.extract(timers_.begin()).mapped();
    queue.timer.reset();
    if (queue.users == 0 && queue.open_checks == 0) {
      queues_.erase(queues_.find(*queue.name));
    } else {
      advance(queue);
    }
  }
  if (!timers_.empty()) relay_.turn.wake_at(timers_.begin()->first);
}

}  // namespace quorate::redis
