#include "proxy/redis/quorum/replica_requests.h"

#include <algorithm>

#include "backends/link/error_replies.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/quorum/limits.h"
#include "proxy/redis/drill/faulty_answers.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

namespace {

/// Replies are held until the next sync marker. This limit keeps that delay short on a slow server.
constexpr size_t kRequestsPerSync = 64;
/// A value is copied to its operation, to the reply, to its RESP2 form and to the client's output.
constexpr size_t kCopiesOfReply = 4;

/// If the values of some reads are larger on average, the next kLoneReads are not merged. Merging
/// would save little, and their replies would need memory all at once.
constexpr size_t kLargeValue = size_t{8} * 1024;
constexpr uint32_t kLoneReads = 256;
/// The most emptied batches of each kind that are kept for reuse.
constexpr size_t kSpareBatches = 256;

template <class Spare>
Spare take_spare(std::vector<Spare>& spares) {
  if (spares.empty()) return {};
  Spare spare = std::move(spares.back());
  spares.pop_back();
  return spare;
}

template <class Spare>
void keep_spare(std::vector<Spare>& spares, Spare spare) {
  spare.clear();
  if (spares.size() < kSpareBatches) spares.push_back(std::move(spare));
}

/// Returns true if the requests differ at most in their server, and are writes.
bool are_same_write(const acceptor::Request& a, const acceptor::Request& b) {
  const auto are_same = [&]<class Write>(const Write* first) {
    const Write* second = std::get_if<Write>(&b.what);
    return first != nullptr && second != nullptr && *first == *second;
  };
  return a.target.key == b.target.key && (are_same(std::get_if<acceptor::Full>(&a.what)) ||
                                          are_same(std::get_if<acceptor::Delta>(&a.what)));
}

/// Returns true if the next request to a replica that a drill makes flaky is one that fails.
[[gnu::noinline]] bool fails_by_drill(Core& relay, link::Backend& replica) {
  const link::InjectedFault& fault = replica.request_fault();
  const bool fails = fault.clients == 1 && fault.fails(relay.random.next());
  if (fails) ++replica.counters.unavailable;
  return fails;
}

/// Returns the pool's servers whose answers a drill changes, and keeps `answers` while a drill
/// runs.
[[gnu::noinline]] FaultyServers faulty_by_drill(Core& relay, const QuorumPool& pool,
                                                std::unique_ptr<FaultyAnswers>& answers) {
  FaultyServers faulty;
  if (!relay.pools.plan().drill.is_running()) {
    answers.reset();
    return faulty;
  }
  for (const auto& [serial, id] : pool.backends) {
    const link::InjectedFault& fault = relay.backends[id].request_fault();
    if (fault.changes_answers()) faulty[serial] = fault.kind;
  }
  if (!faulty.empty() && answers == nullptr) answers = std::make_unique<FaultyAnswers>();
  return faulty;
}

/// Returns true if the answer is malformed, or the server has lost the scripts. In a byzantine pool
/// a malformed answer may come from one damaged key, whose repair needs the link.
bool must_be_renewed(const acceptor::Answer& answer, const PoolPlan& pool) {
  return (answer.kind == acceptor::AnswerKind::kBroken && !pool.distrusts_backends()) ||
         (answer.kind == acceptor::AnswerKind::kNack && answer.nack == acceptor::Nack::kNoScript);
}

/// Counts an error that a script has caught and returned as a string. The relay counts the errors
/// that come as errors, whose text follows a '-'.
void count_caught_error(link::Backend& backend, const acceptor::Answer& answer) {
  const bool is_error =
      answer.kind == acceptor::AnswerKind::kError || answer.kind == acceptor::AnswerKind::kNack;
  if (is_error && !answer.reply.empty() && *(answer.reply.data() - 1) != '-') {
    backend.counters.count_error(link::code_of_text(answer.reply));
  }
}

/// Counts an error of the server itself. NOSCRIPT ends with the next connection.
void count_refusal(link::Backend& backend, const acceptor::Answer& answer) {
  const bool is_refusal = answer.kind == acceptor::AnswerKind::kNack
                              ? answer.nack != acceptor::Nack::kNoScript
                              : answer.kind == acceptor::AnswerKind::kBroken;
  if (is_refusal && !answer.reply.empty())
    ++backend.counters.refused_requests[static_cast<size_t>(link::code_of_text(answer.reply))];
}

}  // namespace

