#include "proxy/cli/status/value_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <ostream>

#include "backends/link/counters.h"
#include "consensus/base/limits.h"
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
    if (std::ranges::contains(policies.missing_key_ids, id)) cell += " (missing)";
  }
  return cell.empty() ? "-" : config::printable(cell);
}

std::vector<std::string> value_counts_row(const std::string& pool,
                                          const admin::ValuesReply& values) {
  const auto input = static_cast<double>(values.compression_input_bytes);
  // A value that begins with the codec's header grows a little.
  const double saved = std::max(0.0, input - static_cast<double>(values.compression_output_bytes));
  std::string errors;
  for (const auto& [reason, count] : values.decode_errors) {
    if (count != 0) errors += fmt::format("{}{} {}", errors.empty() ? "" : ", ", count, reason);
  }
  return {pool, input == 0 ? "-" : rounded_size(input),
          input == 0 ? "-" : fmt::format("{} ({:.0f}%)", rounded_size(saved), 100 * saved / input),
          errors.empty() ? "0" : config::printable(errors)};
}

std::vector<std::string> leases_row(const std::string& pool, const admin::LeasesReply& leases) {
  std::vector<std::string> row = {pool, std::to_string(leases.waits)};
  for (const std::string_view outcome : link::kFillOutcomeNames) {
    const auto fills =
        std::ranges::find(leases.fills, outcome, &std::pair<std::string, uint64_t>::first);
    row.push_back(fills != leases.fills.end() ? std::to_string(fills->second) : "-");
  }
  return row;
}

std::vector<std::string> near_cache_row(const std::string& pool,
                                        const admin::NearCacheReply& cache) {
  const auto percent = [](double share) { return fmt::format("{:.1f}%", 100 * share); };
  const auto hits = static_cast<double>(cache.hits);
  const double reads = hits + static_cast<double>(cache.misses);
  return {pool, cache.hit_rate ? percent(*cache.hit_rate) : "-",
          reads == 0 ? "-" : percent(hits / reads), std::to_string(cache.entries),
          rounded_size(static_cast<double>(cache.bytes))};
}

}  // namespace

void PolicyTables::add(const std::string& pool, const admin::PolicyCountsReply& counts) {
  const std::string name = config::printable(pool);
  if (counts.values) values_.add(value_counts_row(name, *counts.values));
  if (counts.leases) leases_.add(leases_row(name, *counts.leases));
  if (counts.near_cache) near_cache_.add(near_cache_row(name, *counts.near_cache));
}

void write_rollouts(const admin::StatusReply& status, std::ostream& out) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.save.empty()) {
      out << "Pool " << config::printable(pool.name)
          << " waits for a save: " << config::printable(pool.save) << "\n";
    }
    if (!pool.policies) continue;
    const auto& state = pool.policies->rollout_state;
    if (state != cluster::RolloutState::kAdopting && state != cluster::RolloutState::kFencing)
      continue;
    out << "Pool " << config::printable(pool.name) << " rolls out a change of its key policies: "
        << (state == cluster::RolloutState::kAdopting
                ? "the proxies adopt it\n"
                : "the servers are fenced against proxies that lack it\n");
  }
}

void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out) {
  Table table({"POOL", "PREFIX", "FEATURE", "STAGE", "KEY-IDS"});
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.policies) continue;
    const auto add = [&](const admin::ListedPrefixReply& one, const char* feature,
                         const std::string& key_ids) {
      table.add({config::printable(pool.name), '"' + config::printable(one.prefix) + '"', feature,
                 config::printable(one.stage), key_ids});
    };
    for (const auto& one : pool.policies->compress) add(one, "compress", "-");
    for (const auto& prefix : pool.policies->compress_except)
      add({prefix, "except"}, "compress", "-");
    for (const auto& one : pool.policies->encrypt)
      add(one, "encrypt", key_ids_cell(*pool.policies));
    for (const auto& prefix : pool.policies->encrypt_except)
      add({prefix, "except"}, "encrypt", "-");
    for (const auto& prefix : pool.policies->lease_prefixes) add({prefix, "on"}, "leases", "-");
    for (const auto& prefix : pool.policies->lease_except) add({prefix, "except"}, "leases", "-");
    for (const auto& prefix : pool.policies->near_cache_prefixes)
      add({prefix, "on"}, "near-cache", "-");
  }
  table.write_section(out);
}

void write_counts_tables(const admin::StatusReply& status, std::ostream& out) {
  PolicyTables tables;
  for (const admin::PoolReply& pool : status.pools) tables.add(pool.name, pool.counts);
  for (const Table& table : tables.all()) table.write_section(out);
}

}  // namespace quorate::cli
