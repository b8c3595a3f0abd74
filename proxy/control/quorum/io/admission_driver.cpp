#include "proxy/control/quorum/io/admission_driver.h"

#include <utility>
#include <variant>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/requirements.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/assert.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"
#include "proxy/member/random.h"

namespace quorate::control {

namespace acceptor = redis::acceptor;

/// Visits recur, so they load only the script that they run.
constexpr size_t kScriptsOfVisit = static_cast<size_t>(acceptor::Script::kAdmit) + 1;

AdmissionDriver::AdmissionDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const Topology& topology)
    : topology_(topology), admission_(member::random_nonce), async_client_(loop, buffer) {}

const relay::BackendPlan* AdmissionDriver::plan_of(cluster::BackendSerial backend) const {
  for (const auto& plan : topology_.plan_for_workers()->backends) {
    if (plan != nullptr && plan->serial == backend) return plan.get();
  }
  return nullptr;
}

ReplicaAdmission::Input AdmissionDriver::input_for(const cluster::ClusterMap& map,
                                                   base::Instant now) const {
  return {map, membership_->member_status().leads,
          [this](cluster::BackendSerial backend) { return plan_of(backend) != nullptr; }, now};
}

void AdmissionDriver::on_tick(member::Membership& membership, base::Instant now) {
  membership_ = &membership;
  for (const AdmitTask& task : admission_.on_tick(input_for(*membership.map(), now))) ask(task);
}

void AdmissionDriver::ask(AdmitTask task) {
  const relay::BackendPlan& plan = *plan_of(task.backend);
  ASSERT(!exchanges_.contains(plan.serial));
  Exchange& exchange = exchanges_[plan.serial];
  exchange = {.task = std::move(task),
              .result = {.backend = plan.serial},
              .has_password = !plan.password.empty()};
  exchange.visit =
      async_client_.open(plan, link::Flavor::kResp3, exchange.task.timeout,
                         [this, &exchange](const base::Error& why) { end(exchange, why.text); });
  const auto greeting = redis::replica_greeting(
      {.user = plan.user, .password = plan.password, .database = plan.database}, kScriptsOfVisit);
  // Each reply is judged when it arrives, because a server may be silent after a refusal.
  for (uint32_t left = greeting.replies; left > 0; --left) {
    async_client_.ask(exchange.visit, left == greeting.replies ? greeting.bytes : "", 1,
                      [this, &exchange, left](const auto& replies) {
                        take_greeting(exchange, left, replies[0]);
                      });
  }
}

void AdmissionDriver::take_greeting(Exchange& exchange, uint32_t replies_left,
                                    std::string_view reply) {
  auto verdict =
      redis::judge_replica_greeting(replies_left, reply, exchange.result.who, kScriptsOfVisit);
  if (!verdict.refusal.empty()) {
    if (verdict.refusal.starts_with("NOAUTH") && !exchange.has_password) {
      verdict.refusal =
          "NOAUTH: the file has no password for this address; see backends and password_hosts";
    }
    // The result names the server, if known, even though the server cannot be used. A missing
    // command does not pass by itself either.
    const bool known = !exchange.result.who.run_id.empty() || wire::is_error(reply, "NOPERM") ||
                       wire::is_error(reply, "ERR unknown") ||
                       base::tells_of(verdict.refusal, base::ErrorKind::kNeedsNewerRedis);
    if (known) exchange.result.refusal = verdict.refusal;
    return end(exchange, known ? std::string() : verdict.refusal);
  }
  if (replies_left > 1) return;
  redis::Pipeline questions;
  questions.add({"HGET", acceptor::fence_key(exchange.task.pool), "i"});
  questions.add({"HGET", acceptor::fence_key(exchange.task.pool), "w"});
  redis::ask_for_migration_fence(questions);
  redis::ask_for_mark(questions.bytes);
  async_client_.ask(exchange.visit, questions.bytes, questions.count() + 1,
                    [this, &exchange](const auto& replies) { take_marks(exchange, replies); });
}

void AdmissionDriver::take_marks(Exchange& exchange, const client::AsyncClient::Replies& replies) {
  using enum AdmitTask::Action;
  const std::string& reply = replies[0];
  if (wire::is_error(reply)) return refuse(exchange, "HGET", reply);
  AdmitResult& result = exchange.result;
  if (const wire::RespTree marker = wire::tree_of(reply); marker.is_bulk)
    result.marker = marker.text;
  result.is_being_emptied = wire::is_bulk(replies[1]);
  result.has_migration_fence = redis::has_migration_fence(replies[2]);
  result.has_sequence_key = redis::has_sequence_key(replies[2]);
  result.has_data_ids = cluster::has_data_ids(wire::tree_of(replies[3]).text);
  result.mark = redis::mark_in(replies[3]).value_or(cluster::DataMark());
  const AdmitTask& task = exchange.task;
  if (task.action == kRead) return end(exchange, {});
  if (task.action == kTry) return try_commands(exchange);
  if (auto other = change_since_check(task, result)) return end(exchange, std::move(*other));
  task.action == kAdmit ? admit(exchange) : write_mark(exchange);
}

