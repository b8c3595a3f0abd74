// The environment of a drill against a service that is not quorate. Only the canaries see that
// service, so it counts as healthy while their commands succeed.
#include <chrono>
#include <utility>

#include "proxy/cli/drill/drill_environment.h"
#include "proxy/cli/drill/report_output.h"
#include "proxy/common/clock.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kEndpointLookInterval = std::chrono::milliseconds(250);

class EndpointEnvironment final : public DrillEnvironment {
 public:
  EndpointEnvironment(std::string url, std::string folder)
      : url_(std::move(url)), folder_(std::move(folder)) {}

  std::optional<DrillProblem> begin(drill::DrillRecord& record, base::Duration /*length*/,
                                    const CanaryOptions& common, CanarySet& canary_set) override {
    record.number = highest_report_in(folder_) + 1;
    record.began_ms = common::wall_now() / std::chrono::milliseconds(1);
    CanaryOptions options = common;
    options.pool = record.pools.front().name;
    options.endpoint = url_;
    options.key_prefix = "quorate-drill:";
    const auto problem = canary_set.start(options);
    if (!problem) return std::nullopt;
    return DrillProblem{kExitUnreachable, options.pool + ": " + *problem};
  }

  int64_t shift_ms() const override { return 0; }

  DrillResult<drill::StepPlan> check(const drill::Step& step) override {
    return drill::StepPlan{.step = step, .backends = step.fault.backends};
  }

  DrillResult<drill::FaultWindow> inject(const control::Fault& /*fault*/) override {
    return base::Failure{DrillProblem{kExitUsage, "only quorate can inject a fault"}};
  }

  std::optional<std::string> lift() override { return std::nullopt; }

  PollResult last_poll(bool /*watches_recovery*/, const CanarySet& canary_set) override {
    const base::Instant now = common::monotonic_now();
    const drill::TrafficReading reading = canary_set.readings().begin()->second;
    // At a low rate an interval may have no command.
    if (now - last_look_ >= kEndpointLookInterval && reading.commands > last_.commands) {
      const bool fails = reading.errors + reading.unknown > last_.errors + last_.unknown;
      last_poll_ = {.polled_at = now, .missing = fails ? "the canaries get errors" : ""};
      last_ = reading;
      last_look_ = now;
    }
    return last_poll_;
  }

  std::string end(drill::DrillRecord record, std::string& /*warning*/) override {
    return drill::make_report(record, last_report_in(folder_, record.kind));
  }

 private:
  const std::string url_;
  const std::string folder_;
  base::Instant last_look_;
  drill::TrafficReading last_;
  PollResult last_poll_;
};

}  // namespace

std::unique_ptr<DrillEnvironment> endpoint_environment(std::string url, std::string folder) {
  return std::make_unique<EndpointEnvironment>(std::move(url), std::move(folder));
}

std::string public_url(const std::string& url) {
  const size_t scheme = url.find("://");
  const size_t begin = scheme == std::string::npos ? 0 : scheme + 3;
  const size_t login = url.rfind('@');
  const std::string rest =
      url.substr(login == std::string::npos || login < begin ? begin : login + 1);
  return url.substr(0, begin) + rest.substr(0, rest.find('?'));
}

}  // namespace quorate::cli
