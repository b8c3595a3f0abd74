#include "consensus/group/ejection_vote.h"

#include <algorithm>

#include "consensus/cluster/observers/observer_credential.h"
#include "consensus/cluster/pool_access.h"
#include "consensus/group/mutation.h"
#include "consensus/raft/majority.h"

namespace quorate::group {
namespace {

using cluster::BackendState;

Duration milliseconds(uint64_t count) {
  return std::chrono::milliseconds(static_cast<int64_t>(count));
}

/// Returns the minimum time out of service after `flaps` consecutive ejections.
Duration time_off(const cluster::DetectionSpec& spec, uint32_t flaps) {
  if (flaps <= 1 || mutated(Mutation::kForgetBackoff)) return Duration(0);
  const uint32_t doublings = std::min(flaps - 2, 30u);
  return milliseconds(
      std::min<uint64_t>(uint64_t{spec.backoff_ms} << doublings, spec.backoff_max_ms));
}

/// Returns the voters whose majority decides on the pool's backends, or nullopt if all do. Where
/// some voters may not connect, the others decide, as far as they run.
std::optional<raft::Configuration> checking_voters(const cluster::ClusterMap& map,
                                                   const cluster::Pool& pool,
                                                   const raft::Configuration& all) {
  const auto abstains = [&](MemberId id) { return !cluster::may_connect(map, id, pool); };
  if (std::ranges::none_of(all.voters, abstains)) return std::nullopt;
  raft::Configuration checking;
  for (const MemberId id : all.voters) {
    const auto is_its = [id](const auto& entry) { return entry.second.member == id; };
    if (!abstains(id) && std::ranges::any_of(map.sessions, is_its)) checking.voters.push_back(id);
  }
  return checking;
}

/// Limits the rate of NoteIdentity, which would repeat forever if several servers share an address.
constexpr Duration kBetweenNotes = std::chrono::seconds(1);

}  // namespace

// ---- Events.

void EjectionVote::begin(const cluster::ClusterMap& map, Instant now) {
  ballots_.clear();
  heard_.clear();
  renewed_.clear();
  proposed_.clear();
  next_deadline_ = base::kNever;
  follow(map, now);
}

void EjectionVote::follow(const cluster::ClusterMap& map, Instant now) {
  std::erase_if(ballots_, [&](const auto& one) { return !map.backends.contains(one.first); });
  std::erase_if(heard_, [&](const auto& one) { return !map.sessions.contains(one.first); });
  std::erase_if(renewed_, [&](const auto& one) { return !map.leases.contains(one.first); });
  for (const auto& [serial, backend] : map.backends) {
    const auto [place, is_new] = ballots_.try_emplace(serial);
    Ballot& one = place->second;
    if (!is_new && one.state == backend.state) continue;
    one.state = backend.state;
    one.since = now;
    one.held = false;
  }
  for (const auto& [id, session] : map.sessions)
    heard_.try_emplace(id, LastContact{.when = now, .member = session.member});
  for (const auto& [id, lease] : map.leases) renewed_.try_emplace(id, now);
}

void EjectionVote::extend_timeouts(Duration gap) {
  for (auto& [id, contact] : heard_) {
    contact.when += gap;
    contact.reported += gap;
  }
  for (auto& [id, when] : renewed_) when += gap;
}

void EjectionVote::on_report(MemberId from, const HealthReport& report, Instant stamp,
                             Instant now) {
  const Duration held = std::min(report.held, now - stamp);
  for (const ProbeSummary& summary : report.summaries) {
    const auto found = ballots_.find(summary.backend);
    if (found == ballots_.end()) continue;
    // The report was sent at `stamp + held` at the earliest.
    Instant seen = stamp + held - summary.age;
    if (mutated(Mutation::kTrustLateReports)) seen = now - summary.age;
    VoterResult& known = found->second.results[from];
    if (seen < known.seen) continue;
    known = {summary.failures, summary.answers, seen, summary.run_id};
  }
  // The sender's own session comes last.
  const auto own =
      heard_.find(report.sessions.empty() ? SessionId{} : report.sessions.back().session);
  const SessionId reporter =
      own != heard_.end() && own->second.member == from ? own->first : SessionId{};
  for (const SessionContact& session : report.sessions) {
    const auto found = heard_.find(session.session);
    if (found == heard_.end()) continue;
    LastContact& contact = found->second;
    contact.when = std::max(contact.when, now - session.age);
    contact.confirmed = std::max(contact.confirmed, session.confirmed);
    contact.reported = now;
    contact.reporter = reporter;
  }
}

void EjectionVote::renewed(cluster::LeaseId lease, Instant now) {
  const auto found = renewed_.find(lease);
  if (found != renewed_.end()) found->second = now;
}

std::vector<SessionStatus> EjectionVote::sessions() const {
  std::vector<SessionStatus> all;
  for (const auto& [id, contact] : heard_) {
    if (contact.confirmed > 0) all.push_back({id, contact.confirmed, contact.when});
  }
  return all;
}

// ---- Conclusions.

std::vector<EjectionVote::Proposal> EjectionVote::decide(const cluster::ClusterMap& map,
                                                         const raft::Configuration& configuration,
                                                         Instant now) {
  next_deadline_ = base::kNever;
  std::vector<Proposal> proposals;
  judge_backends(map, configuration, now, proposals);
  judge_sessions(map, now, proposals);
  judge_leases(map, now, proposals);
  return proposals;
}

std::vector<MemberId> EjectionVote::agreeing_voters(
    const Ballot& one, const raft::Configuration& configuration,
    bool (*holds)(const VoterResult&, const cluster::DetectionSpec&),
    const cluster::DetectionSpec& spec, Instant now) const {
  const Duration fresh =
      milliseconds(spec.interval_ms) + milliseconds(spec.deadline_ms) + options_.evidence_slack;
  std::vector<MemberId> result;
  for (const auto& [id, voter_result] : one.results) {
    if (!configuration.is_voter(id) || !holds(voter_result, spec)) continue;
    if (now - voter_result.seen > fresh && !mutated(Mutation::kTrustOldEvidence)) continue;
    result.push_back(id);
  }
  const auto agrees = [&](MemberId id) { return std::ranges::binary_search(result, id); };
  if (result.empty() || mutated(Mutation::kEjectByOneVoter)) return result;
  if (!raft::joint_majority_has(configuration, agrees)) result.clear();
  return result;
}

std::optional<cluster::Change> EjectionVote::judge(const cluster::ClusterMap& map,
                                                   const cluster::Backend& backend, Ballot& one,
                                                   const raft::Configuration& configuration,
                                                   Instant now) {
  const cluster::PoolSpec& pool = map.pools.at(backend.pool).spec;
  const cluster::DetectionSpec& spec = pool.detection;
  if (cluster::is_in_service(map, backend)) {
    if (spec.count == 0) return std::nullopt;
    const auto fails = [](const VoterResult& t, const cluster::DetectionSpec& r) {
      return t.failures >= (mutated(Mutation::kEjectAfterOneFailure) ? 1 : r.count);
    };
    const bool was_steady = now - one.since >= milliseconds(spec.steady_ms);
    auto seen_by = agreeing_voters(one, configuration, fails, spec, now);
    if (seen_by.empty()) {
      one.held = false;
      return std::nullopt;
    }
    return cluster::EjectBackend{backend.serial, cluster::Cause::kEvidence, was_steady,
                                 std::move(seen_by)};
  }
  const bool comes_back = backend.state == BackendState::kEjected && !backend.by_operator;
  // A replica must be admitted and resynced first; validate() checks that.
  const bool joins =
      backend.state == BackendState::kJoining && (!pool.is_quorum() || backend.incarnation);
  if (!comes_back && !joins) return std::nullopt;
  // A healthy replica returns without backoff, or the next failure could lose the quorum.
  const bool at_once = joins || keeps_copies(pool.consistency);
  const Instant not_before = one.since + (at_once ? Duration(0) : time_off(spec, backend.flaps));
  if (now < not_before) {
    wake_at(not_before);
    return std::nullopt;
  }
  const auto answers = [](const VoterResult& t, const cluster::DetectionSpec& r) {
    return t.answers >= r.readmit_count;
  };
  auto seen_by = agreeing_voters(one, configuration, answers, spec, now);
  if (seen_by.empty()) return std::nullopt;
  return cluster::ReadyBackend{backend.serial, cluster::Cause::kEvidence, std::move(seen_by)};
}

/// Returns a NoteIdentity if the most recent probe has found a different server process.
std::optional<cluster::Change> EjectionVote::identify(const cluster::Backend& backend, Ballot& one,
                                                      Instant now) {
  const VoterResult* last = nullptr;
  for (const auto& [id, voter_result] : one.results) {
    if (voter_result.answers == 0 || voter_result.run_id.empty()) continue;
    if (last == nullptr || voter_result.seen > last->seen) last = &voter_result;
  }
  if (last == nullptr || last->run_id == backend.run_id) return std::nullopt;
  if (backend.state == BackendState::kRemoved) return std::nullopt;
  if (one.noted != Instant{} && now - one.noted < kBetweenNotes) return std::nullopt;
  one.noted = now;
  return cluster::NoteIdentity{backend.serial, backend.run_id, last->run_id};
}

void EjectionVote::judge_backends(const cluster::ClusterMap& map,
                                  const raft::Configuration& configuration, Instant now,
                                  std::vector<Proposal>& proposals) {
  std::map<cluster::PoolSerial, raft::Configuration> fewer;
  for (const auto& [serial, pool] : map.pools) {
    if (auto voters = checking_voters(map, pool, configuration)) fewer[serial] = *std::move(voters);
  }
  for (auto& [serial, one] : ballots_) {
    if (proposed_.contains(serial)) continue;
    const cluster::Backend& backend = map.backends.at(serial);
    const auto own = fewer.find(backend.pool);
    auto change = judge(map, backend, one, own != fewer.end() ? own->second : configuration, now);
    if (!change) change = identify(backend, one, now);
    if (!change) continue;
    if (const auto refusal = cluster::validate(map, *change)) {
      if (std::exchange(one.held, true)) continue;
      const bool resyncs = std::holds_alternative<cluster::ReadyBackend>(*change) &&
                           backend.state == cluster::BackendState::kJoining && backend.incarnation;
      held_.push_back(
          {EventKind::kHeld, refusal->text, resyncs ? Condition::kResyncing : Condition::kNone});
      continue;
    }
    proposed_.insert(serial);
    proposals.push_back({serial, std::move(*change)});
  }
}

Instant EjectionVote::end_of(const cluster::ClusterMap& map,
                             const cluster::Session& session) const {
  const LastContact& contact = heard_.at(session.id);
  if (session.ttl_ms != 0) {
    return contact.when +
           std::min<Duration>(milliseconds(session.ttl_ms), cluster::kLongestSessionExpiry);
  }
  const Duration timeout = options_.session_timeout * multiplier_;
  if (map.cluster_version < 4 || session.member != MemberId{} || session.coordinator)
    return contact.when + timeout;
  // The observer's connection has closed, and it has not come to any voter since. A voter that has
  // restarted reports under another session, so its observers have the longer time to move.
  const auto voter = heard_.find(contact.reporter);
  if (voter != heard_.end() && voter->second.reported > contact.reported + timeout)
    return contact.reported + timeout;
  return contact.when + std::max(timeout, options_.observer_session_timeout);
}

void EjectionVote::judge_sessions(const cluster::ClusterMap& map, Instant now,
                                  std::vector<Proposal>& proposals) {
  for (const auto& [id, session] : map.sessions) {
    if (proposed_.contains(id)) continue;
    const bool optional = session.ttl_ms != 0;
    const Instant end = end_of(map, session);
    if (now <= end) {
      wake_at(end + Duration(1));
      continue;
    }
    proposed_.insert(id);
    const auto cause = optional ? cluster::SessionEnd::kExpired : cluster::SessionEnd::kLost;
    proposals.push_back({id, cluster::EndSession{id, cause}});
  }
}

void EjectionVote::judge_leases(const cluster::ClusterMap& map, Instant now,
                                std::vector<Proposal>& proposals) {
  for (const auto& [id, lease] : map.leases) {
    if (proposed_.contains(id)) continue;
    const Instant end = renewed_.at(id) + milliseconds(lease.ttl_ms);
    if (now < end) {
      wake_at(end);
      continue;
    }
    proposed_.insert(id);
    proposals.push_back({id, cluster::EndLease{id, true}});
  }
}

}  // namespace quorate::group
