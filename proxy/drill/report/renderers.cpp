// The terminal text, the JUnit XML and the Markdown of a report. Every word from the JSON passes
// wording::harmless() first, and is then escaped for its format.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/drill/report/measurements.h"
#include "proxy/drill/report/report.h"
#include "proxy/drill/report/report_json.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

using wording::harmless;

constexpr size_t kColumns = 120;
constexpr size_t kLabelColumns = 13;
constexpr std::string_view kDamaged = "This is not a drill's report, or it is damaged.";

std::string capitals(std::string text) {
  for (char& c : text) c = base::ascii_upper(c);
  return text;
}

/// A part of the report: the whole drill, or one pool.
struct Section {
  std::string heading;
  std::string verdict;
  std::vector<ReportLine> lines;
};

void add_lines(const std::vector<ReportLine>& lines, Section& section) {
  for (const ReportLine& line : lines) {
    section.lines.push_back({harmless(line.label, kLabelColumns - 4), harmless(line.text)});
    if (!line.client_data.empty()) section.lines.back().text += "; " + harmless(line.client_data);
  }
}

Section pool_section(const ReportedPool& pool) {
  Section section{pool.consistency.empty() ? harmless(pool.name)
                                           : fmt::format("Pool {} ({})", harmless(pool.name),
                                                         harmless(pool.consistency)),
                  harmless(pool.verdict.name),
                  {}};
  if (!pool.plan.empty()) section.lines.push_back({"plan", harmless(pool.plan)});
  for (const ReportedExpectation& one : pool.expectations) {
    section.lines.push_back({one.outcome == CheckOutcome::kPassed   ? "passed"
                             : one.outcome == CheckOutcome::kFailed ? "FAILED"
                                                                    : "UNPROVEN",
                             harmless(one.wanted) + ": " + harmless(one.found)});
  }
  add_lines(pool.lines, section);
  return section;
}

/// Returns no section if `report` was read from a text that is not a report.
std::vector<Section> sections_of(const Report& report) {
  if (report.verdict.name.empty()) return {};
  Section drill{
      fmt::format("Drill{}: {}", report.number == 0 ? "" : fmt::format(" {}", report.number),
                  harmless(report.title)),
      harmless(report.verdict.name),
      {{"by", harmless(report.by) + ", " + base::format_date_ms(report.began_ms)}}};
  for (const std::string& reason : report.reasons) {
    drill.lines.push_back({"reason", harmless(reason)});
  }
  add_lines(report.lines, drill);
  std::vector<Section> sections = {std::move(drill)};
  for (const ReportedPool& pool : report.pools) sections.push_back(pool_section(pool));
  return sections;
}

// ---- Terminal text.

/// A character that may be wide counts as two columns.
size_t columns_of(uint32_t point) {
  return point < 0x1100 || (point >= 0x2000 && point < 0x2300) || point == 0xFFFD ? 1 : 2;
}

/// Breaks at blanks, and within a word that is longer than a row. REQUIRES: valid UTF-8.
std::vector<std::string_view> wrap(std::string_view text, size_t columns) {
  std::vector<std::string_view> rows;
  do {
    size_t end = 0;
    for (size_t used = 0; end < text.size(); end += config::code_point_length(text.substr(end))) {
      used += columns_of(config::code_point(text.substr(end)));
      if (used > columns) break;
    }
    const size_t blank = end < text.size() ? text.rfind(' ', end) : std::string_view::npos;
    if (blank != std::string_view::npos && blank > 0) end = blank;
    rows.push_back(text.substr(0, end));
    text.remove_prefix(std::min(text.find_first_not_of(' ', end), text.size()));
  } while (!text.empty());
  return rows;
}

std::string painted(const std::string& word, bool colour) {
  const std::string meaning = base::lower(word);
  const char* code = meaning == "passed"   ? "32"
                     : meaning == "failed" ? "1;31"
                     : meaning == "unproven" || meaning == "inconclusive" || meaning == "aborted" ||
                             meaning == "abandoned"
                         ? "1;33"
                         : nullptr;
  return colour && code != nullptr ? fmt::format("\x1b[{}m{}\x1b[0m", code, word) : word;
}