ReplicaRequests::ReplicaRequests(Core& relay, QuorumPools& pools, ScriptGate& gate,
                                 OnListed on_listed)
    : Receiver(relay.receivers),
      relay_(relay),
      pools_(pools),
      gate_(gate),
      on_listed_(std::move(on_listed)) {}

ReplicaRequests::~ReplicaRequests() = default;

void ReplicaRequests::adopt(const QuorumPool& pool) {
  if (batches_.size() <= pool.id) batches_.resize(pool.id + 1);
  std::erase_if(batches_[pool.id], [&](const std::unique_ptr<Batch>& batch) {
    const bool is_empty =
        batch->requests.empty() && batch->writes.empty() && batch->reads.size() == 0;
    // The FenceCache must last as long as the server may get writes.
    return is_empty && pool.table->find_backend(batch->backend) == nullptr;
  });
}

void ReplicaRequests::forget(cluster::PoolId pool) {
  batches_[pool].clear();
  std::vector<base::SlabId> ids;
  open_.for_each([&](const AcceptorRequest& request) {
    if (request.pool == pool) ids.push_back(request.id);
  });
  for (const base::SlabId id : ids) open_.erase(id);
}

void ReplicaRequests::renew_broken_links() {
  for (const auto& [backend, opening] : std::exchange(broken_, {})) {
    renew_quorum_link(relay_, backend, opening);
  }
}

void ReplicaRequests::report_unsent() {
  for (const base::SlabId id : std::exchange(unsent_, {})) on_lost(id, true);
  for (const auto& [id, reply] : std::exchange(refused_, {})) {
    if (AcceptorRequest* open = open_.find(id)) on_answered(nullptr, *open, reply);
  }
  for (const auto& [id, refusal] : std::exchange(stopped_, {})) {
    const AcceptorRequest* open = open_.find(id);
    if (open == nullptr) continue;
    QuorumPool& pool = pools_[open->pool];
    const quorum::RequestId request = open->request;
    open_.erase(id);
    acceptor::Answer answer;
    answer.kind = refusal.empty() ? acceptor::AnswerKind::kNack : acceptor::AnswerKind::kError;
    answer.nack = refusal.empty() ? acceptor::Nack::kBusy : acceptor::Nack::kNone;
    answer.reply = refusal;
    pools_.coordinator_of(pool).on_answer(request, answer, pools_.now());
  }
}

bool ReplicaRequests::admits_scripts(const QuorumPool& pool, link::Link& link, const Batch& batch,
                                     const BatchedRequest& request) {
  const auto calls = std::span(batch.scripts).subspan(request.first_script, request.scripts);
  relay::SendDecision decision = gate_.admit(*relay_.pools[pool.id].plan, calls, &link);
  if (decision.passes()) {
    gate_.note_next(link, calls);
    return true;
  }
  stopped_.emplace_back(request.id, std::move(decision.refusal));
  return false;
}

ReplicaRequests::Batch& ReplicaRequests::batch_for(QuorumPool& pool,
                                                   cluster::BackendSerial backend) {
  const auto known = std::ranges::find(batches_[pool.id], backend, &Batch::backend);
  if (known != batches_[pool.id].end()) return **known;
  Batch& batch = *batches_[pool.id].emplace_back(std::make_unique<Batch>());
  batch.backend = backend;
  return batch;
}

/// Only reads can do that, because writes run inside the acceptor's scripts.
bool ReplicaRequests::has_unknown_form(const acceptor::Request& request) {
  const auto* read = std::get_if<acceptor::Read>(&request.what);
  if (read == nullptr || read->form != acceptor::ReadForm::kCommand) return false;
  command_.clear();
  wire::append_array(command_, read->argument_count);
  command_.append(read->arguments);
  const char* end = command_.data() + command_.size();
  bool is_known = false;
  if (wire::frame_request(command_.data(), end, {}, framed_) == wire::RequestStatus::kComplete) {
    const auto lookup = wire::look_up_command(framed_.arguments);
    is_known = lookup.error == wire::CommandError::kNone &&
               wire::form_of(lookup.spec->id, framed_.arguments).is_known;
  }
  if (command_.capacity() > quorum::limits::kWarmBytes) {
    base::release(command_);
    framed_ = {};
  }
  return !is_known;
}

