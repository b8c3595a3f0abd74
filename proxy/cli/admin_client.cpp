#include "proxy/cli/admin_client.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <ostream>
#include <set>
#include <string>

#include "backends/tls/profile.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "proxy/admin/access_control.h"
#include "proxy/admin/command_replies.h"
#include "proxy/admin/http_server.h"
#include "proxy/admin/replies.h"
#include "proxy/admin/tls_note.h"
#include "proxy/admin/token.h"
#include "proxy/cli/admin_access.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/common/clock.h"
#include "proxy/config/substitution.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/report/report.h"
#include "proxy/exit_code.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::cli {

namespace {

constexpr size_t kLongestLine = 8192;
constexpr size_t kLongestBody = size_t{64} << 20;

std::optional<base::Error> exchange(client::BlockingSocket& socket, const std::string& request,
                                    AdminAnswer& answer) {
  auto problem = socket.send(request);
  std::string line;
  if (!problem) problem = socket.receive_line(kLongestLine, line);
  if (problem) return problem;
  if (!line.starts_with("HTTP/") || line.size() < 12)
    return base::Error{.text = "this port does not speak HTTP"};
  answer.status = static_cast<int>(std::strtol(line.substr(9, 3).c_str(), nullptr, 10));
  size_t length = 0;
  while (true) {
    line.clear();
    problem = socket.receive_line(kLongestLine, line);
    if (problem) return problem;
    if (line.empty()) break;
    constexpr std::string_view kLength = "Content-Length: ";
    if (line.starts_with(kLength))
      length = std::strtoull(line.c_str() + kLength.size(), nullptr, 10);
  }
  return socket.receive(std::min(length, kLongestBody), answer.text);
}

/// Returns why the request cannot have the token, or an empty string.
std::string add_token(const client::BlockingSocket& socket, const config::Address& address,
                      std::string& request) {
  // The token belongs to the proxy that has this port on this host.
  if (!socket.ends_on_this_host())
    return "is on another host; run this command on that host, or with the certificate of an "
           "operator, or with $QUORATE_TOKEN_FILE";
  if (!address.tls && admin::find_tls_note(address.port)) {
    return "this port speaks only TLS: write https:// before the address";
  }
  const auto token = admin::read_token(address.port);
  if (!token.ok()) return "no token (run this as the proxy's user, or as root): " + token.error();
  request +=
      "Authorization: " + admin::authorization_for(token.value(), socket.peer_ip(), address.port) +
      "\r\nQuorate-User: " + base::printable(operator_name(), kLongestLine) + "\r\n";
  return {};
}

/// Like add_token(), for an operator's token. Reads the file each time, because the token may
/// rotate.
std::string add_signature(const std::string& head, const std::string& body, std::string& request) {
  const std::string file = operator_token_file();
  const auto content = config::read_file(file, kLongestLine);
  if (!content.ok()) return "$QUORATE_TOKEN_FILE: " + file + ": " + content.error();
  const std::vector<std::string> tokens = config::tokens_in(content.value());
  if (tokens.empty()) return "$QUORATE_TOKEN_FILE: " + file + " has no token";
  request += "Authorization: " +
             admin::signed_authorization(tokens.front(), common::unix_seconds(), head, body) +
             "\r\n";
  return {};
}

/// Like add_token(), but a client certificate will do: the proxy knows whether it is an operator's.
std::string add_authorization(const client::BlockingSocket& socket, const config::Address& address,
                              std::string& request) {
  std::string problem = add_token(socket, address, request);
  if (problem.empty() || !address.tls || address.tls.profile->chain().empty()) return problem;
  request.append("Authorization: ").append(admin::kByCertificate).append("\r\n");
  return {};
}

template <class Reply>
std::string problem_as(const AdminAnswer& answer) {
  const auto reply = common::read_json<Reply>(answer.text);
  return reply.ok() ? "" : reply.error();
}

/// Returns why `answer` is not the reply to a request that has succeeded, or an empty string.
std::string problem_with_reply(std::string_view request, const AdminAnswer& answer) {
  if (request == "GET /api/v1/status") return problem_as<admin::StatusReply>(answer);
  if (request == "GET /api/v1/ring") return problem_as<admin::RingsReply>(answer);
  if (request == "GET /api/v1/members") return problem_as<admin::MembersReply>(answer);
  if (request == "GET /api/v1/drills") return problem_as<drill::DrillList>(answer);
  if (request == "POST /api/v1/change") return problem_as<admin::ChangeReply>(answer);
  if (request == "POST /api/v1/orphans") return problem_as<admin::SweepReply>(answer);
  if (request == "POST /api/v1/upgrade") return problem_as<process::upgrade::Reply>(answer);
  if (request.starts_with("POST /api/v1/reload")) return problem_as<admin::ReloadReply>(answer);
  const std::string& text = answer.text;
  const bool is_wrong = (request.starts_with("GET /readyz") && !text.ends_with("ready\n")) ||
                        (request == "GET /livez" && text != "ok\n") ||
                        (request.starts_with("GET /api/v1/export") && !text.starts_with('#')) ||
                        (request == "POST /api/v1/unpause" && !text.ends_with("paused now\n"));
  return is_wrong ? "it answered " + excerpt_of(answer) : "";
}

AdminAnswer ask_one(const std::string& admin, const std::string& head, const std::string& body,
                    bool with_token, base::Duration timeout) {
  const auto address = admin_endpoint(admin);
  if (!address.ok())
    return {.exit_code = kExitUsage, .problem = "--admin " + admin + ": " + address.error()};
  AdminAnswer answer{.exit_code = kExitUnreachable};
  auto connected = client::BlockingSocket::connect(address.value(), timeout, tls::Party::kAdmin);
  std::string problem = connected.ok() ? "" : connected.error().text;
  if (connected.ok()) {
    client::BlockingSocket socket = std::move(connected).value();
    std::string request = head + " HTTP/1.1\r\nHost: localhost\r\n";
    if (with_token) {
      problem = operator_token_file().empty() ? add_authorization(socket, address.value(), request)
                                              : add_signature(head, body, request);
    }
    if (problem.empty()) {
      request +=
          "Content-Length: " + std::to_string(body.size()) + "\r\nConnection: close\r\n\r\n" + body;
      answer.was_sent = true;
      if (const auto error = exchange(socket, request, answer)) problem = error->text;
    } else {
      answer.exit_code = kExitFailed;
    }
  }
  if (problem.empty() && answer.status == 400 && answer.text == admin::kOnlyTls) {
    problem =
        "this port speaks only TLS: use --cacert FILE or --config FILE, or run this as the proxy's "
        "user";
  }
  if (base::tells_of(problem, base::ErrorKind::kUntrusted))
    problem += "; name its CA with --cacert";
  if (!problem.empty()) {
    answer.problem = admin + ": " + problem;
    return answer;
  }
  if (answer.status == 200) problem = problem_with_reply(head, answer);
  if (!problem.empty()) {
    return {.exit_code = kExitFailed,
            .problem = admin + " does not answer like a proxy's admin port: " + problem,
            .was_sent = true};
  }
  answer.exit_code = kExitOk;
  return answer;
}

/// Sends the request once, to the first address of `list` that answers.
AdminAnswer ask(const std::string& list, const std::string& head, const std::string& body,
                bool with_token, base::Duration timeout) {
  // A proxy that is frozen still accepts connections. The probe keeps a change away from it.
  const std::string admin = answering_admin(list, with_token);
  AdminAnswer answer = ask_one(admin, head, body, with_token, timeout);
  answer.admin = list;
  if (answer.exit_code == kExitUnreachable && admin != list && list.ends_with(admin))
    answer.problem += "\nquorate: no address of " + list + " answers";
  if (!answer.has_reply() && answer.was_sent && head.starts_with("POST "))
    answer.problem += "\nquorate: the request was sent, and may have taken effect";
  return answer;
}

}  // namespace

