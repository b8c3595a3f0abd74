#include "proxy/control/quorum/io/forwarding.h"

#include <set>
#include <utility>

#include "consensus/base/release.h"
#include "proxy/peer/pieces.h"
#include "proxy/redis/quorum/forwards.h"

namespace quorate::control {

namespace {

constexpr size_t kKeptBytes = size_t{1} << 20;
/// The bound on the number of operations covers replies up to this size.
constexpr size_t kSmallReplyBytes = 4 * limits::kKiB;
/// A reply is joined, and copied to its operation, to its RESP2 form and to the client's output.
constexpr size_t kCopiesOfReply = 4;

uint32_t owner_of(const relay::ForwardHeader& header, size_t workers) {
  return relay::OwnerWorkers(header.pool, static_cast<uint32_t>(workers)).worker_of(header.slot);
}

}  // namespace

void Forwarding::deliver(std::vector<relay::Forward> forwards) {
  std::vector<std::vector<relay::Forward>> here;  // by worker
  for (relay::Forward& forward : forwards) {
    if (!forward.is_local) {
      relay::cut(forward, peer::kPieceBytes);
      continue;
    }
    if (forward.is_reply) admit_reply(forward);
    const uint32_t target =
        forward.is_reply ? forward.header.worker : owner_of(forward.header, workers_.size());
    here.resize(workers_.size());
    here[target].push_back(std::move(forward));
  }
  for (size_t i = 0; i < here.size(); ++i) {
    if (!here[i].empty()) workers_[i]->take_forwards(std::move(here[i]));
  }
  std::erase_if(forwards, [](const relay::Forward& forward) { return forward.is_local; });
  if (forwards.empty()) return;
  mailbox_.post([this, others = std::move(forwards)]() mutable { send(others); });
}

void Forwarding::deliver_invalidations(std::vector<relay::RemoteInvalidation> invalidations) {
  std::vector<std::vector<relay::RemoteInvalidation>> by_worker(workers_.size());
  for (relay::RemoteInvalidation& remote : invalidations)
    by_worker[remote.to.worker].push_back(std::move(remote));
  for (size_t i = 0; i < by_worker.size(); ++i) {
    if (!by_worker[i].empty()) workers_[i]->take_invalidations(std::move(by_worker[i]));
  }
}

void Forwarding::send(std::vector<relay::Forward>& forwards) {
  if (membership_ == nullptr) return;
  const auto map = membership_->map();
  std::set<cluster::SessionId> absent;
  for (relay::Forward& forward : forwards) {
    encoded_.clear();
    relay::encode(forward, encoded_);
    if (forward.is_reply) {
      const bool is_long = !forward.more.empty();
      if (!membership_->forwarder().reply_forward(forward.reply_to, encoded_,
                                                  std::move(forward.more)) &&
          is_long) {
        reply(forward.header, forward.reply_to, redis::Forwards::too_long());
      }
      continue;
    }
    const auto session = map->sessions.find(forward.header.to);
    auto sent = member::Delivery::kNobody;
    if (session != map->sessions.end() && raft::number(session->second.member) != 0) {
      sent = membership_->forwarder().forward_to_member(session->second.member, encoded_,
                                                        std::move(forward.more));
    }
    if (sent == member::Delivery::kNobody) {
      absent.insert(forward.header.to);
      give_back(forward, redis::Forwards::not_delivered());
    } else if (sent == member::Delivery::kNotYet) {
      give_back(forward, redis::Forwards::not_yet());
    } else if (sent == member::Delivery::kNoRoom) {
      give_back(forward, redis::Forwards::no_room());
    }
  }
  if (encoded_.capacity() > kKeptBytes) base::release(encoded_);
  membership_->forwarder().flush_forwards();
  for (const cluster::SessionId session : absent) {
    for (const auto& worker : workers_) worker->avoid_peer(session);
  }
}

void Forwarding::reply(const relay::ForwardHeader& to, uint64_t reply_to, std::string how) {
  if (membership_ == nullptr) return;
  relay::Forward reply;
  reply.header = to;
  reply.bytes = std::move(how);
  encoded_.clear();
  relay::encode(reply, encoded_);
  membership_->forwarder().reply_forward(reply_to, encoded_, {});
}

void Forwarding::give_back(const relay::Forward& forward, std::string why) {
  relay::Forward reply;
  reply.header = forward.header;
  reply.is_reply = true;
  reply.bytes = std::move(why);
  workers_[forward.header.worker]->take_forwards({std::move(reply)});
}

bool Forwarding::on_request(uint64_t reply_to, std::string_view bytes, member::Pieces more) {
  auto forward = relay::decode_forward(bytes);
  if (!forward) return false;
  forward->more = std::move(more);
  forward->reply_to = reply_to;
  forward->is_restricted =
      membership_ == nullptr || membership_->forwarder().is_restricted(reply_to);
  // A forged term would take the slot from its owner. The owner learns a real term from the
  // servers.
  if (forward->is_restricted) forward->header.seen = {};
  if (forward->header.pool == cluster::PoolSerial{} && !forward->is_restricted &&
      calls_.on_question) {
    calls_.on_question(reply_to, forward->header);
    return true;
  }
  if (workers_.empty()) {  // the request was meant for this proxy before its restart
    reply(forward->header, reply_to, redis::Forwards::not_delivered());
    return true;
  }
  if (forward->is_restricted) {
    if (auto refusal = refusal_for_observer(*forward)) {
      reply(forward->header, reply_to, std::move(*refusal));
      return true;
    }
  }
  if (membership_ != nullptr && !membership_->forwarder().takes_replies(reply_to)) {
    reply(forward->header, reply_to, redis::Forwards::no_room());
    return true;
  }
  const uint32_t owner = owner_of(forward->header, workers_.size());
  return put(owner, std::move(*forward));
}

/// Returns the outcome for a restricted observer that may not use the pool, or nullopt.
std::optional<std::string> Forwarding::refusal_for_observer(const relay::Forward& forward) {
  if (membership_ == nullptr) return redis::Forwards::not_delivered();
  const auto map = membership_->map();
  const auto pool = map->pools.find(forward.header.pool);
  // The workers may learn of a new pool before they get this forward.
  if (pool == map->pools.end()) return redis::Forwards::not_yet();
  const char* why =
      membership_->forwarder().refusal_for_forward(forward.reply_to, pool->second.spec.name);
  if (why == nullptr) return std::nullopt;
  return redis::Forwards::forbidden(why);
}

bool Forwarding::on_reply(raft::MemberId from, std::string_view bytes, member::Pieces more) {
  auto forward = relay::decode_forward(bytes);
  if (!forward) return false;
  if (forward->header.pool == cluster::PoolSerial{} && calls_.on_answer) {
    calls_.on_answer(from, forward->header);
    return true;
  }
  forward->more = std::move(more);
  forward->is_reply = true;
  admit_reply(*forward);
  return put(forward->header.worker, std::move(*forward));
}

void Forwarding::admit_reply(relay::Forward& forward) {
  size_t size = forward.bytes.size();
  for (const std::string& piece : forward.more) size += piece.size();
  const bool is_dropped = !forward.more.empty() && forward.more.back().empty();
  if (size <= kSmallReplyBytes && !is_dropped) return;
  auto room = std::make_shared<base::Reservation>();
  room->resize(budget_.reserved, size * kCopiesOfReply);
  // A busy worker's mailbox can collect many modest replies before that worker sheds a client.
  const size_t max = budget_.is_modest(room->bytes()) ? budget_.limit.load() : budget_.full_mark();
  if (budget_.use() <= max && !is_dropped) {
    forward.room = std::move(room);
    return;
  }
  std::string outcome = redis::Forwards::without_reply(forward.bytes);
  forward.bytes.swap(outcome);
  base::release(forward.more);
}

bool Forwarding::put(uint32_t worker, relay::Forward forward) {
  if (worker >= workers_.size()) return false;
  incoming_.resize(workers_.size());
  incoming_[worker].reserve(relay::kUsualForwards);
  incoming_[worker].push_back(std::move(forward));
  return true;
}

void Forwarding::deliver_incoming() {
  for (size_t i = 0; i < incoming_.size(); ++i) {
    if (!incoming_[i].empty()) workers_[i]->take_forwards(std::exchange(incoming_[i], {}));
  }
}

void Forwarding::on_group_events(const std::vector<group::Event>& events) {
  for (const group::Event& event : events) {
    if (event.left == cluster::SessionId{}) continue;
    for (const auto& worker : workers_) worker->note_leaver(event.left);
  }
}

void Forwarding::on_member_lost(raft::MemberId member) {
  if (membership_ == nullptr) return;
  for (const auto& [id, session] : membership_->map()->sessions) {
    if (session.member != member) continue;
    for (const auto& worker : workers_) worker->lose_peer(id);
  }
}

}  // namespace quorate::control
