#include "proxy/control/release/io/pool_release.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proxy/common/background.h"
#include "proxy/control/changes/io/outcome_page.h"

namespace quorate::control {

namespace {

std::string server_in(const std::string& problem) { return problem.substr(0, problem.find(' ')); }

}  // namespace

void PoolRelease::run(ReleasePlan plan, OperatorSteps::Answer answer) {
  if (plan.command.steps.empty()) return steps_.carry_out(plan.command, std::move(answer));
  if (answer_)
    return answer(409,
                  outcome_json({}, admin::CommandOutcome::kBusy, "another release is under way"));
  plan_ = std::move(plan);
  answer_ = std::move(answer);
  at_servers(check_release, &PoolRelease::begin);
}

void PoolRelease::at_servers(Work work, void (PoolRelease::*next)(const ReleaseReport&)) {
  common::run_in_background<ReleaseReport>(
      loop_, [this, work] { return work(plan_, is_closed_); },
      [this, next](const ReleaseReport& report) {
        if (!is_closed_) (this->*next)(report);
      });
}

void PoolRelease::begin(const ReleaseReport& check) {
  if (!check.problems.empty() && !plan_.force) {
    const std::string text =
        fmt::format("nothing was changed, because {}; --force leaves such a server as it is",
                    fmt::join(check.problems, "; and "));
    return reply(409, invalid_json(text));
  }
  OperatorCommand command = plan_.command;
  given_up_.clear();
  for (const std::string& problem : check.problems) {
    command.consequences.push_back("not released: " + problem);
    given_up_.insert(server_in(problem));
  }
  steps_.carry_out(std::move(command), [this](int status, std::string json) {
    if (status != 200 || plan_.command.dry_run) return reply(status, std::move(json));
    answer_ = [answer = std::move(answer_)](int last, const std::string& text) {
      answer(last, last == 200 ? text : as_partly_done(text));
    };
    at_servers(release_servers, &PoolRelease::end);
  });
}

void PoolRelease::end(const ReleaseReport& report) {
  // --force excuses only the servers that the plan has named.
  const auto is_excused = [this](const std::string& problem) {
    return given_up_.contains(server_in(problem));
  };
  if (report.is_late || !std::ranges::all_of(report.problems, is_excused)) {
    const std::string text = fmt::format(
        "the release is not finished, because {}. Nothing fails over any more; run the command "
        "again",
        report.problems.empty() ? "the time is over"
                                : fmt::to_string(fmt::join(report.problems, "; and ")));
    return reply(409, outcome_json(plan_.command, admin::CommandOutcome::kUnfinished, text));
  }
  OperatorCommand command{.text = "pool " + plan_.command.pool + " is released",
                          .consequences = report.notes,
                          .pool = plan_.command.pool};
  for (const std::string& problem : report.problems)
    command.consequences.push_back("not released: " + problem);
  command.consequences.emplace_back(
      "when the clients have left the proxies, delete the pool from each file: a new cluster would "
      "manage the servers again");
  command.steps.emplace_back(
      cluster::Change(cluster::ReleasePool{plan_.pool, cluster::ReleaseStage::kReleased}));
  steps_.carry_out(std::move(command),
                   [this](int status, std::string json) { reply(status, std::move(json)); });
}

void PoolRelease::reply(int status, std::string json) {
  std::exchange(answer_, {})(status, std::move(json));
}

}  // namespace quorate::control
