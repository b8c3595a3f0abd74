#include "proxy/redis/pushes/invalidations.h"

#include <algorithm>

#include "backends/wire/key_walk.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/client_ids.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/common/tracking_link.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::redis {

using link::Backend;
using link::Flavor;
using link::Link;
using session::TrackingOptions;

namespace {

/// The longest time between two attempts to reopen a lost BCAST connection.
constexpr base::Duration kReviveEvery = std::chrono::milliseconds(100);

std::string_view text_of_line(std::string_view reply) {
  return reply.substr(1, reply.find("\r\n") - 1);
}

/// Returns true if the session's RESP3 connections track. Otherwise its RESP2 connections track.
bool tracks_in_resp3(const Session& session) { return is_resp3(session) || session.is_quorum(); }

}  // namespace

// --- on and off ---

DispatchResult Invalidations::turn_on(Session& session, TrackingOptions options,
                                      const std::vector<std::string>& prefixes) {
  if (session.tracking == nullptr) {
    session.tracking = std::make_unique<Tracking>();
    session.note_lent();
  }
  Tracking& tracking = *session.tracking;
  if (tracking.change == nullptr) {
    tracking.change = std::make_unique<Tracking::Change>(
        Tracking::Change{.options = std::move(options), .prefixes = prefixes});
    ++tracking.version;
  }
  const bool needs_links = !session.is_quorum() || tracking.change->options.broadcasts;
  bool is_any_ready = !needs_links;
  Wait wait = Wait::kNone;
  for (const cluster::BackendId node : relay_.pools[session.pool].plan->nodes) {
    if (!needs_links) break;
    Backend& backend = relay_.backends[node];
    Source& source = source_of(session, backend);
    // After a refusal, only wait for the requests that are in flight already.
    if (!tracking.refusal.empty() && !source.is_asked()) continue;
    switch (prepare(session, source)) {
      case Step::kReady: is_any_ready = true; break;
      case Step::kAsked: wait = Wait::kQuestion; break;
      case Step::kCrowded: wait = relay::Links::wait_to_open(session, backend); break;
      case Step::kRefused: tracking.refusal = refusal_; break;
      case Step::kUnavailable: break;
    }
  }
  if (wait != Wait::kNone) return wait;
  refusal_ = std::exchange(tracking.refusal, {});
  if (!refusal_.empty() || !is_any_ready) {
    undo(session);
    return replies_.refuse_for_pool(session, refusal_);
  }
  tracking.options = std::move(tracking.change->options);
  tracking.change.reset();
  tracking.lost_target = false;
  if (!std::exchange(tracking.is_on, true)) ++relay_.facts.pool_tracking[session.pool];
  for (Source& source : tracking.sources) {
    const Connection& connection = tracks_in_resp3(session) ? source.resp3 : source.resp2;
    if (connection.confirmed != tracking.version) mark_untracked(session, source);
  }
  return replies_.ok(session);
}

/// Restores the previous options, and closes the connections that have accepted the new options.
void Invalidations::undo(Session& session) {
  Tracking& tracking = *session.tracking;
  tracking.change.reset();
  if (!tracking.is_on) return turn_off(session);
  const uint32_t refused = tracking.version--;
  for (Source& source : tracking.sources) {
    for (const Connection* connection : {&source.resp2, &source.resp3}) {
      if (connection->confirmed == refused) give_up(session, *connection);
    }
  }
}

void Invalidations::turn_off(Session& session) {
  if (session.tracking == nullptr) return;
  const auto tracking = std::move(session.tracking);
  session.note_lent();
  tracked_.forget(session.id);
  if (tracking->is_on) --relay_.facts.pool_tracking[session.pool];
  for (const Source& source : tracking->sources) {
    give_up(session, source.resp2);
    give_up(session, source.resp3);
  }
}

