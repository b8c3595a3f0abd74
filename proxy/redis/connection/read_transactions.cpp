#include "proxy/redis/connection/read_transactions.h"

#include <utility>

#include "backends/redis/redirection.h"
#include "backends/wire/key_walk.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kAskingCommand = "*1\r\n$6\r\nASKING\r\n";
constexpr std::string_view kMultiCommand = "*1\r\n$5\r\nMULTI\r\n";
constexpr std::string_view kExecCommand = "*1\r\n$4\r\nEXEC\r\n";
constexpr std::string_view kEarlierWaits = "-TRYAGAIN an earlier command waits for its node\r\n";
/// MOVED and then ASK. Two nodes that name each other must not cause a busy loop.
constexpr uint32_t kMaxRedirections = 2;

}  // namespace

bool ReadTransactions::takes(const Command& command) {
  const Session& session = command.session;
  if (session.tracking == nullptr || !relay_.pools[session.pool].plan->by_slot) return false;
  // In RESP2, an invalidation on the other link would not wait for the requests of this class.
  if (!is_resp3(session)) return false;
  session::Transaction& transaction = *session.transaction;
  const wire::CommandSpec& spec = command.spec;
  const bool is_read = spec.flags.has(wire::CommandFlag::kReadonly) &&
                       !spec.categories.has(wire::AclCategory::kScripting) &&
                       command.form().is_known;
  if (!is_read || session.holds_pin || transaction.reads != transaction.queue_length ||
      transaction.held_bytes + command.raw.size() > limits::kReadBytes) {
    return false;
  }
  if (transaction.reads++ == 0) {
    transaction.read_key = command.arguments[wire::KeyWalk(spec, command.arguments).front()];
  }
  return true;
}

link::Backend* ReadTransactions::backend_of(const Session& session) {
  const session::Transaction& transaction = *session.transaction;
  if (transaction.reads == 0 || transaction.begun) return nullptr;
  return &relay_.backends.for_key(relay_.pools[session.pool], transaction.read_key);
}

DispatchResult ReadTransactions::exec(Session& session, link::Backend& backend) {
  link::Link* link = nullptr;
  if (const Stop stop = databases_.pick(session, backend, Use::kAny, link)) return *stop;
  Sent& sent = sent_.emplace();
  sent.reads = std::move(session.transaction->queued);
  bool is_silent = false;
  sent.exec = {.owner = session.id,
               .slot = relay_.output.open_slot(session, is_silent),
               .detail = session.database,
               .kind = link::PendingKind::kClient,
               .is_retry = true};  // the relay must not repeat EXEC alone
  if (is_silent) sent.exec.shape = relay::kSilent;
  send(*link, sent, false);
  return kDone;
}

void ReadTransactions::send(link::Link& link, Sent& sent, bool asking) {
  const link::Pending pending{.owner = sent.id, .arrival = relay_.turn.now()};
  if (asking) relay_.requests.send(link, kAskingCommand, *this, pending);
  relay_.requests.send(link, kMultiCommand, *this, pending);
  for (const std::string& read : sent.reads) relay_.requests.send(link, read, *this, pending);
  relay_.requests.send(link, kExecCommand, *this, pending);
  sent.replies_left = static_cast<uint32_t>(sent.reads.size()) + (asking ? 3 : 2);
  sent.error.clear();
}

void ReadTransactions::on_reply(link::Link& link, link::Pending& pending,
                                const link::ReplyPiece& piece) {
  Sent* sent = sent_.find(pending.owner);
  if (!piece.first || sent == nullptr) return;
  Session* session = relay_.clients.find_live(sent->exec.owner);
  // A request that waits for a retry may be a write, and these reads must not overtake it.
  if (session != nullptr && session->deferred != 0) sent->error = kEarlierWaits;
  if (sent->error.empty() && piece.whole() && piece.view().starts_with('-')) {
    sent->error = piece.view();
  }
  if (--sent->replies_left != 0) return;
  if (sent->error.empty()) {
    // The request becomes the client's, so that a large reply streams as any other.
    sent->exec.arrival = pending.arrival;
    sent->exec.end = pending.end;
    pending = sent->exec;
    relay_.delivery.to_client(link, pending, piece);
  } else {
    pending.kind = link::PendingKind::kDiscard;
    if (session != nullptr && follow(*session, link, *sent)) return;
    abort(*sent);
  }
  sent_.erase(sent->id);
}

void ReadTransactions::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                   RequestEnd end) {
  const Sent* sent = sent_.find(pending.owner);
  if (sent == nullptr) return;
  relay_.closer.end_request(backend, sent->exec, end);
  sent_.erase(sent->id);
}

bool ReadTransactions::follow(Session& session, const link::Link& from, Sent& sent) {
  const Redirection to = redirection_of(sent.error);
  link::Backend* target = named_backend(relay_, from, to);
  if (target == nullptr || !target->available() || sent.redirections == kMaxRedirections) {
    return false;
  }
  link::Link& link = relay::main_link_of(session, *target, session.flavor);
  // The transaction cannot wait. If its user is not admitted, the link closes after the reply.
  relay_.users.admits(session, link);
  if (!relay_.backends.ensure_open(link) || !link.has_room()) return false;
  relay_.requests.select_database(link, sent.exec.detail);
  send(link, sent, to.kind == Redirection::Kind::kAsk);
  ++target->counters.retried;
  session.keeps_order = true;  // the next commands use the session's own links again
  if (++sent.redirections > 1) return true;
  for (const std::string& read : sent.reads) {
    invalidations_.on_untracked(session, sent.exec.slot, read);
  }
  return true;
}

void ReadTransactions::abort(const Sent& sent) {
  const Redirection::Kind kind = redirection_of(sent.error).kind;
  const bool names_node = kind == Redirection::Kind::kMoved || kind == Redirection::Kind::kAsk;
  std::string reply(names_node ? kMovedAway : std::string_view(sent.error));
  if (!reply.starts_with("-EXECABORT")) reply.insert(1, kDiscardedFor);
  relay_.output.answer_slot(sent.exec.owner, sent.exec.slot, reply,
                            sent.exec.shape == relay::kSilent);
}

}  // namespace quorate::redis
