#include "proxy/cli/status/incident_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <ostream>

#include "consensus/base/format.h"
#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"

namespace quorate::cli {

namespace {

constexpr const char* kRed = "1;31";
constexpr const char* kYellow = "1;33";
constexpr const char* kGreen = "1;32";
constexpr size_t kMaxIndent = 32;

std::string painted(const std::string& text, const char* colour, bool has_colour) {
  return has_colour ? fmt::format("\x1b[{}m{}\x1b[0m", colour, text) : text;
}

void write_incident(const admin::IncidentReply& incident, uint64_t now_ms, size_t indent,
                    bool has_colour, std::ostream& out) {
  const bool is_down = incident.severity == admin::ServiceState::kDown;
  const std::string head = fmt::format("{:{}}{:10}", config::printable(incident.subject) + "  ",
                                       indent, is_down ? "DOWN" : "DEGRADED");
  const std::string length =
      base::format_duration_ms(control::elapsed_ms(incident.since_ms, now_ms));
  // The first line stays whole, for `grep` and `head`.
  out << painted(head, is_down ? kRed : kYellow, has_colour) << config::printable(incident.what)
      << " (for " << length << "): " << config::printable(incident.why) << "\n";
  const std::string margin(indent, ' ');
  std::vector<std::string> details = incident.details;
  if (!incident.client_data.empty()) details.insert(details.begin(), incident.client_data);
  for (const auto& detail : details) {
    std::string lead = margin;
    // A command stays on one line, so that it can be pasted.
    const std::string text = config::printable(detail);
    const size_t width = kColumns - indent - 2;
    const size_t colon = text.size() > width ? text.find(": quorate ") : std::string::npos;
    std::vector<std::string> lines =
        wrapped(colon == std::string::npos ? text : text.substr(0, colon + 1), width);
    if (colon != std::string::npos) lines.push_back(text.substr(colon + 2));
    for (const std::string& line : lines) {
      out << lead << line << "\n";
      lead = margin + "  ";
    }
  }
  const std::string next = config::printable(incident.next);
  const std::string command = config::printable(incident.command);
  const std::string line = margin + "next: " + next;
  if (line.size() <= kColumns || command.empty() || !line.ends_with(" " + command)) {
    out << line << "\n";
    return;
  }
  out << line.substr(0, line.size() - command.size() - 1) << "\n"
      << margin << "      " << command << "\n";
}

}  // namespace

void write_incidents(const admin::IncidentsReply& incidents, bool has_colour, std::ostream& out) {
  if (incidents.active.empty())
    out << painted(config::printable(incidents.headline), kGreen, has_colour) << "\n";
  size_t indent = 0;
  for (const auto& one : incidents.active)
    indent = std::max(indent, config::printable(one.subject).size() + 2);
  for (const auto& one : incidents.active) {
    write_incident(one, incidents.now_ms, std::min(indent, kMaxIndent), has_colour, out);
  }
}

void write_expiring(const admin::StatusReply& status, bool has_colour, std::ostream& out) {
  if (!status.certificates) return;
  for (const auto& one : *status.certificates) {
    if (one.warning.empty() || one.seconds_left < 0) continue;
    out << painted("Renew soon", kYellow, has_colour) << ": " << config::printable(one.warning)
        << "\n";
  }
}

void write_running_drill(const admin::RunningDrillReply& drill, bool has_colour,
                         std::ostream& out) {
  out << painted(fmt::format("Drill {} runs", drill.number), kYellow, has_colour) << ": "
      << config::printable(drill.title) << " (by " << config::printable(drill.by)
      << "); `quorate drill stop` ends it\n";
  for (const auto& fault : drill.faults) {
    out << "  injected now: " << config::printable(fault.text) << ", "
        << base::format_duration_ms(fault.left_ms) << " left\n";
  }
}

bool is_failure(const admin::IncidentsReply& incidents, bool is_strict) {
  return std::ranges::any_of(incidents.active, [is_strict](const auto& incident) {
    return is_strict || incident.severity == admin::ServiceState::kDown;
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
