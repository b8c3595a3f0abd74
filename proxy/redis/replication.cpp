#include "proxy/redis/replication.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backends/redis/identity.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/release.h"
#include "proxy/redis/publications.h"
#include "proxy/redis/versioned_links.h"
#include "proxy/relay/core.h"
#include "proxy/relay/process_facts.h"
#include "proxy/replicate/limits.h"

namespace quorate::relay {

namespace acceptor = redis::acceptor;
using replicate::End;

struct Replication::PoolReplicas {
  PoolReplicas(Core& relay, cluster::PoolId pool_id, const replicate::Options& options)
      : id(pool_id), coordinator(options), publications(relay, pool_id) {}

  const cluster::PoolId id;
  replicate::Coordinator coordinator;
  Publications publications;
  std::shared_ptr<const cluster::ReplicaTable> table;
  /// The process's numbers of the group's backends.
  std::map<cluster::BackendSerial, cluster::BackendId> backends;
  std::vector<Parcel> parcels;  ///< one for each server that has been asked
  bool touched = false;         ///< something may have to be carried out, or sent
};

namespace {

size_t left_of(size_t room, size_t taken) { return room - std::min(room, taken); }

/// The first reply of a batch waits for the last, so a slow server must not get long batches.
constexpr size_t kLettersPerFence = 64;
constexpr size_t kWokenAtOnce = 256;  ///< sessions; the others stay in line

base::SlabId slab_id(uint64_t number) {
  return {static_cast<uint32_t>(number), static_cast<uint32_t>(number >> 32)};
}
uint64_t number_of(base::SlabId id) { return uint64_t{id.generation} << 32 | id.place; }

/// Returns true if a client's command of an unknown form goes to the server as it is. Only reads
/// do: writes run inside the acceptor's scripts.
bool has_unknown_form(const acceptor::Request& request) {
  const auto* read = std::get_if<acceptor::Read>(&request.what);
  if (read == nullptr || read->form != acceptor::ReadForm::kCommand) return false;
  std::string bytes;
  wire::append_array(bytes, read->argument_count);
  bytes.append(read->arguments);
  wire::Request framed;
  const auto status = wire::frame_request(bytes.data(), bytes.data() + bytes.size(), {}, framed);
  if (status != wire::RequestStatus::kComplete) return true;
  const auto lookup = wire::look_up_command(framed.arguments);
  return lookup.error != wire::CommandError::kNone ||
         !wire::form_of(lookup.spec->id, framed.arguments).is_known;
}

/// How an end travels: one byte, then the reply.
std::string text_of(End end, std::string_view reply) {
  std::string text(1, static_cast<char>(end));
  return text.append(reply);
}

}  // namespace

Replication::Replication(Core& relay, OnTried on_tried)
    : Receiver(relay.receivers), relay_(relay), on_tried_(std::move(on_tried)) {}
Replication::~Replication() = default;

// --- the plan ---

void Replication::on_plan() {
  const ServingPlan& plan = relay_.pools.plan();
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || pool->replica_table == nullptr) continue;
    if (pools_.size() <= pool->id) pools_.resize(pool->id + 1);
    auto& replicas = pools_[pool->id];
    if (replicas == nullptr) {
      replicas = std::make_unique<PoolReplicas>(
          relay_, pool->id,
          replicate::Options{.worker = relay_.worker,
                             .workers = relay_.facts.workers,
                             .request_timeout = pool->limits.request_timeout,
                             .seed = relay_.random.next(),
                             .pool = pool->replica_table->pool(),
                             .sweep_rate = pool->limits.sweep_rate});
    }
    replicate::Coordinator& coordinator = coordinator_of(*replicas);
    replicas->backends.clear();
    for (const auto& backend : plan.backends) {
      if (backend != nullptr && backend->pool == pool->id && !backend->is_nobody()) {
        replicas->backends[backend->serial] = backend->id;
      }
    }
    std::erase_if(replicas->parcels, [&](const Parcel& parcel) {
      const bool is_empty = parcel.letters.empty() && parcel.puts.size() == 0;
      return is_empty && !replicas->backends.contains(parcel.backend);
    });
    replicas->table = pool->replica_table;
    coordinator.adopt(pool->replica_table, plan.session, now());
  }
}

