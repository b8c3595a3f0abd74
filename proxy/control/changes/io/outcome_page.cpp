#include "proxy/control/changes/io/outcome_page.h"

#include <nlohmann/json.hpp>

#include "proxy/member/group_log.h"

namespace quorate::control {

namespace {

using Json = nlohmann::ordered_json;

std::string page_text(const Json& json) {
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string word_for(group::Refused::Reason reason) {
  switch (reason) {
    case group::Refused::Reason::kInvalid: return "invalid";
    case group::Refused::Reason::kNoLeader: return "no_leader";
    case group::Refused::Reason::kBusy: return "busy";
    case group::Refused::Reason::kRejected: return "rejected";
  }
  return "invalid";
}

}  // namespace

std::string outcome_json(const OperatorCommand& command, const std::string& outcome,
                         const std::string& text) {
  Json body;
  body["ok"] = outcome == "done" || outcome == "planned";
  body["outcome"] = outcome;
  body["what"] = command.text;
  body["consequences"] = command.consequences;
  if (!command.pool.empty()) body["pool"] = command.pool;
  if (!command.moves_slots_of.empty()) body["moves_slots_of"] = command.moves_slots_of;
  if (command.awaits.any()) {
    body["awaits"] = {{"in_sync", command.awaits.in_sync},
                      {"demoted", command.awaits.demoted},
                      {"fenced_pool", command.awaits.fenced_pool}};
  }
  if (command.hides_keys) body["hides_keys"] = true;
  if (command.migrates) body["migrates"] = true;
  if (command.lacks_new_server) body["lacks_new_server"] = true;
  if (!command.then.empty()) body["then"] = Json::parse(command.then);
  body["text"] = text;
  return page_text(body);
}

std::pair<int, std::string> page_of(const OperatorCommand& command, const group::Outcome& outcome) {
  const std::string text = member::text_of(outcome);
  if (const auto* refused = std::get_if<group::Refused>(&outcome)) {
    const bool later = refused->reason == group::Refused::Reason::kNoLeader ||
                       refused->reason == group::Refused::Reason::kBusy;
    return {later ? 503 : 409, outcome_json(command, word_for(refused->reason), text)};
  }
  if (const auto* done = std::get_if<group::Done>(&outcome)) {
    Json body = Json::parse(outcome_json(command, "done", text));
    body["index"] = done->index;
    body["id"] = done->id;
    body["epoch"] = done->epoch;
    return {200, page_text(body)};
  }
  return {504, outcome_json(command, "unknown", text)};
}

std::string as_partly_done(const std::string& json) {
  Json body = Json::parse(json);
  body["partly_done"] = true;
  return page_text(body);
}

}  // namespace quorate::control
