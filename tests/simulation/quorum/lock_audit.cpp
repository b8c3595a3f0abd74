#include "tests/simulation/quorum/lock_audit.h"

#include <algorithm>
#include <variant>

#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/transactions/commit_record.h"
#include "tests/simulation/quorum/keyspace.h"
#include "tests/simulation/quorum/simulated_server.h"

namespace quorate::quorum_simulation {

namespace {

using redis::QuorumCommand;

std::vector<QuorumCommand> steps_in_record(const std::string& dump) {
  if (dump.empty()) return {};
  auto steps = quorum::decode_record(std::get<std::string>(test::restored(dump)));
  if (!steps) throw Violation{"a record cannot be read"};
  return *std::move(steps);
}

std::string dump_after(const QuorumCommand& step, const std::string& before) {
  if (step.step().kind == redis::Step::Kind::kUnlock) return before;
  if (step.step().kind == redis::Step::Kind::kReplace) {
    const std::string value(step.arguments()[3]);
    return step.arguments()[1] == "s" ? test::dump_of(value) : value;
  }
  test::Keyspace keys;
  if (!before.empty()) keys.emplace(step.key(), test::restored(before));
  if (step.kind() == QuorumCommand::Kind::kTransaction) {
    for (size_t at = 0; at < step.arguments().count();) {
      test::run_command(keys, redis::QueuedCommand::next(step.arguments(), at).arguments);
    }
  } else {
    test::run_command(keys, step.arguments().words());
  }
  return keys.empty() ? "" : test::dump_of(keys.begin()->second);
}

}  // namespace

void LockAudit::note_members(const cluster::ReplicaTable& table, uint16_t slot) {
  const cluster::SlotView& view = table.slot(slot);
  std::vector<Quorum>& quorums = quorums_[{slot, view.configuration}];
  if (!quorums.empty()) return;
  for (const cluster::ReplicaList* replica_set : {&view.replica_set, &view.next}) {
    if (replica_set->count == 0) continue;
    Quorum& quorum = quorums.emplace_back(Quorum{.majority = replica_set->majority()});
    for (const cluster::ReplicaList::Place& place : replica_set->all()) {
      if (place.backend == cluster::kNobody) continue;
      quorum.replica_set.insert(table.backends()[place.backend].serial);
    }
  }
  for (auto& [name, key] : keys_) {
    if (key.slot != slot) continue;
    for (const auto& [version, accepted] : key.accepted) {
      if (version <= key.chosen.version || !is_chosen(slot, accepted)) continue;
      choose(name, key, accepted.state);
    }
  }
}

void LockAudit::note_accepted(cluster::BackendSerial backend, uint16_t slot,
                              const std::string& name, const State& state) {
  Key& key = keys_[name];
  if (state.version <= key.chosen.version) return;
  if (!key.chosen.holder.is_zero()) check_successor_of_lock(name, key, state);
  key.slot = slot;
  Accepted& accepted = key.accepted[state.version];
  accepted.state = state;
  accepted.by.insert(backend);
  if (is_chosen(slot, accepted)) choose(name, key, state);
}

void LockAudit::choose(const std::string& name, Key& key, const State& state) {
  const State before = std::exchange(key.chosen, state);
  key.has_lock_ended = false;
  if (cluster::is_record_key(name)) check_record(before, state);
  if (state.holder.is_zero()) return;
  ++counts_[state.holder == before.holder ? Count::kLocksCopied : Count::kLocks];
}

bool LockAudit::is_chosen(uint16_t slot, const Accepted& accepted) const {
  const auto has_accepted = [&](cluster::BackendSerial one) { return accepted.by.contains(one); };
  const auto is_met = [&](const Quorum& quorum) {
    return std::ranges::count_if(quorum.replica_set, has_accepted) >= quorum.majority;
  };
  const uint32_t configuration = accepted.state.version.term.configuration();
  const std::vector<Quorum>& quorums = quorums_.at({slot, configuration});
  if (std::ranges::all_of(quorums, is_met)) return true;
  // Once a move has ended, a version of its joint phase needs no majority of the former replicas.
  const auto next = quorums_.find({slot, configuration + 1});
  return quorums.size() == 2 && next != quorums_.end() && std::ranges::all_of(next->second, is_met);
}

void LockAudit::check_successor_of_lock(const std::string& name, Key& key, const State& next) {
  const redis::TransactionId& holder = key.chosen.holder;
  const auto wrong = [&](const std::string& what) {
    return Violation{"the lock of " + to_string(holder) + " on " + name + " " + what + " in " +
                     to_string(next.version)};
  };
  if (next.holder == holder) {
    if (next.dump != key.chosen.dump) throw wrong("has another value");
    return;
  }
  // The next owner may build on the end at once, for example by an expiry.
  if (std::exchange(key.has_lock_ended, true)) return;
  const auto record = committed_.find(holder);
  if (record == committed_.end()) {
    if (next.dump != key.chosen.dump) throw wrong("ends with a change, but without a record,");
    aborted_.insert(holder);
    ++counts_[Count::kUnlocks];
    return;
  }
  const auto step = std::ranges::find(record->second, name, &QuorumCommand::key);
  if (step == record->second.end()) throw wrong("is not in the record, and ends");
  if (next.dump != dump_after(*step, key.chosen.dump)) throw wrong("ends without its confirm");
}

void LockAudit::check_record(const State& before, const State& now) {
  if (before.dump == now.dump) {
    if (!now.dump.empty()) ++counts_[Count::kRecordsCopied];
    return;
  }
  const auto is_locked = [this](const QuorumCommand& step) {
    return keys_[std::string(step.key())].chosen.holder == step.step().transaction;
  };
  if (std::ranges::any_of(steps_in_record(before.dump), is_locked)) {
    throw Violation{"a record is replaced in " + to_string(now.version) + ", before its confirms"};
  }
  const std::vector<QuorumCommand> steps = steps_in_record(now.dump);
  if (steps.empty()) return;
  const redis::TransactionId id = steps.front().step().transaction;
  if (aborted_.contains(id) || !std::ranges::all_of(steps, is_locked)) {
    throw Violation{to_string(id) + " is committed without all its locks"};
  }
  committed_.emplace(id, steps);
  ++counts_[Count::kCommits];
}

}  // namespace quorate::quorum_simulation