void Replication::touched(PoolReplicas& pool) {
  pool.touched = true;
  has_output_ = true;
}

/// To be told something. What it wanted before is carried out first: its views end then.
replicate::Coordinator& Replication::coordinator_of(PoolReplicas& pool) {
  carry_out(pool);
  touched(pool);
  return pool.coordinator;
}

void Replication::on_time() {
  wake_sleepers();
  for (const auto& pool : pools_) {
    if (pool == nullptr) continue;
    pool->publications.send(*this);
    if (pool->coordinator.next_deadline() <= relay_.turn.now()) {
      pool->coordinator.note_in_touch(relay_.facts.in_touch);
      coordinator_of(*pool).on_time(now());
    } else {
      relay_.turn.wake_at(pool->coordinator.next_deadline());
    }
  }
}

// --- clients ---

bool Replication::is_full(cluster::PoolId pool) const {
  return pool < pools_.size() && pools_[pool] != nullptr && !pools_[pool]->coordinator.has_room();
}

bool Replication::has_room(session::Session& session) {
  if (operations_.size() < limits::kReplicatedOperations && !is_full(session.pool)) [[likely]]
    return true;
  session.wait = session::Wait::kBackend;
  waiters_.push_back(session.id);
  return false;
}

bool Replication::has_room_for_parts(session::Session& session, size_t keys) {
  if (keys <= limits::kPartsAtOnce) return has_room(session);
  if (waiting_parts_.size() < limits::kLongCommands) return true;  // its parts wait for room
  session.wait = session::Wait::kBackend;
  long_waiters_.push_back(session.id);
  return false;
}

bool Replication::submit(session::Session& session, const redis::ReplicatedCommand& command) {
  if (!has_room(session)) return false;
  Operation& operation = operations_.emplace(session.pool);
  operation.owner = session.id;
  operation.slot = relay_.output.open_slot(session, operation.is_silent);
  operation.resp3 = session.flavor == link::Flavor::kResp3;
  begin(operation, command);
  return true;
}

bool Replication::submit(session::Session& session, std::unique_ptr<redis::LatchedScript> script) {
  if (!has_room(session)) return false;
  Operation& operation = operations_.emplace(session.pool);
  operation.owner = session.id;
  operation.slot = relay_.output.open_slot(session, operation.is_silent);
  operation.resp3 = session.flavor == link::Flavor::kResp3;
  operation.latched = std::move(script);
  begin(operation, operation.latched->command());
  if (session.slots.in_flight() != 0) session.wait = session::Wait::kAnswered;
  return true;
}

void Replication::submit_next_steps() {
  for (const base::SlabId id : std::exchange(next_steps_, {})) {
    Operation& operation = *operations_.find(id);
    if (is_full(operation.pool)) {
      next_steps_.push_back(id);
    } else {
      begin(operation, operation.latched->command());
    }
  }
}

bool Replication::watch(session::Session& session, const redis::ReplicatedCommand& command) {
  if (!has_room(session)) return false;
  Operation& operation = operations_.emplace(session.pool);
  operation.owner = session.id;
  operation.slot = relay_.output.open_slot(session, operation.is_silent);
  operation.resp3 = session.flavor == link::Flavor::kResp3;
  session.transaction->watch = operation.id;
  begin(operation, command);
  return true;
}

/// What is seen of a watched key, RESP3, to whom asked, if he still wants it: the reply for him.
std::string_view Replication::watched(const Operation& operation, std::string_view reply) {
  session::Session* session = relay_.clients.find(operation.owner);
  session::Transaction* transaction = session == nullptr ? nullptr : session->transaction.get();
  if (transaction == nullptr || transaction->watch != operation.id) return reply;
  transaction->watch.reset();
  const auto version = redis::ReplicatedCommand::watched_version(reply);
  if (!version) {
    transaction->watch_lost = true;
    return reply;
  }
  transaction->watched = *version;
  return "+OK\r\n";
}

bool Replication::try_to_pop(session::Session& session, const redis::ReplicatedCommand& command) {
  if (is_full(session.pool) || operations_.size() >= limits::kReplicatedOperations) return false;
  Operation& operation = operations_.emplace(session.pool);
  operation.owner = session.id;
  operation.resp3 = session.flavor == link::Flavor::kResp3;
  operation.is_try = true;
  begin(operation, command);
  return true;
}

