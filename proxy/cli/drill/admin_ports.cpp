#include "proxy/cli/drill/admin_ports.h"

#include <fmt/format.h>

#include <optional>
#include <thread>

#include "proxy/admin/command_replies.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"

namespace quorate::cli {

namespace {

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

DrillProblem problem_of(const AdminAnswer& answer) {
  if (!answer.has_reply()) return {answer.exit_code, first_line(answer.problem), true};
  std::string text = common::read_json_loosely<admin::Refusal>(answer.text).text;
  if (text.empty()) {
    text = fmt::format("{} answered {}: {:.200}", answer.admin, answer.status,
                       first_line(answer.text));
  }
  const bool lacks_leader = answer.status == 503 || answer.status == 504;
  return {lacks_leader ? kExitNoLeader : kExitFailed, std::move(text), answer.status == 504};
}

}  // namespace

DrillResult<std::string> AdminPorts::ask(const Request& request) {
  std::optional<DrillProblem> problem;
  bool may_have_acted = false;
  const size_t first = preferred_;
  for (size_t tried = 0; tried < addresses_.size(); ++tried) {
    const size_t index = (first + tried) % addresses_.size();
    AdminAnswer answer = request(addresses_[index]);
    if (answer.is_usable()) {
      preferred_ = index;
      return common::write_json(common::RawJson{std::move(answer.text)});
    }
    DrillProblem found = problem_of(answer);
    may_have_acted = may_have_acted || found.may_have_acted;
    if (!problem ||
        (problem->exit_code == kExitUnreachable && found.exit_code != kExitUnreachable)) {
      problem = std::move(found);
    }
    if (answer.status == 409) break;  // every proxy would refuse
  }
  DrillProblem result = problem.value_or(DrillProblem{});
  result.may_have_acted = may_have_acted;
  return base::Failure{std::move(result)};
}

DrillResult<std::string> AdminPorts::get(const std::string& path, base::Duration timeout) {
  return ask([&](const std::string& admin) { return admin_get(admin, path, timeout); });
}

DrillResult<std::string> AdminPorts::get_with_client_data(const std::string& path) {
  return ask([&](const std::string& admin) {
    AdminAnswer answer = admin_get_with_token(admin, path);
    return answer.is_ok() ? answer : admin_get(admin, path, kLongTimeout);
  });
}

DrillResult<std::string> AdminPorts::post(const std::string& path, const std::string& body,
                                          base::Duration timeout) {
  return ask([&](const std::string& admin) { return admin_post(admin, path, body, timeout); });
}

DrillResult<std::string> AdminPorts::post_drill(const drill::DrillRequest& request) {
  const base::Instant deadline = common::monotonic_now() + kElectionTimeout;
  bool may_have_acted = false;
  while (true) {
    auto answer = post("/api/v1/drill", drill::encode(request));
    if (answer.ok()) return answer;
    DrillProblem problem = answer.error();
    may_have_acted = problem.may_have_acted = may_have_acted || problem.may_have_acted;
    if (problem.exit_code != kExitNoLeader || common::monotonic_now() >= deadline) {
      return base::Failure{std::move(problem)};
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

}  // namespace quorate::cli