/// Closes the connection, because the backend tracks its reads and no other session may reuse it. A
/// connection with an open WATCH stays, with tracking turned off.
void Invalidations::give_up(Session& session, const Connection& connection) {
  Link* link = connection.link;
  if (link == nullptr) return;
  if (link != session.pin || !session.holds_pin) return relay_.closer.give_up(*link);
  relay_.requests.forward_quietly(
      session, *link, wire::encode_command({"CLIENT", "TRACKING", "OFF"}), session.database);
}

// --- connections ---

Invalidations::Source& Invalidations::source_of(Session& session, const Backend& backend) {
  auto& sources = session.tracking->sources;
  const auto found = std::ranges::find(sources, backend.number(), &Source::backend);
  if (found != sources.end()) return *found;
  sources.emplace_back().backend = backend.number();
  return sources.back();
}

/// Takes the next step towards a connection that tracks with the client's current options.
Invalidations::Step Invalidations::prepare(Session& session, Source& source) {
  const bool in_resp3 = tracks_in_resp3(session);
  Connection& connection = in_resp3 ? source.resp3 : source.resp2;
  if (source.is_asked()) return Step::kAsked;
  if (connection.confirmed == session.tracking->version) return Step::kReady;
  if (const Step step = open(session, source, Flavor::kResp3, source.resp3); step != Step::kReady) {
    return step;
  }
  if (!in_resp3) {
    if (const Step step = open(session, source, Flavor::kResp2, connection); step != Step::kReady) {
      return step;
    }
  }
  if (!in_resp3 && source.resp3_id == 0) {
    ask(session, *source.resp3.link, wire::encode_command({"CLIENT", "ID"}), kClientId);
    source.resp3.is_asked = true;
  } else if (!in_resp3 && connection.link->state() < link::LinkState::kReady) {
    ask(session, *connection.link, wire::encode_command({wire::own_spelling("PING")}), kHandshake);
    connection.is_asked = true;
  } else if (!in_resp3 &&
             check_id(*source.resp3.link, *connection.link) == IdCheck::kOtherProcess) {
    refusal_ = "ERR several processes answer at backend " +
               relay_.backends[source.backend].label() + ", so CLIENT TRACKING needs RESP3";
    return Step::kRefused;
  } else {
    ask_to_track(session, source, connection);
  }
  return Step::kAsked;
}

Invalidations::Step Invalidations::open(Session& session, const Source& source, Flavor flavor,
                                        Connection& connection) {
  if (connection.link != nullptr) return Step::kReady;
  Backend& backend = relay_.backends[source.backend];
  // While the session watches a key, its commands must stay on the pinned connection.
  if (session.holds_pin && session.pin->backend() == backend.number() &&
      session.pin->flavor() == flavor) {
    connection.link = session.pin;
    return Step::kReady;
  }
  Link* link = nullptr;
  switch (relay_.links.lend(session, backend, flavor, link)) {
    case PinResult::kPinned: connection.link = link; return Step::kReady;
    case PinResult::kUnavailable: return Step::kUnavailable;
    case PinResult::kWait: return Step::kCrowded;
    case PinResult::kAllLent: refusal_ = relay::Links::all_lent_error(backend); break;
  }
  return Step::kRefused;
}

void Invalidations::ask_to_track(Session& session, Source& source, Connection& connection) {
  const Tracking& tracking = *session.tracking;
  const bool adds = tracking.change != nullptr && (connection.confirmed != 0 || !tracking.is_on);
  const TrackingOptions& options =
      tracking.change != nullptr ? tracking.change->options : tracking.options;
  std::vector<std::string> prefixes = adds ? tracking.change->prefixes : options.prefixes;
  if (session.is_quorum()) {
    for (std::string& prefix : prefixes) prefix = ReplicaBroadcasts::servers_prefix(prefix);
  }
  const bool is_all = !adds && std::ranges::find(prefixes, "") != prefixes.end();
  std::vector<std::string_view> words = {"CLIENT", "TRACKING", "ON"};
  const bool is_resp2 = &connection == &source.resp2;
  const std::string id = std::to_string(source.resp3_id);
  if (is_resp2) words.insert(words.end(), {"REDIRECT", id});
  if (options.broadcasts) words.push_back("BCAST");
  for (const std::string& prefix : prefixes) {
    if (!is_all) words.insert(words.end(), {"PREFIX", prefix});
  }
  if (options.opts_in) words.push_back("OPTIN");
  if (options.opts_out) words.push_back("OPTOUT");
  if (options.skips_own && options.broadcasts) words.push_back("NOLOOP");
  bytes_.clear();
  wire::append_command(bytes_, words);
  ask(session, *connection.link, bytes_, is_resp2 ? kTrackResp2 : kTrackResp3);
  connection.is_asked = true;
  connection.asked = tracking.version;
}

