#include "proxy/quorum/transactions/committer.h"

#include <algorithm>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/repair/copy_problems.h"
#include "proxy/quorum/transactions/commit_record.h"

namespace quorate::quorum {

using redis::QuorumCommand;

namespace {

/// A step also "succeeds" if a quorum of servers gives an error for its write.
bool is_written(const StepResult& result) {
  return result.end == End::kSucceeded && !result.reply.starts_with('-');
}

}  // namespace

void Committer::commit(Prepared prepared) {
  const uint64_t number = steps_.next_batch();
  Open& open = open_[number] = {.record_key = RecordKey::of(prepared.id), .outstanding = 1};
  std::vector<bool> is_only_locked = prepared.is_locked;
  open.confirms.reserve(is_only_locked.size());
  for (redis::TransactionPlan::Task& change : prepared.decision.changes) {
    change.step.set_transaction(prepared.id, static_cast<uint64_t>(context_.wall_us()));
    open.confirms.push_back(std::move(change.step));
    is_only_locked[change.key] = false;
  }
  if (prepared.decision.reply.empty()) open.results.resize(open.confirms.size());
  for (size_t key = 0; key < is_only_locked.size(); ++key) {
    if (!is_only_locked[key]) continue;
    open.confirms.push_back(QuorumCommand::make_step({Step::Kind::kUnlock, prepared.id},
                                                     {prepared.plan->keys()[key].name}));
  }
  if (mutated(Mutation::kPublishBeforeCommit) && !prepared.plan->messages().empty()) {
    output_.published.push_back(prepared.plan->messages());
  }
  steps_.start(QuorumCommand::make_step({Step::Kind::kCommit, prepared.id},
                                        {open.record_key.key(), encode_record(open.confirms)}),
               {number});
  open.prepared = std::move(prepared);
}

void Committer::on_result(const StepResult& result) {
  const auto [number, item] = StepTag::of(*result.step);
  switch (result.step->command.step().kind) {
    case Step::Kind::kRecover: return on_recover(result);
    case Step::Kind::kCommit: return on_commit(number, result);
    case Step::Kind::kRelease: return on_release(number, result);
    default:
      if (number != 0) on_confirm(number, item, result);
  }
}

void Committer::release_records() {
  while (const auto record_key = record_keys_.take_for_release()) {
    const uint64_t number = steps_.next_batch();
    open_[number] = {.record_key = *record_key};
    advance(number);
  }
}

void Committer::on_tick() {
  for (auto it = open_.begin(); it != open_.end();) {
    const auto& [number, open] = *it++;
    if (open.outstanding == 0) advance(uint64_t{number});
  }
}

base::Problem Committer::locked_key() const {
  for (const auto& [number, open] : open_) {
    if (open.failing_since <= context_.now() - limits::kConfirmAlarmDelay) return open.failure;
  }
  return {};
}

void Committer::on_commit(uint64_t number, const StepResult& result) {
  Open& open = open_.at(number);
  const Prepared& prepared = open.prepared;
  if (is_written(result)) {
    ++counters_.transactions;
    if (!prepared.plan->messages().empty() && !mutated(Mutation::kPublishBeforeCommit)) {
      output_.published.push_back(prepared.plan->messages());
    }
    begin_confirms(number);
    listener_.on_committed(prepared.command);
    if (!prepared.decision.reply.empty()) answer(open, prepared.decision.reply);
    return;
  }
  if (result.end == End::kUnknown) {
    record_keys_.mark_unknown(open.record_key);  // whoever meets a lock has the key recovered
    listener_.on_ended(prepared.command,
                       mutated(Mutation::kUnknownCommitIsFailed) ? End::kFailed : End::kUnknown,
                       kUnknownTransaction);
  } else {
    prepared.unlock_all(steps_);
    record_keys_.free(open.record_key);
    if (is_transient(result)) {
      listener_.on_given_up(prepared.command);
    } else {
      listener_.on_ended(prepared.command, End::kFailed, result.reply);
    }
  }
  open_.erase(number);
}

void Committer::on_confirm(uint64_t number, uint32_t item, const StepResult& result) {
  Open& open = open_.at(number);
  if (!is_written(result)) {
    if (!mutated(Mutation::kReleaseBeforeConfirmed)) open.due.push_back(item);
    const std::string_view why = result.reply.substr(0, result.reply.find('\r'));
    open.failing_since = std::min(open.failing_since, context_.now());
    open.failure =
        with_key(why.empty() ? base::Problem{"no server answers"}
                             : problem_of_error(why.substr(why.starts_with('-') ? 1 : 0)),
                 open.confirms[item].key());
  } else if (item < open.results.size()) {
    open.prepared.replies.add(result.reply.size());
    if (!open.prepared.replies.is_too_large()) open.results[item] = result.reply;
  }
  if (--open.outstanding != 0 || !open.due.empty()) return;
  if (!open.results.empty()) {
    answer(open, open.prepared.plan->reply_to(open.prepared.findings, open.results));
  }
  advance(number);
}

void Committer::on_release(uint64_t number, const StepResult& result) {
  Open& open = open_.at(number);
  open.outstanding = 0;
  if (!is_written(result)) return;
  record_keys_.free(open.record_key);
  open_.erase(number);
}

void Committer::on_recover(const StepResult& result) {
  const RecordKey record_key = RecordKey::of(result.step->command.step().transaction);
  wire::RespCursor cursor(result.reply);
  wire::RespElement value;
  if (!is_written(result) || !cursor.read(value)) return record_keys_.mark_unknown(record_key);
  if (value.is_nil()) return record_keys_.free(record_key);
  auto confirms = decode_record(value.text);
  // A damaged record is not dropped, because its transaction may be half applied.
  if (!confirms) return record_keys_.mark_unknown(record_key);
  ++counters_.recovered_transactions;
  record_keys_.hold(record_key, confirms->front().step().transaction);
  const uint64_t number = steps_.next_batch();
  open_[number] = {.record_key = record_key, .confirms = *std::move(confirms)};
  begin_confirms(number);
}

void Committer::begin_confirms(uint64_t number) {
  Open& open = open_.at(number);
  open.outstanding = open.confirms.size();
  for (uint32_t item = 0; item < open.confirms.size(); ++item) {
    steps_.start(open.confirms[item], {number, item});
  }
}

void Committer::advance(uint64_t number) {
  Open& open = open_.at(number);
  // A client that waits for the results gets further tries even from a former transaction
  // coordinator.
  const Operation* command = operations_.find(open.prepared.command);
  const bool is_awaited = command != nullptr && command->is<Transacting>();
  if (!record_keys_.is_current(open.record_key) && !is_awaited) {
    open_.erase(number);
  } else if (open.confirms.empty()) {
    open.outstanding = 1;
    steps_.start(QuorumCommand::make_step({Step::Kind::kRelease, open.record_key.id()},
                                          {open.record_key.key()}),
                 {number});
  } else if (open.due.empty()) {
    record_keys_.free_with_record(open.record_key);
    open_.erase(number);
  } else {
    open.outstanding = open.due.size();
    for (const uint32_t item : std::exchange(open.due, {})) {
      steps_.start(open.confirms[item], {number, item});
    }
  }
}

void Committer::answer(const Open& open, std::string_view reply) {
  Operation* command = operations_.find(open.prepared.command);
  if (command == nullptr || !command->is<Transacting>()) return;
  operations_.end_with(*command, reply.empty() ? End::kUnknown : End::kSucceeded,
                       reply.empty() ? kLostResults : reply);
}

}  // namespace quorate::quorum
