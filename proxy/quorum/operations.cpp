#include "proxy/quorum/operations.h"

#include <algorithm>
#include <string>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/release.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

namespace {

/// Returns nullptr if `test` holds for none of the steps that have passed the queue and wait behind
/// the key's first operation. Otherwise takes the first such step out of the queue.
template <class Test>
Operation* take_waiting_step(Key& key, Test test) {
  key.may_have_steps = false;
  for (Operation* before = key.first; before->next != key.unstarted; before = before->next) {
    Operation& step = *before->next;
    if (!step.command.step().passes_queue() || !step.is<Inconclusive>()) continue;
    key.may_have_steps = true;
    if (!test(step.command.step())) continue;
    before->next = step.next;
    if (key.last == &step) key.last = before;
    return &step;
  }
  return nullptr;
}

}  // namespace

Operations::Operations(const Context& context, Output& output, Counters& counters,
                       Listener& listener)
    : context_(context),
      output_(output),
      counters_(counters),
      listener_(listener),
      executing_(cluster::kSlots) {}

Operation& Operations::make(Origin origin, uint64_t id, const redis::QuorumCommand& command) {
  if (free_.empty()) {
    pool_.push_back(std::make_unique<Operation>());
    pool_.back()->index = static_cast<uint32_t>(pool_.size() - 1);
    free_.push_back(pool_.back()->index);
  }
  Operation& operation = *pool_[free_.back()];
  free_.pop_back();
  spare_bytes_ -= operation.spare_bytes;
  operation.command_room = std::max(operation.command_room, command.size());
  if (++operation.generation == 0) operation.generation = 1;
  operation.begin(origin, id, command);
  if (command.is_commit_group())
    operation.command.set_reply_room(context_.options().group_reply_bytes);
  if (!context_.faults().trusts_values()) operation.command.run_in_proxy();
  ++counts_[static_cast<size_t>(origin)];
  return operation;
}

Operation& Operations::add(Origin origin, uint64_t id, const redis::QuorumCommand& command,
                           bool may_pass) {
  Operation& operation = make(origin, id, command);
  const std::string_view name = operation.command.key();
  Key* key = command.is_coordinated() ? nullptr : &key_of(name);
  if (may_pass && key != nullptr && key->is_exclusive && command.is_read()) [[unlikely]] {
    operation.direct.passes_writes = true;
    key = nullptr;
  }
  enqueue(operation,
          key != nullptr ? *key : keys_.make_private(name, context_.table().slot_of(name)));
  return operation;
}

Operation& Operations::add_group(const redis::QuorumCommand& command, Operation& last) {
  Key& key = *last.key;
  Operation& group = make(Origin::kCommitGroup, 0, command);
  group.key = &key;
  group.next = std::exchange(last.next, nullptr);
  group.members = std::exchange(key.first, &group);
  if (key.last == &last) key.last = &group;
  for (Operation* member = group.members; member != nullptr; member = member->next) {
    if (key.unstarted == member) key.unstarted = group.next;
    const bool has_ended = member->caller.is_answered;
    if (!has_ended) listener_.on_operation_finished(*member);  // it may have reconciled the key
    member->enter<Grouped>() = {&group, has_ended ? 0 : member->command.member_count()};
  }
  return group;
}

void Operations::release_members(Operation& group) {
  // Behind all that have started, the members may start anew. Their reads then run side by side.
  const bool may_start_anew = group.next == group.key->unstarted;
  Operation* before = &group;
  for (Operation* next = std::exchange(group.members, nullptr); next != nullptr;) {
    Operation& member = *std::exchange(next, next->next);
    if (member.caller.is_answered) {
      end(member);
      continue;
    }
    member.direct = {};
    member.enter<Queued>();
    if (!may_start_anew) member.enter<Inconclusive>();
    member.next = std::exchange(before->next, &member);
    if (member.next == nullptr) group.key->last = &member;
    if (!mutated(Mutation::kMembersReturnOutOfOrder)) before = &member;
  }
  if (may_start_anew) group.key->unstarted = group.next;
}

bool Operations::is_too_late(const Operation& operation) const {
  const Origin origin = operation.caller.origin;
  const int hops = origin == Origin::kClient ? 2 : 1;
  return (origin == Origin::kClient || origin == Origin::kForwarded) &&
         operation.caller.deadline < context_.now() + context_.time_for_proposal() * hops &&
         !operation.identity.is_query && !operation.command.is_coordinated();
}

Operation* Operations::find(OperationRef ref) {
  if (ref.generation == 0 || ref.index >= pool_.size()) return nullptr;
  Operation* operation = pool_[ref.index].get();
  return operation->generation == ref.generation && !operation->is<Unused>() ? operation : nullptr;
}

