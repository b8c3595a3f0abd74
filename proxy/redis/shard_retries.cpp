#include "proxy/redis/shard_retries.h"

#include <algorithm>
#include <utility>

#include "backends/link/error_replies.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/script_probes.h"
#include "proxy/redis/connection/transactions.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kAbortedEarlier =
    "-EXECABORT Transaction discarded because of previous errors.\r\n";

bool refuses_for_now(link::ErrorCode code) {
  using enum link::ErrorCode;
  return code == kReadonly || code == kNoreplicas || code == kMasterdown || code == kLoading;
}

}  // namespace

bool ShardRetries::on_error(link::Link& link, const link::ReplyPiece& error) {
  if (!error.whole()) return false;
  const link::Pending& pending = link.pendings().front();
  std::string& cause = link.redis.queueing_error;
  if (pending.opcode == Transactions::kBeforeExec) {
    if (cause.empty()) cause = error.view();
    return false;
  }
  if (cause.empty() || error.view() != kAbortedEarlier) {
    cause.clear();
    return hold(link, error.view());
  }
  // The client has got QUEUED from the proxy, so only this reply can tell the cause.
  const std::string reply = "-" + std::string(kDiscardedFor).append(std::exchange(cause, {}), 1);
  if (hold(link, reply)) return true;
  relay_.delivery.deliver(
      link, {.bytes = reply.data(), .size = reply.size(), .first = true, .last = true});
  return true;
}

bool ShardRetries::hold(link::Link& link, std::string_view error) {
  link::Pending pending = link.pendings().front();
  const bool was_unblocked = pending.is_blocking && error.starts_with("-UNBLOCKED force ");
  if (!was_unblocked && !refuses_for_now(link::code_of_text(error.substr(1)))) return false;
  Session* session = relay_.joins.session_of(pending);
  if (session == nullptr || pending.is_upload || link.front_begin() >= pending.end ||
      (pending.is_blocking && session->has_left) ||
      !relay_.backends.pool_of(link).plan->has_shard_replicas()) {
    return false;
  }
  const bool is_bound = relay::HeldRequests::is_bound(link, pending);
  if (pending.runs_script && !is_bound) {
    std::string bytes;
    relay_.requests.copy_front(link, pending, bytes);
    wire::Request framed;
    const wire::CommandSpec* spec = frame_first(bytes, framed);
    // Only the server can refuse a transaction as a whole.
    if (spec == nullptr || spec->id != wire::RedisCommand::kMulti) return false;
  }
  // A refused WATCH leaves its link open, so the EXEC behind it could not answer nil.
  if (is_bound && (!pending.is_write || !relay_.held.substitute_reply(pending))) return false;
  relay::SyncMarkers::note_answered(link, session->id);
  link.redis.follows_redirects = true;  // the session's later replies may overtake this request
  if (!is_bound) {
    relay::HeldRequest request = relay_.held.copy_front(link, error);
    if (was_unblocked) request.pending.opcode = 0;  // the time on the server was no hold
    if (relay_.primaries.has_other_primary(relay_.backends.of(link)))
      request.retry_at = relay_.turn.now();
    relay_.held.hold(*session, std::move(request));
  }
  if (was_unblocked) link.retire();  // the server closes this connection
  link.pendings().front().kind = link::PendingKind::kDiscard;
  relay_.delivery.finish_request(link);
  return true;
}

bool ShardRetries::on_executed(Session& session, link::Link& link, std::string_view reply) {
  const link::Pending& pending = link.pendings().front();
  // This leaves transactions, and the writes of a client with NOLOOP, which have no probe.
  if (link.kind() != link::LinkKind::kPinned || !pending.needs_sync || pending.opcode != 0) {
    return false;
  }
  // A server that has refused a script like the probe, and no queued command, has run nothing that
  // writes. Any other error, such as -OOM, may come from a server that has just become writable.
  if (link.redis.probed_script != link.popped() || !refuses_for_now(link.redis.probe_error) ||
      !std::ranges::contains(link::inner_errors(reply), link.redis.probe_error)) {
    return false;
  }
  link.redis.follows_redirects = true;
  relay_.held.hold(session, relay_.held.copy_front(link, reply));
  return true;
}

void ShardRetries::prepare(Session& session, link::Link& link, link::Pending& pending,
                           std::string_view request) {
  size_t commands = 0;
  const wire::CommandSpec* spec = nullptr;
  wire::Request framed;
  for (; !request.empty(); request.remove_prefix(framed.size), ++commands) {
    spec = frame_first(request, framed);
    if (spec == nullptr || !runs_script(*spec)) continue;
    pending.runs_script = true;
    if (is_evalsha(spec->id)) load_script(session, link, framed.arguments[1]);
  }
  if (pending.runs_script && commands > 1) {
    probe_before_transaction(relay_, link, commands - 1);
  } else if (pending.runs_script && spec != nullptr) {
    probe_before_script(relay_, link, *spec, framed.arguments);
  }
  Transactions::expect_before_exec(relay_, link, pending.detail, commands - 1);
}

void ShardRetries::load_script(Session& session, link::Link& link, std::string_view name) {
  if (name.size() != relay::kScriptNameSize) return;
  if (loaded_on_ != link.opening() || loaded_at_ != relay_.turn.now()) loaded_.clear();
  loaded_on_ = link.opening();
  loaded_at_ = relay_.turn.now();
  const std::string lower = base::lower(name);
  const auto body = relay_.facts.scripts.find(session.listener_pool, lower);
  if (body != nullptr && loaded_.insert(lower).second)
    load_script_quietly(relay_, session, link, *body);
}

}  // namespace quorate::redis
