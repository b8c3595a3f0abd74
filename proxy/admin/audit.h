// Turns a POST of the admin port and its response into a record of the audit log. Every POST gets
// one unless it is known to change nothing, so a new route needs no code here. Pure.
#pragma once

#include <optional>
#include <string>

#include "proxy/admin/http_server.h"

namespace quorate::admin {

/// The texts may have any bytes and any length.
struct AuditRecord {
  std::string by;         ///< Operator::name, or "signal"
  std::string from{};     ///< an IP address
  std::string what{};     ///< "backend eject 10.0.0.1:6379"
  std::string outcome{};  ///< "succeeded", "failed" or "unknown"
  std::string detail{};   ///< what has changed, or why not
  bool is_of_drill = false;
  bool is_unreadable = false;  ///< the body must not be obeyed, because `what` does not describe it
};

/// Returns `text` without the user and the password of each URL.
std::string without_logins(std::string text);

/// Returns the record without its outcome. Returns nullopt for a heartbeat, a poll or a check.
std::optional<AuditRecord> audit_request(const HttpRequest& request, const std::string& by);
/// Returns the whole record. Returns nullopt if the response is only a plan.
std::optional<AuditRecord> audit_response(AuditRecord record, const HttpResponse& response);

/// Returns the JSON object `body` with the field "by". Returns "" for any other text, in which a
/// parser with other limits could find a false name.
std::string with_operator(const std::string& body, const std::string& by);

}  // namespace quorate::admin
