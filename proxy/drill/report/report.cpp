#include "proxy/drill/report/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/limits.h"
#include "proxy/drill/report/report_lines.h"
#include "proxy/drill/report/report_stats.h"
#include "proxy/drill/report/verdict.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

constexpr uint64_t kFormat = 1;
constexpr size_t kHeadingBytes = 512;
constexpr size_t kMaxReasons = 50;
// By CheckOutcome.
constexpr const char* kOutcomes[] = {"passed", "unproven", "failed"};
constexpr const char* kVerdicts[] = {"passed", "inconclusive", "failed"};

common::loose::Json lines_json(const std::vector<ReportLine>& lines) {
  common::loose::Json json = common::loose::Json::array();
  for (const ReportLine& line : lines) {
    json.push_back({{"label", line.label}, {"text", wording::harmless(line.text)}});
    if (!line.client_data.empty()) json.back()["client_data"] = wording::harmless(line.client_data);
  }
  return json;
}

/// Returns what has changed between the same pool in two reports, or an empty string.
std::string comparison(const common::loose::Json& then, const common::loose::Json& now) {
  std::vector<std::string> parts;
  const auto compare = [&](const char* words, const common::loose::Json& was,
                           const common::loose::Json& is, std::string (*written)(uint64_t)) {
    if (!was.is_number() || !is.is_number()) return;
    parts.push_back(fmt::format("{} {} → {}", words, written(common::loose::count(was)),
                                written(common::loose::count(is))));
  };
  const auto clients = [](const common::loose::Json& pool) -> auto& {
    return common::loose::field(pool, "clients");
  };
  compare("longest pause", common::loose::field(then, "longest_pause_us"),
          common::loose::field(now, "longest_pause_us"), wording::time_us);
  compare("lost writes", common::loose::field(then, "lost_writes"),
          common::loose::field(now, "lost_writes"), base::format_count);
  compare("errors of real clients", common::loose::field(clients(then), "errors"),
          common::loose::field(clients(now), "errors"), base::format_count);
  compare("their p99",
          common::loose::field(common::loose::field(clients(then), "during"), "p99_us"),
          common::loose::field(common::loose::field(clients(now), "during"), "p99_us"),
          wording::time_us);
  return fmt::format("{}", fmt::join(parts, "; "));
}

/// Makes the JSON of one report.
class ReportMaker {
 public:
  ReportMaker(const DrillRecord& record, const Observations& observations,
              const common::loose::Json& earlier)
      : record_(record), observations_(observations), earlier_(earlier) {}

  /// With `detail.items` 0, a pool keeps only its verdict and its main numbers.
  std::string make(const Detail& detail, size_t max_events) && {
    common::loose::Json pools = common::loose::Json::array();
    for (const PoolRecord& pool : record_.pools) pools.push_back(pool_json(pool, detail));
    if (record_.windows.empty()) object(CheckOutcome::kUnproven, "no fault began");
    if (record_.pools.empty()) object(CheckOutcome::kUnproven, "no pool was checked");
    if (is_quorate() && observations_.reporters.empty()) {
      object(CheckOutcome::kUnproven, "no proxy sent its observations");
    }
    const char* verdict = kVerdicts[static_cast<size_t>(worst_)];
    if (!record_.aborted.empty()) {
      if (worst_ != CheckOutcome::kFailed) verdict = "aborted";
      reasons_.insert(reasons_.begin(),
                      wording::harmless("the drill ended early: " + record_.aborted));
    }
    if (reasons_.size() > kMaxReasons) {
      reasons_[kMaxReasons] = "and " + base::format_count(reasons_.size() - kMaxReasons) + " more";
      reasons_.resize(kMaxReasons + 1);
    }
    Observations shown{.events = observations_.events};
    shown.shorten(0, max_events);
    const auto after_ms = healthy_after_ms(record_);
    common::loose::Json reporters = common::loose::Json::array();
    for (const auto& [name, since_ms] : observations_.reporters) reporters.push_back(name);
    return common::loose::dump(
        {{"format", kFormat},
         {"number", record_.number},
         {"title", wording::harmless(record_.title, kHeadingBytes)},
         {"kind", record_.kind},
         {"by", wording::harmless(record_.by, kHeadingBytes)},
         {"verdict", verdict},
         {"reasons", reasons_},
         {"began_ms", record_.began_ms},
         {"ended_ms", record_.ended_ms},
         {"healthy_after_ms", after_ms ? common::loose::Json(*after_ms) : common::loose::Json()},
         {"aborted", wording::harmless(record_.aborted)},
         {"scenario", record_.scenario},
         {"windows", windows_json(record_, detail)},
         {"reported_by", std::move(reporters)},
         {"silent", observations_.silent},
         {"lines", lines_json(lines())},
         {"pools", std::move(pools)},
         {"events", events_json(shown)},
         {"earlier", earlier_json()}});
  }

