#include "proxy/drill/report/verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

struct Found {
  Judgement judgement;
  std::string text;
};

Found within_limit(bool is_within, std::string text) {
  return {is_within ? Judgement::kHeld : Judgement::kFailed, std::move(text)};
}

uint64_t in_us(base::Duration duration) {
  return static_cast<uint64_t>(duration / std::chrono::microseconds(1));
}

Found judge_losses(const PoolEvidence& evidence, uint64_t limit) {
  const Findings none;
  const Findings& canaries = evidence.pool.canaries ? *evidence.pool.canaries : none;
  const uint64_t lost = evidence.lost_writes();
  std::string text = fmt::format("{} of {} lost", wording::number(canaries.lost),
                                 wording::counted(canaries.acknowledged, "acknowledged write"));
  if (lost > canaries.lost) {
    text = wording::counted(lost, "write") + " lost, as the proxies have counted";
  }
  if (lost > limit) return {Judgement::kFailed, text};
  if (canaries.acknowledged == 0)
    return {Judgement::kUnproven, "no checked write was acknowledged"};
  if (canaries.missed > 0) {
    text += fmt::format(", and the cache forgot the keys of {}", wording::number(canaries.missed));
  }
  if (canaries.unchecked > 0) {
    text += fmt::format(", and {} could not be checked", wording::number(canaries.unchecked));
  }
  if (evidence.has_uncounted_loss()) {
    return {Judgement::kUnproven, text + ", but the writes that a failover lost were not counted"};
  }
  const bool is_proven = canaries.unchecked <= limit - lost && canaries.there() > 0;
  return {is_proven ? Judgement::kHeld : Judgement::kUnproven, text};
}

Found judge_pause(const PoolEvidence& evidence, base::Duration limit) {
  const auto longest_us = evidence.longest_pause_us();
  if (!longest_us) return {Judgement::kUnproven, "no command was sent"};
  const bool of_clients = evidence.traffic != nullptr && *longest_us == evidence.clients.longest_us;
  return within_limit(*longest_us <= in_us(limit),
                      fmt::format("{} waited {}", of_clients ? "a real client" : "the canaries",
                                  wording::time_us(*longest_us)));
}

/// The real clients and the canaries are judged apart, so that neither dilutes the other's errors.
Found judge_errors(const PoolEvidence& evidence, double limit) {
  std::vector<std::string> parts;
  double worst = 0;
  const auto add = [&](const char* whose, uint64_t failed, uint64_t commands) {
    if (commands == 0 && failed == 0) return;
    commands = std::max(commands, failed);
    const double share = static_cast<double>(failed) / static_cast<double>(commands);
    worst = std::max(worst, share);
    parts.push_back(fmt::format("{} {} ({} of {})", whose, wording::percent(share),
                                wording::number(failed), wording::number(commands)));
  };
  add("real clients", evidence.clients.errors + evidence.clients.unknown,
      evidence.clients.commands);
  if (const auto& canaries = evidence.pool.canaries) {
    add("canaries", canaries->errors + canaries->unknown, canaries->commands);
  }
  if (parts.empty()) return {Judgement::kUnproven, "no command was sent"};
  return within_limit(worst <= limit, fmt::format("{}", fmt::join(parts, ", ")));
}

Found judge_recovery(const Record& record, base::Duration limit) {
  const int64_t limit_ms = limit / std::chrono::milliseconds(1);
  if (const auto after_ms = whole_after_ms(record)) {
    return within_limit(*after_ms <= limit_ms, "whole after " + wording::time_ms(*after_ms));
  }
  const int64_t waited_ms = record.ended_ms - faults_ended_ms(record);
  return {waited_ms >= limit_ms ? Judgement::kFailed : Judgement::kUnproven,
          "not whole when the drill ended, " + wording::time_ms(waited_ms) + " after the fault"};
}

Found judge_history(const Findings& canaries) {
  if (!canaries.linearizable) return {Judgement::kUnproven, "the check came to no result"};
  if (*canaries.linearizable) {
    return {Judgement::kHeld, wording::counted(canaries.commands, "command") + " checked"};
  }
  return {Judgement::kFailed, "not linearizable: " + wording::harmless(canaries.violation, 512)};
}

}  // namespace

std::vector<Expectation> judge(const Record& record, const PoolEvidence& evidence) {
  std::vector<Expectation> all;
  const auto add = [&](const char* name, std::string wanted, Found found) {
    all.push_back({name, std::move(wanted), std::move(found.text), found.judgement});
  };
  const PoolRecord& pool = evidence.pool;
  const Hypothesis& limits = pool.hypothesis;
  if (!pool.canaries) {
    add("canaries", "checked traffic",
        {Judgement::kUnproven,
         "no canaries ran: " + wording::harmless(pool.without_canaries, 256)});
  } else if (pool.canaries->acknowledged == 0 && !limits.lost_writes) {
    add("canaries", "checked traffic", {Judgement::kUnproven, "no checked write was acknowledged"});
  }
  if (const auto& most = limits.lost_writes) {
    add("lost_writes",
        *most == 0 ? "no write lost" : "at most " + wording::counted(*most, "write") + " lost",
        judge_losses(evidence, *most));
  }
  if (const auto& most = limits.longest_pause) {
    add("longest_pause", "no pause over " + wording::time_us(in_us(*most)),
        judge_pause(evidence, *most));
  }
  if (const auto& most = limits.errors) {
    add("errors", "at most " + wording::percent(*most) + " errors", judge_errors(evidence, *most));
  }
  if (const auto& most = limits.whole_within) {
    add("whole_within", "whole again within " + wording::time_us(in_us(*most)),
        judge_recovery(record, *most));
  }
  if (!pool.canaries) return all;
  const Findings& canaries = *pool.canaries;
  const bool keeps_all = limits.lost_writes == uint64_t{0};
  if (canaries.linearizable || (keeps_all && pool.consistency == "quorum")) {
    add("linearizable", "a linearizable history", judge_history(canaries));
  }
  if (keeps_all && canaries.unexpected > 0) {
    add("unexpected", "no unexpected write",
        {Judgement::kFailed, wording::counted(canaries.unexpected, "write") +
                                 " took effect twice, or in spite of an error"});
  }
  return all;
}

}  // namespace quorate::drill
