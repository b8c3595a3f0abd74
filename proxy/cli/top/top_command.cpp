#include "proxy/cli/top/top_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <ostream>
#include <sstream>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/status/traffic_tables.h"
#include "proxy/cli/status/value_tables.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"
#include "proxy/exit_code.h"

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
  std::vector<Table> tables = policies.all();
  tables.insert(tables.begin(), proxy_table(top.fleet));
  for (const Table& counts : tables) {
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
  const auto has_keys = [](const admin::TopPoolReply& pool) {
    return pool.keys && !(pool.keys->hot_keys.empty() && pool.keys->large_keys.empty());
  };
  std::string lines = std::ranges::any_of(top.pools, has_keys)
                          ? ""
                          : "No key was hot or large in the last minute.\n";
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

/// Returns the tables of pools, backends, commands, hot keys and large keys. They are cut to fit
/// into `rows` lines, unless `rows` is 0.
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

/// Asks with the token until that fails once: the proxy logs each wrong token.
AdminAnswer ask_for_top(const TopOptions& options, bool& may_have_token) {
  const char* path = options.is_local ? "/api/v1/top?scope=local" : "/api/v1/top";
  if (may_have_token) {
    AdminAnswer answer = admin_get_with_token(options.admin, path);
    if (answer.is_ok()) return answer;
  }
  AdminAnswer answer = admin_get(options.admin, path);
  may_have_token = !answer.has_reply();  // a proxy that starts again has a new token
  return answer;
}

/// Replaces the screen's content. The terminal stays in its normal mode, so Ctrl-C needs no care.
void draw_screen(const std::string& text, std::ostream& out) {
  const winsize size = terminal_size();
  std::istringstream lines(text);
  std::string screen = "\x1b[H";
  std::string line;
  for (int row = 1; row < size.ws_row && std::getline(lines, line); ++row) {
    screen.append(line, 0, size.ws_col - 1U).append("\x1b[K\n");
  }
  out << screen << "\x1b[J";
}

/// Returns the exit code. Writes one frame to `out`, which has `rows` lines; 0 for any number.
int write_top(const TopOptions& options, size_t rows, bool& may_have_token, std::ostream& out,
              std::ostream& err) {
  const AdminAnswer answer = ask_for_top(options, may_have_token);
  if (!answer.is_usable()) return report_answer(answer, err);
  auto read = common::read_json<admin::TopReply>(answer.text);
  if (!read) {
    err << "quorate: " << options.admin << " gave an answer that `quorate top` cannot read\n";
    return kExitFailed;
  }
  admin::TopReply& top = read.value();
  if (!options.pool.empty()) {
    std::erase_if(top.pools, [&](const auto& pool) { return pool.name != options.pool; });
    if (top.pools.empty()) {
      err << "quorate: there is no pool \"" << config::printable(options.pool) << "\"\n";
      return kExitFailed;
    }
  }
  if (options.form != OutputForm::kJson) {
    out << top_frame(top, rows);
  } else {
    out << common::write_json(top, options.count.value_or(1) == 1 ? 2 : -1) << "\n";
  }
  return kExitOk;
}

}  // namespace

int run_top(const TopOptions& options, std::ostream& out, std::ostream& err) {
  const bool is_screen = options.form == OutputForm::kTable;
  const uint64_t count = options.count.value_or(is_screen ? 0 : 1);
  const bool is_live = is_screen && count != 1;
  bool may_have_token = true;
  for (uint64_t shown = 1;; ++shown) {
    int result = kExitOk;
    if (is_live) {
      // Once the screen is up, it shows a problem and goes on: the proxy may be restarting.
      std::ostringstream screen;
      screen << "quorate top: " << options.admin << "   (Ctrl-C ends it)\n\n";
      const size_t rows = std::max<size_t>(terminal_size().ws_row, 4) - 3;
      result = write_top(options, rows, may_have_token, screen, shown == 1 ? err : screen);
      if (result != kExitOk && shown == 1) return result;
      draw_screen(screen.str(), out);
    } else {
      result = write_top(options, 0, may_have_token, out, err);
      if (result != kExitOk) return result;
    }
    if (!out.flush() || shown == count) return result;
    if (options.form == OutputForm::kLines) out << "\n";
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace quorate::cli