 private:
  bool has_earlier() const { return common::loose::field(earlier_, "verdict").is_string(); }

  bool is_quorate() const {
    return std::ranges::any_of(record_.pools,
                               [](const PoolRecord& pool) { return !pool.consistency.empty(); });
  }

  /// Failures come first among the reasons.
  void object(CheckOutcome outcome, const std::string& reason) {
    if (outcome == CheckOutcome::kPassed) return;
    worst_ = std::max(worst_, outcome);
    const auto place =
        outcome == CheckOutcome::kFailed ? reasons_.begin() + failures_++ : reasons_.end();
    reasons_.insert(place, wording::harmless(reason));
  }

  common::loose::Json pool_json(const PoolRecord& pool, const Detail& detail) {
    const PoolMeasurements measured = measurements_of(record_, pool, observations_);
    CheckOutcome worst = CheckOutcome::kPassed;
    common::loose::Json expectations = common::loose::Json::array();
    for (const Expectation& one : evaluate(record_, measured)) {
      worst = std::max(worst, one.outcome);
      object(one.outcome,
             fmt::format("{}: expected {}; {}: {}", pool.name, one.wanted,
                         one.outcome == CheckOutcome::kFailed ? "found" : "no proof", one.found));
      expectations.push_back({{"name", one.name},
                              {"wanted", one.wanted},
                              {"found", one.found},
                              {"outcome", kOutcomes[static_cast<size_t>(one.outcome)]}});
    }
    if (const std::string harm = harm_to_writes(measured);
        worst == CheckOutcome::kPassed && !harm.empty() && allowed_harm_.size() < kMaxReasons) {
      allowed_harm_.push_back(
          {"warning", fmt::format("{}: {}. The hypothesis allows that", pool.name, harm)});
    }
    const bool knows_losses = pool.canaries && pool.canaries->acknowledged > 0 &&
                              pool.canaries->unchecked == 0 && !measured.has_uncounted_loss();
    const uint64_t lost = measured.lost_writes();
    const auto pause_us = measured.longest_pause_us();
    common::loose::Json json = {
        {"name", pool.name},
        {"consistency", pool.consistency},
        {"on_eject", pool.on_eject},
        {"keys_hit", pool.keys_hit},
        {"plan", wording::harmless(pool.expected, kHeadingBytes)},
        {"verdict", kVerdicts[static_cast<size_t>(worst)]},
        {"expectations", std::move(expectations)},
        {"longest_pause_us", pause_us ? common::loose::Json(*pause_us) : common::loose::Json()},
        {"lost_writes",
         lost > 0 || knows_losses ? common::loose::Json(lost) : common::loose::Json()}};
    if (!pool.faulty_servers.empty()) {
      const auto after_ms = named_after_ms(namings_of(record_, measured));
      json["named_after_ms"] = after_ms ? common::loose::Json(*after_ms) : common::loose::Json();
    }
    if (detail.items == 0) return json;
    json["clients"] = clients_json(measured, detail);
    json["canaries"] = canaries_json(pool, detail);
    json["without_canaries"] = wording::harmless(pool.without_canaries, kHeadingBytes);
    json["writes_lost"] = losses_json(measured, detail);
    std::vector<ReportLine> told =
        describe_pool(record_, measured, !observations_.reporters.empty());
    for (const common::loose::Json& then : common::loose::list(earlier_, "pools")) {
      if (!has_earlier() || common::loose::text(then, "name") != pool.name) continue;
      const std::string text = comparison(then, json);
      if (text.empty()) break;
      told.push_back({"previous",
                      fmt::format("drill {}: {}", common::loose::count(earlier_, "number"), text)});
      break;
    }
    json["lines"] = lines_json(told);
    return json;
  }

