#include "proxy/cli/status/traffic_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <ostream>
#include <tuple>

#include <nlohmann/json.hpp>

#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/phrases.h"

namespace quorate::cli {

namespace {

using FleetJson = nlohmann::ordered_json;

constexpr size_t kProxiesInStatus = 10;

std::string printable_at(const FleetJson& object, const char* key) {
  return config::printable(object.at(key).get<std::string>());
}

std::vector<std::string> traffic_row(const FleetJson& one) {
  return with_stats({printable_at(one, "name"), std::to_string(one.at("clients").get<uint64_t>())},
                    one.at("stats"));
}

}  // namespace

std::vector<std::string> with_stat_headings(std::vector<std::string> heading) {
  heading.insert(heading.end(), {"RATE", "ERRORS/S", "CLIENT-ERRORS/S", "P50", "P99"});
  return heading;
}

std::vector<std::string> with_stats(std::vector<std::string> cells, const FleetJson& stats) {
  for (const char* rate : {"rate", "error_rate", "client_error_rate"})
    cells.push_back(control::rate_text(stats.at(rate).get<double>()));
  for (const char* time : {"p50_us", "p99_us"}) {
    const FleetJson& value = stats.at(time);
    cells.push_back(value.is_null() ? "-" : control::latency_text(value.get<double>()));
  }
  return cells;
}

std::string traffic_heading(const FleetJson& fleet) {
  const FleetJson& proxies = fleet.at("proxies");
  const FleetJson& missing = fleet.at("missing");
  if (missing.empty()) {
    if (proxies.size() > 1) return fmt::format("Traffic of all {} proxies\n", proxies.size());
    const std::string name = proxies.empty() ? "" : printable_at(proxies.at(0), "name");
    return name.empty() ? "" : "Traffic of proxy " + name + "\n";
  }
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const FleetJson& one : missing)
    by_reason[printable_at(one, "why")].push_back(printable_at(one, "name"));
  std::string line =
      fmt::format("Traffic of {} of {} proxies", proxies.size(), proxies.size() + missing.size());
  for (const auto& [why, names] : by_reason)
    line += fmt::format("; missing: {} ({})", control::listed(names), why);
  return line + "\n";
}

CountsTable proxy_table(const FleetJson& fleet) {
  CountsTable table{with_stat_headings({"PROXY", "CLIENTS"})};
  if (fleet.at("proxies").size() < 2) return table;
  std::multimap<std::tuple<bool, double, double>, const FleetJson*, std::greater<>> ranked;
  for (const FleetJson& proxy : fleet.at("proxies")) {
    const FleetJson& stats = proxy.at("stats");
    const double p99_us = stats.at("p99_us").is_null() ? 0 : stats.at("p99_us").get<double>();
    ranked.emplace(
        std::tuple(!proxy.at("slow_pool").is_null(), stats.at("error_rate").get<double>(), p99_us),
        &proxy);
  }
  for (const auto& [rank, proxy] : ranked) table.rows.push_back(traffic_row(*proxy));
  return table;
}

void write_traffic(const FleetJson& fleet, std::ostream& out) {
  Table pools(with_stat_headings({"POOL", "CLIENTS"}));
  CountsTable all;
  try {
    for (const FleetJson& pool : fleet.at("pools")) pools.add(traffic_row(pool));
    all = proxy_table(fleet);
    out << traffic_heading(fleet);
  } catch (const nlohmann::json::exception&) {
    return;
  }
  pools.write(OutputForm::kTable, out);
  out << "\n";
  if (all.rows.empty()) return;
  Table proxies(all.heading);
  for (size_t i = 0; i < std::min(all.rows.size(), kProxiesInStatus); ++i) proxies.add(all.rows[i]);
  proxies.write(OutputForm::kTable, out);
  if (all.rows.size() > kProxiesInStatus)
    out << "(" << all.rows.size() - kProxiesInStatus << " more in `quorate top --once`)\n";
  out << "\n";
}

}  // namespace quorate::cli
