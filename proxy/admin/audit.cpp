#include "proxy/admin/audit.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "proxy/admin/command_replies.h"
#include "proxy/common/json_fields.h"

namespace quorate::admin {

namespace {

using AnyObject = common::JsonObject<common::RawJson>;

/// The fields that describe a request of any route.
struct AuditedRequest {
  std::string action;
  std::string name;
  std::string address;
  std::string prefix;
  std::string title;
  std::string pool;
  common::RawJson id;
  bool cancels = false;
  bool deletes = false;

  JSON_FIELDS(named("do", action), name, address, prefix, title, pool, id, named("cancel", cancels),
              named("delete", deletes))
};

/// The fields that tell the outcome in a response of any route.
struct AuditedResponse {
  common::OpenEnum<CommandOutcome> outcome;
  std::string what;
  std::vector<std::string> changes;
  bool partly_done = false;
  bool old_serves = true;
  std::string text;
  std::string problem;

  JSON_FIELDS(outcome, what, changes, partly_done, old_serves, text, problem)
};

}  // namespace

std::string without_logins(std::string text) {
  constexpr std::string_view kHidden = "(redacted)";
  for (size_t begin = 0; (begin = text.find("://", begin)) != std::string::npos;) {
    begin += 3;
    // A password may have any character, so all up to the last @ before the next URL is hidden.
    const size_t end = std::min(text.find("://", begin), text.size());
    const size_t length = std::string_view(text).substr(begin, end - begin).rfind('@');
    if (length != std::string_view::npos) text.replace(begin, length, kHidden);
  }
  return text;
}

std::optional<AuditRecord> audit_request(const HttpRequest& request, const std::string& by) {
  if (request.path == "/api/v1/reload/check" || request.path == kApplyCheckPath)
    return std::nullopt;
  const std::string route = request.path.substr(request.path.rfind('/') + 1);
  AuditRecord record{
      .by = by, .from = request.from, .what = route, .is_of_drill = route.starts_with("drill")};
  if (route == "drills") {
    record.what = "drill report";
    return record;
  }
  const auto append = [&record](const std::string& word, const char* flag = "") {
    if (!word.empty()) record.what.append(record.what.empty() ? "" : " ").append(flag).append(word);
  };
  if (route == "reload") {
    for (const char* flag : {kAllowHiddenKeys, kForcePolicies}) {
      if (request.body.contains(flag)) append(flag, "--");
    }
    return record;
  }
  if (!common::is_json_object(request.body)) {
    record.is_unreadable = route != "upgrade" && request.body.contains('{');
    return record;
  }
  const auto body = common::read_json_loosely<AuditedRequest>(request.body);
  if (route == "drill" && body.action == "alive") return std::nullopt;
  if (route == "orphans") {
    const bool has_id = !body.id.text.empty();
    if (!(has_id ? body.cancels : body.deletes)) return std::nullopt;
    append(has_id ? "cancel" : "delete", "--");
  }
  if (route == "change") record.what.clear();
  for (const std::string& word : {body.action, body.name, body.address, body.prefix, body.title}) {
    // The name of a function is client data. The log has it in the record's detail.
    const bool is_function =
        !word.empty() && record.what == "script allow" &&
        (word.size() != 40 || word.find_first_not_of("0123456789abcdef") != std::string::npos);
    append(is_function ? "(a function)" : word);
  }
  append(body.pool, "-p ");
  return record;
}

std::optional<AuditRecord> audit_response(AuditRecord record, const HttpResponse& response) {
  const auto body = common::read_json_loosely<AuditedResponse>(response.body);
  if (body.outcome == CommandOutcome::kPlanned) return std::nullopt;
  if (response.status == 200) {
    record.outcome = "succeeded";
    record.detail = fmt::format("{}{}", body.what, fmt::join(body.changes, "; "));
  } else {
    const bool is_open = response.status == 504 || body.partly_done || !body.old_serves;
    record.outcome = is_open ? "unknown" : "failed";
    record.detail = body.text + body.problem;
  }
  return record;
}

std::string with_operator(const std::string& body, const std::string& by) {
  auto object = common::read_json<AnyObject>(body);
  if (!object) return {};
  std::erase_if(object.value(), [](const auto& field) { return field.first == "by"; });
  object.value().emplace_back("by", common::RawJson{common::write_json(by)});
  return common::write_json(object.value());
}

}  // namespace quorate::admin
