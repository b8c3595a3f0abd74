#include "tests/simulation/migration/voter.h"

#include <algorithm>
#include <utility>

namespace quorate::migration_simulation {

Voter::Voter(Site& site, size_t number)
    : site_(site), scheduler_(site.scheduler), number_(number), version_(&site.latest()) {
  open_session();
}

void Voter::open_session() {
  end_runner();
  const cluster::OpenSession change{.nonce = {1, site_.latest().map.next_session}};
  session_ =
      cluster::SessionId{static_cast<uint32_t>(std::get<group::Done>(site_.commit(change)).id)};
  version_ = &site_.latest();
}

void Voter::on_commit(const Version& version) {
  scheduler_.after(scheduler_.latency(), [this, &version] { adopt(version); });
}

void Voter::adopt(const Version& version) {
  if (version.map.index <= version_->map.index ||
      scheduler_.now() < std::max(frozen_until_, maps_wait_until_)) {
    return;
  }
  version_ = &version;
  if (!version.map.sessions.contains(session_)) open_session();
  advance();
}

void Voter::tick() {
  adopt(site_.latest());
  if (scheduler_.now() >= frozen_until_) advance();
}

void Voter::freeze(Instant end) {
  frozen_until_ = std::max(frozen_until_, end);
  scheduler_.at(end + scheduler_.latency(), [this] { tick(); });
}

void Voter::kill(Instant end) {
  freeze(end);
  end_runner();
  site_.commit(cluster::EndSession{session_, cluster::SessionEnd::kLost});
}

void Voter::cut_off(Instant end) {
  cut_off_until_ = std::max(cut_off_until_, end);
  delay_maps(end);
}

void Voter::delay_maps(Instant end) {
  maps_wait_until_ = std::max(maps_wait_until_, end);
  scheduler_.at(end, [this] { tick(); });
}

void Voter::end_runner() {
  if (copier_ != nullptr) std::exchange(copier_, nullptr)->end();
  runner_.reset();
  ++runners_ended_;
}

void Voter::advance() {
  const std::optional<cluster::Migration>& migration = version_->pool().migration;
  if (runner_ && (!migration || migration->id != migration_)) end_runner();
  if (!migration) return;
  if (!runner_) runner_.emplace();
  migration_ = migration->id;
  control::MigrationRunner::Output output = runner_->advance(
      {version_->map, version_->pool(), session_, leads,
       copier_ != nullptr ? copier_->counts() : control::CopierCounts{}, scheduler_.now()});
  if (!output.failure.empty()) scheduler_.say("voter %zu: %s", number_, output.failure.c_str());
  if (output.ends_copier) std::exchange(copier_, nullptr)->end();
  if (output.new_copier) {
    copier_ = &copiers_.emplace_back(site_, *version_, *output.new_copier, frozen_until_);
  }
  if (output.task) {
    scheduler_.say("voter %zu: step %d", number_, static_cast<int>(output.task->step));
    copier_->start(std::move(*output.task), [this](const control::CopierResult& result) {
      runner_->on_result(result, scheduler_.now());
      advance();
    });
  }
  if (output.report && scheduler_.now() >= cut_off_until_) {
    scheduler_.after(scheduler_.latency(),
                     [this, report = *output.report] { site_.commit(report); });
  }
  if (output.proposal) propose(*output.proposal);
  const Instant deadline = runner_->deadline();
  if (deadline <= scheduler_.now()) throw Violation{"a runner's deadline is in the past"};
  if (std::exchange(timer_, deadline) == deadline || deadline == base::kNever) return;
  scheduler_.at(deadline, [this] {
    if (scheduler_.now() >= std::max(timer_, frozen_until_)) advance();
  });
}

void Voter::propose(const cluster::Change& change) {
  const uint64_t runner = runners_ended_;
  if (scheduler_.now() < cut_off_until_) {
    if (scheduler_.one_in(3)) {
      return deliver(runner, group::Refused{group::Refused::Reason::kNoLeader, "no leader"});
    }
    ++scheduler_.counts[kUnknownProposals];
    if (scheduler_.one_in(2))
      scheduler_.after(scheduler_.some_time(), [this, change] { site_.commit(change); });
    return deliver(runner, group::Unknown{});
  }
  const auto commit = [this, runner, change] {
    const group::Outcome outcome = site_.commit(change);
    if (std::holds_alternative<group::Refused>(outcome)) ++scheduler_.counts[kRefusedProposals];
    deliver(runner, outcome);
  };
  scheduler_.at(std::max(scheduler_.now(), proposals_wait_until_) + scheduler_.latency(), commit);
}

void Voter::deliver(uint64_t runner, const group::Outcome& outcome) {
  const Instant when = std::max(scheduler_.now(), frozen_until_) + scheduler_.latency();
  scheduler_.at(when, [this, runner, outcome] {
    if (runner != runners_ended_) return;
    if (scheduler_.now() < frozen_until_) return deliver(runner, outcome);
    runner_->on_outcome(outcome, scheduler_.now());
    advance();
  });
}

}  // namespace quorate::migration_simulation
