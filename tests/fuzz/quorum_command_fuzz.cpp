// Fuzzes commands of quorum pools: a client's arguments, a peer's forwarded bytes and a
// replica's reply. The code must not throw, overflow or fail an assertion.
//
// An input is a command (as a peer forwards it, or inline; further commands join it in a
// transaction and in a commit group), then "`", then a replica's answer.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/request_tag.h"
#include "backends/redis/quorum/transaction_plan.h"
#include "backends/redis/quorum/write_plan.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/assert.h"

using namespace quorate;
namespace acceptor = redis::acceptor;

namespace {

void forward_and_run(const redis::QuorumCommand& command, std::string_view said);

/// Plays the transaction coordinator. Every key has the type that `said` begins with; the rest is
/// every step's reply.
void coordinate(const redis::QuorumCommand& command, std::string_view said) {
  const auto plan = redis::TransactionPlan::of(command);
  ASSERT(!plan->keys().empty());
  const std::string reply(said.substr(said.empty() ? 0 : 1));
  redis::TransactionPlan::Findings findings{.oldest_release = 700};
  findings.states.resize(plan->keys().size(),
                         {.type = acceptor::Type{said.empty() ? '-' : said[0]}});
  redis::TransactionPlan::Decision decision;
  do {
    decision = plan->decide(findings);
    findings.replies.resize(findings.replies.size() + decision.reads.size(), reply);
    for (auto& task : decision.reads.empty() ? decision.changes : decision.reads) {
      ASSERT(task.step.key() == plan->keys()[task.key].name);
      task.step.set_transaction({{1, 1}, 1});
      forward_and_run(task.step, reply);
    }
  } while (!decision.reads.empty());
  if (decision.reply.empty()) plan->reply_to(findings, std::vector(decision.changes.size(), reply));
}

void run(const redis::QuorumCommand& command, std::string_view said) {
  if (command.has_several_keys()) return coordinate(command, said);
  constexpr int64_t kNowMs = 1'700'000'000'000;
  acceptor::Expected expected;
  expected.question = acceptor::Expected::Question::kDelta;
  const acceptor::Answer answer = acceptor::decode(expected, said);
  std::string reply;
  if (command.is_read()) {
    redis::finish_read(command, answer.meta, answer.reply, kNowMs, reply);
  } else {
    redis::Plan plan;
    redis::plan_write(command, {answer.meta.version, answer.meta.type, answer.meta.expires_at_ms},
                      answer.reply, kNowMs, plan);
    if (answer.kind == acceptor::AnswerKind::kOk) redis::finish_write(command, plan, answer, reply);
  }
  std::string resp2;
  wire::append_as_resp2(reply, redis::reply_shape_of(command), redis::queued_shapes_of(command),
                        resp2);
}

void forward_and_run(const redis::QuorumCommand& command, std::string_view said) {
  std::string bytes;
  command.encode(bytes);
  redis::QuorumCommand forwarded;
  ASSERT(forwarded.decode(bytes) && forwarded.key() == command.key());
  forwarded.set_reply_room(64);
  run(forwarded, said);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view asked = input.substr(0, input.find('`'));
  const std::string_view said = input.substr(std::min(size, asked.size() + 1));
  if (asked.empty()) return 0;
  redis::QuorumCommand command;
  if (command.decode(asked)) run(command, said);

  if (redis::is_group_record(said)) redis::find_in_group_record(said, 0);

  redis::QuorumCommand group;
  redis::TransactionBuilder transaction;
  for (std::string_view rest = asked; !rest.empty();) {
    wire::Request request;
    const auto status = wire::frame_request(rest.data(), rest.data() + rest.size(), {}, request);
    if (status != wire::RequestStatus::kComplete || request.arguments.empty()) break;
    rest.remove_prefix(request.size);
    const auto lookup = wire::look_up_command(request.arguments);
    if (lookup.error != wire::CommandError::kNone) break;
    if (std::ranges::any_of(request.arguments, [](auto word) { return word.starts_with("~q:"); }))
      break;
    if (!command.assign(*lookup.spec, request.arguments, "p")) {
      forward_and_run(command, said);
      if (redis::may_join_group(command) && (group.empty() || group.key() == command.key()))
        group.add_to_group(command);
    }
    transaction.add(*lookup.spec, request.arguments, "p");
  }
  if (!group.empty()) forward_and_run(group, said);
  if (!transaction.command().empty() && !transaction.end({}, "p"))
    forward_and_run(transaction.command(), said);
  return 0;
}
