#include "proxy/control/quorum/io/admitter.h"

#include <utility>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/requirements.h"
#include "backends/redis/shard_look.h"

namespace quorate::control {

namespace acceptor = redis::acceptor;

/// Visits recur, so they load only the script that they run.
constexpr size_t kScriptsOfVisit = static_cast<size_t>(acceptor::Script::kAdmit) + 1;

Admitter::Admitter(uv_loop_t* loop, io::ReadBuffer& buffer, OnResult on_result)
    : visitor_(loop, buffer), on_result_(std::move(on_result)) {}

bool Admitter::ask(AdmitOrder order) {
  const relay::BackendPlan& plan = *order.backend;
  if (is_asking(plan.serial)) return false;
  Errand& errand = errands_[plan.serial];
  errand = {.order = std::move(order), .result = {.backend = plan.serial}};
  errand.visit = visitor_.open(plan, link::Flavor::kResp3, errand.order.timeout,
                               [this, &errand](const std::string& why) { end(errand, why); });
  const auto greeting = redis::replica_greeting(
      {.user = plan.user, .password = plan.password, .database = plan.database}, kScriptsOfVisit);
  // Each reply is judged when it arrives, because a server may be silent after a refusal.
  for (uint32_t left = greeting.replies; left > 0; --left) {
    visitor_.ask(
        errand.visit, left == greeting.replies ? greeting.bytes : "", 1,
        [this, &errand, left](const auto& replies) { take_greeting(errand, left, replies[0]); });
  }
  return true;
}

void Admitter::take_greeting(Errand& errand, uint32_t replies_left, std::string_view reply) {
  auto verdict =
      redis::judge_replica_greeting(replies_left, reply, errand.result.who, kScriptsOfVisit);
  if (!verdict.refusal.empty()) {
    if (verdict.refusal.starts_with("NOAUTH") && errand.order.backend->password.empty()) {
      verdict.refusal =
          "NOAUTH: the file has no password for this address; see backends and password_hosts";
    }
    // The result names the server, if known, even though the server cannot be used. A missing
    // command does not pass by itself either.
    const bool known = !errand.result.who.run_id.empty() || reply.starts_with("-NOPERM") ||
                       reply.starts_with("-ERR unknown");
    if (known) errand.result.objection = verdict.refusal;
    return end(errand, known ? std::string() : verdict.refusal);
  }
  if (replies_left > 1) return;
  redis::Pipeline questions;
  questions.add({"HGET", acceptor::fence_key(errand.order.pool), "i"});
  questions.add({"HGET", acceptor::fence_key(errand.order.pool), "w"});
  redis::ask_for_mark(questions.bytes);
  visitor_.ask(errand.visit, questions.bytes, questions.count() + 1,
               [this, &errand](const auto& replies) { take_marks(errand, replies); });
}

void Admitter::take_marks(Errand& errand, const client::Visitor::Replies& replies) {
  using enum AdmitOrder::Action;
  const std::string& reply = replies[0];
  if (reply.starts_with('-')) return refuse(errand, "HGET", reply);
  AdmitResult& result = errand.result;
  if (reply.starts_with('$')) {
    const size_t line = reply.find("\r\n") + 2;
    result.marker = reply.substr(line, reply.size() - line - 2);
  }
  result.is_being_emptied = replies[1].starts_with('$');
  result.mark = redis::mark_in(replies[2]).value_or(cluster::DataMark());
  const AdmitOrder& order = errand.order;
  if (order.action == kRead) return end(errand, {});
  if (order.action == kTry) return try_commands(errand);
  std::string other = redis::mismatch(result.who, order.process);
  if (other.empty() && result.mark.origin != order.origin) other = "has got other data";
  if (!other.empty()) return end(errand, std::move(other));
  order.action == kAdmit ? admit(errand) : write_mark(errand);
}

void Admitter::try_commands(Errand& errand) {
  constexpr auto kMode = cluster::Consistency::kQuorum;
  visitor_.ask(errand.visit, redis::kBeginTrial, 1, [this, &errand](const auto& begun) {
    errand.result.objection = redis::refusal_of_trial(begun[0]);
    if (!errand.result.objection.empty()) return end(errand, {});
    const redis::Pipeline commands = redis::trial_commands(kMode, {});
    visitor_.ask(errand.visit, commands.bytes, commands.count(),
                 [this, &errand](const auto& replies) {
                   errand.result.objection = redis::read_trial(kMode, replies).refusal;
                   end(errand, {});
                 });
  });
}

void Admitter::write_mark(Errand& errand) {
  const AdmitOrder& order = errand.order;
  const bool takes_over = order.action == AdmitOrder::Action::kTakeOver;
  redis::Pipeline commands;
  if (takes_over) {
    const std::string fence = acceptor::fence_key(order.pool);
    commands.add({"MULTI"});
    commands.add({"RENAME", acceptor::fence_key(order.origin.serial), fence});
    commands.add({"HSET", fence, "c", acceptor::to_text(order.cluster)});
  }
  commands.add({"SET", cluster::kViewKey, to_text(order.mark)});
  if (takes_over) commands.add({"EXEC"});
  visitor_.ask(errand.visit, commands.bytes, commands.count(),
               [this, &errand, takes_over](const auto& replies) {
                 // A full server refuses a mark, and serves all the same.
                 for (const std::string& reply : replies) {
                   if (takes_over && reply.starts_with('-'))
                     return refuse(errand, "its adoption", reply);
                 }
                 end(errand, {});
               });
}

void Admitter::admit(Errand& errand) {
  const AdmitOrder& order = errand.order;
  acceptor::Request request;
  request.target.pool = order.pool;
  request.what = acceptor::Admit{
      .cluster = order.cluster,
      .expected = acceptor::parse_nonce(errand.result.marker).value_or(cluster::Nonce{}),
      .next = order.next,
      .keeps = order.keeps};
  std::string bytes;
  acceptor::encode(request, bytes);
  visitor_.set_timeout(errand.visit, order.timeout);
  visitor_.ask(errand.visit, bytes, 1,
               [this, &errand](const auto& replies) { take_admission(errand, replies[0]); });
}

void Admitter::take_admission(Errand& errand, std::string_view reply) {
  if (reply == acceptor::kAdmitAgain) return admit(errand);
  acceptor::Request request;
  request.what = acceptor::Admit{};
  const auto answer = acceptor::decode(acceptor::expected_of(request), reply);
  switch (answer.kind) {
    case acceptor::AnswerKind::kOk:
    case acceptor::AnswerKind::kDuplicate: errand.result.admitted = true; break;
    case acceptor::AnswerKind::kForeign: errand.result.objection = answer.reply; break;
    default: return refuse(errand, "its admission", reply);
  }
  end(errand, {});
}

void Admitter::refuse(Errand& errand, std::string_view what, std::string_view reply) {
  errand.result.objection =
      "refuses " + redis::complaint_about(what, reply.substr(1, reply.find('\r') - 1));
  end(errand, {});
}

void Admitter::end(Errand& errand, std::string failure) {
  AdmitResult result = std::move(errand.result);
  result.failure = std::move(failure);
  visitor_.end(errand.visit);
  errands_.erase(result.backend);
  on_result_(result);
}

}  // namespace quorate::control