void Invalidations::on_answer(Session* session, Link& link, const link::Pending& question,
                              std::string_view answer) {
  if (session != nullptr) finish_question(*session, relay_.backends.of(link), question, answer);
}

void Invalidations::on_no_answer(Session& session, Backend& backend,
                                 const link::Pending& question) {
  finish_question(session, backend, question, {});
}

void Invalidations::finish_question(Session& session, const Backend& backend,
                                    const link::Pending& question, std::string_view answer) {
  if (session.tracking == nullptr) return;
  Tracking& tracking = *session.tracking;
  Source& source = source_of(session, backend);
  const bool is_resp2 = question.detail == kTrackResp2 || question.detail == kHandshake;
  Connection& connection = is_resp2 ? source.resp2 : source.resp3;
  connection.is_asked = false;
  if (question.detail == kHandshake) {
    // The link knows its run_id now, which prepare() compares.
  } else if (answer.starts_with('+')) {
    on_tracked(session, source, connection);
  } else if (answer.starts_with(':')) {
    source.resp3_id = base::parse_integer<uint64_t>(text_of_line(answer)).value_or(0);
  } else if (!answer.empty() && (tracking.change != nullptr || session.has_steps() ||
                                 session.wait == session::Wait::kQuestion)) {
    tracking.refusal = text_of_line(answer);
    if (session.is_quorum()) tracking.refusal = ReplicaBroadcasts::clients_error(tracking.refusal);
  }
  if (session.has_steps()) relay_.clients.schedule(session);
}

void Invalidations::on_tracked(Session& session, Source& source, Connection& connection) {
  const Tracking& tracking = *session.tracking;
  connection.confirmed = connection.asked;
  const auto& options = tracking.change != nullptr ? tracking.change->options : tracking.options;
  if (!options.broadcasts) return;
  // If the client has changed its protocol, the other connection would repeat every invalidation.
  Connection& other = &connection == &source.resp2 ? source.resp3 : source.resp2;
  if (std::exchange(other.confirmed, 0) != 0) {
    relay_.requests.forward_quietly(session, *other.link,
                                    wire::encode_command({"CLIENT", "TRACKING", "OFF"}),
                                    session.database);
  }
  if (std::exchange(source.is_untracked, false)) queue_.add(session, slot_behind(source), {});
}

OrWait<Pick> Invalidations::pick(Session& session, const Backend& backend, Link*& link) {
  Tracking& tracking = *session.tracking;
  if (!tracking.refusal.empty()) return Pick::kUnavailable;
  Source& source = source_of(session, backend);
  switch (prepare(session, source)) {
    case Step::kReady: break;
    case Step::kAsked: return Wait::kQuestion;
    case Step::kCrowded:
      return relay::Links::wait_to_open(session, relay_.backends[backend.number()]);
    case Step::kUnavailable: return Pick::kUnavailable;
    case Step::kRefused: tracking.refusal = refusal_; return Pick::kUnavailable;
  }
  link = session.flavor == Flavor::kResp3 ? source.resp3.link : source.resp2.link;
  if (!session.has_steps() && relay_.links.waits_for(session, *link)) return Wait::kBackend;
  return Pick::kLink;
}

// --- CLIENT CACHING ---

