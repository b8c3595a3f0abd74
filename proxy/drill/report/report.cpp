#include "proxy/drill/report/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "consensus/base/limits.h"
#include "proxy/drill/report/figures.h"
#include "proxy/drill/report/story.h"
#include "proxy/drill/report/verdict.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

constexpr uint64_t kFormat = 1;
constexpr size_t kHeadingBytes = 512;
constexpr size_t kMostReasons = 50;
// By Judgement.
constexpr const char* kOutcomes[] = {"held", "unproven", "failed"};
constexpr const char* kVerdicts[] = {"passed", "inconclusive", "failed"};

common::loose::Json lines_json(const std::vector<ReportLine>& lines) {
  common::loose::Json json = common::loose::Json::array();
  for (const ReportLine& line : lines) {
    json.push_back({{"label", line.label}, {"text", wording::harmless(line.text)}});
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
          common::loose::field(now, "lost_writes"), wording::number);
  compare("errors of real clients", common::loose::field(clients(then), "errors"),
          common::loose::field(clients(now), "errors"), wording::number);
  compare("their p99",
          common::loose::field(common::loose::field(clients(then), "during"), "p99_us"),
          common::loose::field(common::loose::field(clients(now), "during"), "p99_us"),
          wording::time_us);
  return fmt::format("{}", fmt::join(parts, "; "));
}

/// Makes the JSON of one report.
class ReportMaker {
 public:
  ReportMaker(const Record& record, const Testimony& testimony, const common::loose::Json& earlier)
      : record_(record), testimony_(testimony), earlier_(earlier) {}