void Replication::submit_each(session::Session& session, base::SlabId join,
                              const wire::CommandSpec& spec,
                              std::span<const std::string_view> keys) {
  Parts parts{.session = session.id,
              .join = join,
              .pool = session.pool,
              .resp3 = session.flavor == link::Flavor::kResp3,
              .spec = &spec};
  // The room that a long command takes at once is not all there is.
  const size_t room = limits::kReplicatedOperations / (keys.size() > limits::kPartsAtOnce ? 2 : 1);
  while (parts.next < keys.size() && operations_.size() < room && !is_full(parts.pool)) {
    submit_part(parts, keys[parts.next]);
  }
  if (parts.next == keys.size()) return;
  for (const std::string_view key : keys.subspan(parts.next)) parts.keys.emplace_back(key);
  waiting_parts_.push_back(std::move(parts));
  session.wait = session::Wait::kAnswered;  // what follows may be about these keys
}

void Replication::submit_part(Parts& parts, std::string_view key) {
  const std::array<std::string_view, 2> one{parts.spec->name, key};
  const auto refusal = command_.assign(*parts.spec, one, {});
  ASSERT(!refusal);
  Operation& operation = operations_.emplace(parts.pool);
  operation.owner = parts.join;
  operation.slot = parts.next++;
  operation.resp3 = parts.resp3;
  operation.is_part = true;
  ++parts_under_way_;
  begin(operation, command_);
}

/// Of the command whose turn it is. Of one that only reads, for nobody any more, the rest is left
/// out. False: there is no room in its pool.
bool Replication::submit_some_parts(size_t count) {
  Parts parts = std::move(waiting_parts_.front());
  waiting_parts_.pop_front();
  const uint32_t before = parts.next;
  const bool is_pointless = parts.spec->flags.has(wire::CommandFlag::kReadonly) &&
                            relay_.clients.find(parts.session) == nullptr;
  while (!parts.keys.empty() && parts.next < before + count) {
    if (is_pointless) {
      relay_.joins.answer_fragment(parts.join, parts.next++, {});
    } else if (!is_full(parts.pool)) {
      submit_part(parts, parts.keys.front());
    } else {
      break;
    }
    parts.keys.pop_front();
  }
  const bool is_any = parts.next != before;
  if (!parts.keys.empty()) waiting_parts_.push_back(std::move(parts));
  return is_any;
}

/// As many as leave half of the room to other commands; if those take more, still a few.
size_t Replication::room_for_parts() const {
  const size_t taken = operations_.size();
  const size_t few = std::min(left_of(limits::kPartsWhenCrowded, parts_under_way_),
                              left_of(limits::kReplicatedOperations, taken));
  return std::max(left_of(limits::kReplicatedOperations / 2, taken), few);
}

void Replication::submit_waiting_parts() {
  size_t in_vain = 0;
  while (in_vain < waiting_parts_.size()) {
    const size_t room = room_for_parts();
    if (room == 0) return;
    const bool is_any = submit_some_parts(std::min<size_t>(room, limits::kPartsAtOnce));
    in_vain = is_any ? 0 : in_vain + 1;
  }
}

void Replication::begin(Operation& operation, const redis::ReplicatedCommand& command) {
  operation.shape = command.reply_shape();
  if (!operation.resp3) operation.queued_shapes = command.queued_shapes();
  operation.is_watch = command.id() == wire::RedisCommand::kWatch;
  if (!sleepers_of_.empty() && !operation.is_try && !command.is_read() &&
      sleepers_of_.contains(command.key())) {
    operation.wakes = command.key();
  }
  const base::SlabId id = operation.id;
  if (operation.pool >= pools_.size() || pools_[operation.pool] == nullptr) {
    return finish(id, "-CLUSTERDOWN this proxy has not heard of the pool's slots yet\r\n");
  }
  coordinator_of(*pools_[operation.pool])
      .submit(replicate::OperationId{number_of(id)}, command, now());
}