void AdmissionDriver::try_commands(Exchange& exchange) {
  constexpr auto kMode = cluster::Consistency::kQuorum;
  async_client_.ask(exchange.visit, redis::kBeginTrial, 1, [this, &exchange](const auto& begun) {
    exchange.result.refusal = redis::refusal_of_trial(begun[0]).value_or("");
    if (!exchange.result.refusal.empty()) return end(exchange, {});
    const redis::Pipeline commands = redis::trial_commands(kMode, {});
    async_client_.ask(exchange.visit, commands.bytes, commands.count(),
                      [this, &exchange](const auto& replies) {
                        exchange.result.refusal = redis::read_trial(kMode, replies).refusal;
                        end(exchange, {});
                      });
  });
}

void AdmissionDriver::write_mark(Exchange& exchange) {
  const AdmitTask& task = exchange.task;
  const bool takes_over = task.action == AdmitTask::Action::kTakeOver;
  redis::Pipeline commands;
  if (takes_over) {
    const std::string fence = acceptor::fence_key(task.pool);
    commands.add({"MULTI"});
    commands.add({"RENAME", acceptor::fence_key(task.origin.serial), fence});
    commands.add({"HSET", fence, "c", acceptor::to_text(task.cluster)});
  }
  // Another cluster that uses the server must not take the mark for a forged one.
  if (task.claim && !takes_over && exchange.result.mark.origin != task.mark.origin)
    commands.add({"CONFIG", "SET", cluster::kClaimSetting, to_text(task.claim)});
  commands.add({"SET", cluster::kViewKey, to_text(task.mark)});
  if (takes_over) commands.add({"EXEC"});
  async_client_.ask(exchange.visit, commands.bytes, commands.count(),
                    [this, &exchange, takes_over](const auto& replies) {
                      // A full server refuses a mark, and serves all the same.
                      for (const std::string& reply : replies) {
                        if (takes_over && wire::is_error(reply))
                          return refuse(exchange, "its adoption", reply);
                      }
                      end(exchange, {});
                    });
}

void AdmissionDriver::admit(Exchange& exchange) {
  const AdmitTask& task = exchange.task;
  acceptor::Request request;
  request.target.pool = task.pool;
  request.what = acceptor::Admit{
      .cluster = task.cluster,
      .expected = acceptor::parse_nonce(exchange.result.marker).value_or(cluster::Nonce{}),
      .next = task.next,
      .keeps = task.keeps};
  std::string bytes;
  acceptor::encode(request, bytes);
  async_client_.set_timeout(exchange.visit, task.timeout);
  async_client_.ask(exchange.visit, bytes, 1, [this, &exchange](const auto& replies) {
    take_admission(exchange, replies[0]);
  });
}

void AdmissionDriver::take_admission(Exchange& exchange, std::string_view reply) {
  const std::vector<wire::RespTree> words = wire::tree_of(reply).elements;
  if (words.size() == 1 && words[0].text == acceptor::kAdmitAgain) return admit(exchange);
  acceptor::Request request;
  request.what = acceptor::Admit{};
  const auto answer = acceptor::decode(acceptor::expected_of(request), reply);
  switch (answer.kind) {
    case acceptor::AnswerKind::kOk:
    case acceptor::AnswerKind::kDuplicate: exchange.result.admitted = true; break;
    case acceptor::AnswerKind::kForeign: exchange.result.refusal = answer.reply; break;
    default: return refuse(exchange, "its admission", reply);
  }
  end(exchange, {});
}

void AdmissionDriver::refuse(Exchange& exchange, std::string_view what, std::string_view reply) {
  exchange.result.refusal =
      "refuses " + redis::describe_error(what, wire::tree_of(reply).summary());
  end(exchange, {});
}

void AdmissionDriver::end(Exchange& exchange, std::string failure) {
  AdmitResult result = std::move(exchange.result);
  result.failure = std::move(failure);
  async_client_.end(exchange.visit);
  exchanges_.erase(result.backend);
  on_result(result);
}

void AdmissionDriver::on_result(const AdmitResult& result) {
  const auto map = membership_->map();
  const cluster::BackendSerial serial = result.backend;
  const auto output = admission_.on_result(input_for(*map, common::monotonic_now()), result);
  if (!output.new_refusal.empty()) {
    const cluster::BackendSpec& spec = map->backends.at(serial).spec;
    common::log_warn(
        "backend holds no replicas",
        {{"backend", spec.name}, {"address", spec.address}, {"why", output.new_refusal}});
  }
  if (output.task) ask(*output.task);
  if (!output.proposal) return;
  membership_->request(*output.proposal, [this, serial](const group::Outcome& outcome) {
    const bool is_applied = std::holds_alternative<group::Done>(outcome);
    if (!is_applied)
      common::log_debug("admission proposal failed", {{"why", member::text_of(outcome)}});
    admission_.on_outcome(serial, is_applied, common::monotonic_now());
  });
}

}  // namespace quorate::control
