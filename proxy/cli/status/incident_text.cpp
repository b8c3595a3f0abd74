#include "proxy/cli/status/incident_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <ostream>

#include <nlohmann/json.hpp>

#include "consensus/base/format.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/phrases.h"

namespace quorate::cli {

namespace {

constexpr const char* kRed = "1;31";
constexpr const char* kYellow = "1;33";
constexpr const char* kGreen = "1;32";
constexpr size_t kMaxIndent = 32;

std::string painted(const std::string& text, const char* colour, bool has_colour) {
  return has_colour ? fmt::format("\x1b[{}m{}\x1b[0m", colour, text) : text;
}

std::string text_at(const nlohmann::ordered_json& incident, const char* key) {
  return config::printable(incident.value(key, ""));
}

void write_incident(const nlohmann::ordered_json& incident, uint64_t now_ms, size_t indent,
                    bool has_colour, std::ostream& out) {
  const bool is_down = incident.value("severity", "") == "down";
  const std::string head = fmt::format("{:{}}{:10}", text_at(incident, "subject") + "  ", indent,
                                       is_down ? "DOWN" : "DEGRADED");
  const std::string length =
      base::format_duration_ms(control::elapsed_ms(incident.value("since_ms", now_ms), now_ms));
  // The first line stays whole, for `grep` and `head`.
  out << painted(head, is_down ? kRed : kYellow, has_colour) << text_at(incident, "what")
      << " (for " << length << "): " << text_at(incident, "why") << "\n";
  const std::string margin(indent, ' ');
  for (const auto& detail : incident.value("details", std::vector<std::string>())) {
    std::string lead = margin;
    for (const std::string& line : wrapped(config::printable(detail), kColumns - indent - 2)) {
      out << lead << line << "\n";
      lead = margin + "  ";
    }
  }
  const std::string next = text_at(incident, "next");
  const std::string command = text_at(incident, "command");
  const std::string line = margin + "next: " + next;
  if (line.size() <= kColumns || command.empty() || !line.ends_with(" " + command)) {
    out << line << "\n";
    return;
  }
  out << line.substr(0, line.size() - command.size() - 1) << "\n"
      << margin << "      " << command << "\n";
}

}  // namespace

void write_incidents(const nlohmann::ordered_json& incidents, bool has_colour, std::ostream& out) {
  const nlohmann::ordered_json& active = incidents.at("active");
  if (active.empty()) out << painted(text_at(incidents, "headline"), kGreen, has_colour) << "\n";
  size_t indent = 0;
  for (const auto& one : active) indent = std::max(indent, text_at(one, "subject").size() + 2);
  for (const auto& one : active) {
    write_incident(one, incidents.at("now_ms"), std::min(indent, kMaxIndent), has_colour, out);
  }
}

void write_expiring(const nlohmann::ordered_json& status, bool has_colour, std::ostream& out) {
  for (const auto& one : status.value("certificates", nlohmann::ordered_json::array())) {
    if (!one.contains("warning") || one.value("seconds_left", int64_t{0}) < 0) continue;
    out << painted("Renew soon", kYellow, has_colour) << ": " << text_at(one, "warning") << "\n";
  }
}

void write_running_drill(const nlohmann::ordered_json& drill, bool has_colour, std::ostream& out) {
  out << painted(fmt::format("Drill {} runs", drill.value("number", uint64_t{0})), kYellow,
                 has_colour)
      << ": " << text_at(drill, "title") << " (by " << text_at(drill, "by")
      << "); `quorate drill stop` ends it\n";
  for (const auto& fault : drill.at("faults")) {
    out << "  injected now: " << text_at(fault, "text") << ", "
        << base::format_duration_ms(fault.value("left_ms", uint64_t{0})) << " left\n";
  }
}

bool is_failure(const nlohmann::ordered_json& incidents, bool is_strict) {
  const nlohmann::ordered_json& active = incidents.at("active");
  return std::any_of(active.begin(), active.end(), [is_strict](const auto& incident) {
    return is_strict || incident.value("severity", "") == "down";
  });
}

std::vector<std::string> wrapped(std::string_view text, size_t width) {
  std::vector<std::string> lines;
  while (text.size() > width) {
    size_t blank = text.rfind(' ', width);
    if (blank == std::string_view::npos) blank = text.find(' ');
    if (blank == std::string_view::npos) break;
    lines.emplace_back(text.substr(0, blank));
    text.remove_prefix(blank + 1);
  }
  lines.emplace_back(text);
  return lines;
}

}  // namespace quorate::cli