  /// With `detail.items` 0, a pool keeps only its verdict and its main figures.
  std::string make(const Detail& detail, size_t most_events) && {
    common::loose::Json pools = common::loose::Json::array();
    for (const PoolRecord& pool : record_.pools) pools.push_back(pool_json(pool, detail));
    if (record_.windows.empty()) object(Judgement::kUnproven, "no fault began");
    if (record_.pools.empty()) object(Judgement::kUnproven, "no pool was checked");
    if (is_quorate() && testimony_.witnesses.empty()) {
      object(Judgement::kUnproven, "no proxy testified");
    }
    const char* verdict = kVerdicts[static_cast<size_t>(worst_)];
    if (!record_.aborted.empty()) {
      if (worst_ != Judgement::kFailed) verdict = "aborted";
      reasons_.insert(reasons_.begin(),
                      wording::harmless("the drill ended early: " + record_.aborted));
    }
    if (reasons_.size() > kMostReasons) {
      reasons_[kMostReasons] = "and " + wording::number(reasons_.size() - kMostReasons) + " more";
      reasons_.resize(kMostReasons + 1);
    }
    Testimony shown{.events = testimony_.events};
    shown.shorten(0, most_events);
    const auto after_ms = whole_after_ms(record_);
    common::loose::Json witnesses = common::loose::Json::array();
    for (const auto& [name, since_ms] : testimony_.witnesses) witnesses.push_back(name);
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
         {"whole_after_ms", after_ms ? common::loose::Json(*after_ms) : common::loose::Json()},
         {"aborted", wording::harmless(record_.aborted)},
         {"scenario", record_.scenario},
         {"windows", windows_json(record_, detail)},
         {"witnesses", std::move(witnesses)},
         {"silent", testimony_.silent},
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
  void object(Judgement judgement, const std::string& reason) {
    if (judgement == Judgement::kHeld) return;
    worst_ = std::max(worst_, judgement);
    const auto place =
        judgement == Judgement::kFailed ? reasons_.begin() + failures_++ : reasons_.end();
    reasons_.insert(place, wording::harmless(reason));
  }

  common::loose::Json pool_json(const PoolRecord& pool, const Detail& detail) {
    const PoolEvidence evidence = evidence_of(record_, pool, testimony_);
    Judgement worst = Judgement::kHeld;
    common::loose::Json expectations = common::loose::Json::array();
    for (const Expectation& one : judge(record_, evidence)) {
      worst = std::max(worst, one.judgement);
      object(one.judgement,
             fmt::format("{}: expected {}; {}: {}", pool.name, one.wanted,
                         one.judgement == Judgement::kFailed ? "found" : "no proof", one.found));
      expectations.push_back({{"name", one.name},
                              {"wanted", one.wanted},
                              {"found", one.found},
                              {"outcome", kOutcomes[static_cast<size_t>(one.judgement)]}});
    }
    if (const std::string harm = harm_to_writes(evidence);
        worst == Judgement::kHeld && !harm.empty() && allowed_harm_.size() < kMostReasons) {
      allowed_harm_.push_back(
          {"but", fmt::format("{}: {}. The hypothesis does not forbid that", pool.name, harm)});
    }
    const bool knows_losses = pool.canaries && pool.canaries->acknowledged > 0 &&
                              pool.canaries->unchecked == 0 && !evidence.has_uncounted_loss();
    const uint64_t lost = evidence.lost_writes();
    const auto pause_us = evidence.longest_pause_us();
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
    if (detail.items == 0) return json;
    json["clients"] = clients_json(evidence, detail);
    json["canaries"] = canaries_json(pool, detail);
    json["without_canaries"] = wording::harmless(pool.without_canaries, kHeadingBytes);
    json["writes_lost"] = losses_json(evidence, detail);
    std::vector<ReportLine> told = tell_pool(record_, evidence, !testimony_.witnesses.empty());
    for (const common::loose::Json& then : common::loose::list(earlier_, "pools")) {
      if (!has_earlier() || common::loose::text(then, "name") != pool.name) continue;
      const std::string text = comparison(then, json);
      if (text.empty()) break;
      told.push_back(
          {"compare", fmt::format("drill {}: {}", common::loose::count(earlier_, "number"), text)});
      break;
    }
    json["lines"] = lines_json(told);
    return json;
  }

  std::vector<ReportLine> lines() const {
    std::vector<ReportLine> told = allowed_harm_;
    std::ranges::move(tell_faults(record_, testimony_), std::back_inserter(told));
    std::ranges::move(tell_other_pools(record_, testimony_), std::back_inserter(told));
    if (is_quorate()) told.push_back(tell_witnesses(record_, testimony_));
    if (!has_earlier()) return told;
    std::string text = fmt::format(
        "drill {} of {} ({}): {}", common::loose::count(earlier_, "number"),
        wording::date(common::loose::time(earlier_, "began_ms")),
        common::loose::text(earlier_, "title"), common::loose::text(earlier_, "verdict"));
    if (common::loose::field(earlier_, "whole_after_ms").is_number()) {
      text += ", whole after " + wording::time_ms(common::loose::time(earlier_, "whole_after_ms"));
    }
    told.push_back({"compare", std::move(text)});
    return told;
  }

  common::loose::Json earlier_json() const {
    if (!has_earlier()) return nullptr;
    return {{"number", common::loose::count(earlier_, "number")},
            {"began_ms", common::loose::time(earlier_, "began_ms")},
            {"verdict", common::loose::text(earlier_, "verdict", kHeadingBytes)}};
  }

  const Record& record_;
  const Testimony& testimony_;
  const common::loose::Json& earlier_;
  Judgement worst_ = Judgement::kHeld;
  std::vector<std::string> reasons_;
  std::vector<ReportLine> allowed_harm_;
  std::ptrdiff_t failures_ = 0;
};

}  // namespace

std::string make_report(const Record& record, std::string_view earlier) {
  constexpr size_t kPointsInAll = 2400;
  constexpr size_t kPointsOfAPool = 320;
  const Testimony testimony = decode_testimony(record.testimony).value_or(Testimony{});
  const common::loose::Json then = common::loose::parse(earlier);
  const size_t points =
      std::min(kPointsOfAPool, kPointsInAll / std::max<size_t>(record.pools.size(), 1));
  const std::pair<Detail, size_t> attempts[] = {
      {{points, 100}, 400}, {{points / 4, 10}, 100}, {{0, 1}, 20}, {{0, 0}, 0}};
  std::string report;
  for (const auto& [detail, most_events] : attempts) {
    report = ReportMaker(record, testimony, then).make(detail, most_events);
    if (report.size() <= limits::kMaxReportBytes) break;
  }
  return report;
}

std::string abandoned_report(const Heading& drill) {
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

std::optional<Heading> read_heading(std::string_view report) {
  const common::loose::Json json = common::loose::parse(report);
  const auto words = [&](const char* name) {
    return wording::harmless(common::loose::text(json, name), kHeadingBytes + 3);
  };
  Heading heading{.number = common::loose::count(json, "number"),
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