/// `reply` is RESP3.
void Replication::finish(base::SlabId id, std::string_view reply) {
  const Operation* operation = operations_.find(id);
  if (operation == nullptr) return;
  std::optional<std::string> last_reply;
  if (operation->latched != nullptr) {
    last_reply = operation->latched->on_reply(reply);
    if (!last_reply) return next_steps_.push_back(id);
    reply = *last_reply;
  }
  if (operation->is_watch) reply = watched(*operation, reply);
  const bool got_nothing = reply == "_\r\n";
  reply_.clear();
  if (reply_.capacity() > replicate::limits::kWarmBytes) base::release(reply_);
  if (!operation->resp3) {
    wire::append_as_resp2(reply, operation->shape, operation->queued_shapes, reply_);
    reply = reply_;
  }
  if (!operation->wakes.empty()) wake(operation->wakes);
  if (operation->is_silent) reply = {};
  const base::SlabId owner = operation->owner;
  const uint32_t slot = operation->slot;
  const bool is_part = operation->is_part;
  const bool is_try = operation->is_try;
  operations_.erase(id);
  if (is_part) --parts_under_way_;
  if (is_try) {
    Session* session = relay_.clients.find_live(owner);
    if (session != nullptr && session->blocked != nullptr) on_tried_(*session, got_nothing, reply);
  } else if (is_part) {
    relay_.joins.answer_fragment(owner, slot, reply);
  } else {
    relay_.output.answer_slot(owner, slot, reply);
  }
}

// --- lists of keys ---

bool Replication::list(session::Session& session, replicate::Listing::Wanted wanted) {
  if (listings_.size() >= limits::kListings) {
    session.wait = session::Wait::kBackend;
    waiters_.push_back(session.id);
    return false;
  }
  bool is_silent = false;
  const uint32_t slot = relay_.output.open_slot(session, is_silent);
  const bool is_known = session.pool < pools_.size() && pools_[session.pool] != nullptr;
  if (!is_known) {
    relay_.output.answer_slot(session.id, slot,
                              "-CLUSTERDOWN this proxy has not heard of the pool's slots yet\r\n");
    return true;
  }
  PoolReplicas& pool = *pools_[session.pool];
  const auto answers = [&](cluster::BackendSerial serial) {
    const auto known = pool.backends.find(serial);
    return known != pool.backends.end() && relay_.backends[known->second].available() &&
           versioned_link(relay_, relay_.backends[known->second]) != nullptr;
  };
  ListingUnderWay& listing = listings_.emplace(
      session.pool,
      std::make_unique<replicate::Listing>(std::move(wanted), pool.table, answers,
                                           now().wall.count() / 1000, relay_.random.next()));
  listing.session = session.id;
  listing.slot = slot;
  listing.is_silent = is_silent;
  listing.resp3 = session.flavor == link::Flavor::kResp3;
  go_on(listing.id);
  return true;
}

void Replication::go_on(base::SlabId id) {
  ListingUnderWay* listing = listings_.find(id);
  if (listing == nullptr) return;
  size_t remembered = 0;
  listings_.for_each([&](const ListingUnderWay& one) { remembered += one.keys->remembered(); });
  const bool is_pointless = relay_.clients.find(listing->session) == nullptr;
  if (is_pointless || remembered > replicate::limits::kListedKeys) listing->keys->give_up();
  PoolReplicas& pool = *pools_[listing->pool];
  for (const replicate::Listing::Asked& one : listing->keys->take_asked()) {
    ask(pool, one.backend, one.request, {}, id, one.tag);
  }
  touched(pool);  // to be sent; and who waits for its place
  if (!listing->keys->is_done()) return;
  std::string reply;
  if (!listing->is_silent) {
    std::string resp3;
    listing->keys->append_reply(*pool.table, resp3);
    if (!listing->resp3) wire::append_as_resp2(resp3, wire::ReplyShape{}, reply);
    if (listing->resp3) reply = std::move(resp3);
  }
  relay_.output.answer_slot(listing->session, listing->slot, reply);
  listings_.erase(id);
}

// --- who waits for a key ---

