#include "proxy/redis/pushes/monitors.h"

#include <algorithm>
#include <utility>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::redis {

using link::Backend;
using session::Monitor;

namespace {

/// The proxies' own frequent requests that have no spelling of their own: handshakes, SELECT (each
/// line shows the database anyway), the switches of modes, command lookups, sync markers
/// (link::SyncMarker), marks (WriteMarks), rounds (relay::AckTracker) and markers (ShardFeeds).
constexpr std::string_view kOwnWords[] = {
    "\"HELLO\"",
    "\"AUTH\"",
    "\"SELECT\"",
    "\"CLIENT\" \"NO-TOUCH\"",
    "\"CLIENT\" \"IMPORT-SOURCE\"",
    "\"CLIENT\" \"ID\"",
    "\"COMMAND\" \"INFO\"",
    "\"INFO\" \"Server\"",
    "\"SUBSCRIBE\" \"~q:e:",
    "\"UNSUBSCRIBE\" \"~q:e:",
    "\"ECHO\" \"QUORATE-",
    "\"FUNCTION\" \"RESTORE\" \"\\n\\x00]\\x9b",
    "\"PUBLISH\" \"~q:e:",
    "\"EVAL\" \"redis.call('DEL','~q:none') return redis.call('INCR','~q:seq')\"",
    "\"DEL\" \"~q:none\"",
    "\"SETRANGE\" \"~q:probe\"",
    "\"EXISTS\" \"~q:probe\"",
    "\"eVAL\" \"redis.call('SELECT',0) local key='~q:view' ",  // control/shards/data_id.cpp
};

bool is_proxy_request(std::string_view line) {
  // These are the replies to OwnCommands, and to has_received_all().
  if (line == "+PONG\r\n" || line == "+OK\r\n" || !line.starts_with('+')) return true;
  constexpr std::string_view kBehindAddress = "] ";
  const size_t at = line.find(kBehindAddress);
  if (at == std::string_view::npos) return false;
  line.remove_prefix(at + kBehindAddress.size());
  const std::string_view name = line.starts_with('"') ? line.substr(1, line.find('"', 1) - 1) : "";
  return std::ranges::contains(wire::kHiddenSpellings, name) || is_about_hidden_key(line) ||
         std::ranges::any_of(kOwnWords,
                             [line](std::string_view words) { return line.starts_with(words); });
}

}  // namespace

Monitors::Feed* Monitors::feed_of(Session& session, const Backend& backend) {
  for (Feed& feed : session.monitor->feeds) {
    if (feed.link->backend() == backend.number()) return &feed;
  }
  return nullptr;
}

DispatchResult Monitors::begin(Session& session) {
  if (session.monitor == nullptr) {
    session.monitor = std::make_unique<Monitor>();
    session.note_lent();
    sessions_.push_back(session.id);
    ++relay_.facts.pool_monitors[session.listener_pool];
  }
  Monitor& monitor = *session.monitor;
  refusal_ = std::exchange(monitor.refusal, {});
  const Wait wait = refusal_.empty() ? listen_to_all(session) : Wait::kNone;
  if (wait != Wait::kNone && refusal_.empty()) return wait;
  if (refusal_.empty() && !monitor.feeds.empty()) {
    monitor.has_begun = true;
    return replies_.ok(session);
  }
  end(session);
  return replies_.refuse_for_pool(session, refusal_);
}

/// Returns a wait if a backend has not confirmed MONITOR yet, or too many links are connecting.
Wait Monitors::listen_to_all(Session& session) {
  Monitor& monitor = *session.monitor;
  Wait wait = Wait::kNone;
  for (const cluster::BackendId node : relay_.pools[session.listener_pool].plan->nodes) {
    Backend& backend = relay_.backends[node];
    if (const Feed* feed = feed_of(session, backend)) {
      if (!feed->is_confirmed) wait = Wait::kQuestion;
      continue;
    }
    link::Link* link = nullptr;
    switch (relay_.links.lend(session, backend, link::Flavor::kResp2, link)) {
      case PinResult::kUnavailable: continue;
      case PinResult::kAllLent: refusal_ = relay::Links::all_lent_error(backend); return wait;
      case PinResult::kWait:
        wait = Wait::kBackend;
        if (!monitor.has_begun) relay::Links::wait_to_open(session, backend);
        continue;
      case PinResult::kPinned: break;
    }
    monitor.feeds.push_back({.link = link, .held = {}});
    link->framer.expect_lines();
    if (link->state() != link::LinkState::kConnecting &&
        !relay_.backends.migration_of(backend).fence_name.empty()) {
      // The runner of a migration would kill a connection that keeps its fence in its name.
      const std::string request =
          wire::encode_command({wire::own_spelling("CLIENT"), "SETNAME", "q:monitor"});
      relay_.requests.forward_quietly(session, *link, request, link->redis.database);
    }
    ask(session, *link, wire::encode_command({"MONITOR"}));
    wait = Wait::kQuestion;
  }
  return wait;
}

