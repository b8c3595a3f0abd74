#include "proxy/relay/clients/shedding.h"

#include <algorithm>
#include <chrono>

namespace quorate::relay {

namespace {

constexpr size_t kFairSharesDivisor = 8;
/// Shedding goes on until the use is max_memory divided by this below the tight mark, so that it
/// does not start again with the next allocation.
constexpr size_t kReliefDivisor = 16;
/// Commands and replies of a usual size count this many times less. A size is not usual above
/// max_memory / kLargestUsualDivisor.
constexpr size_t kUsualDiscount = 16;
constexpr size_t kLargestUsualDivisor = 32;
/// A command or reply holds up to this many times its size, with its reservation.
constexpr size_t kUsualCopies = 10;
/// Clients of a low rank may together hold max_memory divided by this, beyond the fair shares.
constexpr size_t kSparedDivisor = 16;
constexpr size_t kLowRankDivisor = kLargestUsualDivisor * kUsualDiscount;

constexpr base::Duration kSurveyLifetime = std::chrono::milliseconds(100);
/// The time that other workers get to shed, before this worker measures again.
constexpr base::Duration kTimeForOthers = std::chrono::milliseconds(2);
constexpr base::Duration kLongestWaitForOthers = std::chrono::milliseconds(500);

}  // namespace

bool Shedding::run() {
  const size_t use = budget_.use();
  const size_t target = budget_.tight_mark() - budget_.limit / kReliefDivisor;
  const bool is_full = budget_.is_full();
  const size_t bearable = target + (is_full ? 0 : budget_.leaving.load());
  if (!is_full) waiting_since_ = base::kNever;
  if (use <= std::max(budget_.tight_mark(), bearable)) return false;
  if (core_.receivers.drop_caches() != 0) {
    core_.memory.measure_at(core_.turn.now());  // that may be enough
    return true;
  }

  const Others others = read_other_surveys();
  const size_t clients = std::max<size_t>(others.clients + core_.clients.count(), 1);
  auto candidates = find_candidates(budget_.limit / kFairSharesDivisor / clients);
  size_t held = 0;
  for (const Candidate& candidate : candidates) held += candidate.bytes;
  size_t freed = 0;
  while (use > bearable + freed && !candidates.empty()) {
    const size_t rank = candidates.front().rank;
    if (held <= core_.memory.share(kSparedDivisor) && rank <= budget_.limit / kLowRankDivisor) {
      candidates.clear();
      break;
    }
    if (others.are_recent && rank >= others.highest_rank / 2) {
      waiting_since_ = base::kNever;
    } else if (!is_full || waits_for_others()) {
      break;
    }
    std::pop_heap(candidates.begin(), candidates.end());
    held -= candidates.back().bytes;
    freed += shed(*candidates.back().session);
    candidates.pop_back();
  }
  publish_survey(candidates);

  const bool needs_others = !others.are_recent || others.highest_rank > 0;
  if (use > bearable + freed && needs_others) {
    const base::Instant now = core_.turn.now();
    if (now >= next_call_to_others_) {
      core_.turn.wants_others_to_measure = true;
      next_call_to_others_ = now + kTimeForOthers;
    }
    core_.memory.measure_at(next_call_to_others_);
  }
  return freed > 0;
}

Shedding::Others Shedding::read_other_surveys() const {
  Others others;
  for (uint32_t worker = 0; worker < core_.facts.workers; ++worker) {
    if (worker == core_.worker) continue;
    const MemoryBudget::Survey& survey = budget_.surveys[worker];
    if (survey.time.load() + kSurveyLifetime < core_.turn.now()) others.are_recent = false;
    others.highest_rank = std::max(others.highest_rank, survey.highest_rank.load());
    others.clients += survey.clients;
  }
  return others;
}

std::vector<Shedding::Candidate> Shedding::find_candidates(size_t fair_share) {
  std::vector<Candidate> candidates;
  core_.clients.for_each([&](Session& session) {
    if (session.dead && session.wants_close) return;
    const session::ClientMemory client_memory = session::memory_of(session);
    if (client_memory.total() <= fair_share + sizeof(Session)) return;
    candidates.push_back({rank_of(session, client_memory), client_memory.total(), &session});
  });
  std::make_heap(candidates.begin(), candidates.end());
  return candidates;
}

size_t Shedding::rank_of(const Session& session, const session::ClientMemory& client_memory) const {
  const size_t passing = client_memory.commands + client_memory.replies;
  const size_t usual =
      std::min(session.pacing.largest_value() * kUsualCopies, budget_.limit / kLargestUsualDivisor);
  // The backlog of an incomplete command is the rest of that command, which waits for the worker.
  const bool has_more_commands =
      session.backlog != nullptr && (session.large == nullptr || session.large->complete);
  const bool is_usual = passing <= usual && !has_more_commands;
  return client_memory.total() - passing + (is_usual ? passing / kUsualDiscount : passing);
}

bool Shedding::waits_for_others() {
  const base::Instant now = core_.turn.now();
  // A pause since the last look means that an earlier wait has ended.
  const bool has_paused = budget_.surveys[core_.worker].time.load() + kLongestWaitForOthers < now;
  if (waiting_since_ == base::kNever || has_paused) waiting_since_ = now;
  if (now >= waiting_since_ + kLongestWaitForOthers) return false;
  core_.turn.stands_still_until = now + kTimeForOthers;
  return true;
}

void Shedding::publish_survey(const std::vector<Candidate>& candidates) {
  MemoryBudget::Survey& survey = budget_.surveys[core_.worker];
  survey.highest_rank = candidates.empty() ? 0 : candidates.front().rank;
  survey.clients = core_.clients.count();
  survey.time = core_.turn.now();
}

size_t Shedding::shed(Session& session) {
  const session::ClientMemory before = session::memory_of(session);
  const size_t half = before.total() / 2;
  if (!session.dead && !session.closing) {
    if (before.commands >= half && core_.uploads.can_refuse(session)) {
      core_.uploads.refuse(session, link::ClientLimit::kMaxMemory);
    } else if (before.transaction >= half) {
      core_.dialects.of(session).abort_transaction(session, link::ClientLimit::kMaxMemory);
    } else if (session.joined_bytes >= half && !session.is_output_full()) {
      core_.joins.drop_replies(session);
    }
    const size_t left = session::memory_of(session).total();
    if (left <= half) return before.total() - left;
  }
  close(session);
  return before.total();
}

void Shedding::close(Session& session) {
  if (session.dead) return core_.clients.kill(session);
  // An error can reach only a client that has no reply on its way.
  const bool can_be_told = session.slots.in_flight() == 0 && session.output.empty() &&
                           session.large == nullptr && !session.closing;
  if (!session.closing) {
    ++core_.pools[session.listener_pool].counters.clients_cut_off;
    core_.clients.report_limit(session, link::ClientLimit::kMaxMemory,
                               "the client was closed: it was among those that held most");
  }
  if (can_be_told) {
    const Dialect& dialect = core_.dialects.of(session);
    return core_.output.end_session(session.id,
                                    dialect.closing_error(link::ClientLimit::kMaxMemory));
  }
  core_.clients.kill(session);
  core_.joins.drop_replies(session);
}

}  // namespace quorate::relay
