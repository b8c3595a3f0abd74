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
/// MOVED and then ASK. Two nodes that name each other must not cause a busy loop.
constexpr uint32_t kMostRedirections = 2;

}  // namespace

bool ReadTransactions::takes(const Command& command) {
  const Session& session = command.session;
  if (session.tracking == nullptr || !relay_.pools[session.pool].plan->by_slot) return false;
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

Progress ReadTransactions::exec(Session& session, link::Backend& backend) {
  link::Link* link = nullptr;
  if (const Stop stop = databases_.pick(session, backend, Use::kAny, link)) return *stop;
  Sent& sent = sent_.emplace();
  sent.reads = std::move(session.transaction->queued);
  begin_on(*link, sent, false);
  relay_.requests.forward(session, *link, kExecCommand.data(), kExecCommand.size(),
                          {.detail = session.database});
  return kDone;
}

void ReadTransactions::begin_on(link::Link& link, Sent& sent, bool asking) {
  const link::Pending pending{.owner = sent.id, .arrival = relay_.turn.now()};
  if (asking) relay_.requests.send(link, kAskingCommand, *this, pending);
  relay_.requests.send(link, kMultiCommand, *this, pending);
  for (const std::string& read : sent.reads) relay_.requests.send(link, read, *this, pending);
  sent.replies_left = static_cast<uint32_t>(sent.reads.size()) + (asking ? 2 : 1);
}

void ReadTransactions::on_reply(link::Link& link, link::Pending& pending,
                                const link::ReplyPiece& piece) {
  Sent* sent = sent_.find(pending.owner);
  if (sent == nullptr || !piece.last) return;
  link::Pending& queued_exec = link.pendings()[sent->replies_left--];
  Session* session = relay_.joins.session_of(queued_exec);
  const bool is_error = piece.whole() && piece.view().starts_with('-');
  // A request that waits for a retry may be a write, and these reads must not overtake it.
  if (session != nullptr && (is_error || session->deferred != 0)) {
    const link::Pending exec = queued_exec;
    queued_exec.kind = link::PendingKind::kDiscard;
    if (session->deferred != 0) {
      abort(*session, exec, "-TRYAGAIN an earlier command waits for its node\r\n");
    } else if (!follow(*session, link, *sent, exec, piece.view())) {
      abort(*session, exec, piece.view());
    }
  } else if (session != nullptr && sent->replies_left != 0) {
    return;
  }
  sent_.erase(sent->id);
}

void ReadTransactions::on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd) {
  if (sent_.find(pending.owner) != nullptr) sent_.erase(pending.owner);
}

bool ReadTransactions::follow(Session& session, const link::Link& from, Sent& sent,
                              link::Pending exec, std::string_view error) {
  const Redirection to = redirection_of(error);
  link::Backend* target = named_backend(relay_, from, to);
  if (target == nullptr || !target->available() || sent.redirections == kMostRedirections) {
    return false;
  }
  link::Link& link = target->main_link(session.flavor, session.id.place);
  if (!relay_.backends.ensure_open(link) || !link.has_room()) return false;
  relay_.requests.select_database(link, exec.detail);
  Sent& again = sent_.emplace();
  again.reads = std::move(sent.reads);
  again.redirections = sent.redirections + 1;
  begin_on(link, again, to.kind == Redirection::Kind::kAsk);
  exec.arrival = relay_.turn.now();
  relay_.requests.forward_again(link, exec, kExecCommand);
  ++target->counters.retried;
  session.keeps_order = true;  // the next commands use the session's own links again
  if (again.redirections > 1) return true;
  for (const std::string& read : again.reads) invalidations_.on_untracked(session, exec.slot, read);
  return true;
}

void ReadTransactions::abort(Session& session, const link::Pending& exec, std::string_view error) {
  const Redirection::Kind kind = redirection_of(error).kind;
  if (kind == Redirection::Kind::kMoved || kind == Redirection::Kind::kAsk) error = kMovedAway;
  std::string reply;
  if (exec.shape != relay::kSilent) {
    reply.assign("-EXECABORT Transaction discarded because of: ").append(error.substr(1));
  }
  relay_.output.answer_slot(session.id, exec.slot, reply);
}

}  // namespace quorate::redis