void ReplicaRequests::add(QuorumPool& pool, std::span<const quorum::Output::Asked> requests) {
  for (size_t i = 0; i < requests.size();) {
    const auto& [id, backend, request, is_for_operation] = requests[i++];
    const bool serves_client = is_for_operation && !cluster::is_canary_key(request.target.key);
    Batch& first = batch_for(pool, backend);
    first.serves_client |= serves_client;
    const auto kind = acceptor::Writes::kind_of(request);
    if (!kind) {
      add(pool, backend, request, id);
      continue;
    }
    if (!first.writes.has_room_for(request.target)) close_writes(pool, first);
    first.writes.add(request, *kind, static_cast<uint64_t>(id));
    // A proposal goes to all replicas, and is encoded only once.
    for (; i < requests.size() && requests[i].backend != backend &&
           are_same_write(request, requests[i].request);
         ++i) {
      Batch& batch = batch_for(pool, requests[i].backend);
      batch.serves_client |= serves_client;
      const acceptor::Target& target = requests[i].request.target;
      if (!batch.writes.has_room_for(target)) close_writes(pool, batch);
      batch.writes.add_last_of(first.writes, target, static_cast<uint64_t>(requests[i].id));
    }
  }
}

void ReplicaRequests::add(QuorumPool& pool, cluster::BackendSerial backend,
                          const acceptor::Request& request, quorum::RequestId id,
                          base::SlabId listing, uint32_t tag) {
  Batch& batch = batch_for(pool, backend);
  batch.serves_client |= listing != base::SlabId{};
  const bool is_alone = has_unknown_form(request);
  if (!is_alone && listing == base::SlabId{} && acceptor::Reads::takes(request)) {
    return add_read(pool, batch, request, static_cast<uint64_t>(id), false);
  }
  const bool is_write = !acceptor::only_reads(request);
  if (is_write) {
    close_writes(pool, batch);
    batch.fence.note_lone_write(request, pool.coordinator.latest_counter());
  }
  if (!batch.has_room) {
    const link::Link* link = pools_.link_to(pool, backend);
    batch.has_room = link != nullptr && link->has_room();
  }
  AcceptorRequest& open = open_.emplace(pool.id, backend, Kind::kOne);
  open.request = id;
  open.listing = listing;
  open.tag = tag;
  if (!*batch.has_room || batch.bytes.size() > limits::kRequestHighWater) {
    unsent_.push_back(open.id);  // not encoded: a large request may be retried many times
    return;
  }
  const size_t begin = batch.bytes.size();
  acceptor::encode(request, batch.bytes);
  open.expected = acceptor::expected_of(request);
  open.replies_left = open.expected.replies;
  const size_t first_script = batch.scripts.size();
  gate_.add_calls_in(request, batch.scripts);
  batch.requests.push_back({.id = open.id,
                            .replies = open.expected.replies,
                            .size = batch.bytes.size() - begin,
                            .is_write = is_write,
                            .is_alone = is_alone,
                            .first_script = first_script,
                            .scripts = batch.scripts.size() - first_script});
}

void ReplicaRequests::add_read(QuorumPool& pool, Batch& batch, const acceptor::Request& request,
                               uint64_t id, bool is_repeated) {
  if (!batch.reads.has_room_for(request.target)) close_reads(pool, batch);
  if (batch.lone_reads > 0) {
    --batch.lone_reads;
    close_reads(pool, batch);
  }
  batch.reads.add(request, id).is_repeated = is_repeated;
}

void ReplicaRequests::close_writes(QuorumPool& pool, Batch& batch) {
  if (batch.writes.empty()) return;
  const size_t begin = batch.bytes.size();
  batch.fence.prepare(batch.writes.list());
  AcceptorRequest& open = open_.emplace(pool.id, batch.backend, Kind::kWrites);
  open.writes = batch.writes.close(batch.bytes, take_spare(spare_writes_));
  batch.requests.push_back({.id = open.id, .size = batch.bytes.size() - begin, .is_write = true});
}

void ReplicaRequests::close_reads(QuorumPool& pool, Batch& batch) {
  if (batch.reads.size() == 0) return;
  const size_t begin = batch.bytes.size();
  batch.fence.prepare(batch.reads);
  AcceptorRequest& open = open_.emplace(pool.id, batch.backend, Kind::kReads);
  open.reads = std::exchange(batch.reads, take_spare(spare_reads_));
  open.replies_left = open.reads.encode(batch.bytes);
  batch.requests.push_back({.id = open.id,
                            .replies = open.replies_left,
                            .size = batch.bytes.size() - begin,
                            .values = open.reads.size()});
}

