#include "proxy/relay/clients/session_transfer.h"

#include <chrono>

namespace quorate::relay {

using session::MovedClient;

namespace {

/// The interval between searches for idle clients. A client that sends a command is noticed at
/// once.
constexpr base::Duration kIdleSearch = std::chrono::milliseconds(20);

bool is_plain_client(const Session& session) {
  if (session.io == nullptr || session.closing || session.input_ended || session.is_canary) {
    return false;
  }
  if (session.listens() || session.has_steps() || session.is_renaming() ||
      session.transaction != nullptr || session.large != nullptr) {
    return false;
  }
  // SUBSCRIBE and UNSUBSCRIBE have an effect before their last dispatch.
  if (const session::Subscriber* subscriber = session.subscriber.get()) {
    if (!subscriber->wanted.empty() || !subscriber->unsubscribe_reply.empty()) return false;
  }
  size_t bytes = session.carry.size() + session.backlog_bytes();
  if (const session::ClientDetails* details = session.details.get()) {
    bytes += details->name.size() + details->library_name.size() + details->library_version.size();
  }
  return bytes <= MovedClient::kMaxBytes;
}

bool is_between_commands(const Session& session) {
  const bool has_begun_nothing = session.wait == Wait::kNone || session.wait == Wait::kTransfer ||
                                 session.wait == Wait::kPaused;
  return has_begun_nothing && session.slots.in_flight() == 0 && !session.has_unsent();
}

uint32_t whole_seconds_since(base::Instant then, base::Instant now) {
  return static_cast<uint32_t>(std::chrono::floor<std::chrono::seconds>(now - then).count());
}

}  // namespace

bool SessionTransfer::holds(Session& session) {
  if (!is_plain_client(session)) return false;
  held_.emplace(session.client_id, session.id);
  return true;
}

std::vector<Session*> SessionTransfer::ready(size_t max) {
  std::vector<Session*> leaving;
  std::erase_if(held_, [&](const auto& entry) {
    Session* session = core_.clients.find(entry.second);
    if (session == nullptr || session->wait != Wait::kTransfer) return true;
    if (!is_plain_client(*session)) {
      core_.clients.resume(*session);
      return true;
    }
    if (!is_between_commands(*session)) {
      core_.clients.decide_on_reading(*session);
    } else if (leaving.size() < max) {
      leaving.push_back(session);
    }
    return false;
  });
  if (idle_.empty() && next_search_ <= core_.turn.now()) find_idle();
  for (; !idle_.empty() && leaving.size() < max; idle_.pop_back()) {
    Session* session = core_.clients.find(idle_.back());
    if (session == nullptr || session->wait == Wait::kTransfer) continue;
    if (is_plain_client(*session) && is_between_commands(*session)) leaving.push_back(session);
  }
  core_.turn.wake_at(idle_.empty() ? next_search_ : core_.turn.now() + kIdleSearch);
  return leaving;
}

void SessionTransfer::find_idle() {
  next_search_ = core_.turn.now() + kIdleSearch;
  core_.clients.for_each([this](const Session& session) {
    if (is_plain_client(session) && is_between_commands(session)) idle_.push_back(session.id);
  });
}

MovedClient SessionTransfer::export_session(Session& session) {
  MovedClient client{
      .pool = core_.pools[session.listener_pool].plan->name,
      .listener = session.local_address(),
      .id = session.client_id,
      .age_s = whole_seconds_since(session.created, core_.turn.now()),
      .idle_s = whole_seconds_since(session.last_input, core_.turn.now()),
      .flavor = session.flavor,
      .selection = session.database,
      .failed_logins = session.failed_logins,
      .flavor_known = session.flavor_known,
      .authenticated = session.authenticated,
      .replies_off = session.replies_off,
      .skip_next_reply = session.skip_next_reply,
      .has_written = session.has_written,
      .has_uncounted_write = session.has_uncounted_write || session.has_counted_no_copy,
      .is_raw = session.is_raw};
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
  if (session.backlog != nullptr) {
    client.unread.resize(session.backlog->size());
    session.backlog->copy_out(0, client.unread.size(), client.unread.data());
  } else if (!session.carry.empty()) {
    client.unread.assign(session.carry.data(), session.carry.size());
  }
  core_.clients.kill(session);
  return client;
}

bool import_session(Core& core, Session& session, const MovedClient& client) {
  if (link::is_resp(client.flavor) != link::is_resp(session.flavor)) return false;
  const bool has_one_database =
      session.is_quorum() || core.pools.plan().names_databases(*core.pools[session.pool].plan);
  if (has_one_database && link::database_of(client.selection) != 0) return false;
  core.receivers.notify(&Receiver::on_session_imported);
  session.created -= std::chrono::seconds(client.age_s);
  session.last_input -= std::chrono::seconds(client.idle_s);
  session.flavor = client.flavor;
  session.flavor_known = client.flavor_known;
  session.database = client.selection;
  session.failed_logins = client.failed_logins;
  session.replies_off = client.replies_off;
  session.skip_next_reply = client.skip_next_reply;
  session.has_written = client.has_written;
  session.has_uncounted_write = client.has_uncounted_write;
  session.is_raw = client.is_raw;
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
  if (client.at_sentinel_port) {
    session.limit_to_sentinel();
    const auto& sentinel = core.pools[session.listener_pool].plan->sentinel;
    return sentinel && sentinel->has_own_port;
  }
  if (!client.authenticated) return true;  // it has the rights of a new client
  session.authenticated = true;
  return core.dialects.of(session).renew_user(session);
}

}  // namespace quorate::relay
