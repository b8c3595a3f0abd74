#include "proxy/redis/quorum/replica_requests.h"

#include <algorithm>

#include "backends/link/error_replies.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "proxy/quorum/limits.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

namespace {

/// Replies are held until the next fence. This limit keeps that delay short on a slow server.
constexpr size_t kRequestsPerFence = 64;
/// A value is copied to its operation, to the reply, to its RESP2 form and to the client's output.
constexpr size_t kCopiesOfReply = 4;

/// Returns true if the request passes a client's command of an unknown form to the server. Only
/// reads can do that, because writes run inside the acceptor's scripts.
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

/// Returns true if the next request to a replica that a drill makes flaky is one that fails.
[[gnu::noinline]] bool fails_by_drill(Core& relay, link::Backend& replica) {
  const link::InjectedFault& fault = replica.request_fault();
  const bool fails = fault.clients == 1 && fault.fails(relay.random.next());
  if (fails) ++replica.counters.unavailable;
  return fails;
}

/// Returns true if the answer is malformed, or the server has lost the scripts.
bool must_be_renewed(const acceptor::Answer& answer) {
  return answer.kind == acceptor::AnswerKind::kBroken ||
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

}  // namespace

void ReplicaRequests::adopt(const QuorumPool& pool) {
  if (batches_.size() <= pool.id) batches_.resize(pool.id + 1);
  std::erase_if(batches_[pool.id], [&](const Batch& batch) {
    const bool is_empty = batch.requests.empty() && batch.writes.size() == 0;
    return is_empty && !pool.backends.contains(batch.backend);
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

bool ReplicaRequests::admits_script(const QuorumPool& pool, link::Link& link,
                                    const BatchedRequest& request) {
  relay::SendDecision decision =
      gate_.admit(*relay_.pools[pool.id].plan, {&*request.script, 1}, &link);
  if (decision.passes()) {
    gate_.note_next(link, {&*request.script, 1});
    return true;
  }
  stopped_.emplace_back(request.id, std::move(decision.refusal));
  return false;
}

ReplicaRequests::Batch& ReplicaRequests::batch_for(QuorumPool& pool,
                                                   cluster::BackendSerial backend) {
  std::vector<Batch>& batches = batches_[pool.id];
  const auto known = std::ranges::find(batches, backend, &Batch::backend);
  if (known != batches.end()) return *known;
  batches.emplace_back();
  batches.back().backend = backend;
  return batches.back();
}

void ReplicaRequests::add(QuorumPool& pool, cluster::BackendSerial backend,
                          const acceptor::Request& request, quorum::RequestId id,
                          base::SlabId listing, uint32_t tag) {
  Batch& batch = batch_for(pool, backend);
  if (acceptor::Writes::takes(request)) {
    if (!batch.writes.has_room_for(request)) close_writes(pool, batch);
    batch.writes.add(request);
    batch.write_requests.push_back(id);
    return;
  }
  if (!acceptor::only_reads(request)) close_writes(pool, batch);
  if (!batch.has_room) {
    const link::Link* link = pools_.link_to(pool, backend);
    batch.has_room = link != nullptr && link->has_room();
  }
  AcceptorRequest& open = open_.emplace(pool.id);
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
  batch.requests.push_back({open.id, open.expected.replies, batch.bytes.size() - begin,
                            has_unknown_form(request), gate_.call_of(request)});
}

void ReplicaRequests::close_writes(QuorumPool& pool, Batch& batch) {
  if (batch.writes.size() == 0) return;
  const size_t begin = batch.bytes.size();
  batch.writes.encode(batch.bytes);
  AcceptorRequest& open = open_.emplace(pool.id);
  batch.writes.clear();
  open.writes = std::exchange(batch.write_requests, take_list());
  batch.requests.push_back({open.id, 1, batch.bytes.size() - begin});
}

void ReplicaRequests::send(QuorumPool& pool) {
  for (Batch& batch : batches_[pool.id]) {
    close_writes(pool, batch);
    batch.has_room.reset();
    if (batch.requests.empty()) continue;
    link::Link* link = pools_.link_to(pool, batch.backend);
    std::string_view rest = batch.bytes;
    if (link != nullptr) relay_.fences.add(*link, link::FencePurpose::kCheck);
    const bool is_drilled = link != nullptr && relay_.backends.of(*link).request_fault();
    size_t since_fence = 0;
    const auto add_fence = [&] {
      since_fence = 0;
      relay_.fences.add(*link, link::FencePurpose::kBatch);
    };
    for (const BatchedRequest& request : batch.requests) {
      if (link != nullptr && link->has_room() &&
          !(is_drilled && fails_by_drill(relay_, relay_.backends.of(*link)))) {
        if (request.script && !admits_script(pool, *link, request)) [[unlikely]] {
          rest.remove_prefix(request.size);
          continue;
        }
        if (request.is_alone) add_fence();
        send_on_quorum_link(relay_, *this, *link, rest.substr(0, request.size), request.id,
                            request.replies);
        if (request.is_alone || ++since_fence == kRequestsPerFence) add_fence();
      } else {
        unsent_.push_back(request.id);
      }
      rest.remove_prefix(request.size);
    }
    if (link != nullptr) add_fence();
    batch.requests.clear();
    batch.bytes.clear();
    if (batch.bytes.capacity() > quorum::limits::kWarmBytes) base::release(batch.bytes);
  }
}

void ReplicaRequests::on_reply(link::Link& link, link::Pending& pending,
                               const link::ReplyPiece& piece) {
  AcceptorRequest* open = open_.find(pending.owner);
  if (open == nullptr) {
    pending.kind = link::PendingKind::kDiscard;
    return;
  }
  const bool is_only_piece = open->replies_left == 1 && open->replies.empty() && piece.whole();
  const size_t size = open->replies.size() + piece.size;
  if (size > limits::kReadBytes && !relay_.memory.reserve(open->reservation, size * kCopiesOfReply))
      [[unlikely]] {
    // max_memory has no room for the reply, which then counts as lost.
    pending.kind = link::PendingKind::kDiscard;
    return on_lost(open->id, false);
  }
  if (!is_only_piece) {
    open->replies.append(piece.bytes, piece.size);
    if (!piece.last || --open->replies_left != 0) return;
  }
  const std::string kept = std::move(open->replies);
  const base::Reservation reservation = std::move(open->reservation);
  const std::string_view replies = is_only_piece ? piece.view() : std::string_view(kept);
  QuorumPool& pool = pools_[open->pool];
  if (!open->writes.empty()) return on_writes_answered(link, *open, replies);
  const auto answer = acceptor::decode(open->expected, replies);
  const quorum::RequestId request = open->request;
  const base::SlabId listing = open->listing;
  const uint32_t tag = open->tag;
  open_.erase(open->id);
  count_caught_error(relay_.backends.of(link), answer);
  if (must_be_renewed(answer)) broken_.emplace_back(link.backend(), link.opening());
  if (listing != base::SlabId{}) return on_listed_(listing, tag, &answer);
  pools_.coordinator_of(pool).on_answer(request, answer, pools_.now());
  if (reservation.bytes() != 0) pools_.carry_out(pool);  // while the copies have their room
}

void ReplicaRequests::on_writes_answered(link::Link& link, AcceptorRequest& open,
                                         std::string_view reply) {
  QuorumPool& pool = pools_[open.pool];
  auto requests = std::move(open.writes);
  acceptor::WriteAnswers answers(reply, requests.size());
  open_.erase(open.id);
  bool is_fine = true;
  for (const quorum::RequestId request : requests) {
    const acceptor::Answer answer = answers.next();
    count_caught_error(relay_.backends.of(link), answer);
    is_fine = is_fine && !must_be_renewed(answer);
    pools_.coordinator_of(pool).on_answer(request, answer, pools_.now());
  }
  if (!is_fine) broken_.emplace_back(link.backend(), link.opening());
  recycle_list(std::move(requests));
}

void ReplicaRequests::on_lost(base::SlabId id, bool certainly_not_sent) {
  AcceptorRequest* open = open_.find(id);
  if (open == nullptr) return;
  // A request with several replies was sent if its first reply has arrived.
  const bool is_unsent = certainly_not_sent && open->replies.empty();
  QuorumPool& pool = pools_[open->pool];
  const quorum::RequestId request = open->request;
  const base::SlabId listing = open->listing;
  const uint32_t tag = open->tag;
  auto writes = std::move(open->writes);
  open_.erase(id);
  if (listing != base::SlabId{}) return on_listed_(listing, tag, nullptr);
  if (writes.empty())
    return pools_.coordinator_of(pool).on_request_lost(request, is_unsent, pools_.now());
  for (const quorum::RequestId write : writes) {
    pools_.coordinator_of(pool).on_request_lost(write, is_unsent, pools_.now());
  }
  recycle_list(std::move(writes));
}

std::vector<quorum::RequestId> ReplicaRequests::take_list() {
  if (spare_lists_.empty()) return {};
  auto list = std::move(spare_lists_.back());
  spare_lists_.pop_back();
  return list;
}

void ReplicaRequests::recycle_list(std::vector<quorum::RequestId> list) {
  list.clear();
  spare_lists_.push_back(std::move(list));
}

}  // namespace quorate::redis
