#include "proxy/cli/status/backend_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "proxy/cli/status/incident_text.h"
#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"

namespace quorate::cli {

namespace {

using Cells = std::vector<std::string>;

/// A backend with what its columns need.
struct BackendRow {
  const admin::PoolReply& pool;
  const admin::BackendReply& backend;
  uint64_t now_ms;
};

/// Only a server that is in use is "up".
std::string state_cell(const BackendRow& row) {
  const admin::BackendReply& backend = row.backend;
  std::string state = cell_of(backend.state.name);
  if (backend.state == admin::BackendStatus::kUp && !backend.in_use)
    state = backend.connected ? "connected" : "failing";
  if (backend.drained) state = "drained (safe to stop)";
  if (backend.spare) state += " (spare)";
  if (backend.off_ring) state += " (off the ring)";
  if (!backend.damage.empty()) state += backend.evidence ? " (faulty)" : " (damaged)";
  if (backend.stands_in_for) state += " for " + *backend.stands_in_for;
  if (backend.by_operator) state += " by operator";
  return state;
}

/// Returns "1024", or "300/1024" while slots move.
std::string slots_cell(const BackendRow& row) {
  const std::optional<admin::SlotsReply>& slots = row.backend.slots;
  if (!slots) return "-";
  return slots->held == slots->wanted ? std::to_string(slots->held)
                                      : fmt::format("{}/{}", slots->held, slots->wanted);
}

std::string since_cell(const BackendRow& row) {
  if (!row.backend.since_ms) return "-";
  return base::format_duration_ms(control::elapsed_ms(*row.backend.since_ms, row.now_ms));
}

std::string own_name_cell(const BackendRow& row) {
  return row.backend.name == row.backend.address ? "-" : cell_of(row.backend.name);
}

template <auto kMember>
std::string member_cell(const BackendRow& row) {
  return cell_of(row.backend.*kMember);
}

template <auto kMember>
std::string rate_cell(const BackendRow& row) {
  return control::rate_text(row.backend.stats.*kMember);
}

template <auto kMember>
std::string latency_cell(const BackendRow& row) {
  const std::optional<uint64_t>& us = row.backend.stats.*kMember;
  return us ? control::latency_text(static_cast<double>(*us)) : "-";
}

struct Column {
  const char* heading;
  std::string (*cell)(const BackendRow&);

