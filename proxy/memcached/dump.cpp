// lru_crawler metadump and mgdump, and stats cachedump: items of all backends, as one list.
//
// The backends are asked one after the other, each on a connection of the session's own, which is
// read no faster than the client reads. So nothing is held of a list that may be as long as the
// cache is large, and nobody waits behind it. The session's next commands wait until it has ended.
//
//   A: key=a …  key=b …  END     >   key=a …  key=b …  key=c …  END
//   B: key=c …  END
//
// What a backend says in place of its part (BUSY, BADCLASS, ERROR …) is the answer, if it comes
// before any item, and else ends the list, as the loss of a backend does: with a SERVER_ERROR.
// There is no time limit: the server says nothing while it walks over items that have expired, or
// sleeps.
//
// Each connection is used for one list only, for two reasons:
// - A lent connection gets a fence before its next request (reply_guard.h), and memcached refuses
//   metadump and mgdump if they arrive together with an earlier command.
// - "stats cachedump" and mgdump print keys that may hold line ends. So a line that looks like the
//   end of the list may be part of a key.
#include "backends/wire/memcached_reply.h"
#include "proxy/memcached/text_dialect.h"

namespace quorate::relay {

bool MemcachedTextDialect::begin_dump(Session& session) {
  const bool is_raw = request_.verb == wire::TextVerb::kRawDump;
  if (session.slots.in_flight() != 0) {
    if (is_raw) {
      session.wait = session::Wait::kAnswered;
      return false;
    }
    // As the server has it, who hands the connection to another thread of its own for so long.
    return say(session, "ERROR cannot pipeline other commands before metadump");
  }
  const auto& members = relay_.pools[session.pool].plan->members;
  for (const cluster::BackendId member : members) {
    const link::Backend& backend = relay_.backends[member];
    if (!backend.available()) return refuse(session, backend, false);
  }
  auto dump = std::make_unique<session::Dump>();
  wire::append_canonical(request_, dump->request);
  dump->backends.assign(members.begin(), members.end());
  dump->is_raw = is_raw || request_.words[0] == "mgdump";
  session.dump = std::move(dump);
  session.dump->slot = session.slots.open();
  session.wait = Wait::kAnswered;
  ++relay_.pools[session.pool].counters.commands;
  next_step(session);
  return true;
}

void MemcachedTextDialect::next_step(Session& session) {
  if (session.pin != nullptr) return;  // a part has not come to its end
  const session::Dump& dump = *session.dump;
  link::Backend& backend = relay_.backends[dump.backends[dump.next]];
  text_.clear();
  switch (relay_.links.pin(session, backend, 1)) {
    case PinResult::kPinned:
      return relay_.requests.send(
          *session.pin, dump.request, *this,
          {.owner = session.id, .slot = dump.slot, .arrival = base::kNever, .is_blocking = true});
    case PinResult::kWait: return;
    case PinResult::kUnavailable: wire::append_text_unavailable(backend.label(), text_); break;
    case PinResult::kAllLent:
      text_.append("SERVER_ERROR ").append(Links::all_lent(backend)).append("\r\n");
      break;
  }
  end_dump(session, text_);
}

MemcachedTextDialect::DumpPart MemcachedTextDialect::on_dump(Session& session,
                                                             const link::ReplyPiece& piece) {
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
  return {.shown = part.shown, .behind = text_, .ends = part.ends};
}

void MemcachedTextDialect::end_dump(Session& session, std::string_view error) {
  const auto dump = std::move(session.dump);
  ++relay_.pools[session.pool].counters.own_errors;
  relay_.output.fill_slot(session, dump->slot, error.data(), error.size(), true);
}

void MemcachedTextDialect::on_reply(link::Link& link, link::Pending& pending,
                                    const link::ReplyPiece& piece) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->dump == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const uint32_t slot = session->dump->slot;
  const auto part = on_dump(*session, piece);
  if (part.ends) session->dump.reset();
  const bool shown_ends = part.ends && part.behind.empty();
  if (!part.shown.empty()) relay_.output.stream(link, *session, slot, part.shown, shown_ends);
  if (session->dead) return;
  if (!part.behind.empty()) {
    relay_.output.fill_slot(*session, slot, part.behind.data(), part.behind.size(), true);
  } else if (piece.last && !part.ends) {
    relay_.clients.schedule(*session);
  }
}

void MemcachedTextDialect::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                       RequestEnd end) {
  Session* session = relay_.clients.find_live(pending.owner);
  if (session == nullptr || session->dump == nullptr) return;
  std::string error;
  append_end(error, backend, pending, end);
  end_dump(*session, error);
}

}  // namespace quorate::relay
