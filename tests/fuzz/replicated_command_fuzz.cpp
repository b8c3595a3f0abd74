// Fuzzes commands of replicated pools: a client's arguments, a peer's forwarded bytes and a
// replica's reply. The code must not throw, overflow or fail an assertion.
//
// An input is a command (inline, or as a peer forwards it), then "`", then a replica's answer.
#include <algorithm>
#include <string>
#include <string_view>

#include "backends/redis/replicated_command.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/assert.h"

using namespace quorate;
namespace acceptor = redis::acceptor;

namespace {

void run(const redis::ReplicatedCommand& command, std::string_view said) {
  constexpr int64_t kNowMs = 1'700'000'000'000;
  acceptor::Expected expected;
  expected.question = acceptor::Expected::Question::kDelta;
  const acceptor::Answer answer = acceptor::decode(expected, said);
  std::string reply;
  if (command.is_read()) {
    command.finish_read(answer.meta, answer.reply, kNowMs, reply);
  } else {
    redis::Plan plan;
    command.plan({answer.meta.version, answer.meta.type, answer.meta.expires_at_ms}, answer.reply,
                 kNowMs, plan);
    if (answer.kind == acceptor::AnswerKind::kOk) command.finish_write(plan, answer, reply);
  }
  std::string resp2;
  wire::append_as_resp2(reply, command.reply_shape(), command.queued_shapes(), resp2);
}

void forward_and_run(const redis::ReplicatedCommand& command, std::string_view said) {
  std::string bytes;
  command.encode(bytes);
  redis::ReplicatedCommand forwarded;
  ASSERT(forwarded.decode(bytes) && forwarded.key() == command.key());
  run(forwarded, said);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view asked = input.substr(0, input.find('`'));
  const std::string_view said = input.substr(std::min(size, asked.size() + 1));
  if (asked.empty()) return 0;
  redis::ReplicatedCommand command;
  if (command.decode(asked)) run(command, said);

  wire::Request request;
  const auto status = wire::frame_request(asked.data(), asked.data() + asked.size(), {}, request);
  if (status != wire::RequestStatus::kComplete) return 0;
  const auto lookup = wire::look_up_command(request.arguments);
  if (lookup.error != wire::CommandError::kNone) return 0;
  if (!command.assign(*lookup.spec, request.arguments, "p")) forward_and_run(command, said);
  command.begin_transaction();
  if (!command.add_to_transaction(*lookup.spec, request.arguments, "p"))
    forward_and_run(command, said);
  return 0;
}
