// The report of a drill as one HTML file. The file needs no network and runs no script: its plots
// are inline SVG. Every text of the report is escaped, because a report may come from anybody.
#include <fmt/format.h>

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/drill/report/markup.h"
#include "proxy/drill/report/report.h"
#include "proxy/drill/report/report_json.h"

namespace quorate::drill {

namespace html {
namespace {

constexpr std::string_view kStyle =
#include "proxy/drill/report/style.inc"
    ;

/// More events would hide the curves.
constexpr size_t kMaxMarks = 100;

/// Returns a number of the report, for the arithmetic of the page.
double real(std::integral auto number) { return std::min(static_cast<double>(number), 1e15); }

// ---- Pieces. All arguments are markup.

const char* style_of(const std::string& outcome) {
  if (outcome == "passed") return "well";
  return outcome == "failed" ? "down" : "degraded";
}

std::string badge(const std::string& outcome) {
  return fmt::format(R"(<span class="badge state {0}"><i class="mark {0}"></i>{1}</span>)",
                     style_of(outcome), outcome);
}

std::string code(const std::string& markup) { return "<code>" + markup + "</code>"; }

/// Returns " at NAME" as markup. A proxy without a cluster has the name "-", which is left out.
std::string at_proxy(const std::string& name) { return name == "-" ? "" : " at " + escaped(name); }

/// A table whose last `numbers` columns are aligned to the right.
class Table {
 public:
  Table(std::initializer_list<std::string> headings, size_t numbers)
      : texts_(headings.size() - numbers), head_(row("th", headings)) {}

  void add(std::initializer_list<std::string> cells) { body_ += row("td", cells); }

  /// Returns nothing if the table has no row.
  std::string markup(const std::string& title) const {
    if (body_.empty()) return {};
    return fmt::format(
        R"(<div class="table">{}<table><thead>{}</thead><tbody>{}</tbody></table></div>)",
        title.empty() ? "" : "<h3>" + title + "</h3>", head_, body_);
  }

 private:
  std::string row(const char* tag, std::initializer_list<std::string> cells) const {
    std::string out = "<tr>";
    size_t column = 0;
    for (const std::string& cell : cells) {
      out += fmt::format("<{0}{1}>{2}</{0}>", tag, column++ < texts_ ? "" : R"( class="number")",
                         cell);
    }
    return out + "</tr>\n";
  }

  size_t texts_;
  std::string head_;
  std::string body_;
};

/// A label that repeats is written once.
std::string lines_of(const std::vector<ReportLine>& lines) {
  std::string out;
  std::string last_label;
  for (const ReportLine& line : lines) {
    const std::string label = escaped(line.label);
    if (out.empty() || label != last_label) out += "<dt>" + label + "</dt>";
    const std::string data = escaped(line.client_data);
    out += "<dd>" + with_units_kept(escaped(line.text)) + (data.empty() ? "" : "; " + data) +
           "</dd>\n";
    last_label = label;
  }
  return out.empty() ? out : "<dl>" + out + "</dl>";
}

class Page {
 public:
  explicit Page(const Report& report) : report_(report), began_ms_(real(report.began_ms)) {}

  std::string markup() const {
    const std::string name = fmt::format("Drill {:.0f}", real(report_.number));
    std::string out = fmt::format(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
        R"(<meta http-equiv="Content-Security-Policy" )"
        R"(content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">)"
        R"(<meta name="viewport" content="width=device-width, initial-scale=1">)"
        R"(<link rel="icon" href="data:,">)"
        "\n<title>{} {}: {}</title>\n<style>{}</style>\n<main>\n",
        name, escaped(report_.verdict.name), escaped(report_.title), kStyle);
    out += heading(name) + summary();
    for (const ReportedPool& one : report_.pools) out += pool(one);
    out += events();
    if (const std::string scenario = escaped(report_.scenario); !scenario.empty()) {
      out += fmt::format(
          R"(<section class="card"><h2>Repeat this drill</h2><p><code>quorate drill repeat {:.0f})"
          "</code> runs this file:</p><pre>{}</pre></section>\n",
          real(report_.number), scenario);
    }
    return out + "</main>\n</html>\n";
  }

 private:
  /// Returns the seconds since the drill began.
  double time(int64_t unix_ms) const { return (real(unix_ms) - began_ms_) / 1000; }
  std::string moment(int64_t unix_ms) const { return fmt::format("{:.3f}&nbsp;s", time(unix_ms)); }

