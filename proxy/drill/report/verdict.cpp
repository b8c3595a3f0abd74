#include "proxy/drill/report/verdict.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

struct Found {
  CheckOutcome outcome;
  std::string text;
};

Found within_limit(bool is_within, std::string text) {
  return {is_within ? CheckOutcome::kPassed : CheckOutcome::kFailed, std::move(text)};
}

uint64_t in_us(base::Duration duration) {
  return static_cast<uint64_t>(duration / std::chrono::microseconds(1));
}

Found evaluate_losses(const PoolMeasurements& measured, uint64_t limit) {
  const CanaryResults none;
  const CanaryResults& canaries = measured.pool.canaries ? *measured.pool.canaries : none;
  const uint64_t lost = measured.lost_writes();
  std::string text = fmt::format("{} of {} lost", base::format_count(canaries.lost),
                                 base::counted(canaries.acknowledged, "acknowledged write"));
  if (lost > canaries.lost) {
    text = base::counted(lost, "write") + " lost, as the proxies have counted";
  }
  if (lost > limit) return {CheckOutcome::kFailed, text};
  if (canaries.acknowledged == 0) {
    return {CheckOutcome::kUnproven, "no checked write was acknowledged"};
  }
  if (canaries.missed > 0) {
    text +=
        fmt::format(", and the cache forgot the keys of {}", base::format_count(canaries.missed));
  }
  if (canaries.unchecked > 0) {
    text += fmt::format(", and {} could not be checked", base::format_count(canaries.unchecked));
  }
  // The async keys of an `all` pool may lose writes. The canaries' keys are not among them.
  const bool is_allowed = measured.pool.consistency == "all" && measured.pool.has_async_keys;
  if (measured.has_uncounted_loss() && !is_allowed) {
    return {CheckOutcome::kUnproven,
            text + ", but the writes that a failover lost were not counted"};
  }
  // Nobody can tell whether a cache has evicted a key, or the fault has lost it.
  const bool is_proven =
      canaries.unchecked + canaries.missed <= limit - lost && canaries.verified() > 0;
  return {is_proven ? CheckOutcome::kPassed : CheckOutcome::kUnproven, text};
}

Found evaluate_pause(const DrillRecord& record, const PoolMeasurements& measured,
                     base::Duration limit) {
  const auto longest_us = measured.longest_pause_us();
  if (!longest_us) return {CheckOutcome::kUnproven, "no command was sent"};
  const auto waited = [](bool of_clients, uint64_t us) {
    return fmt::format("{} waited {}", of_clients ? "a real client" : "the canaries",
                       wording::time_us(us));
  };
  const std::string longest = waited(
      measured.traffic != nullptr && *longest_us == measured.clients.longest_us, *longest_us);
  if (*longest_us <= in_us(limit)) return {CheckOutcome::kPassed, longest};

  // A pause that was over before the first fault says nothing about the fault.
  const uint64_t clients_us = std::max(measured.during.longest_us, measured.after.longest_us);
  uint64_t canaries_us = 0;
  if (const auto& canaries = measured.pool.canaries) {
    const int64_t ended_ms =
        canaries->longest_pause_began_ms + canaries->longest_pause / std::chrono::milliseconds(1);
    if (ended_ms >= faults_began_ms(record)) canaries_us = in_us(canaries->longest_pause);
  }
  const uint64_t later_us = std::max(clients_us, canaries_us);
  if (later_us > in_us(limit))
    return {CheckOutcome::kFailed, waited(later_us == clients_us, later_us)};
  return {CheckOutcome::kUnproven, longest + " already before the first fault"};
}

/// The real clients and the canaries are evaluated apart, so that neither dilutes the other's
/// errors.
Found evaluate_errors(const DrillRecord& record, const PoolMeasurements& measured, double limit) {
  std::vector<std::string> parts;
  double worst = 0;
  const auto add = [&](const char* whose, uint64_t failed, uint64_t commands) {
    if (commands == 0 && failed == 0) return;
    commands = std::max(commands, failed);
    const double share = static_cast<double>(failed) / static_cast<double>(commands);
    worst = std::max(worst, share);
    parts.push_back(fmt::format("{} {} ({} of {})", whose, wording::percent(share),
                                base::format_count(failed), base::format_count(commands)));
  };
  add("real clients", measured.clients.errors + measured.clients.unknown,
      measured.clients.commands);
  if (const auto& canaries = measured.pool.canaries) {
    add("canaries", canaries->errors + canaries->unknown, canaries->commands);
  }
  if (parts.empty()) return {CheckOutcome::kUnproven, "no command was sent"};
  std::string text = fmt::format("{}", fmt::join(parts, ", "));
  // The errors come at the start of a fault, and the limit is a share of the whole drill.
  if (worst > limit && limit > 0 && !record.aborted.empty()) {
    return {CheckOutcome::kUnproven, text + ", but the drill ended early, which raises the share"};
  }
  return within_limit(worst <= limit, std::move(text));
}

Found evaluate_recovery(const DrillRecord& record, base::Duration limit) {
  const int64_t limit_ms = limit / std::chrono::milliseconds(1);
  if (const auto after_ms = healthy_after_ms(record)) {
    return within_limit(*after_ms <= limit_ms,
                        "healthy after " + base::format_duration_ms(*after_ms));
  }
  const int64_t waited_ms = record.watched_until_ms - faults_ended_ms(record);
  return {waited_ms >= limit_ms ? CheckOutcome::kFailed : CheckOutcome::kUnproven,
          "not yet healthy " + base::format_duration_ms(waited_ms) + " after the fault"};
}