  std::vector<ReportLine> lines() const {
    std::vector<ReportLine> told = allowed_harm_;
    std::ranges::move(describe_faults(record_, observations_), std::back_inserter(told));
    std::ranges::move(describe_other_pools(record_, observations_), std::back_inserter(told));
    if (is_quorate()) told.push_back(describe_reporters(record_, observations_));
    if (!has_earlier()) return told;
    std::string text = fmt::format(
        "drill {} of {} ({}): {}", common::loose::count(earlier_, "number"),
        base::format_date_ms(common::loose::time(earlier_, "began_ms")),
        common::loose::text(earlier_, "title"), common::loose::text(earlier_, "verdict"));
    if (common::loose::field(earlier_, "healthy_after_ms").is_number()) {
      text += ", healthy after " +
              base::format_duration_ms(common::loose::time(earlier_, "healthy_after_ms"));
    }
    told.push_back({"previous", std::move(text)});
    return told;
  }

  common::loose::Json earlier_json() const {
    if (!has_earlier()) return nullptr;
    return {{"number", common::loose::count(earlier_, "number")},
            {"began_ms", common::loose::time(earlier_, "began_ms")},
            {"verdict", common::loose::text(earlier_, "verdict", kHeadingBytes)}};
  }

  const DrillRecord& record_;
  const Observations& observations_;
  const common::loose::Json& earlier_;
  CheckOutcome worst_ = CheckOutcome::kPassed;
  std::vector<std::string> reasons_;
  std::vector<ReportLine> allowed_harm_;
  std::ptrdiff_t failures_ = 0;
};

}  // namespace

std::string make_report(const DrillRecord& record, std::string_view earlier) {
  constexpr size_t kPointsInAll = 2400;
  constexpr size_t kPointsOfAPool = 320;
  const Observations observations =
      decode_observations(record.observations).value_or(Observations{});
  const common::loose::Json then = common::loose::parse(earlier);
  const size_t points =
      std::min(kPointsOfAPool, kPointsInAll / std::max<size_t>(record.pools.size(), 1));
  const std::pair<Detail, size_t> attempts[] = {
      {{points, 100}, 400}, {{points / 4, 10}, 100}, {{0, 1}, 20}, {{0, 0}, 0}};
  std::string report;
  for (const auto& [detail, max_events] : attempts) {
    report = ReportMaker(record, observations, then).make(detail, max_events);
    if (report.size() <= limits::kMaxReportBytes) break;
  }
  return report;
}

std::string abandoned_report(const ReportSummary& drill) {
  return common::loose::dump(
      {{"format", kFormat},
       {"number", drill.number},
       {"title", wording::harmless(drill.title, kHeadingBytes)},
       {"kind", ""},
       {"by", wording::harmless(drill.by, kHeadingBytes)},
       {"verdict", "abandoned"},
       {"reasons",
        common::loose::Json::array({"the drill has ended, and no report has reached this proxy. "
                                    "The command that ran the drill may have died"})},
       {"began_ms", drill.began_ms},
       {"pools", common::loose::Json::array()}});
}

std::optional<ReportSummary> read_summary(std::string_view report) {
  const common::loose::Json json = common::loose::parse(report);
  const auto words = [&](const char* name) {
    return wording::harmless(common::loose::text(json, name), kHeadingBytes + 3);
  };
  ReportSummary heading{.number = common::loose::count(json, "number"),
                        .title = words("title"),
                        .kind = words("kind"),
                        .by = words("by"),
                        .verdict = words("verdict"),
                        .began_ms = common::loose::time(json, "began_ms"),
                        .scenario = common::loose::text(json, "scenario")};
  if (common::loose::count(json, "format") == 0 || heading.verdict.empty()) return std::nullopt;
  return heading;
}

}  // namespace quorate::drill
