#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string_view>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/drill/report/report_lines.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

constexpr size_t kMaxLossesTold = 5;

/// Returns "12 errors (CLUSTERDOWN 9 and ERR 3)".
std::string errors_text(uint64_t errors, const std::map<std::string, uint64_t>& by_kind) {
  std::vector<std::pair<std::string, uint64_t>> kinds(by_kind.begin(), by_kind.end());
  std::ranges::stable_sort(kinds, [](const auto& a, const auto& b) { return a.second > b.second; });
  std::vector<std::string> parts;
  parts.reserve(kinds.size());
  for (const auto& [kind, count] : kinds) parts.push_back(kind + " " + base::format_count(count));
  const std::string text = base::counted(errors, "error");
  return errors == 0 || parts.empty() ? text : text + " (" + wording::listed(parts) + ")";
}

std::string traffic_text(uint64_t commands, const std::string& errors, uint64_t unknown,
                         uint64_t longest_us) {
  return fmt::format("{}; {}; {} unknown; longest pause {}", base::counted(commands, "command"),
                     errors, base::format_count(unknown), wording::time_us(longest_us));
}

std::string latency_text(const PoolMeasurements& measured) {
  std::vector<std::string> parts;
  for (const auto& [name, counts] :
       {std::pair("before", &measured.before), std::pair("during", &measured.during),
        std::pair("after", &measured.after)}) {
    if (counts->latencies.empty()) continue;
    parts.push_back(fmt::format("{} {} / {}", name, wording::time_us(counts->percentile_us(0.5)),
                                wording::time_us(counts->percentile_us(0.99))));
  }
  return parts.empty() ? "" : fmt::format("p50 / p99: {}", fmt::join(parts, "; "));
}

ReportLine worst_client_line(const AffectedClient& client) {
  std::string text = "a client";
  if (client.proxy != "-") text += " at proxy " + client.proxy;
  text += fmt::format(": {}, {} unknown", base::counted(client.errors, "error"),
                      base::format_count(client.unknown));
  if (client.waited > 0) {
    text +=
        fmt::format(", longest pause {}; {} took over 50 ms", wording::time_us(client.longest_us),
                    base::counted(client.waited, "command"));
  }
  return {
      "worst hit", std::move(text),
      client.name.empty() ? client.address : fmt::format("{} ({})", client.name, client.address)};
}

void describe_clients(const PoolMeasurements& measured, std::vector<ReportLine>& lines) {
  if (measured.traffic == nullptr) {
    lines.push_back({"clients", "no real client sent a command"});
    return;
  }
  const CommandCounts& all = measured.clients;
  std::map<std::string, uint64_t> of_fleet;
  std::map<std::string, uint64_t> of_clients;
  uint64_t own_errors = 0;
  for (const auto& [kind, count] : measured.traffic->errors_by_kind) {
    constexpr std::string_view kOwn = "client_";
    if (kind.starts_with(kOwn)) {
      of_clients[kind.substr(kOwn.size())] = count;
      own_errors += count;
    } else {
      of_fleet[kind] = count;
    }
  }
  lines.push_back({"clients", traffic_text(all.commands, errors_text(all.errors, of_fleet),
                                           all.unknown, all.longest_us)});
  if (own_errors > 0) {
    lines.push_back({"clients", "not counted, because the commands themselves were wrong: " +
                                    errors_text(own_errors, of_clients)});
  }
  if (const uint64_t early = measured.before.errors + measured.before.unknown; early > 0) {
    lines.push_back(
        {"clients", base::counted(early, "command") + " had failed before the first fault"});
  }
  if (std::string text = latency_text(measured); !text.empty()) {
    lines.push_back({"latency", std::move(text)});
  }
  if (!measured.traffic->worst.empty()) {
    lines.push_back(worst_client_line(measured.traffic->worst.front()));
  }
}

void describe_canaries(const DrillRecord& record, const CanaryResults& found,
                       std::vector<ReportLine>& lines) {
  std::string writes =
      fmt::format("{} acknowledged, {} found, {} lost", base::counted(found.acknowledged, "write"),
                  base::format_count(found.verified()), base::format_count(found.lost));
  if (found.missed > 0)
    writes += ", " + base::format_count(found.missed) + " forgotten by the cache";
  if (found.unchecked > 0) writes += ", " + base::format_count(found.unchecked) + " not checked";
  if (found.stale_reads > 0) writes += "; " + base::counted(found.stale_reads, "stale read");
  if (found.unexpected > 0) writes += "; " + base::counted(found.unexpected, "unexpected write");
  lines.push_back({"canaries", std::move(writes)});
  const auto pause_us = static_cast<uint64_t>(found.longest_pause / std::chrono::microseconds(1));
  lines.push_back(
      {"canaries", traffic_text(found.commands, errors_text(found.errors, found.errors_by_kind),
                                found.unknown, pause_us)});
  const size_t told = std::min(found.lost_writes.size(), kMaxLossesTold);
  for (size_t i = 0; i < told; ++i) {
    const LostWrite& write = found.lost_writes[i];
    lines.push_back(
        {"lost",
         fmt::format("{}, acknowledged {} into the drill", wording::harmless(write.command, 200),
                     base::format_duration_ms(write.acknowledged_ms - record.began_ms))});
  }
  if (told > 0 && found.lost > told) {
    lines.push_back(
        {"lost", "and " + base::format_count(found.lost - told) + " more of the canaries"});
  }
}

