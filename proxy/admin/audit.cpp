#include "proxy/admin/audit.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>

#include "proxy/admin/admin_api.h"
#include "proxy/common/loose_json.h"

namespace quorate::admin {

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
  namespace loose = common::loose;
  if (request.path == "/api/v1/reload/check") return std::nullopt;
  const std::string route = request.path.substr(request.path.rfind('/') + 1);
  AuditRecord record{
      .by = by, .from = request.from, .what = route, .is_of_drill = route.starts_with("drill")};
  if (route == "drills") {
    record.what = "drill report";
    return record;
  }
  const loose::Json body = loose::parse(request.body);
  const auto append = [&record](const std::string& word, const char* flag = "") {
    if (!word.empty()) record.what.append(record.what.empty() ? "" : " ").append(flag).append(word);
  };
  if (route == "reload") {
    for (const char* flag : {kAllowHiddenKeys, kForcePolicies}) {
      if (request.body.find(flag) != std::string::npos) append(flag, "--");
    }
    return record;
  }
  if (!body.is_object()) {
    record.is_unreadable = route != "upgrade" && request.body.find('{') != std::string::npos;
    return record;
  }
  if (route == "drill" && loose::text(body, "do") == "alive") return std::nullopt;
  if (route == "orphans") {
    const char* action = body.contains("id") ? "cancel" : "delete";
    if (!loose::flag(body, action)) return std::nullopt;
    append(action, "--");
  }
  if (route == "change") record.what.clear();
  for (const char* key : {"do", "name", "address", "prefix", "title"}) {
    const std::string word = loose::text(body, key);
    // The name of a function is client data. The log has it in the record's detail.
    const bool is_function =
        !word.empty() && record.what == "script allow" &&
        (word.size() != 40 || word.find_first_not_of("0123456789abcdef") != std::string::npos);
    append(is_function ? "(a function)" : word);
  }
  append(loose::text(body, "pool"), "-p ");
  return record;
}

std::optional<AuditRecord> audit_response(AuditRecord record, const HttpResponse& response) {
  namespace loose = common::loose;
  const loose::Json body = loose::parse(response.body);
  if (loose::text(body, "outcome") == "planned") return std::nullopt;
  if (response.status == 200) {
    record.outcome = "succeeded";
    record.detail = fmt::format("{}{}", loose::text(body, "what"),
                                fmt::join(loose::texts(body, "changes"), "; "));
  } else {
    const bool is_open = response.status == 504 || loose::flag(body, "partly_done") ||
                         loose::field(body, "old_serves") == false;
    record.outcome = is_open ? "unknown" : "failed";
    record.detail = loose::text(body, "text") + loose::text(body, "problem");
  }
  return record;
}

std::string with_operator(const std::string& body, const std::string& by) {
  common::loose::Json json = common::loose::parse(body);
  if (!json.is_object()) return {};
  json["by"] = by;
  return common::loose::dump(json);
}

}  // namespace quorate::admin