void ReplicaRequests::send(QuorumPool& pool) {
  for (const std::unique_ptr<Batch>& owned : batches_[pool.id]) {
    Batch& batch = *owned;
    close_writes(pool, batch);
    close_reads(pool, batch);
    batch.has_room.reset();
    if (batch.requests.empty()) continue;
    link::Link* link = pools_.link_to(pool, batch.backend);
    if (link != nullptr && waits_for_generation(pool, batch, *link)) continue;
    send_requests(pool, batch, link);
    batch.serves_client = false;
    batch.refusal.reset();
    batch.requests.clear();
    batch.scripts.clear();
    batch.bytes.clear();
    if (batch.bytes.capacity() > quorum::limits::kWarmBytes) base::release(batch.bytes);
  }
}

bool ReplicaRequests::waits_for_generation(QuorumPool& pool, Batch& batch, link::Link& link) {
  if (batch.fence.may_write(link.opening()) || batch.refusal ||
      std::ranges::none_of(batch.requests, &BatchedRequest::is_write)) {
    return false;
  }
  if (!batch.fence.is_raising()) {
    command_.clear();
    acceptor::encode_raise_generation(pool.table->pool(), batch.fence.begin_raise(), command_);
    const base::SlabId id = open_.emplace(pool.id, batch.backend, Kind::kRaiseGeneration).id;
    const bool holds_replies = !distrusts(pool.id);
    if (holds_replies) relay_.sync_markers.add(link, link::SyncPurpose::kCheck);
    send_on_quorum_link(relay_, *this, link, command_, id, 1);
    ++relay_.backends.of(link).counters.own_requests;
    if (holds_replies) relay_.sync_markers.add(link, link::SyncPurpose::kBatch);
  }
  return batch.bytes.size() <= limits::kRequestHighWater;
}

void ReplicaRequests::send_requests(QuorumPool& pool, Batch& batch, link::Link* link) {
  if (link == nullptr) {
    for (const BatchedRequest& request : batch.requests) unsent_.push_back(request.id);
    return;
  }
  const bool holds_replies = !distrusts(pool.id);
  if (holds_replies) relay_.sync_markers.add(*link, link::SyncPurpose::kCheck);
  link::Backend& backend = relay_.backends.of(*link);
  const bool may_write = batch.fence.may_write(link->opening());
  size_t since_sync = 0;
  const auto add_sync_marker = [&] {
    since_sync = 0;
    if (holds_replies) relay_.sync_markers.add(*link, link::SyncPurpose::kBatch);
  };
  std::string_view rest = batch.bytes;
  for (const BatchedRequest& request : batch.requests) {
    const std::string_view bytes = rest.substr(0, request.size);
    rest.remove_prefix(request.size);
    const bool is_barred = request.is_write && !may_write;
    if (is_barred && batch.refusal && !batch.refusal->empty()) {
      refused_.emplace_back(request.id, *batch.refusal);
    } else if (is_barred || !link->has_room() ||
               (backend.request_fault() && fails_by_drill(relay_, backend))) {
      unsent_.push_back(request.id);
    } else if (request.scripts == 0 || admits_scripts(pool, *link, batch, request)) {
      if (request.is_write) batch.fence.note_sent(open_.find(request.id)->writes, link->opening());
      if (request.is_alone) add_sync_marker();
      send_on_quorum_link(relay_, *this, *link, bytes, request.id, request.replies);
      if (!batch.serves_client) ++backend.counters.own_requests;
      since_sync += request.values;
      if (request.is_alone || since_sync >= kRequestsPerSync) add_sync_marker();
    }
  }
  add_sync_marker();
}

