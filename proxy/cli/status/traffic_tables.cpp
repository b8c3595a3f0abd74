#include "proxy/cli/status/traffic_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <ostream>
#include <tuple>

#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"

namespace quorate::cli {

namespace {

constexpr size_t kProxiesInStatus = 10;

/// `one` is a proxy or a pool.
std::vector<std::string> traffic_row(const auto& one) {
  return with_stats({config::printable(one.name), std::to_string(one.clients)}, one.stats);
}

}  // namespace

std::vector<std::string> with_stat_headings(std::vector<std::string> heading) {
  heading.insert(heading.end(), {"RATE", "ERRORS/S", "CLIENT-ERRORS/S", "P50", "P99"});
  return heading;
}

std::vector<std::string> with_stats(std::vector<std::string> cells,
                                    const admin::StatsReply& stats) {
  for (const double rate : {stats.rate, stats.error_rate, stats.client_error_rate})
    cells.push_back(control::rate_text(rate));
  for (const auto& time : {stats.p50_us, stats.p99_us})
    cells.push_back(time ? control::latency_text(static_cast<double>(*time)) : "-");
  return cells;
}

std::string traffic_heading(const admin::FleetReply& fleet) {
  const auto& proxies = fleet.proxies;
  const auto& missing = fleet.missing;
  if (missing.empty()) {
    if (proxies.size() > 1) return fmt::format("Traffic of all {} proxies\n", proxies.size());
    const std::string name = proxies.empty() ? "" : config::printable(proxies.front().name);
    return name.empty() ? "" : "Traffic of proxy " + name + "\n";
  }
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const auto& one : missing)
    by_reason[config::printable(one.why)].push_back(config::printable(one.name));
  std::string line =
      fmt::format("Traffic of {} of {} proxies", proxies.size(), proxies.size() + missing.size());
  for (const auto& [why, names] : by_reason)
    line += fmt::format("; missing: {} ({})", control::listed(names), why);
  return line + "\n";
}

Table proxy_table(const admin::FleetReply& fleet) {
  Table table(with_stat_headings({"PROXY", "CLIENTS"}));
  if (fleet.proxies.size() < 2) return table;
  std::multimap<std::tuple<bool, double, uint64_t>, const admin::FleetReply::Proxy*, std::greater<>>
      ranked;
  for (const auto& proxy : fleet.proxies) {
    ranked.emplace(std::tuple(proxy.slow_pool.has_value(), proxy.stats.error_rate,
                              proxy.stats.p99_us.value_or(0)),
                   &proxy);
  }
  for (const auto& [rank, proxy] : ranked) table.add(traffic_row(*proxy));
  return table;
}

void write_traffic(const admin::FleetReply& fleet, std::ostream& out) {
  Table pools(with_stat_headings({"POOL", "CLIENTS"}));
  for (const auto& pool : fleet.pools) pools.add(traffic_row(pool));
  out << traffic_heading(fleet);
  pools.write(OutputForm::kTable, out);
  Table proxies = proxy_table(fleet);
  const size_t count = proxies.rows.size();
  proxies.rows.resize(std::min(count, kProxiesInStatus));
  proxies.write_section(out);
  if (count > kProxiesInStatus)
    out << "(" << count - kProxiesInStatus << " more in `quorate top --once`)\n";
  out << "\n";
}

}  // namespace quorate::cli