void Operations::set_executing(Operation& operation, bool is_executing) {
  if (operation.is_executing == is_executing) return;
  operation.is_executing = is_executing;
  uint32_t& executing = executing_[operation.key->slot];
  executing = is_executing ? executing + 1 : executing - 1;
}

size_t Operations::if_modest(size_t bytes) const {
  return bytes <= context_.options().value_bytes / 8 ? bytes : 0;
}

bool Operations::take_value(Operation& operation, size_t bytes) {
  if (bytes <= limits::kSmallValueBytes) return true;
  const size_t max = context_.options().value_bytes;
  // One large value can exceed the bound alone, so modest values have a little room beyond it.
  const size_t modest = modest_bytes_ - if_modest(operation.value_bytes) + if_modest(bytes);
  const bool has_own_room = if_modest(bytes) != 0 && modest <= max / 4;
  if (value_bytes_ - operation.value_bytes > max && !has_own_room) {
    // A key's reads end in order. The first read must go on if the later reads keep values.
    const Operation* later = operation.key->first == &operation ? operation.next : nullptr;
    while (later != nullptr && later->value_bytes == 0) later = later->next;
    if (later == nullptr) return false;
  }
  modest_bytes_ = modest;
  value_bytes_ += bytes - std::exchange(operation.value_bytes, bytes);
  return true;
}

void Operations::answer(Operation& operation, End end) {
  const std::string_view reply = operation.reply;
  ASSERT(!operation.caller.is_answered);
  ASSERT(!reply.empty());
  operation.caller.is_answered = true;
  if (operation.caller.origin == Origin::kStep) [[unlikely]]
    return step_results_.push_back({&operation, end, reply});
  if (operation.caller.origin == Origin::kExpiry) return;
  if (operation.caller.origin == Origin::kCommitGroup)
    return listener_.on_group_answered(operation, end);
  if (end == End::kFailed) ++counters_.failed_outcomes;
  if (end == End::kUnknown) ++counters_.unknown_outcomes;
  if (operation.caller.origin == Origin::kClient) {
    output_.ended.push_back({OperationId{operation.caller.id}, end, reply});
  } else {
    output_.forwarded_commands_ended.push_back({ForwardedCommandId{operation.caller.id}, end, reply,
                                                listener_.owner_version(operation, end)});
  }
}

void Operations::succeed(Operation& operation) { answer(operation, End::kSucceeded); }

void Operations::succeed_direct_read(Operation& operation) {
  answer(operation, End::kSucceeded);
  if (operation.caller.origin == Origin::kClient)
    output_.ended.back().found = operation.as<Ready>().found;
}

void Operations::fail(Operation& operation, std::string_view why) {
  if (operation.identity.is_query && !mutated(Mutation::kUnsettledIsFailed))
    return answer_unknown(operation);
  operation.reply.assign("-").append(why).append("\r\n");
  answer(operation, End::kFailed);
}

void Operations::answer_unknown(Operation& operation, std::string_view why) {
  operation.reply = "-INDETERMINATE write outcome unknown";
  if (!operation.proposal.version.is_zero()) {
    operation.reply += " " + base::to_string(operation.proposal.version);
  }
  if (!why.empty()) operation.reply.append(": ").append(why);
  operation.reply += "\r\n";
  answer(operation, End::kUnknown);
}

void Operations::finish(Operation& operation) {
  ASSERT(operation.caller.is_answered);
  listener_.on_operation_finished(operation);
  // The reply is copied twice on its way out. Freeing these buffers now makes room for that.
  for (std::string* text : {&operation.read_reply, &operation.plan.reply}) {
    if (text->capacity() > limits::kWarmBytes) base::release(*text);
  }
  operation.enter<Ready>();
  wake(*operation.key);
}

void Operations::end_with(Operation& operation, End end, std::string_view reply) {
  operation.reply.assign(reply);
  answer(operation, end);
  finish(operation);
}

void Operations::recycle() {
  for (const uint32_t index : ended_) {
    Operation& operation = *pool_[index];
    modest_bytes_ -= if_modest(operation.value_bytes);
    value_bytes_ -= std::exchange(operation.value_bytes, 0);
    const size_t max_spare = std::min(limits::kSpareBytes, context_.options().cache_bytes);
    const size_t max = spare_bytes_ < max_spare ? limits::kWarmBytes : limits::kSmallBufferBytes;
    if (operation.command_room > max) {
      base::release(operation.command);
      operation.command_room = 0;
    }
    operation.spare_bytes = operation.command_room;
    for (std::string* text :
         {&operation.state.payload, &operation.read_reply, &operation.reply,
          &operation.plan.payload, &operation.plan.arguments, &operation.plan.reply,
          &operation.plan.messages, &operation.effects.bulks, &operation.reply_if_applied,
          &operation.record}) {
      if (text->capacity() > max) base::release(*text);
      operation.spare_bytes += text->capacity();
    }
    spare_bytes_ += operation.spare_bytes;
    free_.push_back(index);
  }
  ended_.clear();
}

