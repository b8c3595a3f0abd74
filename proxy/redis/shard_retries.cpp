#include "proxy/redis/shard_retries.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backends/redis/redirection.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/connection/transactions.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kAbortedEarlier =
    "-EXECABORT Transaction discarded because of previous errors.\r\n";
constexpr std::string_view kAbortedFor = "-EXECABORT Transaction discarded because of: ";

bool refuses_for_now(std::string_view error) {
  constexpr auto kCodes =
      std::to_array<std::string_view>({"READONLY ", "NOREPLICAS ", "MASTERDOWN ", "LOADING "});
  error.remove_prefix(error.starts_with(kAbortedFor) ? kAbortedFor.size() : 1);
  return std::ranges::any_of(kCodes, [error](auto code) { return error.starts_with(code); });
}

/// Returns the first command of `request`, or nullptr if the built-in table lacks that command.
const wire::CommandSpec* frame_first(std::string_view request, wire::Request& framed) {
  if (!frame_again(request, framed)) return nullptr;
  const auto lookup = wire::look_up_command(framed.arguments);
  return lookup.error == wire::CommandError::kNone ? lookup.spec : nullptr;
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
  const std::string reply = std::string(kAbortedFor).append(std::exchange(cause, {}), 1);
  if (hold(link, reply)) return true;
  relay_.delivery.deliver(
      link, {.bytes = reply.data(), .size = reply.size(), .first = true, .last = true});
  return true;
}

bool ShardRetries::hold(link::Link& link, std::string_view error) {
  link::Pending pending = link.pendings().front();
  const bool was_unblocked = pending.is_blocking && error.starts_with("-UNBLOCKED force ");
  if (!was_unblocked && !refuses_for_now(error)) return false;
  Session* session = relay_.joins.session_of(pending);
  if (session == nullptr || pending.is_upload || link.front_begin() >= pending.end ||
      (pending.is_blocking && session->has_left) ||
      !relay_.backends.pool_of(link).plan->has_followers()) {
    return false;
  }
  const bool is_bound = relay::HeldRequests::is_bound(link, pending);
  bool is_script = false;
  if (!is_bound) {
    std::string bytes;
    relay_.requests.copy_front(link, pending, bytes);
    wire::Request framed;
    const wire::CommandSpec* spec = frame_first(bytes, framed);
    is_script = spec != nullptr && spec->categories.has(wire::AclCategory::kScripting);
  }
  if (is_script && (!is_servers_word(error, std::nullopt) ||
                    !relay_.leads.has_successor(relay_.backends.of(link)))) {
    return false;
  }
  // A refused WATCH leaves its link open, so the EXEC behind it could not answer nil.
  if (is_bound && (!pending.is_write || !relay_.held.stand_in(pending))) return false;
  relay::Fences::note_answered(link, session->id);
  link.redis.follows_redirects = true;  // the session's later replies may overtake this request
  if (!is_bound) {
    relay::HeldRequest request = relay_.held.copy_front(link, error);
    request.needs_new_lead = is_script;
    if (was_unblocked) request.pending.opcode = 0;  // the time on the server was no hold
    if (relay_.leads.is_led(relay_.backends.of(link))) request.retry_at = relay_.turn.now();
    relay_.held.hold(*session, std::move(request));
  }
  if (was_unblocked) link.retire();  // the server closes this connection
  link.pendings().front().kind = link::PendingKind::kDiscard;
  relay_.delivery.finish_request(link);
  return true;
}

bool ShardRetries::on_executed(Session& session, link::Link& link, std::string_view reply) {
  const link::Pending& pending = link.pendings().front();
  // Among the requests of shape kRepeat, only a transaction has needs_fences on a pinned link.
  if (link.kind() != link::LinkKind::kPinned || !pending.needs_fences || pending.opcode != 0 ||
      !relay_.leads.has_successor(relay_.backends.of(link)) || !has_replica_error(reply)) {
    return false;
  }
  link.redis.follows_redirects = true;
  relay::HeldRequest request = relay_.held.copy_front(link, reply);
  request.needs_new_lead = true;
  relay_.held.hold(session, std::move(request));
  return true;
}

void ShardRetries::prepare(Session& session, link::Link& link, const link::Pending& pending,
                           std::string_view request) {
  size_t commands = 0;
  for (wire::Request framed; !request.empty(); request.remove_prefix(framed.size), ++commands) {
    const wire::CommandSpec* spec = frame_first(request, framed);
    if (spec != nullptr && is_evalsha(spec->id)) load_script(session, link, framed.arguments[1]);
  }
  Transactions::expect_before_exec(relay_, link, pending.detail, commands - 1);
}

void ShardRetries::load_script(Session& session, link::Link& link, std::string_view name) {
  if (name.size() != relay::kScriptNameSize) return;
  if (loaded_on_ != link.opening() || loaded_at_ != relay_.turn.now()) loaded_.clear();
  loaded_on_ = link.opening();
  loaded_at_ = relay_.turn.now();
  const std::string lower = base::lower(name);
  const auto body = relay_.facts.scripts.find(session.home, lower);
  if (body == nullptr || !loaded_.insert(lower).second) return;
  std::string load;
  wire::append_command(load, {"SCRIPT", "LOAD", *body});
  relay_.requests.forward_quietly(session, link, load, link.redis.database);
}

}  // namespace quorate::redis