void Monitors::end(Session& session) {
  if (session.monitor == nullptr) return;
  const auto monitor = std::move(session.monitor);
  session.note_lent();
  std::erase(sessions_, session.id);
  --relay_.facts.pool_monitors[session.listener_pool];
  for (const Feed& feed : monitor->feeds) relay_.closer.give_up(*feed.link);
}

bool Monitors::has_received_all(Session& session) {
  if (session.monitor == nullptr) return true;
  Monitor& monitor = *session.monitor;
  if (!monitor.is_flushing) {
    for (Feed& feed : monitor.feeds) {
      // The reply to a PING could be that of an earlier heartbeat.
      feed.is_flushing = feed.is_confirmed;
      if (feed.is_flushing)
        relay_.requests.append(*feed.link, wire::encode_command({"CLIENT", "ID"}));
    }
  }
  monitor.is_flushing = std::ranges::any_of(monitor.feeds, &Feed::is_flushing);
  return !monitor.is_flushing;
}

void Monitors::on_answer(Session* session, link::Link& link, const link::Pending&,
                         std::string_view answer) {
  if (session == nullptr || session->monitor == nullptr) return;
  if (answer.starts_with('+')) {
    if (Feed* feed = feed_of(*session, relay_.backends.of(link))) feed->is_confirmed = true;
  } else if (session->monitor->has_begun) {
    relay_.output.end_session(session->id, answer);
  } else {
    session->monitor->refusal = answer.substr(1, answer.find("\r\n") - 1);
  }
}

bool Monitors::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (!link.is_lent() || link.framer.piece_is_push()) return false;
  Session* session = relay_.clients.find(link.owner);
  if (session == nullptr || session->monitor == nullptr) return false;
  auto& feeds = session->monitor->feeds;
  const auto feed = std::ranges::find(feeds, &link, &Feed::link);
  if (feed == feeds.end()) return false;
  if (!session->monitor->has_begun || session->dead || session->closing) return true;
  if (piece.whole()) {
    if (!piece.view().starts_with('+') && std::exchange(feed->is_flushing, false))
      relay_.clients.on_answer(session->id);
    if (!is_proxy_request(piece.view())) relay_.output.push(session->id, piece.view());
    return true;
  }
  feed->held.append(piece.view());
  if (feed->held.size() > limits::kSubscriberOutput) {
    relay_.output.cut_off_subscriber(session->id);
  } else if (piece.last) {
    const std::string line = std::exchange(feed->held, {});
    if (!is_proxy_request(line)) relay_.output.push(session->id, line);
  }
  return true;
}

void Monitors::on_link_lost(Session& session, const link::Link& link) {
  if (session.monitor == nullptr) return;
  auto& feeds = session.monitor->feeds;
  const auto feed = std::ranges::find(feeds, &link, &Feed::link);
  if (feed == feeds.end()) return;
  const bool was_confirmed = feed->is_confirmed;
  if (feed->is_flushing) relay_.clients.on_answer(session.id);
  feeds.erase(feed);
  const Backend& backend = relay_.backends[link.backend()];
  if (!was_confirmed || !session.monitor->has_begun || backend.removed()) return;
  if (relay_.pools[backend.pool()].plan->is_off_ring(backend.number())) return;
  if (relay_.primaries.has_other_primary(backend) && backend.available())
    return;  // a switchover: see revive()
  relay_.output.close_subscriber(session.id);
}

void Monitors::revive() {
  for (const base::SlabId id : sessions_) {
    Session* session = relay_.clients.find(id);
    if (!session->monitor->has_begun || session->dead || session->closing) continue;
    refusal_.clear();
    listen_to_all(*session);
    if (refusal_.empty()) continue;
    std::string error;
    wire::append_error(error, refusal_);
    relay_.output.end_session(id, error);
  }
}

}  // namespace quorate::redis