Found evaluate_history(const CanaryResults& canaries) {
  if (!canaries.linearizable) return {CheckOutcome::kUnproven, "the check came to no result"};
  if (*canaries.linearizable) {
    return {CheckOutcome::kPassed, base::counted(canaries.commands, "command") + " checked"};
  }
  return {CheckOutcome::kFailed, "not linearizable: " + wording::harmless(canaries.violation, 512)};
}

Found evaluate_replies(const PoolRecord& pool, const CanaryResults& canaries) {
  if (canaries.wrong_replies == 0 && canaries.linearizable != false) {
    if (canaries.acknowledged == 0) return {CheckOutcome::kUnproven, "no write was acknowledged"};
    return {CheckOutcome::kPassed, base::counted(canaries.commands, "command") + " checked"};
  }
  std::string text = canaries.wrong_replies == 0
                         ? "replies that no order of the commands explains"
                         : base::format_count(canaries.wrong_replies) +
                               (canaries.wrong_replies == 1 ? " wrong reply" : " wrong replies");
  if (pool.consistency == "quorum") {
    text +=
        ". A quorum pool believes what its servers return. A pool with consistency = \"byzantine\" "
        "checks it";
  }
  return {CheckOutcome::kFailed, std::move(text)};
}

Found evaluate_naming(const DrillRecord& record, const PoolMeasurements& measured) {
  for (const ObservedEvent* event : measured.namings) {
    if (measured.pool.faulty_servers.contains(event->backend)) continue;
    return {
        CheckOutcome::kFailed,
        "the drill did not touch " + wording::harmless(event->backend, 256) + ", but it was named"};
  }
  const std::vector<Naming> namings = namings_of(record, measured);
  if (namings.empty()) return {CheckOutcome::kUnproven, "its fault did not begin"};
  const auto missed =
      std::ranges::find_if(namings, [](const Naming& one) { return !one.after_ms; });
  if (missed == namings.end()) {
    const Naming& slowest = *std::ranges::max_element(namings, {}, &Naming::after_ms);
    return {CheckOutcome::kPassed, slowest.server + " was named after " +
                                       base::format_duration_ms(slowest.after_ms.value_or(0))};
  }
  const bool has_traffic = measured.pool.canaries && measured.pool.canaries->acknowledged > 0;
  const bool is_known =
      has_traffic && record.aborted.empty() && !measured.lacks_events && !measured.lacks_proxies;
  return {is_known ? CheckOutcome::kFailed : CheckOutcome::kUnproven,
          "no proxy has reported evidence against " + missed->server};
}

}  // namespace

std::vector<Expectation> evaluate(const DrillRecord& record, const PoolMeasurements& measured) {
  std::vector<Expectation> all;
  const auto add = [&](const char* name, std::string wanted, Found found) {
    all.push_back({name, std::move(wanted), std::move(found.text), found.outcome});
  };
  const PoolRecord& pool = measured.pool;
  const Hypothesis& limits = pool.hypothesis;
  if (!pool.canaries) {
    add("canaries", "checked traffic",
        {CheckOutcome::kUnproven,
         "no canaries ran: " + wording::harmless(pool.without_canaries, 256)});
  } else if (pool.canaries->acknowledged == 0 && !limits.lost_writes) {
    add("canaries", "checked traffic",
        {CheckOutcome::kUnproven, "no checked write was acknowledged"});
  }
  if (!pool.faulty_servers.empty()) {
    if (pool.canaries)
      add("wrong_replies", "no wrong reply", evaluate_replies(pool, *pool.canaries));
    add("named", "the faulty server is named", evaluate_naming(record, measured));
  }
  if (const auto& max = limits.lost_writes) {
    add("lost_writes",
        *max == 0 ? "no write lost" : "at most " + base::counted(*max, "write") + " lost",
        evaluate_losses(measured, *max));
  }
  if (const auto& max = limits.longest_pause) {
    add("longest_pause", "no pause over " + wording::time_us(in_us(*max)),
        evaluate_pause(record, measured, *max));
  }
  if (const auto& max = limits.errors) {
    add("errors", "at most " + wording::percent(*max) + " errors",
        evaluate_errors(record, measured, *max));
  }
  if (const auto& max = limits.healthy_within) {
    add("healthy_within", "healthy again within " + wording::time_us(in_us(*max)),
        evaluate_recovery(record, *max));
  }
  if (!pool.canaries) return all;
  const CanaryResults& canaries = *pool.canaries;
  const bool keeps_all = limits.lost_writes == uint64_t{0};
  // No order explains a lost write, so a hypothesis that allows the loss also allows that.
  if (canaries.checks_linearizability &&
      (keeps_all || (canaries.linearizable.has_value() && canaries.lost == 0))) {
    add("linearizable", "a linearizable history", evaluate_history(canaries));
  }
  if (keeps_all && canaries.unexpected > 0) {
    add("unexpected", "no unexpected write",
        {CheckOutcome::kFailed,
         base::counted(canaries.unexpected, "write") +
             " took effect twice or in spite of an error, or came from no canary"});
  }
  return all;
}

std::optional<std::string> harm_to_writes(const PoolMeasurements& measured) {
  std::vector<std::string> parts;
  const auto add = [&](uint64_t count, const char* noun, const char* fate) {
    if (count > 0) parts.push_back(base::counted(count, noun) + fate);
  };
  add(measured.lost_writes(), "write", " lost");
  if (measured.has_uncounted_loss()) parts.emplace_back("a failover may have lost writes");
  if (const auto& canaries = measured.pool.canaries) {
    add(canaries->missed, "write", " forgotten by the cache");
    add(canaries->unchecked, "write", " not checked");
    add(canaries->stale_reads, "stale read", "");
    add(canaries->unexpected, "unexpected write", "");
  }
  if (parts.empty()) return std::nullopt;
  return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace quorate::drill
