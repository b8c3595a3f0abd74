#include "proxy/cli/playground/screen.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "consensus/base/format.h"

namespace quorate::cli::playground {

namespace {

constexpr std::string_view kBold = "1";
constexpr std::string_view kFaint = "2";
constexpr std::string_view kRed = "1;31";
constexpr std::string_view kGreen = "32";
constexpr std::string_view kYellow = "33";
constexpr size_t kColumns = 79;
constexpr size_t kZoneWidth = 23;
constexpr size_t kLeastStoryRows = 4;

struct Pen {
  bool has_colour;

  std::string operator()(std::string_view colour, std::string_view text) const {
    return has_colour ? fmt::format("\x1b[{}m{}\x1b[0m", colour, text) : std::string(text);
  }
};

std::string writes_text(const drill::CanaryResults& load) {
  return fmt::format("writes acknowledged {}   lost {}   longest pause {} ms",
                     base::format_count(load.acknowledged), base::format_count(load.lost),
                     base::format_count(load.longest_pause / std::chrono::milliseconds(1)));
}

std::string failures_text(const drill::CanaryResults& load) {
  return fmt::format("errors {}   unknown outcomes {}", base::format_count(load.errors),
                     base::format_count(load.unknown));
}

constexpr std::string_view kComparisonLine = "{:<25}{:>10}{:>14}{:>19}{:>9}";

std::string counts_line(std::string_view prefix, std::string_view kind, const CacheCounts& counts) {
  return fmt::format(kComparisonLine, fmt::format("{:<9} {}", fmt::format("{}*", prefix), kind),
                     base::format_count(counts.reads), base::format_count(counts.stale_reads),
                     base::format_count(counts.queries), base::format_count(counts.errors));
}

/// Splits `text` at the last blank that fits into the first line.
std::pair<std::string, std::string> two_lines(const std::string& text) {
  const size_t blank = text.size() > kColumns ? text.rfind(' ', kColumns) : std::string::npos;
  if (blank == std::string::npos) return {text, ""};
  return {text.substr(0, blank), text.substr(blank + 1)};
}

std::string_view word_for(const Instance& instance) {
  if (!instance.runs) return "dead";
  if (instance.is_cut_off) return "cut off";
  if (!instance.is_in_service) return instance.is_proxy ? "joining" : "out";
  return instance.is_leader ? "leader" : "up";
}

std::string instances_line(const Scene& scene, bool proxies, const Pen& pen) {
  std::string line = proxies ? "proxies   " : "servers   ";
  for (size_t zone = 0; zone < kZones; ++zone) {
    size_t width = 0;
    for (const Instance& instance : scene.instances) {
      if (instance.is_proxy != proxies || instance.zone != zone) continue;
      const std::string text = fmt::format("{} {:<8}", instance.name, word_for(instance));
      const bool is_hit = !instance.runs || instance.is_cut_off;
      line += pen(is_hit ? kRed : instance.is_in_service ? kGreen : kYellow, text);
      width += text.size();
    }
    if (zone + 1 < kZones) line.append(kZoneWidth - width, ' ');
  }
  return line;
}

}  // namespace

std::string score_line(const drill::CanaryResults& load) {
  return writes_text(load) + "   " + failures_text(load);
}

std::vector<std::string> comparison_lines(const LeaseComparison& comparison) {
  return {fmt::format(kComparisonLine, "cache-aside load", "reads", "stale reads",
                      "database queries", "errors"),
          counts_line(kPlainPrefix, "without leases", comparison.plain),
          counts_line(kLeasedPrefix, "with leases", comparison.leased)};
}

std::vector<std::string> hint_lines(const std::vector<Hint>& hints) {
  std::vector<std::string> lines;
  lines.reserve(hints.size());
  for (const Hint& hint : hints) {
    lines.push_back(hint.comment.empty() ? hint.command
                                         : fmt::format("{:<44} # {}", hint.command, hint.comment));
  }
  return lines;
}

std::vector<std::string> render_screen(const ScreenText& text, size_t rows, bool has_colour) {
  const Pen pen{has_colour};
  const Scene& scene = text.scene;
  std::string zones = "zones     ";
  for (size_t zone = 0; zone < kZones; ++zone) {
    zones += fmt::format("{:<{}}", zone_name(zone), zone + 1 < kZones ? kZoneWidth : 0);
  }
  const auto [headline, rest] = two_lines(scene.headline);
  const auto mood = scene.state == admin::ServiceState::kWell       ? kGreen
                    : scene.state == admin::ServiceState::kDegraded ? kYellow
                                                                    : kRed;
  std::vector<std::string> lines = {
      pen(kBold, "quorate playground") + fmt::format("{:>60}", text.page),
      "",
      pen(scene.load.lost == 0 ? kBold : kRed, writes_text(scene.load)),
      failures_text(scene.load),
      "",
      pen(kFaint, zones),
      instances_line(scene, true, pen),
      instances_line(scene, false, pen),
      pen(mood, headline),
      pen(mood, rest),
      pen(kBold, kKeysLine),
      pen(kBold, kOtherKeysLine),
      ""};
  if (scene.leases) {
    const std::vector<std::string> table = comparison_lines(*scene.leases);
    lines.insert(lines.end(), {pen(kFaint, table[0]), table[1], table[2], ""});
  }
  std::vector<std::string> foot;
  if (rows > lines.size() + kLeastStoryRows + text.hints.size()) {
    foot.emplace_back();
    for (const std::string& line : hint_lines(text.hints)) foot.push_back(pen(kFaint, line));
  }
  const size_t room = rows - std::min(rows, lines.size() + foot.size());
  const size_t shown = std::min(room, text.event_log.size());
  lines.insert(lines.end(), text.event_log.end() - static_cast<ptrdiff_t>(shown),
               text.event_log.end());
  lines.resize(rows - foot.size());
  lines.insert(lines.end(), foot.begin(), foot.end());
  return lines;
}

}  // namespace quorate::cli::playground
