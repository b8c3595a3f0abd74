#include "proxy/cli/status/backend_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/base/format.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/status/incident_text.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/phrases.h"

namespace quorate::cli {

namespace {

using Cells = std::vector<std::string>;

/// A backend with what its columns need.
struct BackendRow {
  const nlohmann::ordered_json& pool;
  const nlohmann::ordered_json& backend;
  uint64_t now_ms;
};

/// Only a server that is in use is "up".
std::string state_cell(const BackendRow& row) {
  const nlohmann::ordered_json& backend = row.backend;
  std::string state = at(backend, "state");
  if (state == "up" && !backend.value("in_use", true)) {
    state = backend.value("connected", true) ? "connected" : "failing";
  }
  if (backend.value("drained", false)) state = "drained (safe to stop)";
  if (backend.value("spare", false)) state += " (spare)";
  if (backend.value("off_ring", false)) state += " (off the ring)";
  if (backend.contains("damage"))
    state += backend.contains("evidence") ? " (faulty)" : " (damaged)";
  if (backend.contains("stands_in_for")) state += " for " + at(backend, "stands_in_for");
  if (backend.value("by_operator", false)) state += " by operator";
  return state;
}

/// Returns "1024", or "300/1024" while slots move.
std::string slots_cell(const BackendRow& row) {
  if (!row.backend.contains("slots")) return "-";
  const std::string held = at(row.backend.at("slots"), "held");
  const std::string wanted = at(row.backend.at("slots"), "wanted");
  return held == wanted ? held : held + "/" + wanted;
}

std::string since_cell(const BackendRow& row) {
  if (!row.backend.contains("since_ms")) return "-";
  return base::format_duration_ms(control::elapsed_ms(row.backend.at("since_ms"), row.now_ms));
}

const nlohmann::ordered_json* stat_of(const BackendRow& row, const char* key) {
  const auto stats = row.backend.find("stats");
  if (stats == row.backend.end() || !stats->contains(key)) return nullptr;
  return stats->at(key).is_number() ? &stats->at(key) : nullptr;
}

std::string rate_cell(const BackendRow& row, const char* key) {
  const auto* stat = stat_of(row, key);
  return stat != nullptr ? control::rate_text(stat->get<double>()) : "-";
}

std::string latency_cell(const BackendRow& row, const char* key) {
  const auto* stat = stat_of(row, key);
  return stat != nullptr ? control::latency_text(stat->get<double>()) : "-";
}

struct Column {
  const char* heading;
  const char* key;  ///< of the backend's object, unless there is a `cell`
  std::string (*cell)(const BackendRow&) = nullptr;

