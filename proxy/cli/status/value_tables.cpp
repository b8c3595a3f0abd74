#include "proxy/cli/status/value_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <ostream>

#include <nlohmann/json.hpp>

#include "consensus/base/limits.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"

namespace quorate::cli {

namespace {

std::string rounded_size(double bytes) {
  constexpr double kStep = limits::kKiB;
  if (bytes < kStep) return fmt::format("{:.0f}B", bytes);
  const char* unit = "KMGT";
  for (bytes /= kStep; bytes >= kStep && unit[1] != '\0'; bytes /= kStep) ++unit;
  return fmt::format("{:.1f}{}iB", bytes, *unit);
}

std::string key_ids_cell(const admin::PoliciesReply& policies) {
  std::string cell;
  for (const std::string& id : policies.key_ids) {
    cell += (cell.empty() ? "" : ", ") + id;
    if (std::ranges::count(policies.missing_key_ids, id) != 0) cell += " (missing)";
  }
  return cell.empty() ? "-" : config::printable(cell);
}

std::vector<std::string> value_counts_row(const std::string& pool,
                                          const nlohmann::ordered_json& values) {
  const auto input = values.at("compression_input_bytes").get<double>();
  // A value that begins with the codec's header grows a little.
  const double saved = std::max(0.0, input - values.at("compression_output_bytes").get<double>());
  std::string errors;
  for (const auto& one : values.at("decode_errors").items()) {
    if (const auto count = one.value().get<uint64_t>(); count != 0)
      errors += fmt::format("{}{} {}", errors.empty() ? "" : ", ", count, one.key());
  }
  return {pool, input == 0 ? "-" : rounded_size(input),
          input == 0 ? "-" : fmt::format("{} ({:.0f}%)", rounded_size(saved), 100 * saved / input),
          errors.empty() ? "0" : config::printable(errors)};
}

std::vector<std::string> leases_row(const std::string& pool, const nlohmann::ordered_json& leases) {
  std::vector<std::string> row = {pool, std::to_string(leases.at("waits").get<uint64_t>())};
  for (const char* outcome : {"stored", "dropped", "short", "unleased"})
    row.push_back(std::to_string(leases.at("fills").at(outcome).get<uint64_t>()));
  return row;
}

std::vector<std::string> near_cache_row(const std::string& pool,
                                        const nlohmann::ordered_json& cache) {
  const auto percent = [](double share) { return fmt::format("{:.1f}%", 100 * share); };
  const auto& recent = cache.at("hit_rate");
  const auto hits = cache.at("hits").get<double>();
  const double reads = hits + cache.at("misses").get<double>();
  return {pool, recent.is_null() ? "-" : percent(recent.get<double>()),
          reads == 0 ? "-" : percent(hits / reads),
          std::to_string(cache.at("entries").get<uint64_t>()),
          rounded_size(cache.at("bytes").get<double>())};
}

}  // namespace

std::vector<CountsTable> counts_tables(const nlohmann::ordered_json& pools) {
  CountsTable values{{"POOL", "WRITTEN-SINCE-START", "SAVED-BY-COMPRESSION", "DECODE-ERRORS"}};
  CountsTable leases{
      {"POOL", "LEASE-WAITS-SINCE-START", "FILLS-STORED", "DROPPED", "SHORT", "UNLEASED"}};
  CountsTable near_cache{{"POOL", "NEAR-CACHE-HIT-RATE", "SINCE-START", "ENTRIES", "MEMORY"}};
  for (const auto& pool : pools) {
    const std::string name = config::printable(pool.at("name").get<std::string>());
    if (pool.contains("values")) values.rows.push_back(value_counts_row(name, pool.at("values")));
    if (pool.contains("leases")) leases.rows.push_back(leases_row(name, pool.at("leases")));
    if (pool.contains("near_cache"))
      near_cache.rows.push_back(near_cache_row(name, pool.at("near_cache")));
  }
  std::vector<CountsTable> tables = {values, leases, near_cache};
  std::erase_if(tables, [](const CountsTable& table) { return table.rows.empty(); });
  return tables;
}

void write_rollouts(const admin::StatusReply& status, std::ostream& out) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.policies) continue;
    const std::string& state = pool.policies->rollout_state;
    if (state != "adopting" && state != "fencing") continue;
    out << "Pool " << config::printable(pool.name) << " rolls out a change of its key policies: "
        << (state == "adopting" ? "the proxies adopt it\n"
                                : "the servers are fenced against proxies that lack it\n");
  }
}

void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out) {
  Table table({"POOL", "PREFIX", "FEATURE", "STAGE", "KEY-IDS"});
  bool has_any = false;
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.policies) continue;
    const auto add = [&](const admin::ListedPrefixReply& one, const char* feature,
                         const std::string& key_ids) {
      table.add({config::printable(pool.name), '"' + config::printable(one.prefix) + '"', feature,
                 config::printable(one.stage), key_ids});
      has_any = true;
    };
    for (const auto& one : pool.policies->compress) add(one, "compress", "-");
    for (const auto& one : pool.policies->encrypt)
      add(one, "encrypt", key_ids_cell(*pool.policies));
    for (const auto& prefix : pool.policies->lease_prefixes) add({prefix, "on"}, "leases", "-");
    for (const auto& prefix : pool.policies->near_cache_prefixes)
      add({prefix, "on"}, "near-cache", "-");
  }
  if (!has_any) return;
  out << "\n";
  table.write(OutputForm::kTable, out);
}

void write_counts_tables(const nlohmann::ordered_json& pools, std::ostream& out) {
  for (const CountsTable& counts : counts_tables(pools)) {
    Table table(counts.heading);
    for (const std::vector<std::string>& row : counts.rows) table.add(row);
    out << "\n";
    table.write(OutputForm::kTable, out);
  }
}

}  // namespace quorate::cli