std::string answering_admin(const std::string& list, bool needs_token) {
  constexpr std::chrono::seconds kProbeTimeout{2};
  // A command that polls waits for a frozen proxy only once.
  thread_local std::set<std::string> frozen;
  size_t begin = 0;
  for (size_t end = list.find(','); end != std::string::npos; end = list.find(',', begin)) {
    std::string admin = list.substr(begin, end - begin);
    begin = end + 1;
    if (frozen.contains(admin)) continue;
    const AdminAnswer probe = ask_one(admin, "GET /livez", {}, needs_token, kProbeTimeout);
    if (probe.is_ok() || probe.exit_code == kExitUsage) return admin;
    if (probe.exit_code == kExitUnreachable && probe.was_sent) frozen.insert(admin);
  }
  return list.substr(begin);
}

std::string operator_token_file() {
  const char* file = std::getenv("QUORATE_TOKEN_FILE");
  return file != nullptr ? file : "";
}

bool has_token_of(const std::string& admin) {
  const auto address = admin_endpoint(admin);
  if (!address.ok()) return false;
  const auto socket =
      client::BlockingSocket::connect(address.value(), kAnswerTimeout, tls::Party::kAdmin);
  std::string request;
  return socket.ok() && add_token(socket.value(), address.value(), request).empty();
}

std::string operator_name() {
  char host[65] = {};
  ::gethostname(host, sizeof host - 1);
  const char* user = std::getenv("SUDO_USER");
  static const passwd* const entry = ::getpwuid(::geteuid());  // once, because threads call this
  if (user == nullptr && entry != nullptr) {
    user = entry->pw_name;
  }
  return (user != nullptr ? std::string(user).substr(0, 32) : std::to_string(::geteuid())) + "@" +
         host;
}

std::string excerpt_of(const AdminAnswer& answer) {
  constexpr size_t kMaxBytes = 200;
  return config::printable(answer.text.substr(0, std::min(answer.text.find('\n'), kMaxBytes)));
}

AdminAnswer admin_get(const std::string& admin, const std::string& path, base::Duration timeout) {
  return ask(admin, "GET " + path, {}, false, timeout);
}

AdminAnswer admin_get_with_token(const std::string& admin, const std::string& path,
                                 base::Duration timeout) {
  return ask(admin, "GET " + path, {}, true, timeout);
}

AdminAnswer admin_get_status(const std::string& admin) {
  AdminAnswer answer = admin_get(admin, "/api/v1/status");
  if (!answer.is_ok()) return answer;
  if (reply_in<admin::StatusReply>(answer).memory.largest_clients.empty() &&
      !answer.text.contains("\"client_data_hidden\"")) {
    return answer;
  }
  AdminAnswer whole = admin_get_with_token(admin, "/api/v1/status");
  return whole.is_ok() ? whole : answer;
}

AdminAnswer admin_post(const std::string& admin, const std::string& path, const std::string& body,
                       base::Duration timeout) {
  return ask(admin, "POST " + path, body, true, timeout);
}

std::string failure_of(const AdminAnswer& answer) {
  if (!answer.has_reply()) return answer.problem;
  return answer.admin + " answered " + std::to_string(answer.status) + ": " + excerpt_of(answer);
}

int report_answer(const AdminAnswer& answer, std::ostream& err) {
  err << "quorate: " << failure_of(answer) << "\n";
  return answer.has_reply() ? kExitFailed : answer.exit_code;
}

}  // namespace quorate::cli
