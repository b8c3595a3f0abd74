// A blocking HTTP client with which commands call the admin port of a running proxy. admin_access.h
// decides about TLS.
#pragma once

#include <chrono>
#include <iosfwd>
#include <string>

#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/common/json_fields.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

inline constexpr const char* kDefaultAdmin = "127.0.0.1:9180";
inline constexpr base::Duration kAnswerTimeout = std::chrono::seconds(30);

/// A value, or an exit code whose reason has been printed.
template <class Value>
using OrExitCode = base::Result<Value, int>;

struct AdminAnswer {
  std::string admin{};  ///< the value of --admin
  /// Without a reply: kExitUsage, kExitUnreachable, or kExitFailed (no token).
  int exit_code = kExitOk;
  std::string problem{};  ///< why there is no reply; further lines begin with "quorate: "
  int status = 0;
  std::string text{};  ///< the raw body
  bool was_sent = false;

  bool has_reply() const { return exit_code == kExitOk; }
  bool is_ok() const { return has_reply() && status == 200; }
  /// Returns true if reply_in() succeeds for the type of the page.
  bool is_usable() const { return is_ok() && common::is_json_object(text, SIZE_MAX); }
};

/// Returns the first address of `list`, a value of --admin with commas, at which a proxy answers;
/// or else the last address. With `needs_token`, only a proxy whose token this user has counts. The
/// functions below take such a list, too.
std::string answering_admin(const std::string& list, bool needs_token = false);

/// Returns $QUORATE_TOKEN_FILE, or "". If it is set, its first token replaces the proxy's own
/// token.
std::string operator_token_file();

/// Returns true if the proxy at this one address runs on this host, and this user has its token.
bool has_token_of(const std::string& admin);

/// Returns user@host, under which the changes and the drills of this user are recorded.
std::string operator_name();

/// Returns the beginning of the body, made safe for a terminal.
std::string excerpt_of(const AdminAnswer& answer);

/// Sends a GET to the address `admin`. These functions print nothing.
AdminAnswer admin_get(const std::string& admin, const std::string& path,
                      base::Duration timeout = kAnswerTimeout);
/// Like admin_get(), with a proof of the token that the proxy has stored for its user.
/// Without the token, it asks as the operator of the client certificate.
AdminAnswer admin_get_with_token(const std::string& admin, const std::string& path,
                                 base::Duration timeout = kAnswerTimeout);
/// Asks for /api/v1/status. If the reply leaves client data out, asks again with the token, if any.
AdminAnswer admin_get_status(const std::string& admin);
/// Sends a POST with the proof of the token.
AdminAnswer admin_post(const std::string& admin, const std::string& path, const std::string& body,
                       base::Duration timeout = kAnswerTimeout);

/// Returns why a command cannot use the answer: its `problem`, or its status and its beginning.
std::string failure_of(const AdminAnswer& answer);
/// Prints failure_of(). Returns the answer's exit code, or kExitFailed for a reply.
int report_answer(const AdminAnswer& answer, std::ostream& err);

/// REQUIRES: the answer is usable, and `Reply` is the type of the page.
template <class Reply>
Reply reply_in(const AdminAnswer& answer) {
  return common::read_json<Reply>(answer.text).value();
}

}  // namespace quorate::cli
