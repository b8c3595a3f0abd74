#include "proxy/quorum/coordinator.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::quorum {
namespace {

/// Returns true if a server may have come back with its data since the table `before`.
bool has_readmitted_server(const cluster::ReplicaTable& before, const cluster::ReplicaTable& now) {
  if (!now.keeps_incarnations()) return false;
  return std::ranges::any_of(now.backends(), [&](const cluster::ReplicaBackend& backend) {
    const auto old =
        std::ranges::find(before.backends(), backend.serial, &cluster::ReplicaBackend::serial);
    return backend.admitted() && old != before.backends().end() &&
           (!old->admitted() || old->run_id != backend.run_id);
  });
}

}  // namespace
namespace {

constexpr std::string_view kNotServed =
    "-ERR the command is not supported in a pool whose consistency is \"byzantine\"\r\n";

}  // namespace

Coordinator::Coordinator(const Options& options) : context_(options) {
  ASSERT(options.workers > 0);
}

Coordinator::~Coordinator() = default;

void Coordinator::adopt(std::shared_ptr<const cluster::ReplicaTable> table, cluster::SessionId self,
                        Now now) {
  begin_event(now);
  const bool is_new_session = self != context_.self();
  const auto before = context_.adopt(std::move(table), self);
  servers_.adopt();
  if (before != nullptr) suspects_.adopt(*before, context_.table());
  // An older log can bring back keys that were purged from the server.
  if (before != nullptr && has_readmitted_server(*before, context_.table()))
    schedule_.want_pass_soon();
  slots_.adopt(before.get(), is_new_session);
  finish_event();
}

bool Coordinator::submit(OperationId id, const redis::QuorumCommand& command, Now now,
                         bool may_pass) {
  begin_event(now);
  ASSERT(context_.has_table() && has_room() && !command.empty());
  if (!context_.faults().serves(command)) [[unlikely]] {
    output_.ended.push_back({id, End::kFailed, kNotServed});
    return false;
  }
  Operation& operation =
      operations_.add(Origin::kClient, static_cast<uint64_t>(id), command, may_pass);
  timers_.arm_deadline(Timer::kClientDeadline, operation, context_.options().request_timeout);
  const bool passes = operation.direct.passes_writes;
  finish_event();
  return passes;
}

void Coordinator::on_forward(ForwardedCommandId id, const redis::QuorumCommand& command,
                             base::Term seen, const WriteIdentity& identity, base::Duration timeout,
                             Now now) {
  begin_event(now);
  if (!context_.faults().serves(command)) [[unlikely]]
    return output_.forwarded_commands_ended.push_back({id, End::kFailed, kNotServed});
  router_.on_forward(id, command, seen, identity, timeout);
  finish_event();
}

void Coordinator::on_forward_reply(ForwardId id, End end, std::string_view reply,
                                   const OwnerVersion& owner, Now now) {
  begin_event(now);
  router_.on_forward_reply(id, end, reply, owner);
  finish_event();
}

void Coordinator::on_peer_lost(cluster::SessionId session, Now now) {
  begin_event(now);
  router_.on_peer_lost(session);
  finish_event();
}

void Coordinator::on_peer_absent(cluster::SessionId session, Now now) {
  begin_event(now);
  peers_.mark_unreachable(session);
  finish_event();
}

void Coordinator::on_answer(RequestId id, const acceptor::Answer& answer, Now now) {
  begin_event(now);
  dispatcher_.on_answer(id, answer);
  finish_event();
}

void Coordinator::on_request_lost(RequestId id, bool certainly_not_sent, Now now) {
  begin_event(now);
  dispatcher_.on_request_lost(id, certainly_not_sent);
  finish_event();
}

void Coordinator::end_commands(Now now) {
  begin_event(now);
  scheduler_.run_deadlines(true);
  finish_event();
}

void Coordinator::on_time(Now now) {
  begin_event(now);
  scheduler_.on_time();
  slots_.on_time();
  handover_.on_time();
  sweeper_.on_time();
  tombstones_.on_time();
  expirer_.on_time();
  transactions_.on_time();
  finish_event();
}

base::Instant Coordinator::next_deadline() const {
  return std::min({timers_.next_deadline(), slots_.next_deadline(), handover_.next_deadline(),
                   schedule_.next_deadline(), tombstones_.next_deadline(), expirer_.next_deadline(),
                   transactions_.next_deadline()});
}

void Coordinator::set_drain_stage(DrainStage drain_stage, Now now) {
  begin_event(now);
  context_.set_drain_stage(drain_stage);
  handover_.on_drain_stage();
  finish_event();
}

bool Coordinator::is_idle() const {
  return operations_.empty() && (owned_slots() == 0 || !context_.has_table());
}

void Coordinator::carried_out() {
  output_.clear();
  if (operations_.has_any_ended()) operations_.recycle();
  requests_.carried_out();
}

Alarms Coordinator::alarms() const {
  return {slots_.count_unowned(), suspects_.damage(context_.now()), transactions_.locked_key(),
          std::max({expirer_.lag(), tombstones_.lag(), schedule_.lag()})};
}

void Coordinator::begin_event(Now now) {
  ASSERT(output_.empty());  // otherwise this event could invalidate the output's views
  context_.set_time(now);
}

void Coordinator::finish_event() {
  if (copier_.has_waiting()) copier_.begin_next();
  scheduler_.run_queues();
  if (slots_.released().empty()) [[likely]]
    return;
  handover_.give_up_released();
  scheduler_.run_queues();
}

void Coordinator::on_slot_owned(uint16_t slot) {
  sweep_state_.on_slot_owned(slot);
  handover_.on_slot_owned(slot);
  router_.release_waiting(slot);
}

void Coordinator::on_slot_lost(uint16_t slot) {
  copy_errors_.on_slot_lost(slot);
  // If the higher term belongs to a session that has ended, no other proxy repairs the slot.
  if (slots_.is_left_to_us(slot)) schedule_.want_pass_soon();
  router_.release_waiting(slot);
}

void Coordinator::execute(Operation& operation) {
  if (operation.command.is_coordinated() && transactions_.execute(operation)) return;
  executor_.start(operation);
}

OwnerVersion Coordinator::owner_version(const Operation& operation, End end) const {
  if (end == End::kInDoubt) return {operation.proposal.version};
  if (!operation.identity.is_set()) return {};  // the sender may run an older release
  return {{slots_[operation.key->slot].term, slots_.counter()}, context_.options().worker};
}

void Coordinator::on_operation_finished(Operation& operation) {
  writes_.on_finished(operation);
  if (operation.is_sweep()) checks_.on_operation_finished(operation);
}

}  // namespace quorate::quorum