void describe_losses(const PoolMeasurements& measured, std::vector<ReportLine>& lines) {
  size_t losses = 0;
  for (const ObservedEvent* loss : measured.losses) {
    if ((loss->is_exact && loss->count == 0) || ++losses > kMaxLossesTold) continue;
    std::string text = loss->text;
    if (!loss->file.empty() && !text.contains(loss->file)) {
      text += fmt::format("; the writes are in {} at proxy {}", loss->file, loss->member);
    }
    lines.push_back({"lost", std::move(text)});
    if (!loss->keys.empty()) lines.back().client_data = "keys: " + wording::listed(loss->keys, 10);
  }
  if (losses > kMaxLossesTold) {
    lines.push_back({"lost", "and in " + base::counted(losses - kMaxLossesTold, "more failover")});
  } else if (losses == 0 && !measured.losses.empty() && !measured.lacks_events) {
    lines.push_back({"failover", "the new primary had every write of the old one"});
  }
}

void describe_missing_limits(const Hypothesis& limits, std::vector<ReportLine>& lines) {
  std::vector<std::string> names;
  if (!limits.lost_writes) names.emplace_back("lost writes");
  if (!limits.longest_pause) names.emplace_back("pauses");
  if (!limits.errors) names.emplace_back("errors");
  if (!names.empty())
    lines.push_back({"skipped", "the hypothesis sets no limit for " + wording::listed(names)});
}

/// Returns what the outage cost a pool without replicas, and what other settings would have done.
std::string cost_text(const PoolMeasurements& measured) {
  const PoolRecord& pool = measured.pool;
  const auto pause_us = measured.longest_pause_us();
  if (pool.consistency != "none" || pool.keys_hit <= 0 || !pause_us) return "";
  uint64_t failed = measured.during.errors + measured.during.unknown + measured.after.errors +
                    measured.after.unknown;
  const char* whose = "real clients";
  if (failed == 0 && pool.canaries) {
    failed = pool.canaries->errors + pool.canaries->unknown;
    whose = "the canaries";
  }
  std::string text = wording::percent(pool.keys_hit) + " of the keys were hit";
  if (failed == 0) {
    return text + ". No command failed, and the longest pause was " + wording::time_us(*pause_us) +
           ".";
  }
  text += fmt::format(", and {} of {} failed.", base::counted(failed, "command"), whose);
  // Neither setting exists for the servers of Sentinel or of a Redis Cluster.
  if (pool.is_discovered) return text;
  if (pool.on_eject != "keep") {
    text += " After an ejection, these keys are misses on other backends.";
  } else if (pool.keys_hit < 1) {
    text +=
        " With on_eject = \"rehash\", the errors after an ejection would have been misses on other "
        "backends.";
  }
  return text +
         " With replicas (consistency = \"async\", \"all\" or \"quorum\"), another copy would have "
         "served these keys after an ejection.";
}

}  // namespace

std::vector<ReportLine> describe_other_pools(const DrillRecord& record,
                                             const Observations& observations) {
  constexpr uint64_t kNotablePauseUs = 500'000;
  constexpr size_t kMaxPoolsTold = 10;
  std::vector<ReportLine> lines;
  for (const auto& [name, traffic] : observations.pools) {
    if (std::ranges::contains(record.pools, name, &PoolRecord::name)) continue;
    const CommandCounts all = traffic.total();
    if (all.errors + all.unknown == 0 && all.longest_us < kNotablePauseUs) continue;
    if (lines.size() == kMaxPoolsTold) {
      lines.push_back({"unplanned", "and more pools"});
      break;
    }
    lines.push_back(
        {"unplanned",
         fmt::format("pool {} had errors or pauses too, which do not change the verdict: {}", name,
                     traffic_text(all.commands, base::counted(all.errors, "error"), all.unknown,
                                  all.longest_us))});
  }
  return lines;
}

std::vector<ReportLine> describe_pool(const DrillRecord& record, const PoolMeasurements& measured,
                                      bool has_observations) {
  std::vector<ReportLine> lines;
  describe_missing_limits(measured.pool.hypothesis, lines);
  if (has_observations) describe_clients(measured, lines);
  if (measured.pool.canaries) describe_canaries(record, *measured.pool.canaries, lines);
  describe_losses(measured, lines);
  if (std::string text = cost_text(measured); !text.empty()) {
    lines.push_back({"impact", std::move(text)});
  }
  return lines;
}

}  // namespace quorate::drill
