#include "proxy/drill/report/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/limits.h"
#include "proxy/drill/report/measurements.h"
#include "proxy/drill/report/report_json.h"
#include "proxy/drill/report/report_lines.h"
#include "proxy/drill/report/verdict.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

constexpr uint64_t kFormat = 1;
constexpr size_t kHeadingBytes = 512;
constexpr size_t kMaxReasons = 50;

/// The fields of a report whose drill has sent nothing.
struct AbandonedReport : Report {
  JSON_FIELDS(format, number, title, kind, by, verdict, reasons, began_ms, pools)
};

/// The fields of a report that read_summary() needs.
struct SummarizedReport {
  uint64_t format = 0;
  ReportSummary summary{};

  JSON_FIELDS(format, flatten(summary))
};

/// How much a report lists. A report that is too large is made again with less.
struct Detail {
  size_t points = 0;  ///< of each series; with 0 there is no series
  size_t items = 0;   ///< of each list of writes, keys, clients and targets
};

constexpr size_t kWordBytes = 200;

template <class Item>
std::vector<Item> first_items(std::vector<Item> items, size_t max) {
  items.resize(std::min(items.size(), max));
  return items;
}

std::vector<std::string> first_words(const std::vector<std::string>& words, size_t max) {
  std::vector<std::string> first = first_items(words, max);
  for (std::string& word : first) word = wording::harmless(word, kWordBytes);
  return first;
}

ReportedCounts reported_counts(const CommandCounts& counts) {
  return {counts.commands, counts.errors, counts.unknown, counts.percentile_us(0.5),
          counts.percentile_us(0.99)};
}

std::vector<SeriesPoint> client_series(TrafficRecord traffic, size_t points) {
  std::vector<SeriesPoint> series;
  if (points == 0) return series;
  traffic.shorten(points);
  for (const auto& [begin_ms, end_ms, counts] : traffic.samples) {
    series.push_back({begin_ms, end_ms - begin_ms, reported_counts(counts)});
  }
  return series;
}

/// A point that joins several samples has the highest of their percentiles.
std::vector<SeriesPoint> canary_series(const std::vector<CanarySample>& samples, size_t points) {
  std::vector<SeriesPoint> series;
  if (points == 0 || samples.empty()) return series;
  int64_t interval_ms = samples.size() == 1 ? kSampleMs : INT64_MAX;
  for (size_t i = 1; i < samples.size(); ++i) {
    interval_ms = std::min(interval_ms, samples[i].time_ms - samples[i - 1].time_ms);
  }
  const size_t joined = (samples.size() + points - 1) / points;
  for (size_t first = 0; first < samples.size(); first += joined) {
    const size_t end = std::min(first + joined, samples.size());
    ReportedCounts sum;
    for (size_t i = first; i < end; ++i) {
      sum.commands += samples[i].commands;
      sum.errors += samples[i].errors;
      sum.unknown += samples[i].unknown;
      sum.p50_us = std::max<uint64_t>(sum.p50_us, samples[i].p50_us);
      sum.p99_us = std::max<uint64_t>(sum.p99_us, samples[i].p99_us);
    }
    const int64_t time_ms = samples[first].time_ms;
    series.push_back({time_ms, samples[end - 1].time_ms - time_ms + interval_ms, sum});
  }
  return series;
}

std::optional<ReportedClients> reported_clients(const PoolMeasurements& measured,
                                                const Detail& detail) {
  if (measured.traffic == nullptr) return std::nullopt;
  const auto phase = [](const CommandCounts& counts) {
    return counts == CommandCounts{} ? std::nullopt : std::optional(reported_counts(counts));
  };
  return ReportedClients{.total = reported_counts(measured.clients),
                         .errors_by_kind = measured.traffic->errors_by_kind,
                         .longest_pause_us = measured.clients.longest_us,
                         .before = phase(measured.before),
                         .during = phase(measured.during),
                         .after = phase(measured.after),
                         .worst = first_items(measured.traffic->worst, detail.items),
                         .series = client_series(*measured.traffic, detail.points)};
}

std::optional<ReportedCanaries> reported_canaries(const PoolRecord& pool, const Detail& detail) {
  if (!pool.canaries) return std::nullopt;
  const CanaryResults& found = *pool.canaries;
  ReportedCanaries reported{found, found.longest_pause / std::chrono::microseconds(1),
                            canary_series(found.samples, detail.points)};
  reported.violation = found.violation.substr(0, detail.items * kWordBytes);
  reported.lost_writes = first_items(found.lost_writes, detail.items);
  for (LostWrite& write : reported.lost_writes) {
    write.key = wording::harmless(write.key, kWordBytes);
    write.command = wording::harmless(write.command, kWordBytes);
  }
  return reported;
}

