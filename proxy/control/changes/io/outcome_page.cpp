#include "proxy/control/changes/io/outcome_page.h"

#include "proxy/common/json_fields.h"
#include "proxy/member/group_log.h"

namespace quorate::control {

namespace {

using admin::CommandOutcome;

std::string page_text(const admin::ChangeReply& reply) {
  return common::write_json(reply, 2) + "\n";
}

CommandOutcome outcome_of(group::Refused::Reason reason) {
  switch (reason) {
    case group::Refused::Reason::kInvalid: return CommandOutcome::kInvalid;
    case group::Refused::Reason::kNoLeader: return CommandOutcome::kNoLeader;
    case group::Refused::Reason::kBusy: return CommandOutcome::kBusy;
    case group::Refused::Reason::kRejected: return CommandOutcome::kRejected;
  }
  return CommandOutcome::kInvalid;
}

admin::ChangeReply change_reply(const OperatorCommand& command, CommandOutcome outcome,
                                const std::string& text) {
  return {.ok = outcome == CommandOutcome::kDone || outcome == CommandOutcome::kPlanned,
          .outcome = outcome,
          .what = command.text,
          .consequences = command.consequences,
          .traffic = command.traffic,
          .pool = command.pool,
          .moves_slots_of = command.moves_slots_of,
          .awaits = command.awaits.any() ? std::optional(command.awaits) : std::nullopt,
          .hides_keys = command.hides_keys,
          .migrates = command.migrates,
          .lacks_new_server = command.lacks_new_server,
          .then = {command.then},
          .text = text,
          .warnings = command.warnings};
}

}  // namespace

std::string outcome_json(const OperatorCommand& command, CommandOutcome outcome,
                         const std::string& text) {
  return page_text(change_reply(command, outcome, text));
}

std::string invalid_json(const std::string& text) {
  return outcome_json({}, CommandOutcome::kInvalid, text);
}

std::pair<int, std::string> page_of(const OperatorCommand& command, const group::Outcome& outcome) {
  const std::string text = member::text_of(outcome);
  if (const auto* refused = std::get_if<group::Refused>(&outcome)) {
    const bool later = refused->reason == group::Refused::Reason::kNoLeader ||
                       refused->reason == group::Refused::Reason::kBusy;
    return {later ? 503 : 409, outcome_json(command, outcome_of(refused->reason), text)};
  }
  if (const auto* done = std::get_if<group::Done>(&outcome)) {
    admin::ChangeReply reply = change_reply(command, CommandOutcome::kDone, text);
    reply.index = done->index;
    reply.id = done->id;
    reply.epoch = done->epoch;
    return {200, page_text(reply)};
  }
  return {504, outcome_json(command, CommandOutcome::kUnknown, text)};
}

std::string as_partly_done(const std::string& json) {
  auto reply = common::read_json_loosely<admin::ChangeReply>(json);
  reply.partly_done = true;
  return page_text(reply);
}

}  // namespace quorate::control
