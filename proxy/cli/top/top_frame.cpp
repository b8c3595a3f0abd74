#include "proxy/cli/top/top_frame.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <sstream>
#include <tuple>
#include <utility>
#include <vector>

#include "proxy/cli/status/traffic_tables.h"
#include "proxy/cli/status/value_tables.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"

namespace quorate::cli {

namespace {

/// One table. The rows with the highest rank come first, because the rest may be cut off.
struct TopSection {
  struct Row {
    std::tuple<double, uint64_t> rank;
    std::vector<std::string> cells;
  };

  std::vector<std::string> heading;
  std::vector<Row> rows{};
  size_t shown = 0;
};

std::vector<TopSection> sections_of(const admin::TopReply& top) {
  TopSection pools{with_stat_headings({"POOL"})};
  TopSection backends{with_stat_headings({"BACKEND", "POOL"})};
  TopSection commands{with_stat_headings({"COMMAND", "POOL"})};
  TopSection hot{{"POOL", "RATE", "SHARE", "BACKEND", "HOT-KEY"}};
  TopSection large{{"POOL", "BYTES", "COMMAND", "LARGE-KEY"}};
  PolicyTables policies;
  for (const admin::TopPoolReply& pool : top.pools) {
    const std::string name = config::printable(pool.name);
    pools.rows.push_back({{}, with_stats({name}, pool.stats)});
    policies.add(pool.name, pool.counts);
    for (const auto& [address, stats] : pool.backends) {
      backends.rows.push_back({{stats.error_rate, stats.p50_us.value_or(0)},
                               with_stats({config::printable(address), name}, stats)});
    }
    for (const auto& command : pool.commands) {
      commands.rows.push_back({{command.stats.rate, 0},
                               with_stats({config::printable(command.name), name}, command.stats)});
    }
    if (!pool.keys) continue;
    for (const auto& key : pool.keys->hot_keys) {
      hot.rows.push_back(
          {{key.rate, 0},
           {name, control::rate_text(key.rate), fmt::format("{:.1f}%", 100 * key.share),
            config::printable(key.backend.value_or("-")), config::printable(key.key)}});
    }
    for (const auto& key : pool.keys->large_keys) {
      large.rows.push_back({{0, key.bytes},
                            {name, std::to_string(key.bytes), config::printable(key.command),
                             config::printable(key.key)}});
    }
  }
  std::vector<TopSection> sections = {pools};
  std::vector<CountsTable> tables = policies.with_rows();
  tables.insert(tables.begin(), proxy_table(top.fleet));
  for (const CountsTable& counts : tables) {
    TopSection& section = sections.emplace_back(TopSection{counts.heading});
    for (const std::vector<std::string>& row : counts.rows) section.rows.push_back({{}, row});
  }
  sections.insert(sections.end(), {backends, commands, hot, large});
  std::erase_if(sections, [](const TopSection& section) { return section.rows.empty(); });
  return sections;
}

/// Returns the lines below the tables.
std::string footer_of(const admin::TopReply& top) {
  if (!top.keys_shown)
    return "Keys are shown only to operators, and to the proxy's user on its host.\n";
  std::string lines;
  for (const admin::TopPoolReply& pool : top.pools) {
    for (const auto& advice : pool.near_cache_advice) {
      lines += fmt::format(
          "The proxy can answer hot keys that are seldom written. In [pool.{}]:\n"
          "{}\n{}\n",
          config::printable(advice.pool), config::printable(advice.line),
          config::printable(advice.price));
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

std::string top_frame(const admin::TopReply& top, size_t rows) {
  const std::string heading = traffic_heading(top.fleet);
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