void Replication::sleep(base::SlabId session, std::string_view key, base::Instant until) {
  const Sleepers::iterator sleeper = sleepers_.emplace(until, std::pair(session, std::string(key)));
  auto& others = sleepers_of_[sleeper->second.second];
  const auto before = std::ranges::find(
      others, session, [](Sleepers::iterator other) { return other->second.first; });
  if (before == others.end()) {
    others.push_back(sleeper);
  } else {
    sleepers_.erase(std::exchange(*before, sleeper));
  }
  relay_.turn.wake_at(until);
}

void Replication::wake(std::string_view key) {
  const auto known = sleepers_of_.find(key);
  if (known == sleepers_of_.end()) return;
  for (const Sleepers::iterator sleeper : known->second) {
    wake_blocked(sleeper->second.first, true);
    sleepers_.erase(sleeper);
  }
  sleepers_of_.erase(known);
}

void Replication::wake_sleepers() {
  while (!sleepers_.empty() && sleepers_.begin()->first <= relay_.turn.now()) {
    const auto sleeper = sleepers_.begin();
    const auto& [session, key] = sleeper->second;
    wake_blocked(session, false);
    const auto known = sleepers_of_.find(key);
    std::erase(known->second, sleeper);
    if (known->second.empty()) sleepers_of_.erase(known);
    sleepers_.erase(sleeper);
  }
  if (!sleepers_.empty()) relay_.turn.wake_at(sleepers_.begin()->first);
}

void Replication::wake_blocked(base::SlabId id, bool at_once) {
  Session* session = relay_.clients.find_live(id);
  if (session == nullptr || session->blocked == nullptr) return;
  if (at_once) session->blocked->again_at = relay_.turn.now();
  relay_.clients.schedule(*session);
}

// --- links ---

link::Greeting Replication::greeting(const link::Credentials& credentials) {
  return redis::replica_greeting(credentials);
}

link::GreetingVerdict Replication::judge_greeting(const BackendPlan& backend,
                                                  const link::Link& link, std::string_view reply) {
  redis::Identity who;
  auto verdict = redis::judge_replica_greeting(link.greeting_replies_left(), reply, who);
  if (verdict.refusal.empty() && !who.process.empty()) {
    verdict.refusal = redis::mismatch(who, backend.run_id);
    if (backend.pool < pools_.size() && pools_[backend.pool] != nullptr) {
      pools_[backend.pool]->coordinator.note_release(backend.serial, who.release);
    }
  }
  return verdict;
}

namespace {

/// What was answered there is no answer, or the server has lost the scripts.
bool must_be_renewed(const acceptor::Answer& answer) {
  return answer.kind == acceptor::AnswerKind::kBroken ||
         (answer.kind == acceptor::AnswerKind::kNack && answer.nack == acceptor::Nack::kNoScript);
}

}  // namespace

void Replication::tell(PoolReplicas& pool, replicate::RequestId request,
                       const acceptor::Answer& answer) {
  coordinator_of(pool).on_answer(request, answer, now());
}

