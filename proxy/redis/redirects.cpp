#include "proxy/redis/redirects.h"

#include <string>
#include <utility>

#include "backends/redis/redirection.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/script_probes.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kAsking = "*1\r\n$6\r\nASKING\r\n";
/// The shortest time between two reports to the control thread.
constexpr std::chrono::milliseconds kMoveReportInterval{50};

bool is_watch(const link::Pending& pending) {
  return pending.kind == link::PendingKind::kClient && pending.opcode == Transactions::kWatching;
}

bool is_exec(std::string_view request) {
  wire::Request framed;
  return frame_again(request, framed) && base::equal_ignoring_case(framed.name(), "EXEC");
}

}  // namespace

bool Redirects::follow(link::Link& link, const link::ReplyPiece& error) {
  using Kind = Redirection::Kind;
  if (!error.whole()) return false;
  const Redirection to = redirection_of(error.view());
  if (to.kind == Kind::kNone) return false;
  link::Backend& backend = relay_.backends.of(link);
  if (to.kind == Kind::kNotHere && !relay_.backends.is_replica(backend)) return false;
  const link::Pending pending = link.pendings().front();
  const bool is_kept = !pending.is_upload && link.front_begin() < pending.end;
  std::string bytes;
  if (is_kept) relay_.requests.copy_front(link, pending, bytes);
  if (pending.runs_script && !is_exec(bytes)) return false;
  // The other redirections do not mean that the slot has a new owner.
  if (to.kind == Kind::kMoved || to.kind == Kind::kPrimary ||
      error.view().starts_with("-CLUSTERDOWN ")) {
    report_move(backend);
  }
  if (!is_kept) return false;  // requests stream only in pools without hash slots
  if (reads_.receives(pending) || rounds_.receives(pending)) return false;
  const bool names_server = to.kind == Kind::kMoved || to.kind == Kind::kAsk;
  if (!can_move(link, pending, bytes)) {
    if (names_server) {
      refuse_on_pin(link, pending);
      return true;
    }
    Session* watcher = is_watch(pending) ? relay_.clients.find_live(pending.owner) : nullptr;
    if (watcher != nullptr) transactions_.on_watch_refused(*watcher, pending.slot);
    return false;
  }
  Session* session = relay_.joins.session_of(pending);
  if (session == nullptr) return false;
  relay::SyncMarkers::note_answered(link, session->id);
  relay::HeldRequest request =
      relay_.held.copy_front(link, names_server ? kMovedAway : error.view());
  link::Backend* target = named_backend(relay_, link, to);
  // The error carries no value, so no invalidation has to wait for this request's slot.
  link.pendings().front().kind = link::PendingKind::kDiscard;
  relay_.delivery.finish_request(link);
  // A second MOVED waits, so that two nodes that name each other cause no busy loop.
  const bool asks = to.kind == Kind::kAsk;
  const bool at_once = target != nullptr && (asks || !pending.is_retry) && session->deferred == 0;
  if (!at_once || !relay_.held.send_again(*session, *target, pending, request.bytes, asks)) {
    relay_.held.hold(*session, std::move(request));
  }
  return true;
}

void Redirects::prepare(link::Link& link, link::Pending& pending, std::string_view request,
                        bool asking) {
  const auto send_asking = [&] {
    if (!asking) return;
    relay_.requests.append(link, kAsking);
    relay_.requests.expect(link, {.detail = link.redis.database, .arrival = relay_.turn.now()});
  };
  send_asking();
  wire::Request framed;
  const wire::CommandSpec* spec = frame_first(request, framed);
  if (spec != nullptr && runs_script(*spec)) {
    pending.runs_script = true;
    probe_before_script(relay_, link, *spec, framed.arguments, asking ? 1 : 0);
    send_asking();
  }
}

bool Redirects::can_move(const link::Link& link, const link::Pending& pending,
                         std::string_view request) {
  if (pending.is_blocking) return true;
  if (link.kind() != link::LinkKind::kPinned) return true;
  // A session with CLIENT TRACKING also sends its plain commands on pinned links.
  const Session* session = relay_.joins.session_of(pending);
  if (session == nullptr || session->tracking == nullptr) return false;
  const bool is_under_watch =
      &link == session->pin && session->transaction != nullptr && session->transaction->watching;
  return !is_under_watch && !is_watch(pending) && pending.opcode != Transactions::kQueued &&
         !is_exec(request);
}

void Redirects::report_move(const link::Backend& backend) {
  if (relay_.turn.now() - last_report_ < kMoveReportInterval) return;
  last_report_ = relay_.turn.now();
  relay_.backends.report(backend.number(), relay::LinkEvent::Kind::kMoved,
                         relay::LinkLoss::kUnwanted);
}

void Redirects::refuse_on_pin(link::Link& link, const link::Pending& pending) {
  Session* session = relay_.clients.find_live(pending.owner);
  relay_.delivery.deliver(
      link, {.bytes = kMovedAway.data(), .size = kMovedAway.size(), .first = true, .last = true});
  if (session == nullptr || pending.kind != link::PendingKind::kClient) return;
  const bool is_over = is_watch(pending) && transactions_.on_watch_refused(*session, pending.slot);
  if (!is_over) transactions_.on_pin_moved(*session);
}

}  // namespace quorate::redis
