#include "proxy/cli/top/top_frame.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <sstream>
#include <tuple>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/cli/status/traffic_tables.h"
#include "proxy/cli/status/value_tables.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/phrases.h"

namespace quorate::cli {

namespace {

using TopJson = nlohmann::ordered_json;

/// One table. The rows with the highest rank come first, because the rest may be cut off.
struct TopSection {
  struct Row {
    std::tuple<double, double> rank;
    std::vector<std::string> cells;
  };

  std::vector<std::string> heading;
  std::vector<Row> rows{};
  size_t shown = 0;
};

std::string name_in(const TopJson& object, const char* key) {
  return config::printable(object.at(key).get<std::string>());
}

double number_in(const TopJson& object, const char* key) {
  return object.at(key).is_null() ? 0 : object.at(key).get<double>();
}

std::vector<TopSection> sections_of(const TopJson& top) {
  TopSection pools{with_stat_headings({"POOL"})};
  TopSection backends{with_stat_headings({"BACKEND", "POOL"})};
  TopSection commands{with_stat_headings({"COMMAND", "POOL"})};
  TopSection hot{{"POOL", "RATE", "SHARE", "BACKEND", "HOT-KEY"}};
  TopSection large{{"POOL", "BYTES", "COMMAND", "LARGE-KEY"}};
  for (const TopJson& pool : top.at("pools")) {
    const std::string name = name_in(pool, "name");
    pools.rows.push_back({{}, with_stats({name}, pool.at("stats"))});
    for (const TopJson& backend : pool.at("backends")) {
      const TopJson& stats = backend.at("stats");
      backends.rows.push_back({{number_in(stats, "error_rate"), number_in(stats, "p50_us")},
                               with_stats({name_in(backend, "address"), name}, stats)});
    }
    for (const TopJson& command : pool.at("commands")) {
      const TopJson& stats = command.at("stats");
      commands.rows.push_back(
          {{number_in(stats, "rate"), 0}, with_stats({name_in(command, "name"), name}, stats)});
    }
    for (const TopJson& key : pool.value("hot_keys", TopJson::array())) {
      const double rate = number_in(key, "rate");
      const std::string share = fmt::format("{:.1f}%", 100 * number_in(key, "share"));
      const bool has_backend = key.contains("backend") && !key.at("backend").is_null();
      hot.rows.push_back({{rate, 0},
                          {name, control::rate_text(rate), share,
                           has_backend ? name_in(key, "backend") : "-", name_in(key, "key")}});
    }
    for (const TopJson& key : pool.value("large_keys", TopJson::array())) {
      const double bytes = number_in(key, "bytes");
      large.rows.push_back(
          {{bytes, 0},
           {name, fmt::format("{:.0f}", bytes), name_in(key, "command"), name_in(key, "key")}});
    }
  }
  std::vector<TopSection> sections = {pools};
  std::vector<CountsTable> tables = counts_tables(top.at("pools"));
  if (top.contains("fleet")) tables.insert(tables.begin(), proxy_table(top.at("fleet")));
  for (const CountsTable& counts : tables) {
    TopSection& section = sections.emplace_back(TopSection{counts.heading});
    for (const std::vector<std::string>& row : counts.rows) section.rows.push_back({{}, row});
  }
  sections.insert(sections.end(), {backends, commands, hot, large});
  std::erase_if(sections, [](const TopSection& section) { return section.rows.empty(); });
  return sections;
}

/// Returns the lines below the tables.
std::string footer_of(const TopJson& top) {
  if (!top.at("keys_shown").get<bool>())
    return "Keys are shown only to operators, and to the proxy's user on its host.\n";
  std::string lines;
  for (const TopJson& pool : top.at("pools")) {
    for (const TopJson& advice : pool.value("near_cache_advice", TopJson::array())) {
      lines += fmt::format(
          "The proxy can answer hot keys that are seldom written. In [pool.{}]:\n"
          "{}\n{}\n",
          name_in(advice, "pool"), name_in(advice, "line"), name_in(advice, "price"));
    }
  }
  return lines;
}

/// Gives each table one more row in turn, until `rows` lines are used.
void share_rows(std::vector<TopSection>& sections, size_t rows) {
  size_t used = 2 * sections.size();  // a heading, and the line behind the table
  for (bool has_grown = true; has_grown;) {
    has_grown = false;
    for (TopSection& section : sections) {
      if (section.shown == section.rows.size()) continue;
      if (rows != 0 && used >= rows && section.shown != 0) continue;
      ++section.shown;
      ++used;
      has_grown = true;
    }
  }
}

}  // namespace

std::string top_frame(const TopJson& top, size_t rows) {
  // A proxy of an older release tells only its own traffic.
  const std::string heading = top.contains("fleet") ? traffic_heading(top.at("fleet")) : "";
  const std::string footer = footer_of(top);
  const auto text_rows = static_cast<size_t>(std::ranges::count(heading + footer, '\n'));
  std::vector<TopSection> sections = sections_of(top);
  share_rows(sections, rows > text_rows ? rows - text_rows : rows);
  std::ostringstream out;
  for (TopSection& section : sections) {
    std::ranges::stable_sort(section.rows, std::greater(), &TopSection::Row::rank);
    Table table(section.heading);
    for (size_t i = 0; i < section.shown; ++i) table.add(std::move(section.rows[i].cells));
    table.write(OutputForm::kTable, out);  // also in a pipe: the tables need their headings
    const size_t left_out = section.rows.size() - section.shown;
    if (left_out != 0) out << "(" << left_out << " more)";
    if (left_out != 0 || !footer.empty() || &section != &sections.back()) out << "\n";
  }
  return heading + out.str() + footer;
}

}  // namespace quorate::cli
