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

}  // namespace

std::vector<std::string> value_counts_heading() {
  return {"POOL", "WRITTEN-SINCE-START", "SAVED-BY-COMPRESSION", "DECODE-ERRORS"};
}

std::vector<std::string> value_counts_row(const nlohmann::ordered_json& pool) {
  const auto& values = pool.at("values");
  const auto input = values.at("compression_input_bytes").get<double>();
  // A value that begins with the codec's header grows a little.
  const double saved = std::max(0.0, input - values.at("compression_output_bytes").get<double>());
  std::string errors;
  for (const auto& one : values.at("decode_errors").items()) {
    if (const auto count = one.value().get<uint64_t>(); count != 0)
      errors += fmt::format("{}{} {}", errors.empty() ? "" : ", ", count, one.key());
  }
  return {config::printable(pool.at("name").get<std::string>()),
          input == 0 ? "-" : rounded_size(input),
          input == 0 ? "-" : fmt::format("{} ({:.0f}%)", rounded_size(saved), 100 * saved / input),
          errors.empty() ? "0" : config::printable(errors)};
}

void write_rollouts(const admin::StatusReply& status, std::ostream& out) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.policies) continue;
    const std::string& state = pool.policies->rollout_state;
    if (state != "adopting" && state != "fencing") continue;
    out << "Pool " << config::printable(pool.name)
        << " rolls out a change of its compression or encryption: "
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
  }
  if (!has_any) return;
  out << "\n";
  table.write(OutputForm::kTable, out);
}

void write_value_counts(const nlohmann::ordered_json& pools, std::ostream& out) {
  Table table(value_counts_heading());
  bool has_any = false;
  for (const auto& pool : pools) {
    if (!pool.contains("values")) continue;
    table.add(value_counts_row(pool));
    has_any = true;
  }
  if (!has_any) return;
  out << "\n";
  table.write(OutputForm::kTable, out);
}

}  // namespace quorate::cli
