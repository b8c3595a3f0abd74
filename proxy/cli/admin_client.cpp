#include "proxy/cli/admin_client.h"

#include <algorithm>
#include <ostream>
#include <sstream>

#include "proxy/admin/http_server.h"
#include "proxy/admin/replies.h"
#include "proxy/admin/tls_note.h"
#include "proxy/admin/token.h"
#include "proxy/cli/admin_access.h"
#include "proxy/exit_code.h"
#include "proxy/io/blocking_socket.h"
#include "proxy/io/untrusted_json.h"

namespace quorate::cli {

namespace {

constexpr size_t kLongestLine = 8192;
constexpr size_t kLongestBody = size_t{64} << 20;

/// Returns an error message, or an empty string.
std::string exchange(io::BlockingSocket& socket, const std::string& request, AdminAnswer& answer) {
  std::string problem = socket.send(request);
  std::string line;
  if (problem.empty()) problem = socket.receive_line(kLongestLine, line);
  if (!problem.empty()) return problem;
  if (line.size() >= 12) answer.status = std::atoi(line.substr(9, 3).c_str());
  size_t length = 0;
  while (true) {
    line.clear();
    problem = socket.receive_line(kLongestLine, line);
    if (!problem.empty()) return problem;
    if (line.empty()) break;
    constexpr std::string_view kLength = "Content-Length: ";
    if (line.starts_with(kLength))
      length = std::strtoull(line.c_str() + kLength.size(), nullptr, 10);
  }
  return socket.receive(std::min(length, kLongestBody), answer.text);
}

/// Returns why the request cannot have the token, or an empty string.
std::string add_token(const io::BlockingSocket& socket, const config::Address& address,
                      std::string& request) {
  // The token belongs to the proxy that has this port on this host.
  if (!socket.ends_on_this_host()) return "is on another host; run this command on that host";
  if (!address.tls && admin::find_tls_note(address.port)) {
    return "this port speaks only TLS: write https:// before the address";
  }
  const auto token = admin::read_token(address.port);
  if (!token.ok()) return "no token (run this as the proxy's user, or as root): " + token.error();
  request +=
      "Authorization: " + admin::authorization_for(token.value(), socket.peer_ip(), address.port) +
      "\r\n";
  return {};
}

/// Returns why `text` is not the reply to a request that has succeeded, or an empty string.
std::string problem_with_reply(std::string_view request, const std::string& text) try {
  const auto json = io::parse_untrusted_json<nlohmann::json>(text);
  if (request == "GET /api/v1/status") json.get<admin::StatusReply>();
  if (request == "GET /api/v1/members") json.get<admin::MembersReply>();
  if (request == "GET /api/v1/drills") json.get<admin::DrillsReply>();
  if (request == "POST /api/v1/change") json.get<admin::ChangeReply>();
  if (request == "POST /api/v1/upgrade") json.get<admin::UpgradeReply>();
  if (request.starts_with("POST /api/v1/reload")) json.get<admin::ReloadReply>();
  const bool is_wrong = (request.starts_with("GET /readyz") && !text.ends_with("ready\n")) ||
                        (request == "GET /livez" && json.is_structured()) ||
                        (request == "POST /api/v1/unpause" && !text.ends_with("paused now\n"));
  return is_wrong ? "another text was expected" : "";
} catch (const nlohmann::json::exception& error) {
  return reason_of(error);
}

AdminAnswer ask_one(const std::string& admin, const std::string& head, const std::string& body,
                    bool with_token, base::Duration patience, std::ostream& err) {
  AdminAnswer answer;
  const auto address = admin_endpoint(admin);
  if (!address.ok()) {
    err << "quorate: --admin " << admin << ": " << address.error() << "\n";
    answer.exit_code = kExitUsage;
    return answer;
  }
  answer.exit_code = kExitUnreachable;
  auto connected = io::BlockingSocket::connect(address.value(), patience, tls::Party::kAdmin);
  std::string problem = connected.ok() ? "" : connected.error();
  if (connected.ok()) {
    io::BlockingSocket socket = std::move(connected).value();
    std::string request = head + " HTTP/1.1\r\nHost: localhost\r\n";
    if (with_token) problem = add_token(socket, address.value(), request);
    if (problem.empty()) {
      request +=
          "Content-Length: " + std::to_string(body.size()) + "\r\nConnection: close\r\n\r\n" + body;
      answer.was_sent = true;
      problem = exchange(socket, request, answer);
    } else {
      answer.exit_code = kExitFailed;
    }
  }
  if (problem.empty() && answer.status == 400 && answer.text == admin::kOnlyTls) {
    problem =
        "this port speaks only TLS: use --cacert FILE or --config FILE, or run this as the proxy's "
        "user";
  }
  if (problem.find("is not trusted") != std::string::npos) problem += "; name its CA with --cacert";
  if (!problem.empty()) {
    err << "quorate: " << admin << ": " << problem << "\n";
    return answer;
  }
  if (answer.status == 200) problem = problem_with_reply(head, answer.text);
  if (!problem.empty()) {
    err << "quorate: " << admin << " does not answer like a proxy's admin port: " << problem
        << "\n";
    return {.exit_code = kExitFailed, .was_sent = true};
  }
  answer.exit_code = kExitOk;
  answer.body = io::parse_untrusted_json<nlohmann::ordered_json>(answer.text);
  return answer;
}

/// Sends the request once, to the first address of `list` that answers.
AdminAnswer ask(const std::string& list, const std::string& head, const std::string& body,
                bool with_token, base::Duration patience, std::ostream& err) {
  // A proxy that is frozen still accepts connections. The probe keeps a change away from it.
  const std::string admin = answering_admin(list);
  AdminAnswer answer = ask_one(admin, head, body, with_token, patience, err);
  if (answer.exit_code != kExitOk && answer.was_sent && head.starts_with("POST ")) {
    err << "quorate: the request was sent, and may have taken effect\n";
  }
  return answer;
}

}  // namespace

std::string answering_admin(const std::string& list) {
  constexpr std::chrono::seconds kProbeTimeout{2};
  size_t begin = 0;
  for (size_t end = list.find(','); end != std::string::npos; end = list.find(',', begin)) {
    std::string admin = list.substr(begin, end - begin);
    std::ostringstream ignored;
    const AdminAnswer probe = ask_one(admin, "GET /livez", {}, false, kProbeTimeout, ignored);
    if (probe.status == 200 || probe.exit_code == kExitUsage) return admin;
    begin = end + 1;
  }
  return list.substr(begin);
}

std::string reason_of(const nlohmann::json::exception& error) {
  const std::string text = error.what();
  return text.substr(text.find(' ') + 1);  // after the library's number for the error
}

AdminAnswer admin_get(const std::string& admin, const std::string& path, std::ostream& err,
                      base::Duration patience) {
  return ask(admin, "GET " + path, {}, false, patience, err);
}

AdminAnswer admin_get_with_token(const std::string& admin, const std::string& path,
                                 std::ostream& err, base::Duration patience) {
  return ask(admin, "GET " + path, {}, true, patience, err);
}

AdminAnswer admin_post(const std::string& admin, const std::string& path, const std::string& body,
                       std::ostream& err, base::Duration patience) {
  return ask(admin, "POST " + path, body, true, patience, err);
}

std::string shown(const nlohmann::ordered_json& value) {
  if (value.is_string()) return value.get<std::string>().empty() ? "-" : value.get<std::string>();
  return value.is_null() ? "-" : value.dump();
}

std::string at(const nlohmann::ordered_json& object, const char* key) {
  const auto found = object.find(key);
  return found == object.end() ? "-" : shown(*found);
}

int problem_with(const AdminAnswer& answer, const std::string& admin, std::ostream& err) {
  if (answer.exit_code != kExitOk) return answer.exit_code;
  if (answer.status == 200 && answer.body.is_object()) return kExitOk;
  err << "quorate: " << admin << " answered " << answer.status << ": " << answer.text << "\n";
  return kExitFailed;
}

}  // namespace quorate::cli