void Replication::on_reply(link::Link& link, link::Pending& pending,
                           const link::ReplyPiece& piece) {
  Question* question = questions_.find(pending.owner);
  if (question == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const bool alone = question->replies_left == 1 && question->replies.empty() && piece.whole();
  if (!alone) {
    question->replies.append(piece.bytes, piece.size);
    if (!piece.last || --question->replies_left != 0) return;
  }
  const std::string kept = std::move(question->replies);
  const std::string_view replies = alone ? piece.view() : std::string_view(kept);
  PoolReplicas& pool = *pools_[question->pool];
  if (!question->puts.empty()) return on_puts_answered(link, *question, replies);
  const auto answer = acceptor::decode(question->expected, replies);
  const replicate::RequestId request = question->request;
  const base::SlabId listing = question->listing;
  const uint32_t tag = question->tag;
  questions_.erase(question->id);
  if (must_be_renewed(answer)) broken_.emplace_back(link.backend(), link.opening());
  if (listing != base::SlabId{}) {
    if (ListingUnderWay* it = listings_.find(listing)) it->keys->on_answer(tag, &answer);
    return go_on(listing);
  }
  tell(pool, request, answer);
}

void Replication::on_lost(base::SlabId id, bool certainly_not_sent) {
  Question* question = questions_.find(id);
  if (question == nullptr) return;
  // Of several replies to one request the first may be here: then it was sent.
  const bool is_nowhere = certainly_not_sent && question->replies.empty();
  PoolReplicas& pool = *pools_[question->pool];
  const replicate::RequestId request = question->request;
  const base::SlabId listing = question->listing;
  const uint32_t tag = question->tag;
  auto puts = std::move(question->puts);
  questions_.erase(id);
  if (listing != base::SlabId{}) {
    if (ListingUnderWay* it = listings_.find(listing)) it->keys->on_answer(tag, nullptr);
    return go_on(listing);
  }
  if (puts.empty()) return coordinator_of(pool).on_request_lost(request, is_nowhere, now());
  for (const replicate::RequestId put : puts) {
    coordinator_of(pool).on_request_lost(put, is_nowhere, now());
  }
  give_back(std::move(puts));
}

// --- other workers and proxies ---

std::string Replication::not_delivered() { return text_of(End::kNotDelivered, {}); }
std::string Replication::no_room() { return text_of(End::kNotDelivered, "no room"); }
std::string Replication::too_long() {
  return text_of(End::kUnknown,
                 "-INDETERMINATE executed, but the reply is too long to be passed on\r\n");
}

void Replication::on_forward(const Forward& forward) {
  PoolReplicas* pool = nullptr;
  for (const auto& one : pools_) {
    if (one != nullptr && one->table->pool() == forward.header.pool) pool = one.get();
  }
  if (forward.is_reply) {
    if (pool == nullptr || forward.bytes.empty()) return;
    const auto end = static_cast<End>(forward.bytes[0]);
    if (end > End::kNotDelivered) return;
    return coordinator_of(*pool).on_forward_reply(replicate::ForwardId{forward.header.id}, end,
                                                  std::string_view(forward.bytes).substr(1), now());
  }
  Guest& guest = guests_.emplace(forward);
  const base::SlabId id = guest.id;
  if (pool == nullptr || guests_.size() > limits::kReplicatedOperations ||
      forward.header.to != relay_.pools.plan().session || !command_.decode(forward.bytes)) {
    return answer_guest(id, End::kNotOwner, "0:0");
  }
  if (forward.is_restricted && !command_.is_allowed_to_clients()) {
    return answer_guest(id, End::kFailed, "-NOPERM an observer may not forward this command\r\n");
  }
  coordinator_of(*pool).on_forward(replicate::GuestId{number_of(id)}, command_, forward.header.seen,
                                   now());
  if (command_.size() > replicate::limits::kWarmBytes) base::release(command_);
}

void Replication::answer_guest(base::SlabId id, End end, std::string_view reply) {
  const Guest* guest = guests_.find(id);
  if (guest == nullptr) return;
  Forward forward;
  forward.header = guest->header;
  forward.bytes = text_of(end, reply);
  forward.way_back = guest->way_back;
  forward.is_reply = true;
  forward.is_local = guest->is_local;
  relay_.turn.forwards.push_back(std::move(forward));
  guests_.erase(id);
}

void Replication::on_peer_lost(cluster::SessionId session) {
  for (const auto& pool : pools_) {
    if (pool == nullptr) continue;
    coordinator_of(*pool).on_peer_lost(session, now());
  }
}

void Replication::on_peer_absent(cluster::SessionId session) {
  for (const auto& pool : pools_) {
    if (pool != nullptr) coordinator_of(*pool).on_peer_absent(session, now());
  }
}

// --- what coordinators want done ---

void Replication::pump() {
  has_output_ = false;
  for (const auto& [backend, opening] : std::exchange(broken_, {})) {
    renew_versioned(relay_, backend, opening);
  }
  for (const auto& pool : pools_) {
    if (pool == nullptr || !std::exchange(pool->touched, false)) continue;
    carry_out(*pool);
    send(*pool);
    pool->publications.send(*this);
    relay_.turn.wake_at(pool->coordinator.next_deadline());
  }
  for (const base::SlabId question : std::exchange(lost_, {})) on_lost(question, true);
  submit_next_steps();
  submit_waiting_parts();
  // All, if nothing is under way that would bring us here again.
  const size_t room = left_of(limits::kReplicatedOperations, operations_.size());
  wake_some(waiters_, operations_.size() == 0 ? SIZE_MAX : std::min(room, kWokenAtOnce));
  const size_t places = left_of(limits::kLongCommands, waiting_parts_.size());
  wake_some(long_waiters_, waiting_parts_.empty() ? SIZE_MAX : places);
}

/// Those that have waited longest ask again.
void Replication::wake_some(std::deque<base::SlabId>& waiters, size_t count) {
  for (; count > 0 && !waiters.empty(); --count) {
    const base::SlabId session = waiters.front();
    waiters.pop_front();
    relay_.clients.on_room(session);
  }
}

void Replication::carry_out(PoolReplicas& pool) {
  const replicate::Output& output = pool.coordinator.output();
  if (output.empty()) return;
  for (const auto& one : output.asked) ask(pool, one.backend, one.request, one.id, {}, 0);
  for (const auto& one : output.ended) finish(slab_id(static_cast<uint64_t>(one.id)), one.reply);
  for (const auto& one : output.forwarded) forward(pool, one);
  for (const auto& one : output.guests_ended) {
    answer_guest(slab_id(static_cast<uint64_t>(one.id)), one.end, one.reply);
  }
  for (const auto& one : output.wishes) {
    relay_.turn.wishes.push_back({.pool = pool.table->pool(), .wish = one});
  }
  for (const std::string& messages : output.published) pool.publications.add(messages);
  pool.coordinator.carried_out();
}

// --- what servers are asked ---

Replication::Parcel& Replication::parcel_to(PoolReplicas& pool, cluster::BackendSerial backend) {
  const auto known = std::ranges::find(pool.parcels, backend, &Parcel::backend);
  if (known != pool.parcels.end()) return *known;
  pool.parcels.emplace_back();
  pool.parcels.back().backend = backend;
  return pool.parcels.back();
}

link::Link* Replication::link_to(PoolReplicas& pool, cluster::BackendSerial backend) {
  const auto known = pool.backends.find(backend);
  if (known == pool.backends.end()) return nullptr;
  return versioned_link(relay_, relay_.backends[known->second]);
}

/// Leaves at the end of the turn. Strings travel together; what only reads may overtake them.
void Replication::ask(PoolReplicas& pool, cluster::BackendSerial backend,
                      const acceptor::Request& request, replicate::RequestId id,
                      base::SlabId listing, uint32_t tag) {
  Parcel& parcel = parcel_to(pool, backend);
  if (acceptor::Puts::takes(request)) {
    if (!parcel.puts.has_room_for(request)) close_puts(pool, parcel);
    parcel.puts.add(request);
    parcel.put_requests.push_back(id);
    return;
  }
  if (!acceptor::only_reads(request)) close_puts(pool, parcel);
  if (!parcel.has_room) {
    const link::Link* link = link_to(pool, backend);
    parcel.has_room = link != nullptr && link->has_room();
  }
  Question& question = questions_.emplace(pool.id);
  question.request = id;
  question.listing = listing;
  question.tag = tag;
  if (!*parcel.has_room || parcel.bytes.size() > limits::kRequestHighWater) {
    lost_.push_back(question.id);  // unwritten: it may be large, and comes again and again
    return;
  }
  const size_t begin = parcel.bytes.size();
  acceptor::encode(request, parcel.bytes);
  question.expected = acceptor::expected_of(request);
  question.replies_left = question.expected.replies;
  parcel.letters.push_back({question.id, question.expected.replies, parcel.bytes.size() - begin,
                            has_unknown_form(request)});
}

void Replication::close_puts(PoolReplicas& pool, Parcel& parcel) {
  if (parcel.puts.size() == 0) return;
  const size_t begin = parcel.bytes.size();
  parcel.puts.encode(parcel.bytes);
  parcel.puts.clear();
  Question& question = questions_.emplace(pool.id);
  question.puts = std::exchange(parcel.put_requests, take_list());
  question.expected.question = acceptor::Expected::Question::kPut;
  parcel.letters.push_back({question.id, 1, parcel.bytes.size() - begin});
}

void Replication::send(PoolReplicas& pool) {
  for (Parcel& parcel : pool.parcels) {
    close_puts(pool, parcel);
    parcel.has_room.reset();
    if (parcel.letters.empty()) continue;
    link::Link* link = link_to(pool, parcel.backend);
    std::string_view rest = parcel.bytes;
    if (link != nullptr) relay_.fences.add(*link, link::FencePurpose::kCheck);
    size_t in_batch = 0;
    const auto end_batch = [&] {
      in_batch = 0;
      relay_.fences.add(*link, link::FencePurpose::kBatch);
    };
    for (const Parcel::Letter& letter : parcel.letters) {
      if (link != nullptr && link->has_room()) {
        if (letter.is_alone) end_batch();
        send_versioned(relay_, *this, *link, rest.substr(0, letter.size), letter.question,
                       letter.replies);
        if (letter.is_alone || ++in_batch == kLettersPerFence) end_batch();
      } else {
        lost_.push_back(letter.question);
      }
      rest.remove_prefix(letter.size);
    }
    if (link != nullptr) end_batch();
    parcel.letters.clear();
    parcel.bytes.clear();
    if (parcel.bytes.capacity() > replicate::limits::kWarmBytes) base::release(parcel.bytes);
  }
}

void Replication::on_puts_answered(link::Link& link, Question& question, std::string_view reply) {
  PoolReplicas& pool = *pools_[question.pool];
  auto requests = std::move(question.puts);
  questions_.erase(question.id);
  acceptor::PutAnswers answers(reply, requests.size());
  bool is_fine = true;
  for (const replicate::RequestId request : requests) {
    const acceptor::Answer answer = answers.next();
    is_fine = is_fine && !must_be_renewed(answer);
    tell(pool, request, answer);
  }
  if (!is_fine) broken_.emplace_back(link.backend(), link.opening());
  give_back(std::move(requests));
}

std::vector<replicate::RequestId> Replication::take_list() {
  if (spare_lists_.empty()) return {};
  auto list = std::move(spare_lists_.back());
  spare_lists_.pop_back();
  return list;
}

void Replication::give_back(std::vector<replicate::RequestId> list) {
  list.clear();
  spare_lists_.push_back(std::move(list));
}

void Replication::forward(PoolReplicas& pool, const replicate::Output::Forwarded& forwarded) {
  Forward forward;
  forward.header = {.from = relay_.pools.plan().session,
                    .worker = relay_.worker,
                    .to = forwarded.to,
                    .pool = pool.table->pool(),
                    .slot = forwarded.slot,
                    .id = static_cast<uint64_t>(forwarded.id),
                    .seen = forwarded.seen};
  forwarded.command->encode(forward.bytes);
  forward.is_local = forwarded.to == relay_.pools.plan().session;
  relay_.turn.forwards.push_back(std::move(forward));
}

void Replication::hand_over() {
  for (const auto& pool : pools_) {
    if (pool == nullptr) continue;
    coordinator_of(*pool).hand_over(now());
  }
}

bool Replication::owns_slots() const {
  return std::ranges::any_of(pools_, [](const auto& pool) {
    return pool != nullptr && pool->coordinator.owned_slots() > 0;
  });
}

replicate::Counters Replication::counters(cluster::PoolId pool) const {
  if (pool >= pools_.size() || pools_[pool] == nullptr) return {};
  return pools_[pool]->coordinator.counters();
}

replicate::SweepProgress Replication::sweep_progress(cluster::PoolId pool) const {
  if (pool >= pools_.size() || pools_[pool] == nullptr) return {};
  return pools_[pool]->coordinator.sweep_progress();
}

replicate::Alarms Replication::alarms(cluster::PoolId pool) const {
  if (pool >= pools_.size() || pools_[pool] == nullptr) return {};
  return pools_[pool]->coordinator.alarms();
}

uint32_t Replication::owned_slots(cluster::PoolId pool) const {
  if (pool >= pools_.size() || pools_[pool] == nullptr) return 0;
  return pools_[pool]->coordinator.owned_slots();
}

replicate::Now Replication::now() const {
  const base::WallTime offset(relay_.facts.cluster_offset_us.load(std::memory_order_relaxed));
  if (offset == base::WallTime::zero()) return {relay_.turn.now(), relay_.turn.wall_time()};
  return {
      relay_.turn.now(),
      std::chrono::duration_cast<base::WallTime>(relay_.turn.now().time_since_epoch()) + offset};
}

}  // namespace quorate::relay
