#include "proxy/redis/quorum/client_operations.h"

#include "backends/redis/quorum/command_reply.h"
#include "consensus/base/release.h"
#include "proxy/quorum/limits.h"

namespace quorate::redis {

namespace {

bool is_fault_of_pool(std::string_view reply) {
  return reply.starts_with('-') &&
         (reply.starts_with("-TRYAGAIN ") || reply.starts_with("-CLUSTERDOWN ") ||
          reply.starts_with("-INDETERMINATE "));
}

}  // namespace

bool ClientOperations::has_room(Session& session, size_t weight) {
  if (operations_.size() < room_.capacity() && room_.admits(weight) &&
      !pools_.is_full(session.pool)) [[likely]]
    return true;
  room_.wait(session, weight);
  return false;
}

size_t ClientOperations::weight_of_steps(const QuorumCommand& command) {
  constexpr size_t kWeightOfKey = 400;
  size_t weight = kWeightOfKey * command.keys().size();
  for (const WatchedKey& key : command.watched_keys()) weight += kWeightOfKey + key.name.size();
  return weight;
}

[[gnu::always_inline]] inline ClientOperations::ClientOperation& ClientOperations::open(
    Session& session, Kind kind, size_t weight) {
  ClientOperation& operation = operations_.emplace(session.pool, kind);
  operation.owner = operation.client = session.id;
  room_.add(operation.weight = weight);
  if (kind != Kind::kPop) operation.slot = relay_.output.open_slot(session, operation.is_silent);
  operation.resp3 = session.flavor == link::Flavor::kResp3;
  return operation;
}

DispatchResult ClientOperations::submit(Session& session, const QuorumCommand& command) {
  const bool runs_alone = command.has_several_keys();
  const bool is_only_command = session.slots.in_flight() == 0;
  if (runs_alone && !is_only_command) return Wait::kAnswered;
  const size_t weight = weight_of(session, command);
  if (!has_room(session, weight)) return Wait::kBackend;
  ClientOperation& operation = open(session, Kind::kCommand, weight);
  if (session.tracking != nullptr) [[unlikely]]
    track(session, operation, command);
  const bool has_own_queue = begin(operation, command, is_only_command) || runs_alone;
  if (has_own_queue && session.slots.in_flight() != 0) session.hold_later_commands(Wait::kAnswered);
  return kDone;
}

DispatchResult ClientOperations::submit(Session& session, std::unique_ptr<LatchedScript> script) {
  const size_t weight = weight_of(session, script->command());
  if (!has_room(session, weight)) return Wait::kBackend;
  ClientOperation& operation = open(session, Kind::kCommand, weight);
  operation.latched = std::move(script);
  if (session.tracking != nullptr) track(session, operation, operation.latched->command());
  begin(operation, operation.latched->command());
  if (session.slots.in_flight() != 0) session.hold_later_commands(session::Wait::kAnswered);
  return kDone;
}

bool ClientOperations::try_to_pop(Session& session, const QuorumCommand& command) {
  const size_t weight = weight_of(session, command);
  if (pools_.is_full(session.pool) || operations_.size() >= room_.capacity() ||
      !room_.admits(weight))
    return false;
  ClientOperation& operation = open(session, Kind::kPop, weight);
  begin(operation, command);
  return true;
}

bool ClientOperations::check_key(cluster::PoolId pool, base::SlabId check,
                                 const QuorumCommand& read) {
  return operations_.size() < room_.capacity() / 2 &&
         begin_read(pool, Kind::kCheck, check, 0, read);
}

bool ClientOperations::read_for_listing(cluster::PoolId pool, base::SlabId listing, uint32_t tag,
                                        const QuorumCommand& read) {
  return begin_read(pool, Kind::kListed, listing, tag, read);
}

bool ClientOperations::begin_read(cluster::PoolId pool, Kind kind, base::SlabId owner, uint32_t tag,
                                  const QuorumCommand& read) {
  if (pools_.is_full(pool) || operations_.size() >= room_.capacity()) return false;
  ClientOperation& operation = operations_.emplace(pool, kind);
  operation.owner = owner;
  operation.slot = tag;
  operation.resp3 = true;
  begin(operation, read);
  return true;
}

void ClientOperations::submit_part(cluster::PoolId pool, base::SlabId client, size_t weight,
                                   base::SlabId join, uint32_t part, bool resp3,
                                   const std::optional<TrackedCommands::Origin>& tracked,
                                   const QuorumCommand& command) {
  ClientOperation& operation = operations_.emplace(pool, Kind::kPart);
  operation.owner = join;
  operation.client = client;
  room_.add(operation.weight = weight);
  operation.slot = part;
  operation.resp3 = resp3;
  if (tracked) [[unlikely]]
    operation.tracked = tracked_.begin(*tracked, command);
  ++running_parts_;
  begin(operation, command);
}

void ClientOperations::submit_next_steps() {
  for (const base::SlabId id : std::exchange(next_steps_, {})) {
    ClientOperation& operation = *operations_.find(id);
    if (pools_.is_full(operation.pool)) {
      next_steps_.push_back(id);
    } else {
      begin(operation, operation.latched->command());
    }
  }
}

void ClientOperations::track(const Session& session, ClientOperation& operation,
                             const QuorumCommand& command) {
  if (session.uses_other_pool()) return;  // PrefixRouter invalidates the keys of other pools
  operation.tracked = tracked_.begin(TrackedCommands::origin_of(session, operation.slot), command);
}

bool ClientOperations::begin(ClientOperation& operation, const QuorumCommand& command,
                             bool may_pass) {
  operation.shape = reply_shape_of(command);
  if (!operation.resp3) operation.queued_shapes = queued_shapes_of(command);
  operation.is_write = !command.is_read();
  if (!key_waiters_.empty() && operation.is_write) note_waited_keys(operation, command);
  const base::SlabId id = operation.id;
  QuorumPool* pool = pools_.find(operation.pool);
  if (pool == nullptr) {
    finish(id, quorum::End::kFailed, pools_.absence_error(operation.pool), std::nullopt);
    return false;
  }
  return pools_.coordinator_of(*pool).submit(quorum::OperationId{number_of(id)}, command,
                                             pools_.now(), may_pass);
}

void ClientOperations::note_waited_keys(ClientOperation& operation, const QuorumCommand& command) {
  const auto note = [&](std::string_view key) {
    if (key_waiters_.contains(operation.pool, key)) operation.wakes.emplace_back(key);
  };
  if (command.has_several_keys()) {
    for (const std::string_view key : command.keys()) note(key);
  } else if (operation.kind != Kind::kPop) {
    note(command.key());
  }
}

void ClientOperations::finish(base::SlabId id, quorum::End end, std::string_view reply,
                              const std::optional<quorum::FoundState>& found) {
  const ClientOperation* operation = operations_.find(id);
  if (operation == nullptr) return;
  // The error of a command that has run is its result. A script can give it any text.
  const bool has_run = end == quorum::End::kSucceeded;
  std::string explained;
  if (!has_run) [[unlikely]]
    reply = pools_.explain(operation->pool, reply, explained);
  std::optional<std::string> last_reply;
  if (operation->latched != nullptr) {
    last_reply = operation->latched->on_reply(reply);
    if (!last_reply) return next_steps_.push_back(id);
    reply = *last_reply;
  }
  for (const auto& running : operation->tracked) tracked_.finish(running, reply, found);
  if (Session* client = relay_.clients.find(operation->client)) {
    room_.note_reply(*client, reply);
    if (!has_run && reply.starts_with("-INDETERMINATE ")) client->has_uncounted_write = true;
    if (has_run && operation->is_write) client->has_counted_no_copy = false;
    if (!has_run && is_fault_of_pool(reply) && !operation->is_silent) [[unlikely]] {
      if (operation->kind == Kind::kPop && client->blocked != nullptr) {
        client->closing = client->blocked->is_silent = true;  // as in Output::close_blocked()
      } else {
        relay_.clients.hang_up(*client);
      }
    }
  }
  const bool got_nothing = reply == "_\r\n";
  reply_.clear();
  if (!operation->resp3) {
    wire::append_as_resp2(reply, operation->shape, operation->queued_shapes, reply_);
    reply = reply_;
  }
  for (const std::string& key : operation->wakes) key_waiters_.on_written(operation->pool, key);
  const bool is_silent = operation->is_silent;
  const base::SlabId owner = operation->owner;
  const uint32_t slot = operation->slot;
  const Kind kind = operation->kind;
  room_.remove(operation->weight);
  operations_.erase(id);
  if (kind == Kind::kCommand) {
    if (Session* client = relay_.clients.find_live(owner)) {
      relay_.meter.judge(*client, slot, reply, has_run);
      relay_.output.fill_slot(*client, slot, reply.data(), is_silent ? 0 : reply.size(), true);
    }
  } else if (kind == Kind::kPop) {
    Session* session = relay_.clients.find_live(owner);
    if (session != nullptr && session->blocked != nullptr) on_tried_(*session, got_nothing, reply);
  } else if (kind == Kind::kPart) {
    --running_parts_;
    relay_.joins.answer_fragment(owner, slot, reply);
  } else if (kind == Kind::kListed) {
    on_listed_(owner, slot, reply);
  } else {
    on_checked_(owner, reply, found);
  }
  if (reply_.capacity() > quorum::limits::kWarmBytes) base::release(reply_);
}

bool ClientOperations::has_any_in(cluster::PoolId pool) {
  bool has_any = false;
  operations_.for_each([&](const ClientOperation& one) { has_any = has_any || one.pool == pool; });
  return has_any;
}

}  // namespace quorate::redis
