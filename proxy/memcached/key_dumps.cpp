#include "proxy/memcached/key_dumps.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "backends/wire/memcached/memcached_reply.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::memcached {

namespace {

/// Returns true if a line of mgdump, cachedump or metadump names a key of the proxy itself.
bool lists_hidden_key(const relay::PoolPlan& pool, std::string_view line) {
  const auto is_hidden = [&pool](std::string_view key) {
    return relay::has_hidden_prefix(key) || relay::is_refused_key(pool, key);
  };
  if (line.starts_with("mg ") || line.starts_with("ITEM "))
    return is_hidden(line.substr(line.find(' ') + 1));
  if (!line.starts_with("key=~")) return false;
  std::string key(line.substr(line.find('~')));
  for (size_t at = key.find("%3A"); at != std::string::npos; at = key.find("%3A", at)) {
    key.replace(at, 3, 1, ':');
  }
  return is_hidden(key);
}

/// Returns false if the whole `lines` need no change. Otherwise sets `rest` to the visible lines.
bool remove_hidden_lines(const relay::PoolPlan& pool, std::string_view lines, std::string& rest) {
  if (!lines.contains("~q")) return false;
  rest.clear();
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
    if (!lists_hidden_key(pool, line)) rest.append(line);
    lines.remove_prefix(line.size());
  }
  return true;
}

}  // namespace

DispatchResult KeyDumps::begin(Session& session, const wire::TextRequest& request) {
  if (session.is_canary) return replies_.finish(session, kOnlyKeysOfDrill);
  const bool is_raw = request.verb == wire::TextVerb::kRawDump;
  if (session.slots.in_flight() != 0) {
    if (is_raw) return session::Wait::kAnswered;
    // memcached gives this error too, because it hands the connection to its crawler thread.
    return replies_.finish(session, "ERROR cannot pipeline other commands before metadump");
  }
  const relay::PoolPlan& pool = *relay_.pools[session.pool].plan;
  std::vector<cluster::BackendId> nodes = pool.nodes;
  std::erase_if(nodes, [&pool](cluster::BackendId node) { return pool.is_off_ring(node); });
  for (const cluster::BackendId node : nodes) {
    const link::Backend& backend = relay_.backends[node];
    if (!backend.available()) return replies_.refuse(session, backend, false);
  }
  auto dump = std::make_unique<session::Dump>();
  wire::append_canonical(request, dump->request);
  dump->backends.assign(nodes.begin(), nodes.end());
  dump->is_raw = is_raw || request.words[0] == "mgdump";
  session.dump = std::move(dump);
  session.dump->slot = session.slots.open();
  session.hold_later_commands(session::Wait::kAnswered);
  ++relay_.pools[session.pool].counters.commands;
  next_step(session);
  return kDone;
}

void KeyDumps::next_step(Session& session) {
  if (session.pin != nullptr) return;  // the previous part is still streaming
  const session::Dump& dump = *session.dump;
  link::Backend& backend = relay_.backends[dump.backends[dump.next]];
  text_.clear();
  switch (relay_.links.pin(session, backend, 1).result) {
    case relay::PinResult::kPinned:
      return relay_.requests.send(
          *session.pin, dump.request, *this,
          {.owner = session.id, .slot = dump.slot, .arrival = base::kNever, .is_blocking = true});
    case relay::PinResult::kWait: return;
    case relay::PinResult::kUnavailable:
      wire::append_text_unavailable(backend.label(), text_);
      break;
    case relay::PinResult::kAllLent:
      text_.append("SERVER_ERROR ").append(relay::Links::all_lent(backend)).append("\r\n");
      break;
  }
  fail(session, text_);
}

void KeyDumps::on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->dump == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const uint32_t slot = session->dump->slot;
  const auto part = read_piece(*session, piece);
  if (part.ends) session->dump.reset();
  const bool shown_ends = part.ends && part.error.empty();
  if (!part.shown.empty()) show(link, *session, slot, part.shown, shown_ends);
  if (session->dead) return;
  if (!part.error.empty()) {
    relay_.output.answer(*session, slot, part.error);
  } else if (piece.last && !part.ends) {
    relay_.clients.schedule(*session);
  }
}

void KeyDumps::show(link::Link& link, Session& session, uint32_t slot, std::string_view lines,
                    bool ends) {
  std::string rest;
  const relay::PoolPlan& pool = *relay_.pools[session.pool].plan;
  const bool hides =
      relay::has_reserved_keys(pool) ||
      relay::may_have_hidden_prefix(relay_.pools.plan(), pool, relay_.turn.wall_time());
  if (!hides || !remove_hidden_lines(pool, lines, rest)) {
    return relay_.output.stream(link, session, slot, lines, ends);
  }
  if (rest.empty()) return;
  relay_.output.stream(link, session, slot, rest, ends);
  relay_.clients.copy_borrowed();  // the output must not point into `rest`
}

void KeyDumps::on_no_reply(link::Backend& backend, const link::Pending& pending,
                           relay::RequestEnd end) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->dump == nullptr) return;
  std::string error;
  relay_.dialects.of(*session).append_end(error, backend, pending, end);
  fail(*session, error);
}

KeyDumps::DumpPart KeyDumps::read_piece(Session& session, const link::ReplyPiece& piece) {
  session::Dump& dump = *session.dump;
  const link::Backend& backend = relay_.backends[dump.backends[dump.next]];
  const bool is_last_server = dump.next + 1 == dump.backends.size();
  const auto part = wire::cut_dump(piece.view(), piece.last, is_last_server);
  dump.has_begun = dump.has_begun || !part.shown.empty();
  if (piece.last) ++dump.next;
  text_.clear();
  if (!part.refusal.empty() && dump.has_begun) {
    text_.append("SERVER_ERROR backend ").append(backend.label()).append(": ");
  }
  text_.append(part.refusal);
  return {.shown = part.shown, .error = text_, .ends = part.ends};
}

void KeyDumps::fail(Session& session, std::string_view error) {
  const auto dump = std::move(session.dump);
  ++relay_.pools[session.pool].counters.own_errors;
  relay_.output.answer(session, dump->slot, error);
}

}  // namespace quorate::memcached
