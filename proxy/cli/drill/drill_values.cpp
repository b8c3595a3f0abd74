#include "proxy/cli/drill/drill_values.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <vector>

#include "consensus/base/text.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/units.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kLongestDrillTime = std::chrono::hours(1);
constexpr uint32_t kHighestCanaryRate = 10'000;

std::string_view without_blanks(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

bool read_whole(std::string_view text, double& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

Parsed<base::Duration> parse_drill_time(std::string_view text) {
  auto time = config::parse_duration(text);
  if (time.ok() && time.value() > kLongestDrillTime) {
    return base::Failure{fmt::format("{} is too long; the limit is 1h", text)};
  }
  return time;
}

Parsed<base::Duration> parse_drill_length(std::string_view text) {
  using namespace std::chrono_literals;
  auto time = parse_drill_time(text);
  if (time.ok() && (time.value() < 1ms || time.value() % 1ms != 0ms)) {
    return base::Failure{fmt::format("{} must be whole milliseconds, and at least 1ms", text)};
  }
  return time;
}

Parsed<double> parse_percentage(std::string_view text) {
  double percent = 0;
  if (text.ends_with('%') && read_whole(without_blanks(text.substr(0, text.size() - 1)), percent) &&
      percent >= 0 && percent <= 100) {
    return percent / 100;
  }
  return base::Failure{fmt::format(R"("{}" is not a share from "0%" to "100%")", text)};
}

Parsed<double> parse_some_percentage(std::string_view text) {
  auto share = parse_percentage(text);
  if (share.ok() && share.value() == 0) return base::Failure{std::string("0% would hit nothing")};
  return share;
}

Parsed<uint64_t> parse_drill_count(std::string_view text) {
  const auto count = base::parse_integer<uint64_t>(text);
  if (count && *count <= INT64_MAX) return *count;
  return base::Failure{fmt::format(R"("{}" is not a whole number from 0 on)", text)};
}

Parsed<uint32_t> parse_canary_rate(std::string_view text) {
  const auto rate = base::parse_integer<uint32_t>(text);
  if (rate && *rate >= 1 && *rate <= kHighestCanaryRate) return *rate;
  return base::Failure{fmt::format(R"("{}" is not a rate from 1 to {})", text, kHighestCanaryRate)};
}

Parsed<drill::AbortCondition> parse_abort_condition(std::string_view text) {
  using Metric = drill::AbortCondition::Metric;
  const size_t sign = text.find('>');
  if (sign == std::string_view::npos) {
    return base::Failure{
        fmt::format(R"("{}" is not a condition; write it in quotes, as in "errors > 1%")", text)};
  }
  const std::string_view name = without_blanks(text.substr(0, sign));
  const std::string_view limit = without_blanks(text.substr(sign + 1));
  const std::vector<std::string_view> known(std::begin(drill::kAbortMetrics),
                                            std::end(drill::kAbortMetrics));
  const auto found = std::ranges::find(known, name);
  if (found == known.end()) {
    const std::string_view near = config::nearest(name, known);
    return base::Failure{
        near.empty() ? fmt::format(R"(unknown metric "{}"; use {})", name, fmt::join(known, ", "))
                     : fmt::format(R"(unknown metric "{}"; did you mean "{}"?)", name, near)};
  }
  drill::AbortCondition condition{.metric = static_cast<Metric>(found - known.begin())};
  if (condition.metric == Metric::kPause || condition.metric == Metric::kP99) {
    const auto time = parse_drill_time(limit);
    if (!time.ok()) return base::Failure{time.error()};
    condition.time = time.value();
  } else if (limit.ends_with('%') && condition.metric != Metric::kLost) {
    const auto share = parse_percentage(limit);
    if (!share.ok()) return base::Failure{share.error()};
    condition.is_share = true;
    condition.limit = share.value();
  } else {
    const auto count = parse_drill_count(limit);
    if (!count.ok()) return base::Failure{count.error()};
    condition.limit = static_cast<double>(count.value());
  }
  return condition;
}

std::optional<std::string> step_problem(const drill::Step& step) {
  const control::Fault& fault = step.fault;
  const bool is_partial =
      fault.kind == control::FaultKind::kSlow || fault.kind == control::FaultKind::kFlaky;
  if (is_partial && fault.backends.empty() && fault.zone.empty()) {
    return "slow and flaky need a backend or a zone";
  }
  if (fault.changes_answers() &&
      (fault.backends.empty() || fault.clients < 1 || step.kind != drill::Step::Kind::kFault)) {
    return "corrupt and rollback need a backend, and go with neither clients nor run";
  }
  if (fault.clients < 1 && (step.kind != drill::Step::Kind::kFault || !fault.side_a.empty())) {
    return "a cut or a command cannot hit only some clients";
  }
  if (fault.side_a.empty() != fault.side_b.empty()) return "each side of a cut needs a proxy";
  for (const std::string& name : fault.side_a) {
    if (std::ranges::find(fault.side_b, name) != fault.side_b.end()) {
      return fmt::format(R"("{}" is on both sides of the cut)", name);
    }
  }
  return std::nullopt;
}

}  // namespace quorate::cli