std::vector<ReportedLoss> reported_losses(const PoolMeasurements& measured, const Detail& detail) {
  std::vector<ReportedLoss> losses;
  for (const ObservedEvent* loss : measured.losses) {
    if (losses.size() == detail.items) break;
    if (loss->is_exact && loss->count == 0) continue;
    losses.push_back({.time_ms = loss->first_ms(),
                      .count = loss->count,
                      .is_exact = loss->is_exact,
                      .keys = first_words(loss->keys, detail.items),
                      .file = loss->file,
                      .proxy = loss->member});
  }
  return losses;
}

std::vector<FaultWindow> reported_windows(const DrillRecord& record, const Detail& detail) {
  std::vector<FaultWindow> windows = record.windows;
  for (FaultWindow& window : windows) {
    window.what = wording::harmless(window.what, kWordBytes);
    window.backends = first_words(window.backends, detail.items);
    window.proxies = first_words(window.proxies, detail.items);
  }
  return windows;
}

std::vector<ReportedEvent> reported_events(const Observations& observations) {
  std::vector<ReportedEvent> events;
  for (const ObservedEvent& event : observations.events) {
    events.push_back({event, event.first_ms()});
    events.back().text = wording::harmless(event.text);
  }
  return events;
}

Verdict verdict_of(CheckOutcome worst) {
  if (worst == CheckOutcome::kPassed) return Verdict::kPassed;
  return worst == CheckOutcome::kFailed ? Verdict::kFailed : Verdict::kInconclusive;
}

std::vector<ReportLine> harmless_lines(std::vector<ReportLine> lines) {
  for (ReportLine& line : lines) {
    line.text = wording::harmless(line.text);
    line.client_data = wording::harmless(line.client_data);
  }
  return lines;
}

/// Returns what has changed between the same pool in two reports, or an empty string.
std::string comparison(const ReportedPool& then, const ReportedPool& now) {
  std::vector<std::string> parts;
  const auto compare = [&](const char* words, std::optional<uint64_t> was,
                           std::optional<uint64_t> is, std::string (*written)(uint64_t)) {
    if (was && is) parts.push_back(fmt::format("{} {} → {}", words, written(*was), written(*is)));
  };
  compare("longest pause", then.longest_pause_us, now.longest_pause_us, wording::time_us);
  compare("lost writes", then.lost_writes, now.lost_writes, base::format_count);
  if (then.clients && now.clients) {
    const ReportedClients& was = *then.clients;
    const ReportedClients& is = *now.clients;
    compare("errors of real clients", was.total.errors, is.total.errors, base::format_count);
    if (was.during && is.during)
      compare("their p99", was.during->p99_us, is.during->p99_us, wording::time_us);
  }
  return fmt::format("{}", fmt::join(parts, "; "));
}

/// Makes the JSON of one report.
class ReportMaker {
 public:
  ReportMaker(const DrillRecord& record, const Observations& observations, const Report& earlier)
      : record_(record), observations_(observations), earlier_(earlier) {}

  /// With `detail.items` 0, a pool keeps only its verdict and its main numbers.
  std::string make(const Detail& detail, size_t max_events) && {
    std::vector<ReportedPool> pools;
    pools.reserve(record_.pools.size());
    for (const PoolRecord& pool : record_.pools) pools.push_back(reported_pool(pool, detail));
    if (record_.windows.empty()) object(CheckOutcome::kUnproven, "no fault began");
    if (record_.pools.empty()) object(CheckOutcome::kUnproven, "no pool was checked");
    if (is_quorate() && observations_.reporters.empty()) {
      object(CheckOutcome::kUnproven, "no proxy sent its observations");
    }
    Verdict verdict = verdict_of(worst_);
    if (!record_.aborted.empty()) {
      if (worst_ != CheckOutcome::kFailed) verdict = Verdict::kAborted;
      reasons_.insert(reasons_.begin(),
                      wording::harmless("the drill ended early: " + record_.aborted));
    }
    if (reasons_.size() > kMaxReasons) {
      reasons_[kMaxReasons] = "and " + base::format_count(reasons_.size() - kMaxReasons) + " more";
      reasons_.resize(kMaxReasons + 1);
    }
    Observations shown{.events = observations_.events};
    shown.shorten(0, max_events);
    std::vector<std::string> reporters;
    reporters.reserve(observations_.reporters.size());
    for (const auto& [name, since_ms] : observations_.reporters) reporters.push_back(name);
    return common::write_json(Report{.format = kFormat,
                                     .number = record_.number,
                                     .title = wording::harmless(record_.title, kHeadingBytes),
                                     .kind = record_.kind,
                                     .by = wording::harmless(record_.by, kHeadingBytes),
                                     .verdict = verdict,
                                     .reasons = reasons_,
                                     .began_ms = record_.began_ms,
                                     .ended_ms = record_.ended_ms,
                                     .healthy_after_ms = healthy_after_ms(record_),
                                     .aborted = wording::harmless(record_.aborted),
                                     .scenario = record_.scenario,
                                     .windows = reported_windows(record_, detail),
                                     .reported_by = std::move(reporters),
                                     .silent = observations_.silent,
                                     .lines = harmless_lines(lines()),
                                     .pools = std::move(pools),
                                     .events = reported_events(shown),
                                     .earlier = earlier_drill()});
  }

