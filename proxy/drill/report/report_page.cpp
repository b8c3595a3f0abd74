#include "proxy/drill/report/report_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/drill/report/markup.h"
#include "proxy/drill/report/plot.h"

namespace quorate::drill {

namespace html {
namespace {

using Json = nlohmann::json;

constexpr std::string_view kStyle =
#include "proxy/drill/report/style.inc"
    ;

/// More events would hide the curves.
constexpr size_t kMaxMarks = 100;

// ---- The fields of a report. A field that is missing or has another type is empty.

const Json& field(const Json& object, const char* name) {
  static const Json kMissing;
  const auto found = object.find(name);
  return found == object.end() ? kMissing : *found;
}

const Json::array_t& list(const Json& object, const char* name) {
  static const Json::array_t kEmpty;
  const Json& value = field(object, name);
  return value.is_array() ? value.get_ref<const Json::array_t&>() : kEmpty;
}

double number(const Json& object, const char* name) {
  const Json& value = field(object, name);
  return value.is_number() ? std::clamp(value.get<double>(), 0.0, 1e15) : 0;
}

/// Returns markup.
std::string text(const Json& value) {
  return value.is_string() ? escaped(value.get_ref<const std::string&>()) : "";
}

std::string text(const Json& object, const char* name) { return text(field(object, name)); }
std::string count(const Json& object, const char* name) { return count_text(number(object, name)); }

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

/// Returns " at NAME". A proxy without a cluster has the name "-", which is left out.
std::string at_proxy(const Json& object) {
  const std::string name = text(object, "proxy");
  return name == "-" ? "" : " at " + name;
}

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
std::string lines_of(const Json& object) {
  std::string out;
  std::string last_label;
  for (const Json& line : list(object, "lines")) {
    const std::string label = text(line, "label");
    if (out.empty() || label != last_label) out += "<dt>" + label + "</dt>";
    const std::string data = text(line, "client_data");
    out += "<dd>" + with_units_kept(text(line, "text")) + (data.empty() ? "" : "; " + data) +
           "</dd>\n";
    last_label = label;
  }
  return out.empty() ? out : "<dl>" + out + "</dl>";
}

class Page {
 public:
  explicit Page(const Json& report) : report_(report), began_ms_(number(report, "began_ms")) {}

  std::string markup() const {
    const std::string name = fmt::format("Drill {:.0f}", number(report_, "number"));
    std::string out = fmt::format(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
        R"(<meta http-equiv="Content-Security-Policy" )"
        R"(content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">)"
        R"(<meta name="viewport" content="width=device-width, initial-scale=1">)"
        R"(<link rel="icon" href="data:,">)"
        "\n<title>{} {}: {}</title>\n<style>{}</style>\n<main>\n",
        name, text(report_, "verdict"), text(report_, "title"), kStyle);
    out += heading(name) + summary();
    for (const Json& one : list(report_, "pools")) out += pool(one);
    out += events();
    if (const std::string scenario = text(report_, "scenario"); !scenario.empty()) {
      out += fmt::format(
          R"(<section class="card"><h2>Repeat this drill</h2><p><code>quorate drill repeat {:.0f})"
          "</code> runs this file:</p><pre>{}</pre></section>\n",
          number(report_, "number"), scenario);
    }
    return out + "</main>\n</html>\n";
  }

 private:
  /// Returns the seconds since the drill began.
  double time(const Json& object, const char* name) const {
    return (number(object, name) - began_ms_) / 1000;
  }
  std::string moment(const Json& object, const char* name) const {
    return fmt::format("{:.3f}&nbsp;s", time(object, name));
  }

  std::string heading(const std::string& name) const {
    const std::string verdict = text(report_, "verdict");
    std::string about = date_text(began_ms_);
    if (const std::string by = text(report_, "by"); !by.empty()) about += " · by " + by;
    if (const double length = time(report_, "ended_ms"); length > 0) {
      about += " · took " + latency_text(length * 1e6);
    }
    std::string reasons;
    for (const Json& reason : list(report_, "reasons")) reasons += "<li>" + text(reason) + "</li>";
    return fmt::format(R"(<header class="card {}"><p class="verdict">{}</p><h1>{}: {}</h1>)"
                       R"(<p class="soft">{}</p><ul>{}</ul></header>)"
                       "\n",
                       style_of(verdict), badge(verdict), name, text(report_, "title"), about,
                       reasons);
  }

