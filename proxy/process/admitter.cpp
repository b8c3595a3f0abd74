#include "proxy/process/admitter.h"

#include <utility>

#include "backends/redis/acceptor.h"
#include "backends/wire/resp_write.h"

namespace quorate::process {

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
    // The result names the server, if known, even though the server cannot be used.
    const bool known = !errand.result.who.run_id.empty();
    if (known) errand.result.objection = verdict.refusal;
    return end(errand, known ? std::string() : verdict.refusal);
  }
  if (replies_left > 1) return;
  std::string question;
  wire::append_command(question, {"HGET", acceptor::fence_key(errand.order.pool), "i"});
  visitor_.ask(errand.visit, question, 1,
               [this, &errand](const auto& replies) { take_marker(errand, replies[0]); });
}

void Admitter::take_marker(Errand& errand, std::string_view reply) {
  if (reply.starts_with('-')) {
    return end(errand, std::string(reply.substr(1, reply.find("\r\n") - 1)));
  }
  if (reply.starts_with('$')) {
    const size_t line = reply.find("\r\n") + 2;
    errand.result.marker = reply.substr(line, reply.size() - line - 2);
  }
  const AdmitOrder& order = errand.order;
  if (!order.next) return end(errand, {});
  std::string other = redis::mismatch(errand.result.who, order.process);
  if (!other.empty()) return end(errand, std::move(other));
  acceptor::Request request;
  request.target.pool = order.pool;
  request.what = acceptor::Admit{
      .cluster = order.cluster,
      .expected = acceptor::parse_nonce(errand.result.marker).value_or(cluster::Nonce{}),
      .next = order.next,
      .keeps = order.keeps};
  std::string bytes;
  acceptor::encode(request, bytes);
  visitor_.ask(errand.visit, bytes, 1,
               [this, &errand](const auto& replies) { take_admission(errand, replies[0]); });
}

void Admitter::take_admission(Errand& errand, std::string_view reply) {
  acceptor::Request request;
  request.what = acceptor::Admit{};
  const auto answer = acceptor::decode(acceptor::expected_of(request), reply);
  switch (answer.kind) {
    case acceptor::AnswerKind::kOk:
    case acceptor::AnswerKind::kDuplicate: errand.result.admitted = true; break;
    case acceptor::AnswerKind::kForeign: errand.result.objection = answer.reply; break;
    default: return end(errand, "cannot be admitted now: " + std::string(answer.reply));
  }
  end(errand, {});
}

void Admitter::end(Errand& errand, std::string failure) {
  AdmitResult result = std::move(errand.result);
  result.failure = std::move(failure);
  visitor_.end(errand.visit);
  errands_.erase(result.backend);
  on_result_(result);
}

}  // namespace quorate::process