void Operations::wake(Key& key) {
  if (key.is_woken) return;
  key.is_woken = true;
  woken_keys_.push_back(&key);
}

void Operations::join_queue(Operation& step) {
  set_executing(step, false);
  Key& alone = *step.key;
  alone.first = alone.last = nullptr;
  wake(alone);
  Key& key = key_of(step.command.key());
  step.enter<Queued>();
  if (!step.command.step().passes_queue() || mutated(Mutation::kStepsWaitInQueue)) {
    return enqueue(step, key);
  }
  step.enter<Inconclusive>();
  step.key = &key;
  key.may_have_steps = true;
  Operation*& replica = key.first == key.unstarted ? key.first : key.first->next;
  step.next = std::exchange(replica, &step);
  if (step.next == nullptr) key.last = &step;
  wake(key);
}

bool Operations::let_step_pass(Key& key) {
  const redis::TransactionId holder = key.first->as<Blocked>().holder;
  Operation* step =
      take_waiting_step(key, [&](const redis::Step& one) { return one.passes_lock(holder); });
  if (step == nullptr) return false;
  key.first->enter<Inconclusive>();
  key.is_exclusive = false;
  step->next = std::exchange(key.first, step);
  return true;
}

Operation* Operations::set_step_aside(Key& key) {
  Operation* step = take_waiting_step(key, [](const redis::Step&) { return true; });
  if (step == nullptr) return nullptr;
  Key& alone = keys_.make_private(key.name, key.slot);
  enqueue(*step, alone);
  alone.unstarted = nullptr;
  alone.is_exclusive = true;
  return step;
}

void Operations::pop_front(Key& key) {
  Operation& front = *key.first;
  ASSERT(front.is<Ready>());
  key.first = front.next;
  if (key.unstarted == &front) key.unstarted = front.next;
  if (key.first == nullptr) {
    key.last = nullptr;
    key.newest_read = {};
  }
  if (key.is_exclusive) {
    key.is_exclusive = false;
    // Direct reads queued behind this operation may have seen an older state, so they restart.
    for (Operation* it = key.first; it != key.unstarted; it = it->next) {
      it->direct.must_restart |= !mutated(Mutation::kReadOvertakesWrite);
    }
  }
  end(front);
}

void Operations::drop_unstarted(Key& key) {
  Operation& gone = *key.unstarted;
  ASSERT(&gone != key.first);
  Operation* before = key.first;
  while (before->next != &gone) before = before->next;
  before->next = key.unstarted = gone.next;
  if (key.last == &gone) key.last = before;
  end(gone);
}

bool Operations::is_in_use(std::string_view name) const {
  const Key* key = keys_.find(name, ring::hash_of(ring::HashKind::kXxh3, name));
  return key != nullptr && !key->is_idle;
}

bool Operations::is_superseded(std::string_view name, const base::Version& version) const {
  const Key* key = keys_.find(name, ring::hash_of(ring::HashKind::kXxh3, name));
  return key != nullptr && key->base.version > version;
}

void Operations::forget_state(std::string_view name) {
  Key* key = keys_.find(name, ring::hash_of(ring::HashKind::kXxh3, name));
  if (key == nullptr) return;
  keys_.use(name, key->hash, key->slot).is_known = false;
  keys_.rest(*key);
}

Key& Operations::key_of(std::string_view name) {
  return keys_.use(name, ring::hash_of(ring::HashKind::kXxh3, name),
                   context_.table().slot_of(name));
}

void Operations::enqueue(Operation& operation, Key& key) {
  operation.key = &key;
  operation.next = nullptr;
  if (key.last == nullptr) {
    key.first = &operation;
  } else {
    key.last->next = &operation;
  }
  key.last = &operation;
  if (key.unstarted == nullptr) key.unstarted = &operation;
  if (auto* delay = std::get_if<CommitDelay>(&key.first->stage);
      delay != nullptr && --delay->awaited == 0)
    finish(*key.first);
  wake(key);
}

void Operations::end(Operation& operation) {
  ASSERT(operation.write == 0);
  set_executing(operation, false);
  operation.enter<Unused>();
  --counts_[static_cast<size_t>(operation.caller.origin)];
  ended_.push_back(operation.index);
}

}  // namespace quorate::quorum
