#include "proxy/relay/clients/session_transfer.h"

#include <algorithm>
#include <chrono>

namespace quorate::relay {

using session::MovedClient;

namespace {

/// The interval between searches for idle clients. A client that sends a command is noticed at
/// once.
constexpr base::Duration kIdleSearch = std::chrono::milliseconds(20);
/// The most blocked commands that one search takes back. Each needs a new connection to its server.
constexpr size_t kInterruptsAtOnce = 32;
/// The time in which a transaction can end by itself.
constexpr base::Duration kTimeForWatch = std::chrono::seconds(1);
/// The time before drain_timeout in which the clients with an open MULTI move.
constexpr base::Duration kTimeToMove = std::chrono::seconds(2);
constexpr std::string_view kOpenInUpgrade =
    "ERR the transaction was not executed: it has outlasted an upgrade of the proxy";
constexpr base::Duration kAnnounceAgain = std::chrono::seconds(1);

bool is_ending(const Session& session) {
  return session.io == nullptr || session.closing || session.input_ended;
}

bool moves_in_two_steps(const Session& session) {
  return session.is_subscribed() || session.monitor != nullptr;
}

bool fits_message(const Session& session) {
  size_t bytes = session.carry.size() + session.backlog_bytes();
  if (const session::ClientDetails* details = session.details.get()) {
    bytes += details->name.size() + details->library_name.size() + details->library_version.size();
  }
  // Subscriber::topic_bytes counts each name twice.
  return bytes <= MovedClient::kMaxBytes &&
         (session.subscriber == nullptr ||
          session.subscriber->topic_bytes <= 2 * MovedClient::kMaxSubscribeBytes);
}

/// Returns true if a command has had an effect, and must be dispatched again.
bool is_inside_command(Core& core, const Session& session) {
  if (const session::Subscriber* subscriber = session.subscriber.get()) {
    if (!subscriber->wanted.empty() || subscriber->has_pinged ||
        !subscriber->unsubscribe_reply.empty()) {
      return true;
    }
  }
  return session.has_topics_left() || session.dump != nullptr || session.is_renaming() ||
         session.large != nullptr || (session.monitor != nullptr && !session.monitor->has_begun) ||
         (session.tracking != nullptr && session.tracking->change != nullptr) ||
         core.dialects.of(session).keeps_reply(session);
}

bool is_between_commands(const Session& session) {
  const bool has_begun_nothing = session.wait == Wait::kNone || session.wait == Wait::kTransfer ||
                                 session.wait == Wait::kPaused;
  return has_begun_nothing && session.slots.in_flight() == 0 && !session.has_unsent();
}

uint32_t whole_seconds_since(base::Instant then, base::Instant now) {
  return static_cast<uint32_t>(std::chrono::floor<std::chrono::seconds>(now - then).count());
}

/// Returns what the client has said with its commands about the connection.
MovedClient settings_of(Core& core, const Session& session) {
  MovedClient client{
      .pool = core.pools[session.listener_pool].plan->name,
      .listener = session.local_address(),
      .id = session.client_id,
      .age_s = whole_seconds_since(session.created, core.turn.now()),
      .idle_s = whole_seconds_since(session.last_input, core.turn.now()),
      .flavor = session.flavor,
      .selection = session.database,
      .failed_logins = session.failed_logins,
      .flavor_known = session.flavor_known,
      .authenticated = session.authenticated,
      .replies_off = session.replies_off,
      .skip_next_reply = session.skip_next_reply,
      .has_written = session.has_written,
      .has_uncounted_write = session.has_uncounted_write || session.has_counted_no_copy,
      .is_raw = session.is_raw,
      .hides_sets = session.hides_sets,
      .hides_misses = session.hides_misses};
  client.at_sentinel_port = session.at_sentinel_port;
  if (const session::ClientDetails* details = session.details.get()) {
    client.user = details->user;
    client.name = details->name;
    client.library_name = details->library_name;
    client.library_version = details->library_version;
    client.no_evict = details->no_evict;
    client.follows_redirects = details->follows_redirects;
    client.has_sentinel_login = details->has_sentinel_login;
  }
  return client;
}

MovedClient::Tracking tracking_of(const session::Tracking& tracking) {
  const session::TrackingOptions& options = tracking.options;
  return {.broadcasts = options.broadcasts,
          .opts_in = options.opts_in,
          .opts_out = options.opts_out,
          .skips_own = options.skips_own,
          .caching = tracking.caching,
          .lost_target = tracking.lost_target,
          .redirect = options.redirect,
          .prefixes = options.prefixes};
}

}  // namespace

// --- the old process ---

bool SessionTransfer::has_movable_state(const Session& session) const {
  if (is_ending(session) || session.is_canary || session.is_expected) return false;
  if ((session.listens() || session.transaction != nullptr) && !options_.takes_state) return false;
  if (session.transaction != nullptr) {
    const base::Duration drain = options_.drain_timeout;
    const base::Duration time_to_end =
        session.transaction->open ? drain - std::min(drain / 2, kTimeToMove) : kTimeForWatch;
    if (began_ == base::kNever || core_.turn.now() < began_ + time_to_end) return false;
  }
  return !announced_.contains(session.client_id) && !is_inside_command(core_, session) &&
         fits_message(session);
}

bool SessionTransfer::is_movable(const Session& session) const {
  return session.blocked == nullptr && has_movable_state(session);
}

bool SessionTransfer::is_ready(const Session& session) const {
  if (!is_movable(session)) return false;
  // A subscriber that reads slowly may always have unsent messages.
  const bool only_sends = session.slots.in_flight() == 0 &&
                          (session.wait == Wait::kNone || session.wait == Wait::kOutput ||
                           session.wait == Wait::kTransfer);
  return is_between_commands(session) || (moves_in_two_steps(session) && only_sends);
}

bool SessionTransfer::holds(Session& session) {
  if (const auto found = announced_.find(session.client_id); found != announced_.end())
    return found->second.stage != Announced::Stage::kRefused;
  if (!is_movable(session)) return false;
  held_.emplace(session.client_id, session.id);
  return true;
}

std::vector<Session*> SessionTransfer::ready(size_t max) {
  began_ = std::min(began_, core_.turn.now());
  std::vector<Session*> leaving;
  for (auto entry = announced_.begin(); entry != announced_.end();) {
    if (!advance(entry->first, entry->second)) {
      entry = announced_.erase(entry);
      continue;
    }
    const Announced& announced = (entry++)->second;
    if (announced.stage != Announced::Stage::kMuted || leaving.size() >= max) continue;
    Session* session = core_.clients.find(announced.session);
    if (is_between_commands(*session)) leaving.push_back(session);
  }
  std::erase_if(held_, [&](const auto& entry) {
    Session* session = core_.clients.find(entry.second);
    if (session == nullptr || session->wait != Wait::kTransfer) return true;
    if (!is_movable(*session)) {
      core_.clients.resume(*session);
      return true;
    }
    if (!is_ready(*session)) {
      core_.clients.decide_on_reading(*session);
    } else if (leaving.size() < max) {
      leaving.push_back(session);
    }
    return false;
  });
  if (idle_.empty() && next_search_ <= core_.turn.now()) find_idle();
  for (; !idle_.empty() && leaving.size() < max; idle_.pop_back()) {
    Session* session = core_.clients.find(idle_.back());
    if (session != nullptr && session->wait != Wait::kTransfer && is_ready(*session))
      leaving.push_back(session);
  }
  core_.turn.wake_at(idle_.empty() ? next_search_ : core_.turn.now() + kIdleSearch);
  return leaving;
}

void SessionTransfer::find_idle() {
  next_search_ = core_.turn.now() + kIdleSearch;
  size_t interrupts = 0;
  core_.clients.for_each([&](Session& session) {
    if (is_ready(session)) {
      idle_.push_back(session.id);
    } else if (session.wait == Wait::kBlocked && interrupts < kInterruptsAtOnce &&
               has_movable_state(session) && core_.dialects.of(session).take_back(session)) {
      ++interrupts;
    }
  });
}

bool SessionTransfer::advance(uint64_t client_id, Announced& announced) {
  using enum Announced::Stage;
  if (announced.stage == kRefused) return core_.turn.now() < announced.retry_at;
  Session* session = core_.clients.find(announced.session);
  if (session == nullptr || is_ending(*session)) {
    withdrawn_.push_back(client_id);
    if (session == nullptr || session->dead) return false;
    if (announced.stage == kMuted) core_.output.close_subscriber(session->id);
    if (session->wait == Wait::kTransfer) core_.clients.resume(*session);
    return false;
  }
  if (announced.stage == kFlushing && session->wait != Wait::kQuestion) {
    const Wait wait = core_.dialects.of(*session).await_messages(*session);
    if (wait != Wait::kNone) {
      core_.clients.count_blocked(*session, false);  // CLIENT PAUSE may have held a command
      session->wait = wait;
    } else if (fits_message(*session)) {
      announced.stage = kMuted;
      session->own_subscriber().is_muted = true;
    } else {
      withdrawn_.push_back(client_id);
      keep(*session, announced);
    }
  }
  if (announced.stage == kMuted && !fits_message(*session)) {
    core_.output.close_subscriber(session->id);
    withdrawn_.push_back(client_id);
    return false;
  }
  core_.clients.decide_on_reading(*session);
  return true;
}

void SessionTransfer::keep(Session& session, Announced& announced) {
  announced.stage = Announced::Stage::kRefused;
  announced.retry_at = core_.turn.now() + kAnnounceAgain;
  if (session.wait == Wait::kTransfer) core_.clients.resume(session);
}

void SessionTransfer::on_answer(uint64_t client_id, bool is_subscribed) {
  const auto found = announced_.find(client_id);
  if (found == announced_.end() || found->second.stage != Announced::Stage::kAsked) return;
  Session* session = core_.clients.find(found->second.session);
  if (is_subscribed) {
    found->second.stage = Announced::Stage::kFlushing;
  } else if (session != nullptr) {
    keep(*session, found->second);
  }
}

MovedClient::Step SessionTransfer::step_of(const Session& session) const {
  if (announced_.contains(session.client_id)) return MovedClient::Step::kAnnounced;
  return moves_in_two_steps(session) ? MovedClient::Step::kAnnouncement : MovedClient::Step::kOnly;
}

MovedClient SessionTransfer::export_session(Session& session) {
  MovedClient client = settings_of(core_, session);
  client.step = step_of(session);
  if (client.step == MovedClient::Step::kAnnouncement) {
    client.idle_s = 0;  // the session is no subscriber yet, so it could time out
    client.unread = core_.dialects.of(session).subscribe_commands(session);
    client.topics = topic_counts_of(session);
    held_.erase(session.client_id);
    announced_.emplace(session.client_id, Announced{.session = session.id});
    return client;
  }
  announced_.erase(session.client_id);
  client.watch_lost = session.transaction != nullptr;
  client.is_in_multi = client.watch_lost && session.transaction->open;
  client.is_redirect_target =
      session.subscriber != nullptr && session.subscriber->is_redirect_target;
  if (session.tracking != nullptr) client.tracking = tracking_of(*session.tracking);
  if (session.backlog != nullptr) {
    client.unread.resize(session.backlog->size());
    session.backlog->copy_out(0, client.unread.size(), client.unread.data());
  } else if (!session.carry.empty()) {
    client.unread.assign(session.carry.data(), session.carry.size());
  }
  core_.receivers.notify(&Receiver::on_session_exported, session);
  core_.clients.kill(session);
  return client;
}

// --- the new process ---

bool import_session(Core& core, Session& session, const MovedClient& client) {
  if (link::is_resp(client.flavor) != link::is_resp(session.flavor)) return false;
  const bool has_one_database =
      session.is_quorum() || core.pools.plan().names_databases(*core.pools[session.pool].plan);
  if (has_one_database && link::database_of(client.selection) != 0) return false;
  session.is_expected = client.step == MovedClient::Step::kAnnouncement;
  session.created = core.turn.now() - std::chrono::seconds(client.age_s);
  session.last_input = core.turn.now() - std::chrono::seconds(client.idle_s);
  session.flavor = client.flavor;
  session.flavor_known = client.flavor_known;
  session.database = client.selection;
  session.failed_logins = client.failed_logins;
  session.replies_off = client.replies_off;
  session.skip_next_reply = client.skip_next_reply;
  session.has_written = client.has_written;
  session.has_uncounted_write = client.has_uncounted_write;
  session.is_raw = client.is_raw;
  session.hides_sets = client.hides_sets;
  session.hides_misses = client.hides_misses;
  session.restrict_commands();
  session.last_write_slot = session.slots.next() - 1;
  if (!client.user.empty()) {
    session.own_details() = {.name = client.name,
                             .library_name = client.library_name,
                             .library_version = client.library_version,
                             .user = client.user,
                             .no_evict = client.no_evict,
                             .follows_redirects = client.follows_redirects,
                             .has_sentinel_login = client.has_sentinel_login};
  }
  if (client.watch_lost) session.begin_transaction().watch_lost = true;
  if (client.is_in_multi) {
    session::Transaction& transaction = session.begin_transaction();
    transaction.open = transaction.aborted = true;
    transaction.abort_reason = kOpenInUpgrade;
    transaction.multi = "*1\r\n$5\r\nMULTI\r\n";
  }
  core.receivers.notify(&Receiver::on_session_imported, session, client);
  if (client.at_sentinel_port) {
    session.limit_to_sentinel();
    const auto& sentinel = core.pools[session.listener_pool].plan->sentinel;
    return sentinel && sentinel->has_own_port;
  }
  if (!client.authenticated) return true;  // it has the rights of a new client
  session.authenticated = true;
  return core.dialects.of(session).renew_user(session);
}

bool has_run_all(const Session& session) {
  return session.wait == Wait::kNone && !session.runnable && !session.has_steps() &&
         session.large == nullptr && session.backlog == nullptr && session.carry.empty();
}

MovedClient::TopicCounts topic_counts_of(const Session& session) {
  const session::Subscriber* subscriber = session.subscriber.get();
  const bool monitors = session.monitor != nullptr;
  if (subscriber == nullptr) return {.monitors = monitors};
  return {.of_pool = subscriber->count() + subscriber->count(session::TopicKind::kShard),
          .of_sentinel = subscriber->sentinel_topics.size(),
          .monitors = monitors};
}

}  // namespace quorate::relay