  std::string summary() const {
    Table faults({"Fault", "From", "To"}, 2);
    for (const Json& window : list(report_, "windows")) {
      faults.add({text(window, "what"), moment(window, "began_ms"), moment(window, "ended_ms")});
    }
    const std::string body =
        lines_of(report_) + (list(report_, "windows").size() > 1 ? faults.markup("") : "");
    if (body.empty()) return {};
    return R"(<section class="card"><h2>What happened</h2>)" + body + "</section>\n";
  }

  std::string pool(const Json& one) const {
    Table expectations({"Outcome", "Expected", "Found"}, 0);
    for (const Json& row : list(one, "expectations")) {
      expectations.add({badge(text(row, "outcome")), with_units_kept(text(row, "wanted")),
                        with_units_kept(text(row, "found"))});
    }
    std::string about = text(one, "consistency");
    if (!about.empty()) about = "consistency " + about;
    if (const std::string plan = text(one, "plan"); !plan.empty()) {
      about += (about.empty() ? "the plan: " : " · the plan: ") + plan;
    }
    const TimeAxis axis = axis_of(one);
    std::string drawn = plots(axis, "Real clients", field(one, "clients")) +
                        plots(axis, "Canaries", field(one, "canaries"));
    if (!drawn.empty()) {
      drawn = R"(<div class="pair">)" + drawn +
              R"(</div><p class="soft small">A fault was active in the shaded time. The numbers )"
              "above a plot are those of the events below.</p>";
    }
    return fmt::format(R"(<section class="card"><div><h2>{} {}</h2><p class="soft">{}</p></div>)"
                       R"({}{}{}<div class="pair">{}</div>{}</section>)"
                       "\n",
                       text(one, "name"), badge(text(one, "verdict")), about,
                       expectations.markup(""), lines_of(one), drawn,
                       clients(field(one, "clients")), losses(one));
  }

  TimeAxis axis_of(const Json& one) const {
    TimeAxis axis{.length = std::max(time(report_, "ended_ms"), 1.0)};
    for (const Json& window : list(report_, "windows")) {
      axis.faults.push_back({time(window, "began_ms"), time(window, "ended_ms")});
    }
    const Json::array_t& all = list(report_, "events");
    for (size_t i = 0; i < all.size() && axis.marks.size() < kMaxMarks; ++i) {
      const std::string about = text(all[i], "pool");
      if (about.empty() || about == text(one, "name")) {
        axis.marks.push_back({time(all[i], "time_ms"), i + 1});
      }
    }
    std::ranges::stable_sort(axis.marks, {}, &TimeAxis::Mark::time);
    return axis;
  }

  std::string plots(const TimeAxis& axis, const char* title, const Json& traffic) const {
    if (!traffic.is_object()) return {};
    if (number(traffic, "commands") == 0 || list(traffic, "series").empty()) return {};
    const auto curve = [&](const char* label, const char* style, const char* name, Scale scale) {
      Curve result{label, style, {}};
      for (const Json& point : list(traffic, "series")) {
        const double from = time(point, "time_ms");
        const double seconds = std::max(number(point, "length_ms"), 1.0) / 1000;
        const double value = number(point, name);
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
                            {curve("commands", "first", "commands", Scale::kRate)}),
                       plot(axis, "Failures a second", Scale::kRate,
                            {curve("unknown", "second", "unknown", Scale::kRate),
                             curve("errors", "bad", "errors", Scale::kRate)}),
                       plot(axis, "Latency", Scale::kLatency,
                            {curve("p50", "second", "p50_us", Scale::kLatency),
                             curve("p99", "first", "p99_us", Scale::kLatency)}));
  }