  std::string of(const BackendRow& row) const {
    return config::printable(cell != nullptr ? cell(row) : at(row.backend, key));
  }
};

constexpr Column kPool{"POOL", "", [](const BackendRow& row) { return at(row.pool, "name"); }};
constexpr Column kEpoch{"EPOCH", "", [](const BackendRow& row) { return at(row.pool, "epoch"); }};
constexpr Column kOwnName{"NAME", "", [](const BackendRow& row) {
                            const std::string name = at(row.backend, "name");
                            return name == at(row.backend, "address") ? "-" : name;
                          }};
constexpr Column kState{"STATE", "", state_cell};
constexpr Column kSlots{"SLOTS", "", slots_cell};
constexpr Column kSince{"SINCE", "", since_cell};
constexpr Column kRate{"REQ/S", "", [](const BackendRow& row) { return rate_cell(row, "rate"); }};
constexpr Column kErrors{"ERR/S", "",
                         [](const BackendRow& row) { return rate_cell(row, "error_rate"); }};
constexpr Column kMedian{"P50", "",
                         [](const BackendRow& row) { return latency_cell(row, "p50_us"); }};
constexpr Column kTail{"P99", "",
                       [](const BackendRow& row) { return latency_cell(row, "p99_us"); }};

constexpr Column kWideColumns[] = {kPool,
                                   {"NAME", "name"},
                                   {"ADDRESS", "address"},
                                   kState,
                                   {"WEIGHT", "weight"},
                                   {"ZONE", "zone"},
                                   kEpoch,
                                   {"CONNECTIONS", "connections"},
                                   kSlots,
                                   {"VERSION", "version"},
                                   {"SHARD", "shard"},
                                   {"ROLE", "role"},
                                   {"LAG-BYTES", "lag_bytes"},
                                   {"LAG-MS", "lag_ms"},
                                   kRate,
                                   kErrors,
                                   kMedian,
                                   kTail,
                                   kSince,
                                   {"REASON", "reason"}};
constexpr Column kNarrowColumns[] = {kPool,
                                     kOwnName,
                                     {"ADDRESS", "address"},
                                     kState,
                                     {"ZONE", "zone"},
                                     {"ROLE", "role"},
                                     {"LAG-MS", "lag_ms"},
                                     kSlots,
                                     kRate,
                                     kErrors,
                                     kMedian,
                                     kTail,
                                     kSince};
/// These columns leave in this order while the table is too wide.
constexpr std::array<std::string_view, 6> kDispensable = {"P50",   "LAG-MS", "ZONE",
                                                          "SLOTS", "NAME",   "ROLE"};
constexpr std::string_view kReasonHeading = "REASON";

std::vector<BackendRow> backend_rows(const nlohmann::ordered_json& status) {
  const uint64_t now_ms =
      status.contains("incidents") ? status.at("incidents").at("now_ms").get<uint64_t>() : 0;
  std::vector<BackendRow> rows;
  for (const auto& pool : status.at("pools")) {
    for (const auto& backend : pool.at("backends")) rows.push_back({pool, backend, now_ms});
  }
  return rows;
}

size_t width_of(const Cells& column) {
  return std::ranges::max(column, {}, &std::string::size).size() + 2;
}

size_t width_of(const std::vector<Cells>& columns) {
  size_t width = 0;
  for (const Cells& column : columns) width += width_of(column);
  return width;
}

/// Returns the cells of each column, below its heading.
std::vector<Cells> narrow_columns(const std::vector<BackendRow>& rows) {
  std::vector<Cells> columns;
  for (const Column& column : kNarrowColumns) {
    Cells cells = {column.heading};
    for (const BackendRow& row : rows) cells.push_back(column.of(row));
    const bool is_empty = static_cast<size_t>(std::ranges::count(cells, "-")) == rows.size();
    const bool stays = std::ranges::count(kDispensable, column.heading) == 0;
    if (stays || !is_empty) columns.push_back(std::move(cells));
  }
  for (const std::string_view heading : kDispensable) {
    if (width_of(columns) + kReasonHeading.size() <= kColumns) break;
    std::erase_if(columns, [heading](const Cells& cells) { return cells.front() == heading; });
  }
  return columns;
}

}  // namespace

Table wide_backend_table(const nlohmann::ordered_json& status) {
  Cells headings;
  for (const Column& column : kWideColumns) headings.emplace_back(column.heading);
  Table table(std::move(headings));
  for (const BackendRow& row : backend_rows(status)) {
    Cells cells;
    for (const Column& column : kWideColumns) cells.push_back(column.of(row));
    table.add(std::move(cells));
  }
  return table;
}

void write_backend_table(const nlohmann::ordered_json& status, std::ostream& out) {
  constexpr std::string_view kIndent = "    ";
  const std::vector<BackendRow> rows = backend_rows(status);
  const std::vector<Cells> columns = narrow_columns(rows);
  std::vector<size_t> widths;
  widths.reserve(columns.size());
  for (const Cells& column : columns) widths.push_back(width_of(column));
  for (size_t number = 0; number <= rows.size(); ++number) {
    std::string line;
    for (size_t i = 0; i < columns.size(); ++i) {
      line += fmt::format("{:{}}", columns[i][number], widths[i]);
    }
    const std::string reason = number == 0
                                   ? std::string(kReasonHeading)
                                   : config::printable(at(rows[number - 1].backend, "reason"));
    if (line.size() + reason.size() <= kColumns || reason.size() <= kReasonHeading.size()) {
      out << line << reason << "\n";
      continue;
    }
    out << line << "below:\n";
    for (const std::string& part : wrapped(reason, kColumns - kIndent.size())) {
      out << kIndent << part << "\n";
    }
  }
}

}  // namespace quorate::cli