void Invalidations::send_caching(Session& session, Link& link) {
  if (session.tracking == nullptr || !session.tracking->caching) return;
  Source* source = session.tracking->find(link);
  // CLIENT CACHING was sent already if the command had to wait and is dispatched again.
  if (source == nullptr || source->caching_at == link.requests().end()) return;
  bytes_.clear();
  wire::append_command(bytes_,
                       {"CLIENT", "CACHING", session.tracking->options.opts_in ? "YES" : "NO"});
  relay_.requests.forward_quietly(session, link, bytes_, session.database);
  source->caching_at = link.requests().end();
}

void Invalidations::end_caching(Session& session) {
  session.tracking->caching = false;
  for (Source& source : session.tracking->sources) {
    const auto said_at = std::exchange(source.caching_at, std::nullopt);
    for (Link* link : {source.resp2.link, source.resp3.link}) {
      if (!said_at || link == nullptr || link->requests().end() != *said_at) continue;
      // The command was refused. A PING keeps CLIENT CACHING from applying to the next command.
      relay_.requests.forward_quietly(
          session, *link, wire::encode_command({wire::own_spelling("PING")}), session.database);
    }
  }
}

// --- replies and pushes from backends ---

/// Returns the slot of the last reply that may carry a value that is invalidated now.
std::optional<uint32_t> Invalidations::slot_behind(const Source& source) const {
  if (source.resp2.link != nullptr) {
    const auto& pendings = source.resp2.link->pendings();
    for (uint32_t i = pendings.size(); i-- > 0;) {
      if (pendings[i].is_blocking) continue;
      if (const auto slot = relay_.joins.slot_of(pendings[i])) return slot;
    }
  }
  return source.last_slot;
}

void Invalidations::on_untracked(Session& session, uint32_t slot, std::string_view request) {
  wire::Request framed;
  const wire::CommandSpec* spec = frame_first(request, framed);
  if (spec == nullptr || spec->id == wire::RedisCommand::kMulti)
    return queue_.add(session, slot, {});
  const bool reads = spec->flags.has(wire::CommandFlag::kReadonly) ||
                     spec->categories.has(wire::AclCategory::kScripting);
  if (!reads) return;
  const wire::KeyWalk walk(*spec, framed.arguments);
  if (walk.error() != wire::KeyError::kNone) return queue_.add(session, slot, {});
  if (walk.empty()) return;
  std::string keys;
  wire::append_array(keys, walk.size());
  for (const wire::KeyPosition key : walk) wire::append_bulk(keys, framed.arguments[key.index]);
  queue_.add(session, slot, keys);
}

bool Invalidations::on_push(Link& link, const link::ReplyPiece& piece) {
  if (!link.is_lent() || !link.framer.piece_is_push()) return false;
  on_invalidation(link, piece);
  return true;
}

void Invalidations::on_invalidation(Link& link, const link::ReplyPiece& piece) {
  Session* session = relay_.clients.find(link.owner);
  if (session == nullptr || session->dead || session->tracking == nullptr) return;
  Source* source = session->tracking->find(link);
  if (source == nullptr) return;
  std::string_view message = piece.view();
  std::string whole;
  if (!piece.whole()) {
    // A message above the limit is treated as an invalidation of all keys.
    if (source->held.size() <= limits::kSubscriberOutput) source->held.append(message);
    if (!piece.last) return;
    whole = std::exchange(source->held, {});
    message = whole;
    if (whole.size() > limits::kSubscriberOutput) message = message.substr(0, kInvalidate.size());
  }
  if (!message.starts_with(kInvalidate)) return;
  if (!session->tracking->is_on) return;  // the client's later reads are newer than this change
  message.remove_prefix(kInvalidate.size());
  const bool names_keys = message.starts_with('*') && !message.starts_with("*-1");
  std::string visible;
  if (names_keys && remove_hidden_keys(*relay_.backends.pool_of(link).plan, message, visible)) {
    if (visible.empty()) return;
    message = visible;
  }
  if (names_keys && session->is_quorum()) return broadcasts_.on_reported(*session, link, message);
  queue_.add(*session, slot_behind(*source), names_keys ? message : std::string_view{});
}