void ReplicaRequests::on_reply(link::Link& link, link::Pending& pending,
                               const link::ReplyPiece& piece) {
  AcceptorRequest* open = open_.find(pending.owner);
  if (open == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const bool is_only_piece = open->replies_left == 1 && open->replies.empty() && piece.whole();
  const size_t size = open->dropped + open->replies.size() + piece.size;
  if (size > limits::kReadBytes && !keeps_large_reply(*open, size, piece.last)) [[unlikely]]
    return drop_piece(*open, pending, size, piece.last);
  if (!is_only_piece) {
    if (open->replies.empty()) open->replies.swap(spare_replies_);
    open->replies.append(piece.bytes, piece.size);
    if (!piece.last || --open->replies_left != 0) return;
  }
  std::string kept = std::move(open->replies);
  const base::Reservation reservation = std::move(open->reservation);
  QuorumPool& pool = pools_[open->pool];
  on_answered(&link, *open, is_only_piece ? piece.view() : std::string_view(kept));
  if (reservation.bytes() != 0) pools_.carry_out(pool);  // while the copies have their room
  if (is_only_piece || kept.capacity() > quorum::limits::kWarmBytes) return;
  kept.clear();
  spare_replies_.swap(kept);
}

void ReplicaRequests::on_answered(link::Link* link, AcceptorRequest& open,
                                  std::string_view replies) {
  switch (open.kind) {
    case Kind::kWrites: return on_writes_answered(link, open, replies);
    case Kind::kReads: return on_reads_answered(link, open, replies);
    case Kind::kRaiseGeneration: return on_generation_answered(link, open, replies);
    case Kind::kOne: break;
  }
  QuorumPool& pool = pools_[open.pool];
  const auto answer = acceptor::decode(open.expected, replies);
  const quorum::RequestId request = open.request;
  const base::SlabId listing = open.listing;
  const uint32_t tag = open.tag;
  open_.erase(open.id);
  inspect(link, answer);
  if (listing != base::SlabId{}) return on_listed_(listing, tag, &answer);
  pools_.coordinator_of(pool).on_answer(request, answer, pools_.now());
}

void ReplicaRequests::on_writes_answered(link::Link* link, AcceptorRequest& open,
                                         std::string_view reply) {
  QuorumPool& pool = pools_[open.pool];
  quorum::FenceCache& fence = batch_for(pool, open.backend).fence;
  acceptor::WriteList list = std::move(open.writes);
  open_.erase(open.id);
  acceptor::WriteAnswers answers(reply, list.writes.size());
  if (link != nullptr) fence.note_reply(list, answers, link->opening());
  const quorum::Now now = pools_.now();
  for (const acceptor::BatchedWrite& write : list.writes) {
    const acceptor::Answer answer = answers.next();
    if (link != nullptr) fence.note_answer(*pool.table, write, answer);
    inspect(link, answer);
    pools_.coordinator_of(pool).on_answer(quorum::RequestId{write.id}, answer, now);
  }
  keep_spare(spare_writes_, std::move(list.writes));
}

void ReplicaRequests::on_reads_answered(link::Link* link, AcceptorRequest& open,
                                        std::string_view replies) {
  QuorumPool& pool = pools_[open.pool];
  Batch& batch = batch_for(pool, open.backend);
  acceptor::Reads reads = std::move(open.reads);
  open_.erase(open.id);
  if (replies.size() > reads.size() * kLargeValue) batch.lone_reads = kLoneReads;
  const acceptor::ReadList list = reads.list();
  acceptor::ReadAnswers answers(list, replies);
  batch.fence.note_reply(list, answers);
  const quorum::Now now = pools_.now();
  pools_.mark_pending(pool);
  std::optional<FaultyServers> faulty;
  if (relay_.pools.plan().drill.is_running() || faulty_answers_ != nullptr) [[unlikely]] {
    faulty = faulty_by_drill(relay_, pool, faulty_answers_);
  }
  for (size_t i = 0; i < reads.size(); ++i) {
    const acceptor::BatchedRead& read = list.reads[i];
    std::optional<acceptor::Answer> answer = answers.next();
    batch.fence.note_answer(*pool.table, read, answer);
    if (!answer) {
      add_read(pool, batch, reads.request_at(i), read.id, true);
      continue;
    }
    inspect(link, *answer);
    if (faulty && !faulty->empty()) [[unlikely]] {
      answer = faulty_answers_->apply(
          {*pool.table, relay_.pools[pool.id].plan->consistency, *faulty, batch.backend},
          reads.request_at(i), *answer);
    }
    pools_.coordinator_of(pool).on_answer(quorum::RequestId{read.id}, *answer, now);
  }
  keep_spare(spare_reads_, std::move(reads));
}

void ReplicaRequests::on_generation_answered(link::Link* link, AcceptorRequest& open,
                                             std::string_view reply) {
  QuorumPool& pool = pools_[open.pool];
  Batch& batch = batch_for(pool, open.backend);
  open_.erase(open.id);
  const acceptor::Answer answer = acceptor::decode_raised_generation(reply);
  inspect(link, answer);
  // The writes that have waited get the refusal, as they would from the server.
  if (!batch.fence.end_raise(answer) && !batch.requests.empty()) {
    batch.refusal = answer.kind == acceptor::AnswerKind::kNack ? reply : std::string_view();
  }
  pools_.mark_pending(pool);
}

void ReplicaRequests::inspect(link::Link* link, const acceptor::Answer& answer) {
  if (link == nullptr || answer.kind == acceptor::AnswerKind::kOk) return;
  count_caught_error(relay_.backends.of(*link), answer);
  count_refusal(relay_.backends.of(*link), answer);
  const std::pair connection(link->backend(), link->opening());
  if (must_be_renewed(answer, *relay_.backends.pool_of(*link).plan) &&
      (broken_.empty() || broken_.back() != connection)) {
    broken_.push_back(connection);
  }
}

size_t ReplicaRequests::largest_reply(const AcceptorRequest& open) {
  if (open.kind == Kind::kWrites) return limits::kReadBytes;
  return open.expected.question == acceptor::Expected::Question::kKeys
             ? quorum::limits::kLargestByzantineList
             : quorum::limits::kLargestByzantineReply;
}

bool ReplicaRequests::keeps_large_reply(AcceptorRequest& open, size_t size, bool is_last_piece) {
  if (!distrusts(open.pool)) return relay_.memory.reserve(open.reservation, size * kCopiesOfReply);
  // The server must not hold the room for the copies while it withholds the end.
  const bool is_complete = is_last_piece && open.replies_left == 1;
  return open.dropped == 0 && size <= largest_reply(open) &&
         relay_.memory.reserve(open.reservation, size * (is_complete ? kCopiesOfReply : 1));
}

void ReplicaRequests::drop_piece(AcceptorRequest& open, link::Pending& pending, size_t size,
                                 bool is_last_piece) {
  const bool is_bounded = distrusts(open.pool);
  const auto values = static_cast<size_t>(std::ranges::count(
      open.reads.list().reads, acceptor::ReadForm::kString, &acceptor::BatchedRead::form));
  const bool is_impossible = is_bounded && size > largest_reply(open) * std::max<size_t>(values, 1);
  // The reads are repeated only after the last piece, because the link may have to be closed.
  if (is_bounded && !is_impossible && !is_last_piece) {
    open.dropped = size;
    base::release(open.replies);
    return open.reservation.clear();
  }
  pending.kind = link::PendingKind::kDiscard;
  if (!is_impossible || open.reads.size() != 1) return on_too_large(open);
  QuorumPool& pool = pools_[open.pool];
  const quorum::RequestId read{open.reads.list().reads.front().id};
  open_.erase(open.id);
  pools_.coordinator_of(pool).on_answer(read, {.kind = acceptor::AnswerKind::kTorn}, pools_.now());
}

void ReplicaRequests::on_too_large(AcceptorRequest& open) {
  if (open.reads.size() <= 1) return on_lost(open.id, false);
  // One large value must not fail the other reads.
  QuorumPool& pool = pools_[open.pool];
  Batch& batch = batch_for(pool, open.backend);
  acceptor::Reads reads = std::move(open.reads);
  open_.erase(open.id);
  batch.lone_reads = kLoneReads;
  for (size_t i = 0; i < reads.size(); ++i) {
    add_read(pool, batch, reads.request_at(i), reads.list().reads[i].id, true);
  }
  pools_.mark_pending(pool);
}

void ReplicaRequests::on_lost(base::SlabId id, bool certainly_not_sent) {
  AcceptorRequest* open = open_.find(id);
  if (open == nullptr) return;
  if (open->kind == Kind::kRaiseGeneration) return on_generation_answered(nullptr, *open, {});
  // A request with several replies was sent if its first reply has arrived.
  const bool is_unsent = certainly_not_sent && open->replies.empty();
  QuorumPool& pool = pools_[open->pool];
  AcceptorRequest lost = std::move(*open);
  open_.erase(id);
  const auto report = [&](quorum::RequestId request) {
    pools_.coordinator_of(pool).on_request_lost(request, is_unsent, pools_.now());
  };
  if (lost.listing != base::SlabId{}) return on_listed_(lost.listing, lost.tag, nullptr);
  if (lost.kind == Kind::kOne) return report(lost.request);
  for (const auto& write : lost.writes.writes) report(quorum::RequestId{write.id});
  for (const auto& read : lost.reads.list().reads) report(quorum::RequestId{read.id});
}

}  // namespace quorate::redis
