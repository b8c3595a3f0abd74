#include "proxy/cli/drill/admin_ports.h"

#include <fmt/format.h>

#include <optional>
#include <sstream>
#include <thread>

#include "proxy/admin/command_replies.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"

namespace quorate::cli {

namespace {

std::string bare_line(std::string text) {
  constexpr std::string_view kProgram = "quorate: ";
  if (text.starts_with(kProgram)) text.erase(0, kProgram.size());
  return text.substr(0, text.find('\n'));
}

DrillProblem problem_of(const std::string& admin, const AdminAnswer& answer, std::string printed) {
  if (answer.exit_code != kExitOk) return {answer.exit_code, bare_line(std::move(printed)), true};
  std::string text = common::read_json_loosely<admin::Refusal>(answer.text).text;
  if (text.empty()) {
    text = fmt::format("{} answered {}: {:.200}", admin, answer.status, bare_line(answer.text));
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
    std::ostringstream printed;
    AdminAnswer answer = request(addresses_[index], printed);
    if (answer.exit_code == kExitOk && answer.status == 200 &&
        common::is_json_object(answer.text, SIZE_MAX)) {
      preferred_ = index;
      return common::write_json(common::RawJson{std::move(answer.text)});
    }
    DrillProblem found = problem_of(addresses_[index], answer, printed.str());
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
  return ask([&](const std::string& admin, std::ostream& err) {
    return admin_get(admin, path, err, timeout);
  });
}

DrillResult<std::string> AdminPorts::get_with_client_data(const std::string& path) {
  return ask([&](const std::string& admin, std::ostream& err) {
    std::ostringstream unsaid;
    AdminAnswer answer = admin_get_with_token(admin, path, unsaid);
    return answer.status == 200 ? answer : admin_get(admin, path, err, kLongTimeout);
  });
}

DrillResult<std::string> AdminPorts::post(const std::string& path, const std::string& body,
                                          base::Duration timeout) {
  return ask([&](const std::string& admin, std::ostream& err) {
    return admin_post(admin, path, body, err, timeout);
  });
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
