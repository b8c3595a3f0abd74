// The site of a drill against a service that is not quorate. Only the canaries see that service, so
// it counts as whole while their commands succeed.
#include <chrono>
#include <utility>

#include "proxy/cli/drill/drill_site.h"
#include "proxy/cli/drill/report_files.h"
#include "proxy/common/clock.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kEndpointLookInterval = std::chrono::milliseconds(250);

class EndpointSite final : public DrillSite {
 public:
  EndpointSite(std::string url, std::string folder)
      : url_(std::move(url)), folder_(std::move(folder)) {}

  std::optional<DrillProblem> begin(drill::Record& record, base::Duration /*length*/,
                                    const CanaryOptions& common, CanaryFlock& flock) override {
    record.number = highest_report_in(folder_) + 1;
    record.began_ms = common::wall_now() / std::chrono::milliseconds(1);
    CanaryOptions options = common;
    options.pool = record.pools.front().name;
    options.endpoint = url_;
    options.key_prefix = "quorate-drill:";
    const std::string problem = flock.start(options);
    if (problem.empty()) return std::nullopt;
    return DrillProblem{kExitUnreachable, options.pool + ": " + problem};
  }

  int64_t shift_ms() const override { return 0; }

  DrillResult<drill::StepPlan> check(const drill::Step& step) override {
    return drill::StepPlan{.step = step, .backends = step.fault.backends};
  }

  DrillResult<drill::Window> imitate(const control::Fault& /*fault*/) override {
    return base::Failure{DrillProblem{kExitUsage, "only quorate can imitate a fault"}};
  }

  std::string lift() override { return {}; }

  Sighting sighting(bool /*watches_recovery*/, const CanaryFlock& flock) override {
    const base::Instant now = common::monotonic_now();
    const drill::TrafficReading reading = flock.readings().begin()->second;
    // At a low rate an interval may have no command.
    if (now - last_look_ >= kEndpointLookInterval && reading.commands > last_.commands) {
      const bool fails = reading.errors + reading.unknown > last_.errors + last_.unknown;
      sighting_ = {.looked = now, .missing = fails ? "the canaries get errors" : ""};
      last_ = reading;
      last_look_ = now;
    }
    return sighting_;
  }

  std::string end(drill::Record record, std::string& /*warning*/) override {
    return drill::make_report(record, last_report_in(folder_, record.kind));
  }

 private:
  const std::string url_;
  const std::string folder_;
  base::Instant last_look_;
  drill::TrafficReading last_;
  Sighting sighting_;
};

}  // namespace

std::unique_ptr<DrillSite> endpoint_site(std::string url, std::string folder) {
  return std::make_unique<EndpointSite>(std::move(url), std::move(folder));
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