  std::string of(const BackendRow& row) const { return config::printable(cell(row)); }
};

constexpr Column kPool{"POOL", [](const BackendRow& row) { return row.pool.name; }};
constexpr Column kEpoch{"EPOCH", [](const BackendRow& row) { return cell_of(row.pool.epoch); }};
constexpr Column kAddress{"ADDRESS", member_cell<&admin::BackendReply::address>};
constexpr Column kState{"STATE", state_cell};
constexpr Column kZone{"ZONE", member_cell<&admin::BackendReply::zone>};
constexpr Column kRole{"ROLE",
                       [](const BackendRow& row) { return cell_of(row.backend.role.name); }};
constexpr Column kLag{"LAG-MS", member_cell<&admin::BackendReply::lag_ms>};
constexpr Column kSlots{"SLOTS", slots_cell};
constexpr Column kSince{"SINCE", since_cell};
constexpr Column kRate{"REQ/S", rate_cell<&admin::StatsReply::rate>};
constexpr Column kErrors{"ERR/S", rate_cell<&admin::StatsReply::error_rate>};
constexpr Column kMedian{"P50", latency_cell<&admin::StatsReply::p50_us>};
constexpr Column kTail{"P99", latency_cell<&admin::StatsReply::p99_us>};

constexpr Column kWideColumns[] = {kPool,
                                   {"NAME", member_cell<&admin::BackendReply::name>},
                                   kAddress,
                                   kState,
                                   {"WEIGHT", member_cell<&admin::BackendReply::weight>},
                                   kZone,
                                   kEpoch,
                                   {"CONNECTIONS", member_cell<&admin::BackendReply::connections>},
                                   kSlots,
                                   {"VERSION", member_cell<&admin::BackendReply::version>},
                                   {"SHARD", member_cell<&admin::BackendReply::shard>},
                                   kRole,
                                   {"LAG-BYTES", member_cell<&admin::BackendReply::lag_bytes>},
                                   kLag,
                                   kRate,
                                   kErrors,
                                   kMedian,
                                   kTail,
                                   kSince,
                                   {"REASON", member_cell<&admin::BackendReply::reason>}};
constexpr Column kNarrowColumns[] = {kPool,    {"NAME", own_name_cell},
                                     kAddress, kState,
                                     kZone,    kRole,
                                     kLag,     kSlots,
                                     kRate,    kErrors,
                                     kMedian,  kTail,
                                     kSince};
/// These columns leave in this order while the table is too wide.
constexpr std::array<std::string_view, 9> kDispensable = {"P50", "LAG-MS", "ZONE",  "SLOTS", "NAME",
                                                          "P99", "SINCE",  "REQ/S", "ERR/S"};
/// These columns leave if no backend has a value.
constexpr std::array<std::string_view, 6> kOptional = {"P50",   "LAG-MS", "ZONE",
                                                       "SLOTS", "NAME",   "ROLE"};
constexpr std::string_view kReasonHeading = "REASON";

std::vector<BackendRow> backend_rows(const admin::StatusReply& status) {
  std::vector<BackendRow> rows;
  for (const auto& pool : status.pools) {
    for (const auto& backend : pool.backends)
      rows.push_back({pool, backend, status.incidents.now_ms});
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
    const bool stays = !std::ranges::contains(kOptional, column.heading);
    if (stays || !is_empty) columns.push_back(std::move(cells));
  }
  for (const std::string_view heading : kDispensable) {
    if (width_of(columns) + kReasonHeading.size() <= kColumns) break;
    std::erase_if(columns, [heading](const Cells& cells) { return cells.front() == heading; });
  }
  return columns;
}

/// Returns the fewest labels of `address` with which no other one of `all` begins.
std::string short_address(const std::string& address, const std::set<std::string>& all) {
  const bool is_name = !address.starts_with("unix:") && !address.starts_with('[');
  if (!is_name || address.size() <= control::kLongestWholeAddress) return address;
  for (size_t dot = address.find('.'); dot != std::string::npos; dot = address.find('.', dot + 1)) {
    const std::string start = address.substr(0, dot + 1);
    const auto next = std::next(all.lower_bound(start));
    if (next == all.end() || !next->starts_with(start)) return address.substr(0, dot);
  }
  return address;
}

std::string replica_text(const admin::ShardReply& shard, size_t number) {
  if (number >= shard.replicas.size()) return "-";
  return fmt::format("{} ({})", shard.replicas[number].address, shard.replicas[number].stage.name);
}

std::string shard_note(const admin::ShardReply& shard) {
  if (!shard.failover_target.empty()) return shard.failover_target + " is being promoted";
  if (shard.copies == 0) return "does not serve";
  if (shard.lacks_copies) return fmt::format("refuses writes: min_copies is {}", shard.min_copies);
  if (shard.only_one_copy) return "only one copy";
  return shard.fencing ? "fences proxies with an old map" : "-";
}

std::string failover_date(const admin::FailoverReply& failover) {
  if (!failover.time) return "-";
  return base::format_date(std::chrono::sys_seconds(std::chrono::seconds(*failover.time)));
}

void write_below(std::string_view text, std::ostream& out) {
  constexpr std::string_view kIndent = "    ";
  for (const std::string& line : wrapped(text, kColumns - kIndent.size()))
    out << kIndent << line << "\n";
}

}  // namespace

bool shorten_addresses(admin::StatusReply& status) {
  std::vector<std::string*> addresses;
  for (admin::PoolReply& pool : status.pools) {
    for (admin::BackendReply& backend : pool.backends) {
      if (backend.name == backend.address) addresses.push_back(&backend.name);
      addresses.push_back(&backend.address);
    }
    for (admin::ShardReply& shard : pool.shards) {
      addresses.insert(addresses.end(), {&shard.primary, &shard.failover_target});
      for (admin::ReplicaReply& replica : shard.replicas) addresses.push_back(&replica.address);
    }
    if (pool.sharding) addresses.push_back(&pool.sharding->address);
    if (!pool.failovers) continue;
    for (admin::FailoverReply& one : pool.failovers->newest)
      addresses.insert(addresses.end(), {&one.from, &one.to});
  }
  std::set<std::string> all;
  for (const std::string* address : addresses) all.insert(*address);
  bool has_changed = false;
  for (std::string* address : addresses) {
    const std::string whole = std::exchange(*address, short_address(*address, all));
    has_changed = has_changed || whole != *address;
  }
  return has_changed;
}

Table wide_backend_table(const admin::StatusReply& status) {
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

void write_backend_table(const admin::StatusReply& status, std::ostream& out) {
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
                                   : config::printable(cell_of(rows[number - 1].backend.reason));
    if (line.size() + reason.size() <= kColumns || reason.size() <= kReasonHeading.size()) {
      out << line << reason << "\n";
      continue;
    }
    out << line << "below:\n";
    write_below(reason, out);
  }
}

void write_fitted(Table table, std::ostream& out) {
  if (table.rows.empty()) return;
  table.rows.insert(table.rows.begin(), table.heading);
  std::vector<size_t> widths;
  for (size_t i = 0, used = 0; i < table.heading.size(); ++i) {
    size_t width = 0;
    for (const Table::Row& row : table.rows) width = std::max(width, row[i].size());
    if (i > 0 && used + width > kColumns) break;
    used += widths.emplace_back(width + 2);
  }
  out << "\n";
  for (const Table::Row& row : table.rows) {
    std::string line;
    std::string rest;
    for (size_t i = 0; i < row.size(); ++i) {
      if (i < widths.size()) {
        line += fmt::format("{:{}}", row[i], widths[i]);
      } else if (&row != &table.rows.front() && !row[i].empty() && row[i] != "-") {
        rest += fmt::format("{}{}: {}", rest.empty() ? "" : "; ", table.heading[i], row[i]);
      }
    }
    line.erase(line.find_last_not_of(' ') + 1);
    if (!line.empty()) out << line << "\n";
    if (!rest.empty()) write_below(rest, out);
  }
}

void write_shards(const admin::StatusReply& status, std::ostream& out) {
  Table shards({"POOL", "SHARD", "VIEW", "PRIMARY", "REPLICAS", "COPIES", "NOTE"});
  Table failovers({"POOL", "FAILOVER", "TIME", "SHARD", "CAUSE", "FROM", "TO", "LOST"});
  for (const admin::PoolReply& pool : status.pools) {
    for (const admin::ShardReply& shard : pool.shards) {
      shards.add({pool.name, shard.name, std::to_string(shard.view), shard.primary,
                  replica_text(shard, 0), std::to_string(shard.copies), shard_note(shard)});
      for (size_t i = 1; i < shard.replicas.size(); ++i)
        shards.add({"", "", "", "", replica_text(shard, i), "", ""});
    }
    if (!pool.failovers) continue;
    for (const admin::FailoverReply& one : pool.failovers->newest) {
      failovers.add({pool.name, std::to_string(one.number), failover_date(one), cell_of(one.shard),
                     one.cause, cell_of(one.from), cell_of(one.to), cell_of(one.lost)});
    }
  }
  write_fitted(shards, out);
  write_fitted(failovers, out);
}

}  // namespace quorate::cli