std::string section_text(const Section& section, bool colour) {
  constexpr size_t kVerdictBytes = 16;
  const std::string verdict = capitals(harmless(section.verdict, kVerdictBytes));
  std::string text;
  for (const std::string_view row : wrap(section.heading, kColumns - kVerdictBytes - 4)) {
    text += text.empty() ? fmt::format("{}   {}\n", row, painted(verdict, colour))
                         : fmt::format("{}\n", row);
  }
  std::string previous;
  for (const ReportLine& line : section.lines) {
    const bool is_outcome = painted(line.label, true) != line.label;
    std::string label = line.label == previous && !is_outcome ? "" : line.label;
    previous = line.label;
    for (const std::string_view row : wrap(line.text, kColumns - kLabelColumns)) {
      const size_t used = std::min(label.size(), kLabelColumns - 3);
      text +=
          fmt::format("  {}{:{}}{}\n", painted(label, colour), "", kLabelColumns - 2 - used, row);
      label.clear();
    }
  }
  return text;
}

// ---- JUnit.

std::string xml(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    switch (c) {
      case '&': escaped += "&amp;"; break;
      case '<': escaped += "&lt;"; break;
      case '>': escaped += "&gt;"; break;
      case '"': escaped += "&quot;"; break;
      default: escaped += c;
    }
  }
  return escaped;
}

/// An expectation without proof is an error, and not a skipped test: it must not look like a pass.
struct JunitSuite {
  std::string cases;
  size_t tests = 0;
  size_t failures = 0;
  size_t errors = 0;

  void add(const std::string& group, const std::string& name, const std::string& outcome,
           const std::string& message) {
    ++tests;
    cases += fmt::format(R"(    <testcase classname="{}" name="{}")", xml(group), xml(name));
    if (outcome == "passed") {
      cases += "/>\n";
      return;
    }
    const bool failed = outcome == "failed";
    ++(failed ? failures : errors);
    cases += fmt::format(">\n      <{} type=\"{}\" message=\"{}\"/>\n    </testcase>\n",
                         failed ? "failure" : "error", xml(outcome), xml(message));
  }
};

// ---- Markdown.

std::string markdown(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (std::string_view("\\`*_[]<>|#~&$").contains(c)) escaped += '\\';
    escaped += c;
  }
  return escaped;
}

}  // namespace

std::string render_text(std::string_view report, bool colour) {
  std::string text;
  for (const Section& section : sections_of(common::read_json_loosely<Report>(report))) {
    text += (text.empty() ? "" : "\n") + section_text(section, colour);
  }
  return text.empty() ? std::string(kDamaged) + "\n" : text;
}

std::string render_junit(std::string_view report) {
  const auto read = common::read_json_loosely<Report>(report);
  const std::vector<Section> sections = sections_of(read);
  std::vector<std::string> reasons = read.reasons;
  if (sections.empty()) reasons = {std::string(kDamaged)};
  JunitSuite suite;
  suite.add("drill", "the drill passes", sections.empty() ? "damaged" : sections[0].verdict,
            harmless(fmt::format("{}", fmt::join(reasons, ". "))));
  for (const ReportedPool& pool : read.pools) {
    for (const ReportedExpectation& one : pool.expectations) {
      suite.add("drill." + harmless(pool.name), harmless(one.wanted), harmless(one.outcome.name),
                harmless(one.found));
    }
  }
  const int64_t length_ms = std::max<int64_t>(read.ended_ms - read.began_ms, 0);
  const std::string sums =
      fmt::format(R"(tests="{}" failures="{}" errors="{}" time="{:.3f}")", suite.tests,
                  suite.failures, suite.errors, static_cast<double>(length_ms) / 1000);
  return fmt::format(
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {0}>\n"
      "  <testsuite name=\"{1}\" {0}>\n{2}    <system-out>{3}</system-out>\n  </testsuite>\n"
      "</testsuites>\n",
      sums, sections.empty() ? "Drill" : xml(sections[0].heading), suite.cases,
      xml(render_text(report, false)));
}

std::string render_markdown(std::string_view report) {
  std::string text;
  for (const Section& section : sections_of(common::read_json_loosely<Report>(report))) {
    text += fmt::format("{} {}: {}\n\n| | |\n|---|---|\n", text.empty() ? "#" : "\n##",
                        markdown(section.heading), markdown(capitals(section.verdict)));
    for (const ReportLine& line : section.lines) {
      text += fmt::format("| {} | {} |\n", markdown(line.label), markdown(line.text));
    }
  }
  return text.empty() ? std::string(kDamaged) + "\n" : text;
}

}  // namespace quorate::drill