  std::string heading(const std::string& name) const {
    const std::string verdict = escaped(report_.verdict.name);
    std::string about = date_text(began_ms_);
    if (const std::string by = escaped(report_.by); !by.empty()) about += " · by " + by;
    if (const double length = time(report_.ended_ms); length > 0) {
      about += " · took " + latency_text(length * 1e6);
    }
    std::string reasons;
    for (const std::string& reason : report_.reasons) reasons += "<li>" + escaped(reason) + "</li>";
    return fmt::format(R"(<header class="card {}"><p class="verdict">{}</p><h1>{}: {}</h1>)"
                       R"(<p class="soft">{}</p><ul>{}</ul></header>)"
                       "\n",
                       style_of(verdict), badge(verdict), name, escaped(report_.title), about,
                       reasons);
  }

  std::string summary() const {
    Table faults({"Fault", "From", "To"}, 2);
    for (const FaultWindow& window : report_.windows) {
      faults.add({escaped(window.what), moment(window.began_ms), moment(window.ended_ms)});
    }
    const std::string body =
        lines_of(report_.lines) + (report_.windows.size() > 1 ? faults.markup("") : "");
    if (body.empty()) return {};
    return R"(<section class="card"><h2>What happened</h2>)" + body + "</section>\n";
  }

  std::string pool(const ReportedPool& one) const {
    Table expectations({"Outcome", "Expected", "Found"}, 0);
    for (const ReportedExpectation& row : one.expectations) {
      expectations.add({badge(escaped(row.outcome.name)), with_units_kept(escaped(row.wanted)),
                        with_units_kept(escaped(row.found))});
    }
    std::string about = escaped(one.consistency);
    if (!about.empty()) about = "consistency " + about;
    if (const std::string plan = escaped(one.plan); !plan.empty()) {
      about += (about.empty() ? "the plan: " : " · the plan: ") + plan;
    }
    const TimeAxis axis = axis_of(one);
    const ReportedClients seen = one.clients.value_or(ReportedClients{});
    const ReportedCanaries canaries = one.canaries.value_or(ReportedCanaries{});
    std::string drawn = plots(axis, "Real clients", seen.total.commands, seen.series) +
                        plots(axis, "Canaries", canaries.commands, canaries.series);
    if (!drawn.empty()) {
      drawn = R"(<div class="pair">)" + drawn +
              R"(</div><p class="soft small">A fault was active in the shaded time. The numbers )"
              "above a plot are those of the events below.</p>";
    }
    return fmt::format(R"(<section class="card"><div><h2>{} {}</h2><p class="soft">{}</p></div>)"
                       R"({}{}{}<div class="pair">{}</div>{}</section>)"
                       "\n",
                       escaped(one.name), badge(escaped(one.verdict.name)), about,
                       expectations.markup(""), lines_of(one.lines), drawn, clients(seen),
                       losses(one, canaries));
  }

  TimeAxis axis_of(const ReportedPool& one) const {
    TimeAxis axis{.length = std::max(time(report_.ended_ms), 1.0)};
    for (const FaultWindow& window : report_.windows) {
      axis.faults.push_back({time(window.began_ms), time(window.ended_ms)});
    }
    const std::vector<ReportedEvent>& all = report_.events;
    for (size_t i = 0; i < all.size() && axis.marks.size() < kMaxMarks; ++i) {
      if (all[i].pool.empty() || all[i].pool == one.name) {
        axis.marks.push_back({time(all[i].time_ms), i + 1});
      }
    }
    std::ranges::stable_sort(axis.marks, {}, &TimeAxis::Mark::time);
    return axis;
  }

  std::string plots(const TimeAxis& axis, const char* title, uint64_t commands,
                    const std::vector<SeriesPoint>& series) const {
    if (commands == 0 || series.empty()) return {};
    const auto curve = [&](const char* label, const char* style, uint64_t ReportedCounts::* count,
                           Scale scale) {
      Curve result{label, style, {}};
      for (const SeriesPoint& point : series) {
        const double from = time(point.time_ms);
        const double seconds = std::max(real(point.length_ms), 1.0) / 1000;
        const double value = real(point.counts.*count);
        if (scale == Scale::kLatency && value == 0) continue;  // no command was measured
        // A series leaves out the intervals without a command.
        if (scale == Scale::kRate && !result.steps.empty() &&
            from - result.steps.back().span.to > 0.01) {
          result.steps.push_back({{result.steps.back().span.to, from}, 0});
        }
        result.steps.push_back(
            {{from, from + seconds}, scale == Scale::kRate ? value / seconds : value});
      }
      return result;
    };
    return fmt::format(R"(<div class="plots"><h3>{}</h3>{}{}{}</div>)", title,
                       plot(axis, "Commands a second", Scale::kRate,
                            {curve("commands", "first", &ReportedCounts::commands, Scale::kRate)}),
                       plot(axis, "Failures a second", Scale::kRate,
                            {curve("unknown", "second", &ReportedCounts::unknown, Scale::kRate),
                             curve("errors", "bad", &ReportedCounts::errors, Scale::kRate)}),
                       plot(axis, "Latency", Scale::kLatency,
                            {curve("p50", "second", &ReportedCounts::p50_us, Scale::kLatency),
                             curve("p99", "first", &ReportedCounts::p99_us, Scale::kLatency)}));
  }