void Invalidations::on_link_lost(Session& session, const Link& link) {
  if (session.tracking == nullptr) return;
  Source* source = session.tracking->find(link);
  if (source == nullptr) return;
  const bool was_resp3 = source->resp3.link == &link;
  const Connection lost = std::exchange(was_resp3 ? source->resp3 : source->resp2, {});
  source->caching_at.reset();
  if (was_resp3) {
    source->resp3_id = 0;
    source->held.clear();
    // The invalidations for the RESP2 connection arrived on the lost link, so close both.
    if (source->resp2.link != nullptr) relay_.closer.give_up(*source->resp2.link);
  }
  if (lost.confirmed == 0 || !session.tracking->is_on) return;
  const auto behind = std::exchange(source->last_slot, std::nullopt);
  if (behind || session.tracking->options.broadcasts) queue_.add(session, behind, {});
  mark_untracked(session, *source);
}

void Invalidations::on_keys_moved(uint32_t pool) {
  if (relay_.facts.pool_tracking[pool] == 0) return;
  relay_.clients.for_each([&](Session& session) {
    if (session.pool != pool || session.dead || session.tracking == nullptr) return;
    if (!session.tracking->is_on) return;
    std::erase_if(session.tracking->sources, [this](const Source& source) {
      return source.resp2.link == nullptr && source.resp3.link == nullptr &&
             relay_.backends[source.backend].removed();
    });
    start_over(session);
  });
}

void Invalidations::start_over(Session& session) {
  queue_.add_all(session);
  for (const cluster::BackendId node : relay_.pools[session.pool].plan->nodes) {
    Source& source = source_of(session, relay_.backends[node]);
    if (source.resp3.link == nullptr) mark_untracked(session, source);
  }
}

void Invalidations::on_session_imported(Session& session, const session::MovedClient& client) {
  if (!client.tracking) return;
  const session::MovedClient::Tracking& moved = *client.tracking;
  session.tracking = std::make_unique<Tracking>();
  session.note_lent();
  Tracking& tracking = *session.tracking;
  tracking.options = {
      .broadcasts = moved.broadcasts,
      .opts_in = moved.opts_in,
      .opts_out = moved.opts_out,
      .skips_own = moved.skips_own,
      .prefixes = moved.prefixes,
      .redirect = moved.redirect,
      .target = {.worker = session::worker_of_moved(moved.redirect, relay_.facts.workers)}};
  tracking.version = 1;
  tracking.is_on = true;
  tracking.caching = moved.caching;
  tracking.lost_target = moved.lost_target;
  ++relay_.facts.pool_tracking[session.pool];
  start_over(session);
}

// --- BCAST ---

void Invalidations::mark_untracked(const Session& session, Source& source) {
  if (!session.tracking->options.broadcasts) return;
  source.is_untracked = true;
  const std::pair entry(session.id, source.backend);
  if (std::ranges::find(untracked_, entry) == untracked_.end()) untracked_.push_back(entry);
  relay_.turn.wake_in(std::chrono::milliseconds(1));
}

void Invalidations::revive() {
  bool is_any_available = false;
  std::erase_if(untracked_, [&](const auto& entry) {
    Session* session = relay_.clients.find(entry.first);
    const Backend& backend = relay_.backends[entry.second];
    if (session == nullptr || session->dead || session->tracking == nullptr) return true;
    if (!session->tracking->options.broadcasts || backend.removed()) return true;
    if (relay_.primaries.has_other_primary(backend)) return true;
    if (!backend.available()) return false;  // revive() runs again when the backend is ready
    is_any_available = true;
    if (session->tracking->change != nullptr) return false;
    return prepare(*session, source_of(*session, backend)) == Step::kReady;
  });
  if (is_any_available && !untracked_.empty()) relay_.turn.wake_in(kReviveEvery);
}

}  // namespace quorate::redis
