#include "proxy/control/health/probe_schedule.h"

#include <algorithm>
#include <chrono>

#include "backends/link/pool_limits.h"

namespace quorate::control {

namespace {

/// The second answer on a connection is the first that names the server's process.
constexpr uint32_t kAnswersToHeal = 2;
/// Until a probe counts as failed, the probes must not miss the time to kill a script.
constexpr base::Duration kLongestUndecidedPause = std::chrono::milliseconds(400);
constexpr base::Duration kPauseAfterDoubt = std::chrono::milliseconds(40);

}  // namespace

Reachability reach_for_voters(const cluster::ClusterMap& map, const group::Connectivity& table,
                              cluster::BackendSerial backend) {
  const auto agreed = map.backends.find(backend);
  if (agreed == map.backends.end()) return Reachability::kUnknown;
  size_t checking = 0;
  size_t silent = 0;
  size_t failing = 0;
  for (const auto& [id, state] : table.members) {
    if (!group::checks_servers(map, id, map.pools.at(agreed->second.pool)) ||
        number(backend) >= state.next_backend) {
      continue;
    }
    ++checking;
    if (!std::ranges::binary_search(state.silent_backends, backend)) continue;
    ++silent;
    if (!state.reaches(backend)) ++failing;
  }
  if (checking == 0) return Reachability::kUnknown;
  if (2 * silent <= checking) return Reachability::kAnswers;
  return 2 * failing > checking ? Reachability::kFails : Reachability::kSilent;
}

ProbeSchedule::ProbeSchedule(uint64_t seed, base::Instant now) : random_(seed) { start_pause(now); }

void ProbeSchedule::start_pause(base::Instant now) {
  pause_began_ = now;
  jitter_ = random_.between(0, 500);
}

bool ProbeSchedule::is_gone_for_voters() const {
  return facts_.for_voters == Reachability::kSilent || facts_.for_voters == Reachability::kFails;
}

void ProbeSchedule::set_facts(const Facts& facts, base::Instant now) {
  const bool was_resting = next().probe == base::kNever;
  const bool is_back = (is_gone_for_voters() && facts.for_voters == Reachability::kAnswers) ||
                       (facts_.is_ejected && !facts.is_ejected);
  if (facts.for_voters != facts_.for_voters) recorded_ = 0;
  facts_ = facts;
  // All observers get these facts at the same time. The pause also outlasts a change of the voter.
  if (was_resting && next().probe != base::kNever) start_pause(now);
  if (is_back) on_good_sign(now);
}

void ProbeSchedule::on_doubt(base::Instant now) {
  if (answers_ == 0) return;
  answers_ = 0;
  start_pause(now);
}

void ProbeSchedule::on_good_sign(base::Instant now) {
  if (misses_ == 0) return;
  misses_ = 0;
  start_pause(now);
}

void ProbeSchedule::on_result(CheckResult::End end, bool is_other_process, base::Instant now) {
  const bool is_answered = end == CheckResult::End::kAnswered;
  answers_ = is_answered ? std::min(answers_ + 1, kAnswersToHeal) : 0;
  misses_ = is_answered ? 0 : std::min(misses_ + 1, 20U);
  has_probed_ = true;
  is_undecided_ = end == CheckResult::End::kUndecided;
  is_other_process_ = is_other_process;
  recorded_ = 0;
  start_pause(now);
}

ProbeSchedule::Next ProbeSchedule::next() const {
  const auto after = [this](base::Duration pause, bool keeps_connection = true) {
    return Next{pause_began_ + pause - pause * jitter_ / 1000, keeps_connection};
  };
  if (has_probed_ && is_gone_for_voters() && (facts_.is_ejected || facts_.is_idle)) return {};
  if (misses_ > 0) {
    return after(std::min(facts_.backoff * (int64_t{1} << misses_),
                          is_undecided_ ? kLongestUndecidedPause : facts_.backoff_max));
  }
  if (answers_ == 0) return after(kPauseAfterDoubt);
  if (answers_ < kAnswersToHeal || (is_other_process_ && !facts_.is_ejected))
    return after(facts_.interval);
  if (facts_.for_voters == Reachability::kAnswers || facts_.for_voters == Reachability::kSilent)
    return {};
  return facts_.is_idle ? after(std::max(facts_.interval, link::kIdleAfter), false)
                        : after(facts_.interval);
}

std::optional<Reachability> ProbeSchedule::take_check_of_voters() {
  if (next().probe != base::kNever) return std::nullopt;
  // BackendTracker measures a silence by its checks, and AddressChoice forgets a miss at a lookup.
  if (recorded_ == kAnswersToHeal && !is_gone_for_voters()) return std::nullopt;
  recorded_ = std::min(recorded_ + 1, kAnswersToHeal);
  return facts_.for_voters;
}

}  // namespace quorate::control