  static std::string clients(const Json& seen) {
    Table phases({"", "Before", "During", "After"}, 3);
    const auto add = [&](const char* label, const char* name, std::string (*words)(double)) {
      const auto cell = [&](const char* when) {
        const Json& phase = field(seen, when);
        return number(phase, "commands") > 0 ? words(number(phase, name)) : "–";
      };
      phases.add({label, cell("before"), cell("during"), cell("after")});
    };
    if (number(seen, "commands") > 0) {
      add("commands", "commands", count_text);
      add("errors", "errors", count_text);
      add("unknown", "unknown", count_text);
      add("p50", "p50_us", latency_text);
      add("p99", "p99_us", latency_text);
    }
    Table worst({"Client", "Over 50&nbsp;ms", "Errors", "Unknown", "Longest"}, 4);
    for (const Json& client : list(seen, "worst")) {
      worst.add({fmt::format(R"({} <span class="soft">{}{}</span>)", text(client, "name"),
                             text(client, "address"), at_proxy(client)),
                 count(client, "waited"), count(client, "errors"), count(client, "unknown"),
                 latency_text(number(client, "longest_us"))});
    }
    return phases.markup("Real clients, around the fault") + worst.markup("Clients hit worst");
  }

  std::string losses(const Json& one) const {
    const Json& canaries = field(one, "canaries");
    const Json::array_t& writes = list(canaries, "lost_writes");
    Table lost({"Command", "Acknowledged at"}, 1);
    for (const Json& write : writes) {
      lost.add({code(text(write, "command")), moment(write, "acknowledged_ms")});
    }
    std::string title = "Lost writes of the canaries";
    if (number(canaries, "lost") > static_cast<double>(writes.size())) {
      title += fmt::format(": the first {} of {}", writes.size(), count(canaries, "lost"));
    }
    Table failovers({"Keys", "Kept in", "Writes"}, 1);
    for (const Json& loss : list(one, "writes_lost")) {
      std::string keys;
      for (const Json& key : list(loss, "keys"))
        keys += (keys.empty() ? "" : ", ") + code(text(key));
      if (field(loss, "keys_hidden") == true) keys = code("quorate drill show") + " names them";
      const std::string file = text(loss, "file");
      failovers.add({keys.empty() ? "not known" : keys,
                     file.empty() ? "no file" : code(file) + at_proxy(loss),
                     number(loss, "count") > 0 ? count(loss, "count") : "not known"});
    }
    std::string out = lost.markup(title) + failovers.markup("Writes that a failover has lost");
    if (const std::string violation = text(canaries, "violation"); !violation.empty()) {
      out += "<div><h3>A history that is not linearizable</h3><pre>" + violation + "</pre></div>";
    }
    return out;
  }

  std::string events() const {
    std::string items;
    for (const Json& event : list(report_, "events")) {
      std::string seen;
      if (number(event, "proxies") > 1) {
        seen = fmt::format("at {} proxies within {:.0f}&nbsp;ms", count(event, "proxies"),
                           std::max(number(event, "last_ms") - number(event, "time_ms"), 1.0));
      } else if (const Json::array_t& by = list(event, "seen"); !by.empty()) {
        seen = at_proxy(by.front());
      }
      items += fmt::format(R"(<li><span class="number">{}</span><span>{} )"
                           R"(<span class="soft small">{}</span></span></li>)"
                           "\n",
                           moment(event, "time_ms"), text(event, "text"), seen);
    }
    if (items.empty()) return {};
    return R"(<section class="card"><h2>Events</h2><ol class="events">)" + items +
           "</ol></section>\n";
  }

  const Json& report_;
  double began_ms_;
};

}  // namespace
}  // namespace html

std::string report_page(std::string_view report_json) {
  // The parser and the destructor do not recurse, and nothing here copies a value. So deep nesting
  // does no harm.
  const auto report = nlohmann::json::parse(report_json, nullptr, false);
  return html::Page(report).markup();
}

}  // namespace quorate::drill