  static std::string clients(const ReportedClients& seen) {
    Table phases({"", "Before", "During", "After"}, 3);
    const auto add = [&](const char* label, uint64_t ReportedCounts::* count,
                         std::string (*words)(double)) {
      const auto cell = [&](const std::optional<ReportedCounts>& phase) {
        return phase && phase->commands > 0 ? words(real(*phase.*count)) : "–";
      };
      phases.add({label, cell(seen.before), cell(seen.during), cell(seen.after)});
    };
    if (seen.total.commands > 0) {
      add("commands", &ReportedCounts::commands, count_text);
      add("errors", &ReportedCounts::errors, count_text);
      add("unknown", &ReportedCounts::unknown, count_text);
      add("p50", &ReportedCounts::p50_us, latency_text);
      add("p99", &ReportedCounts::p99_us, latency_text);
    }
    Table worst({"Client", "Over 50&nbsp;ms", "Errors", "Unknown", "Longest"}, 4);
    for (const AffectedClient& client : seen.worst) {
      worst.add({fmt::format(R"({} <span class="soft">{}{}</span>)", escaped(client.name),
                             escaped(client.address), at_proxy(client.proxy)),
                 count_text(real(client.waited)), count_text(real(client.errors)),
                 count_text(real(client.unknown)), latency_text(real(client.longest_us))});
    }
    return phases.markup("Real clients, around the fault") + worst.markup("Clients hit worst");
  }

  std::string losses(const ReportedPool& one, const ReportedCanaries& canaries) const {
    const std::vector<LostWrite>& writes = canaries.lost_writes;
    Table lost({"Command", "Acknowledged at"}, 1);
    for (const LostWrite& write : writes) {
      lost.add({code(escaped(write.command)), moment(write.acknowledged_ms)});
    }
    std::string title = "Lost writes of the canaries";
    if (canaries.lost > writes.size()) {
      title += fmt::format(": the first {} of {}", writes.size(), count_text(real(canaries.lost)));
    }
    Table failovers({"Keys", "Kept in", "Writes"}, 1);
    for (const ReportedLoss& loss : one.writes_lost) {
      std::string keys;
      for (const std::string& key : loss.keys)
        keys += (keys.empty() ? "" : ", ") + code(escaped(key));
      if (loss.keys_hidden) keys = code("quorate drill show") + " names them";
      const std::string file = escaped(loss.file);
      failovers.add({keys.empty() ? "not known" : keys,
                     file.empty() ? "no file" : code(file) + at_proxy(loss.proxy),
                     loss.count > 0 ? count_text(real(loss.count)) : "not known"});
    }
    std::string out = lost.markup(title) + failovers.markup("Writes that a failover has lost");
    if (const std::string violation = escaped(canaries.violation); !violation.empty()) {
      out += "<div><h3>A history that is not linearizable</h3><pre>" + violation + "</pre></div>";
    }
    return out;
  }

  std::string events() const {
    std::string items;
    for (const ReportedEvent& event : report_.events) {
      std::string seen;
      if (event.proxies > 1) {
        seen = fmt::format("at {} proxies within {:.0f}&nbsp;ms", count_text(real(event.proxies)),
                           std::max(real(event.last_ms) - real(event.time_ms), 1.0));
      } else if (!event.seen.empty()) {
        seen = at_proxy(event.seen.front().proxy);
      }
      items += fmt::format(R"(<li><span class="number">{}</span><span>{} )"
                           R"(<span class="soft small">{}</span></span></li>)"
                           "\n",
                           moment(event.time_ms), escaped(event.text), seen);
    }
    if (items.empty()) return {};
    return R"(<section class="card"><h2>Events</h2><ol class="events">)" + items +
           "</ol></section>\n";
  }

  const Report& report_;
  double began_ms_;
};

}  // namespace
}  // namespace html

std::string report_page(std::string_view report_json) {
  const auto report = common::read_json_loosely<Report>(report_json);
  return html::Page(report).markup();
}

}  // namespace quorate::drill
