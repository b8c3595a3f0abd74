#include "proxy/redis/connection/exec_replies.h"

#include <algorithm>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_reply.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/blocking/known_copies.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/data/config_secrets.h"
#include "proxy/redis/slowlog/slowlog_commands.h"

namespace quorate::redis {

using session::Transaction;

namespace {

/// Returns the size of the first reply in `bytes`, or of all bytes if that reply is incomplete.
size_t size_of_first(std::string_view bytes) {
  wire::ReplyScanner scanner;
  const auto progress = scanner.feed(bytes.data(), bytes.data() + bytes.size());
  return progress.done ? progress.consumed : bytes.size();
}

std::string with_zero_counts(std::string_view reply) {
  if (reply.starts_with(':')) return ":0\r\n";
  return std::string(reply.starts_with("*2\r\n") ? "*2\r\n:0\r\n:0\r\n" : reply);
}

}  // namespace

bool ExecReplies::is_own(const Command& command) {
  if (!has_trait(command.spec.id, wire::CommandTrait::kProxyInMulti)) return false;
  // While other workers are asked, a message could arrive inside the reply of EXEC.
  return !has_trait(command.spec.id, wire::CommandTrait::kAsksWorkers) ||
         !command.session.listens();
}

std::optional<std::string_view> ExecReplies::error_of_one_more(const Command& command) {
  constexpr size_t kMaxLists = 16;  // all client lists are in memory at once
  const bool lists = command.spec.id == wire::RedisCommand::kClientList;
  const Transaction& transaction = *command.session.transaction;
  if (transaction.own.size() < (lists ? kMaxLists : limits::kOwnInTransaction) ||
      transaction.aborted) {
    return std::nullopt;
  }
  return "ERR too many commands of this kind in a MULTI";
}

Join& ExecReplies::await(Session& session) {
  const bool skips = session.skip_next_reply;
  execs_[session] = {.own = std::move(session.transaction->own)};
  Join& join = relay_.joins.open(session, JoinKind::kExec, 1, true);
  join.is_write = true;
  session.skip_next_reply = skips;
  return join;
}

void ExecReplies::forward(const Command& command) {
  Session& session = command.session;
  Join& join = await(session);
  relay_.requests.append(*session.pin, command.raw);
  relay_.joins.forward_fragment(session, *session.pin, join, 0, true);
  session.pin->pendings().back().runs_script = session.transaction->runs_script;
}

void ExecReplies::keep(const Session& session, const Join& join) {
  std::string& reply = execs_[session].reply;
  if (session.tracking != nullptr) session.tracking->keeps_exec = true;
  const relay::Fragment& fragment = join.memory.fragments[0];
  if (join.lacks_memory) {
    wire::append_error(
        reply, "ERR EXEC was executed, but the proxy has no room for its reply within max_memory");
  } else if (join.is_too_large()) {
    wire::append_error(reply, "ERR EXEC was executed, but its reply is larger than max_split");
  } else if (fragment.end != relay::FragmentEnd::kAnswered) {
    append_no_reply(reply, relay_.backends[fragment.backend], fragment.request_end());
  } else {
    reply = fragment.reply;
  }
}

bool ExecReplies::send_kept(Session& session) {
  Exec* found = execs_.find(session);
  if (found == nullptr || found->reply.empty()) return false;
  const Exec kept = std::move(*found);
  execs_.erase(session);
  if (session.tracking != nullptr) session.tracking->keeps_exec = false;
  relay::Tracer::skip_next(session);
  send(session, kept.reply, kept.own);
  return true;
}

void ExecReplies::send(Session& session, std::string_view reply,
                       const std::vector<Transaction::Own>& own) {
  std::string changed;
  if (session.hooks != nullptr) reply = changed = relay_.output.apply_hooks(session, reply);
  const size_t line_end = reply.find("\r\n");
  const auto count = base::parse_integer<int64_t>(reply.substr(1, line_end - 1));
  if (!reply.starts_with('*') || !count || *count < 0) return relay_.output.reply(session, reply);
  // The reply fills several slots, and CLIENT REPLY SKIP must apply to all these slots.
  const bool were_off = session.replies_off;
  session.replies_off = were_off || std::exchange(session.skip_next_reply, false);
  reply.remove_prefix(line_end + 2);
  std::string text;
  using enum Transaction::Own::Kind;
  const auto all = static_cast<size_t>(*count) +
                   static_cast<size_t>(std::ranges::count(own, kCommand, &Transaction::Own::kind));
  wire::append_array(text, all);
  auto next = own.begin();
  for (size_t place = 0; place < all && !session.dead; ++place) {
    if (next == own.end() || next->place != place) {
      const size_t size = size_of_first(reply);
      text.append(reply.substr(0, size));
      reply.remove_prefix(size);
      continue;
    }
    if (next->kind != kCommand) {
      const std::string_view element = reply.substr(0, size_of_first(reply));
      text.append(next->kind == kSettings
                      ? without_secrets(
                            element, slowlog_settings(relay_.facts.slow_log, session.listener_pool))
                      : with_zero_counts(element));
      reply.remove_prefix(element.size());
      ++next;
      continue;
    }
    if (!text.empty()) relay_.output.reply(session, text);
    text.clear();
    run_own(session, next->command);
    ++next;
  }
  if (!text.empty()) relay_.output.reply(session, text);
  session.replies_off = were_off;
}

void ExecReplies::run_own(Session& session, std::string_view raw) {
  wire::frame_request(raw.data(), raw.data() + raw.size(), {}, framed_);
  const wire::CommandSpec& spec =
      is_waitaof(framed_.arguments) ? kWaitaofSpec : *wire::look_up_command(framed_.arguments).spec;
  if (spec.id == wire::RedisCommand::kWait) {  // only a quorum pool queues it here
    const KnownCopies copies = take_known_copies(session, *relay_.pools[session.pool].plan);
    return relay_.output.reply(session, reply_to_wait(framed_.arguments, copies));
  }
  // EXEC has ended the WATCH already.
  if (spec.id == wire::RedisCommand::kUnwatch) return relay_.output.reply(session, kOkReply);
  if (waits(spec.id, framed_.arguments)) {  // it is queued here only for its invalid timeout
    std::string error;
    wire::append_error(error, timeout_error(spec.id, framed_.arguments));
    return relay_.output.reply(session, error);
  }
  const DispatchResult progress = local_.run({session, spec, framed_.arguments, raw});
  ASSERT(progress.is_done());  // no command that waits is queued for the proxy
}

}  // namespace quorate::redis
