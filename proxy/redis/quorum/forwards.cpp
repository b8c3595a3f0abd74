#include "proxy/redis/quorum/forwards.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/base/release.h"
#include "proxy/quorum/limits.h"
#include "proxy/redis/common/queued_commands.h"

namespace quorate::redis {

using quorum::End;
using namespace std::chrono_literals;

namespace {

constexpr std::string_view kNoRoom = "no room";
/// Enough for what QuorumCommand::encode() puts before the arguments of most commands.
constexpr size_t kCommandHeadBytes = 64;

/// Optional numbers precede a command, in this order, each after its letter. No encoded command
/// begins with these letters.
/// The sender's PoolRuntime::adopted_epoch, after a pool's first rollout (cluster version 3).
constexpr char kAdoptedEpoch = 'E';
/// Output::Forwarded::timeout in microseconds (cluster version 4).
constexpr char kTimeout = 'T';
struct NumberFormat {};

void append_unless_zero(char letter, uint64_t number, std::string& bytes) {
  if (number == 0) return;
  bytes.push_back(letter);
  base::FieldWriter<NumberFormat>{bytes}(number);
}

/// Returns the number in front of a command, or 0, and removes it.
uint64_t take_number(char letter, std::string_view& bytes) {
  if (!bytes.starts_with(letter)) return 0;
  base::FieldReader<NumberFormat> reader(bytes.substr(1));
  uint64_t number = 0;
  reader.unbounded(number);
  bytes = reader.bad() ? std::string_view() : reader.rest();
  return number;
}

/// Returns one byte for `end`, followed by the reply.
std::string encode_outcome(End end, std::string_view reply) {
  std::string text(1, static_cast<char>(end));
  text.append(reply);
  return text;
}

}  // namespace

std::string Forwards::not_delivered() { return encode_outcome(End::kNotDelivered, {}); }

std::string Forwards::not_yet() { return encode_outcome(End::kNotOwner, "0:0"); }

std::string Forwards::no_room() { return encode_outcome(End::kNotDelivered, kNoRoom); }

std::string Forwards::forbidden(std::string_view why) {
  return encode_outcome(End::kFailed, "-NOPERM " + std::string(why) + "\r\n");
}

std::string Forwards::too_long() {
  return encode_outcome(End::kUnknown,
                        "-INDETERMINATE executed, but the reply is too long to be passed on\r\n");
}

std::string Forwards::without_reply(std::string_view outcome) {
  if (outcome.starts_with(static_cast<char>(End::kInDoubt)))
    return encode_outcome(End::kInDoubt, quorum::kNoReply);
  if (!outcome.empty() && static_cast<End>(outcome[0]) == End::kFailed) {
    return encode_outcome(End::kFailed, "-OOM nothing was applied, and the error has no room\r\n");
  }
  return encode_outcome(End::kUnknown,
                        "-INDETERMINATE executed, but the reply has no room within max_memory\r\n");
}

void Forwards::send(const QuorumPool& pool, const quorum::Output::Forwarded& forwarded) {
  relay::Forward forward;
  forward.header = {.from = relay_.pools.plan().session,
                    .worker = relay_.worker,
                    .to = forwarded.to,
                    .pool = pool.table->pool(),
                    .slot = forwarded.slot,
                    .id = static_cast<uint64_t>(forwarded.id),
                    .seen = forwarded.seen};
  forward.identity = forwarded.identity;
  forward.bytes.reserve(forwarded.command->size() + kCommandHeadBytes);
  append_unless_zero(kAdoptedEpoch, relay_.pools[pool.id].adopted_epoch, forward.bytes);
  append_unless_zero(kTimeout, static_cast<uint64_t>(forwarded.timeout / 1us), forward.bytes);
  forwarded.command->encode(forward.bytes);
  forward.is_local = forwarded.to == relay_.pools.plan().session;
  relay_.turn.forwards.push_back(std::move(forward));
}

void Forwards::on_forward(const relay::Forward& forward) {
  QuorumPool* pool = nullptr;
  pools_.for_each([&](QuorumPool& one) {
    if (one.table->pool() == forward.header.pool) pool = &one;
  });
  if (forward.is_reply) {
    if (pool == nullptr || forward.bytes.empty()) return;
    const auto end = static_cast<End>(forward.bytes[0]);
    if (end > End::kInDoubt) return;
    pools_.coordinator_of(*pool).on_forward_reply(quorum::ForwardId{forward.header.id}, end,
                                                  std::string_view(forward.bytes).substr(1),
                                                  forward.owner, pools_.now());
    if (forward.room != nullptr) pools_.carry_out(*pool);  // while the copies have their room
    return;
  }
  ForwardedCommand& forwarded_command = forwarded_commands_.emplace(forward);
  const base::SlabId id = forwarded_command.id;
  std::string_view bytes = forward.bytes;
  forwarded_command.adopted_epoch = take_number(kAdoptedEpoch, bytes);
  const std::chrono::microseconds timeout(
      std::min<uint64_t>(take_number(kTimeout, bytes), UINT32_MAX));
  if (pool != nullptr) {
    forwarded_command.pool = pool->id;
    // The sender tries again, and may have adopted the change by then.
    if (is_fenced(forwarded_command)) return answer_forwarded(id, End::kNotDelivered, kNoRoom);
  }
  // A local command has had its reservation. The sender repeats a refused command.
  const bool has_room =
      pool == nullptr || forward.is_local || has_room_for(*pool, forward.bytes.size());
  const bool is_crowded = forwarded_commands_.size() > limits::kQuorumOperations;
  // Commands that wait for a lock may hold all the room. So a small step that frees their key needs
  // none; the coordinator bounds such steps.
  const bool is_urgent = (!has_room || is_crowded) &&
                         forward.bytes.size() <= quorum::limits::kSmallValueBytes &&
                         command_.decode(bytes) && command_.step().frees_keys();
  if (!has_room && !is_urgent) return answer_forwarded(id, End::kNotDelivered, kNoRoom);
  if (pool == nullptr || (is_crowded && !is_urgent) ||
      forward.header.to != relay_.pools.plan().session || !command_.decode(bytes)) {
    return answer_forwarded(id, End::kNotOwner, "0:0");
  }
  if (forward.is_restricted && !is_allowed_to_clients(command_)) {
    return answer_forwarded(id, End::kFailed,
                            "-NOPERM an observer may not forward this command\r\n");
  }
  pools_.coordinator_of(*pool).on_forward(quorum::ForwardedCommandId{number_of(id)}, command_,
                                          forward.header.seen, forward.identity, timeout,
                                          pools_.now());
  if (command_.size() > quorum::limits::kWarmBytes) base::release(command_);
}

bool Forwards::is_fenced(const ForwardedCommand& command) const {
  return command.adopted_epoch < relay_.pools[command.pool].plan->rollout.fence;
}

bool Forwards::has_old_policies() {
  bool has_any = false;
  forwarded_commands_.for_each([&](const auto& one) { has_any = has_any || is_fenced(one); });
  return has_any;
}

bool Forwards::has_room_for(const QuorumPool& pool, size_t bytes) const {
  // The pieces and the joined command are resident already. If they counted twice, the owner would
  // refuse for ever a command that the sender has room for.
  const size_t copies = copies_of_command(*relay_.pools[pool.id].plan) - 2;
  return !relay_.facts.memory.is_full() && relay_.memory.fits(bytes * copies);
}

void Forwards::answer_forwarded(base::SlabId id, End end, std::string_view reply,
                                const quorum::OwnerVersion& owner) {
  const ForwardedCommand* forwarded_command = forwarded_commands_.find(id);
  if (forwarded_command == nullptr) return;
  relay::Forward forward;
  forward.header = forwarded_command->header;
  forward.bytes = encode_outcome(end, reply);
  forward.owner = owner;
  forward.reply_to = forwarded_command->reply_to;
  forward.is_reply = true;
  forward.is_local = forwarded_command->is_local;
  relay_.turn.forwards.push_back(std::move(forward));
  forwarded_commands_.erase(id);
}

void Forwards::on_peer_lost(cluster::SessionId session) {
  pools_.for_each(
      [&](QuorumPool& pool) { pools_.coordinator_of(pool).on_peer_lost(session, pools_.now()); });
}

void Forwards::on_peer_absent(cluster::SessionId session) {
  pools_.for_each(
      [&](QuorumPool& pool) { pools_.coordinator_of(pool).on_peer_absent(session, pools_.now()); });
}

}  // namespace quorate::redis