 private:
  bool has_earlier() const { return !earlier_.verdict.name.empty(); }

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

  ReportedPool reported_pool(const PoolRecord& pool, const Detail& detail) {
    const PoolMeasurements measured = measurements_of(record_, pool, observations_);
    CheckOutcome worst = CheckOutcome::kPassed;
    std::vector<ReportedExpectation> expectations;
    for (const Expectation& one : evaluate(record_, measured)) {
      worst = std::max(worst, one.outcome);
      object(one.outcome,
             fmt::format("{}: expected {}; {}: {}", pool.name, one.wanted,
                         one.outcome == CheckOutcome::kFailed ? "found" : "no proof", one.found));
      expectations.push_back({one.name, one.wanted, one.found, one.outcome});
    }
    if (const auto harm = harm_to_writes(measured);
        worst == CheckOutcome::kPassed && harm && allowed_harm_.size() < kMaxReasons) {
      allowed_harm_.push_back(
          {"warning", fmt::format("{}: {}. The hypothesis allows that", pool.name, *harm)});
    }
    const bool knows_losses = pool.canaries && pool.canaries->acknowledged > 0 &&
                              pool.canaries->unchecked == 0 && !measured.has_uncounted_loss();
    const uint64_t lost = measured.lost_writes();
    ReportedPool reported{
        .name = pool.name,
        .consistency = pool.consistency,
        .on_eject = pool.on_eject,
        .keys_hit = pool.keys_hit,
        .plan = wording::harmless(pool.expected, kHeadingBytes),
        .verdict = verdict_of(worst),
        .expectations = std::move(expectations),
        .longest_pause_us = measured.longest_pause_us(),
        .lost_writes = lost > 0 || knows_losses ? std::optional(lost) : std::nullopt};
    if (!pool.faulty_servers.empty()) {
      reported.named_after_ms.emplace(named_after_ms(namings_of(record_, measured)));
    }
    if (detail.items == 0) return reported;
    reported.has_details = true;
    reported.clients = reported_clients(measured, detail);
    reported.canaries = reported_canaries(pool, detail);
    reported.without_canaries = wording::harmless(pool.without_canaries, kHeadingBytes);
    reported.writes_lost = reported_losses(measured, detail);
    std::vector<ReportLine> told =
        describe_pool(record_, measured, !observations_.reporters.empty());
    const auto then = std::ranges::find(earlier_.pools, pool.name, &ReportedPool::name);
    if (has_earlier() && then != earlier_.pools.end()) {
      if (const std::string text = comparison(*then, reported); !text.empty())
        told.push_back({"previous", fmt::format("drill {}: {}", earlier_.number, text)});
    }
    reported.lines = harmless_lines(std::move(told));
    return reported;
  }

  std::vector<ReportLine> lines() const {
    std::vector<ReportLine> told = allowed_harm_;
    std::ranges::move(describe_faults(record_, observations_), std::back_inserter(told));
    std::ranges::move(describe_other_pools(record_, observations_), std::back_inserter(told));
    if (is_quorate()) told.push_back(describe_reporters(record_, observations_));
    if (!has_earlier()) return told;
    std::string text =
        fmt::format("drill {} of {} ({}): {}", earlier_.number,
                    base::format_date_ms(earlier_.began_ms), earlier_.title, earlier_.verdict.name);
    if (earlier_.healthy_after_ms) {
      text += ", healthy after " + base::format_duration_ms(*earlier_.healthy_after_ms);
    }
    told.push_back({"previous", std::move(text)});
    return told;
  }

  std::optional<EarlierDrill> earlier_drill() const {
    if (!has_earlier()) return std::nullopt;
    return EarlierDrill{earlier_.number, earlier_.began_ms,
                        earlier_.verdict.name.substr(0, kHeadingBytes)};
  }

  const DrillRecord& record_;
  const Observations& observations_;
  const Report& earlier_;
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
  const auto then = common::read_json_loosely<Report>(earlier);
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
  return common::write_json(
      AbandonedReport{{.format = kFormat,
                       .number = drill.number,
                       .title = wording::harmless(drill.title, kHeadingBytes),
                       .by = wording::harmless(drill.by, kHeadingBytes),
                       .verdict = Verdict::kAbandoned,
                       .reasons = {"the drill has ended, and no report has reached this proxy. "
                                   "The command that ran the drill may have died"},
                       .began_ms = drill.began_ms}});
}

std::optional<ReportSummary> read_summary(std::string_view report) {
  auto [format, summary] = common::read_json_loosely<SummarizedReport>(report);
  for (std::string* words : {&summary.title, &summary.kind, &summary.by, &summary.verdict.name}) {
    *words = wording::harmless(*words, kHeadingBytes + 3);
  }
  if (format == 0 || summary.verdict.name.empty()) return std::nullopt;
  return summary;
}

}  // namespace quorate::drill
