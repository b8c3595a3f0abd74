#include "proxy/quorum/transactions/preparer.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "backends/redis/quorum/command_reply.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/transactions/record_key_table.h"

namespace quorate::quorum {

namespace {

using redis::QuorumCommand;
using redis::TransactionPlan;

/// The reply of EXEC if a watched key has changed, and of the lock that finds this.
constexpr std::string_view kWatchFailed = "_\r\n";

QuorumCommand meta_read(std::string_view key) {
  return QuorumCommand::make_step(Step::Kind::kRead,
                                  std::array<std::string_view, 2>{"EXISTS", key});
}

/// Only the owner knows whether an absent key has stayed absent (absent_keys.h), so a lock asks it.
bool needs_lock(const TransactionPlan::Key& key) {
  return key.is_written || (key.watched && key.watched->was_absent);
}

}  // namespace

uint64_t Preparer::begin(OperationRef command, std::shared_ptr<const TransactionPlan> plan,
                         const TransactionId& id, uint32_t failures) {
  const uint64_t number = steps_.next_batch();
  const std::vector<TransactionPlan::Key>& keys = plan->keys();
  Attempt& attempt = attempts_[number];
  attempt.prepared = {.command = command,
                      .plan = std::move(plan),
                      .id = id,
                      .replies = ReplyBudget::Share(reply_budget_)};
  attempt.prepared.findings.states.resize(keys.size());
  attempt.prepared.findings.oldest_release = servers_.oldest_of_mixed_releases();
  attempt.prepared.is_locked.resize(keys.size());
  attempt.is_seen_again.resize(keys.size());
  attempt.outstanding = keys.size();
  attempt.timeout = limits::kLockTimeout * (1 << std::min(failures, limits::kLargestTimeoutShift));
  attempt.progress_at = context_.now();
  for (uint32_t i = 0; i < keys.size(); ++i) {
    const TransactionPlan::Key& key = keys[i];
    steps_.start(needs_lock(key) || failures > 0
                     ? QuorumCommand::make_step({Step::Kind::kLock, id}, {key.name}, key.watched)
                     : meta_read(key.name),
                 {number, i});
  }
  return number;
}

bool Preparer::cancel(uint64_t number) {
  const auto found = attempts_.find(number);
  if (found == attempts_.end()) return false;
  const Prepared& prepared = found->second.prepared;
  prepared.unlock_all(steps_);
  if (!prepared.id.is_zero()) record_keys_.free(RecordKey::of(prepared.id));
  if (found->second.outstanding != 0) steps_left_[number] = found->second.outstanding;
  attempts_.erase(found);
  return true;
}

void Preparer::on_result(const StepResult& result) {
  const QuorumCommand& step = result.step->command;
  const auto [number, item] = StepTag::of(*result.step);
  const bool may_have_locked = step.step().kind == Step::Kind::kLock &&
                               result.end != End::kFailed && result.reply != kWatchFailed;
  const auto found = attempts_.find(number);
  if (found == attempts_.end()) {
    if (may_have_locked) steps_.unlock(step.key(), step.step().transaction);
    if (--steps_left_.at(number) == 0) steps_left_.erase(number);
    return;
  }
  Attempt& attempt = found->second;
  --attempt.outstanding;
  if (may_have_locked) attempt.prepared.is_locked[item] = true;
  const bool is_granted =
      may_have_locked && result.end == End::kUnknown && mutated(Mutation::kLockTakenForGranted);
  if (result.end != End::kSucceeded && !is_granted) {
    return is_transient(result) ? give_up(number) : end(number, End::kFailed, result.reply);
  }
  const bool goes_on =
      is_granted || (attempt.keys_of_round.empty() ? take_first_state(number, item, result.reply)
                                                   : take_later_state(number, item, result.reply));
  if (!goes_on) return;
  attempt.progress_at = context_.now();
  if (attempt.outstanding == 0) next_round(number);
}

void Preparer::on_tick() {
  std::vector<uint64_t> late;
  for (const auto& [number, attempt] : attempts_) {
    if (attempt.progress_at + attempt.timeout <= context_.now()) late.push_back(number);
  }
  for (const uint64_t number : late) give_up(number);
}

bool Preparer::take_first_state(uint64_t number, uint32_t key, std::string_view reply) {
  Prepared& prepared = attempts_.at(number).prepared;
  const std::optional<redis::Watched>& watched = prepared.plan->keys()[key].watched;
  const bool is_refused = reply == kWatchFailed;
  const auto state = redis::take_state(reply);
  const bool has_changed =
      state && watched && !prepared.is_locked[key] && state->has_changed_since(*watched);
  if (is_refused || has_changed) {
    end(number, End::kSucceeded, kWatchFailed);
    return false;
  }
  if (!state) {  // the peer is faulty
    give_up(number);
    return false;
  }
  prepared.findings.states[key] = *state;
  return true;
}

bool Preparer::take_later_state(uint64_t number, uint32_t item, std::string_view reply) {
  Attempt& attempt = attempts_.at(number);
  TransactionPlan::Findings& findings = attempt.prepared.findings;
  const redis::BaseState& first = findings.states[attempt.keys_of_round[item]];
  const auto state = redis::take_state(reply);
  const bool is_same = state && !reply.empty() &&
                       (!state->has_changed_since({first.version, !first.present()}) ||
                        mutated(Mutation::kSecondReadNotCompared));
  if (!is_same) {
    give_up(number);
    return false;
  }
  if (attempt.first_reply + item >= findings.replies.size()) return true;  // only the meta was read
  ReplyBudget::Share& share = attempt.prepared.replies;
  share.add(reply.size());
  if (share.is_too_large()) {
    end(number, End::kFailed,
        "-OOM the replies of the transaction are too large; nothing was applied\r\n");
    return false;
  }
  if (share.is_congested()) {
    give_up(number);
    return false;
  }
  findings.replies[attempt.first_reply + item] = reply;
  return true;
}

void Preparer::next_round(uint64_t number) {
  Attempt& attempt = attempts_.at(number);
  Prepared& prepared = attempt.prepared;
  TransactionPlan::Decision& decision = prepared.decision;
  decision = prepared.plan->decide(prepared.findings);
  attempt.keys_of_round.clear();
  attempt.first_reply = prepared.findings.replies.size();
  prepared.findings.replies.resize(attempt.first_reply + decision.reads.size());
  const bool may_commit = !decision.reads.empty() || !decision.changes.empty();
  for (TransactionPlan::Task& read : decision.reads) start_read(number, std::move(read));
  const std::vector<TransactionPlan::Key>& keys = prepared.plan->keys();
  for (uint32_t i = 0; i < keys.size() && !mutated(Mutation::kNoSecondRead); ++i) {
    if (attempt.is_seen_again[i] || (prepared.is_locked[i] && may_commit)) continue;
    start_read(number, {i, meta_read(keys[i].name)});
  }
  if (attempt.outstanding == 0) conclude(number);
}

void Preparer::start_read(uint64_t number, TransactionPlan::Task task) {
  Attempt& attempt = attempts_.at(number);
  task.step.set_transaction(attempt.prepared.id);
  steps_.start(task.step, {number, static_cast<uint32_t>(attempt.keys_of_round.size())});
  attempt.keys_of_round.push_back(task.key);
  attempt.is_seen_again[task.key] = true;
  ++attempt.outstanding;
}

void Preparer::conclude(uint64_t number) {
  Prepared& prepared = attempts_.at(number).prepared;
  // A locked key does not expire. The next attempt finds it gone.
  const auto has_expired = [this](const redis::BaseState& state) {
    return state.present() && context_.has_expired(state.expires_at_ms);
  };
  if (std::ranges::any_of(prepared.findings.states, has_expired)) return give_up(number);
  if (prepared.decision.changes.empty()) {
    if (!prepared.plan->messages().empty()) output_.published.push_back(prepared.plan->messages());
    return end(number, End::kSucceeded, std::string(std::move(prepared.decision.reply)));
  }
  committer_.commit(std::move(prepared));
  attempts_.erase(number);
}

void Preparer::give_up(uint64_t number) {
  const OperationRef command = attempts_.at(number).prepared.command;
  cancel(number);
  listener_.on_given_up(command);
}

void Preparer::end(uint64_t number, End end, std::string_view reply) {
  const OperationRef command = attempts_.at(number).prepared.command;
  cancel(number);
  listener_.on_ended(command, end, reply);
}

}  // namespace quorate::quorum
