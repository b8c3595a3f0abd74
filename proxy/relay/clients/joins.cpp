#include "proxy/relay/clients/joins.h"

#include <utility>

#include "consensus/base/release.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

namespace {

/// A joined reply is copied up to this many times on its way to the client's output.
constexpr size_t kCopiesOfJoinedReply = 2;

}  // namespace

Join& Joins::open(Session& session, JoinKind kind, uint32_t fragments, bool is_silent) {
  session.pacing.begin_carefully();
  Join& join = open_.emplace();
  join.session = session.id;
  join.slot = session.slots.open();
  join.kind = kind;
  join.open_fragments = fragments;
  if (!free_join_memory_.empty()) {
    join.memory = std::move(free_join_memory_.back());
    free_join_memory_.pop_back();
  }
  join.memory.fragments.resize(fragments);
  join.is_silent = is_silent || session.replies_off || session.skip_next_reply;
  session.skip_next_reply = false;
  ++pools_[session.listener_pool].counters.commands;
  return join;
}

void Joins::count_keys(Session& session, Join& join) {
  const JoinMemory& memory = join.memory;
  join.key_bytes =
      memory.order.size() * sizeof(uint16_t) + memory.keys.size() + memory.key_sizes.size();
  session.joined_bytes += join.key_bytes;
}

void Joins::forward_fragment(Session& session, Link& link, Join& join, uint32_t fragment,
                             bool is_write, wire::ReplyTypes wrong_types) {
  if (is_write) {  // a lost fragment may have been executed
    session.last_write_slot = join.slot;
    session.has_written = true;
  }
  requests_.expect(link, *this,
                   {.owner = join.id,
                    .slot = fragment,
                    .detail = session.database,
                    .arrival = turn_.now(),

                    .is_write = is_write,
                    .wrong_types = wrong_types});
  ++backends_[link.backend()].counters.requests;
  join.fragments()[fragment].backend = link.backend();
  turn_.attend(link);
}

void Joins::answer_fragment(base::SlabId id, uint32_t number, std::string_view reply) {
  Join* join = open_.find(id);
  if (join == nullptr) return;
  Fragment& fragment = join->fragments()[number];
  hold(clients_.find_live(join->session), *join, fragment, reply);
  if (fragment.end == FragmentEnd::kOpen) fragment.end = FragmentEnd::kAnswered;
  if (--join->open_fragments == 0) finish(*join);
}

Session* Joins::session_of(const Pending& pending) {
  if (pending.kind == PendingKind::kClient) return clients_.find_live(pending.owner);
  if (!receives(pending)) return nullptr;
  Join* join = open_.find(pending.owner);
  return join != nullptr ? clients_.find_live(join->session) : nullptr;
}

std::optional<uint32_t> Joins::slot_of(const Pending& pending) {
  if (pending.kind == PendingKind::kClient) return pending.slot;
  if (!receives(pending)) return std::nullopt;
  const Join* join = open_.find(pending.owner);
  return join != nullptr ? std::optional(join->slot) : std::nullopt;
}

uint32_t Joins::commands_before(const Pending& pending) {
  const Session* session = session_of(pending);
  return session != nullptr ? *slot_of(pending) - session->slots.head() : 0;
}

bool Joins::is_abandoned(const Pending& pending) {
  const Join* join = receives(pending) ? open_.find(pending.owner) : nullptr;
  const bool is_clients = pending.kind == PendingKind::kClient || join != nullptr;
  if (!is_clients) return false;
  const Session* session = clients_.find(join != nullptr ? join->session : pending.owner);
  return session != nullptr && session->dead;
}

void Joins::on_reply(Link& link, Pending& pending, const ReplyPiece& piece) {
  Join* join = open_.find(pending.owner);
  if (join == nullptr) {
    pending.kind = PendingKind::kDiscard;
    return;
  }
  Session* session = clients_.find_live(join->session);
  if (session != nullptr) SyncMarkers::note_answered(link, join->session);
  Fragment& fragment = join->fragments()[pending.slot];
  if (fragment.end == FragmentEnd::kOpen) {
    if (session != nullptr)
      output_.tracer().on_request(*session, join->slot, link.backend(), pending.arrival);
    // A read is retried if its connection ends, even in the middle of a large reply.
    if (piece.first) fragment.reply.clear();
    hold(session, *join, fragment, piece.view());
    if (link.is_lent() && session != nullptr && session->tracking != nullptr) [[unlikely]]
      session->tracking->note_reply(link, join->slot);
  }
  if (!piece.last) return;
  if (fragment.end == FragmentEnd::kOpen) fragment.end = FragmentEnd::kAnswered;
  if (--join->open_fragments == 0) finish(*join);
}

void Joins::hold(Session* session, Join& join, Fragment& fragment, std::string_view bytes) {
  const size_t size = join.held_bytes + bytes.size();
  const bool is_wanted = session != nullptr && !join.lacks_memory &&
                         size <= pools_[session->listener_pool].plan->limits.max_split;
  if (is_wanted && size > limits::kBulkReadBytes && join.may_drop_replies() &&
      !memory_.reserve(join.reservation, size * kCopiesOfJoinedReply)) [[unlikely]] {
    drop_replies(*session, join);
  }
  if (!is_wanted || join.lacks_memory) [[unlikely]] {
    base::release(fragment.reply);
    fragment.end = FragmentEnd::kTooLarge;
    return;
  }
  fragment.reply.append(bytes);
  join.held_bytes = size;
  session->joined_bytes += bytes.size();
  output_.check_joined(*session, join.held_bytes + join.key_bytes);
}

void Joins::drop_replies(Session& session) {
  if (session.joined_bytes == 0) return;
  open_.for_each([&](Join& join) {
    const bool holds_any = join.held_bytes + join.key_bytes != 0;
    if (join.session == session.id && holds_any && join.may_drop_replies())
      drop_replies(session, join);
  });
}

void Joins::release_unused() {
  open_.for_each([](Join& join) {
    for (Fragment& fragment : join.fragments()) {
      if (fragment.reply.capacity() > 2 * fragment.reply.size()) fragment.reply.shrink_to_fit();
    }
  });
}

void Joins::on_session_end(Session& session) {
  // A search of all joins for each of a thousand sessions would stall the worker.
  constexpr size_t kBytesWorthOneVisit = 64;
  if (session.joined_bytes == 0) return;
  orphaned_bytes_ += session.joined_bytes;
  if (orphaned_bytes_ < kBytesWorthOneVisit * open_.size()) return;
  orphaned_bytes_ = 0;
  open_.for_each([&](Join& join) {
    const bool is_orphan = join.session == session.id || clients_.find(join.session) == nullptr;
    if (is_orphan && join.may_drop_replies()) release(join);
  });
}

void Joins::drop_replies(Session& session, Join& join) {
  if (!session.dead) {
    clients_.report_limit(session, link::ClientLimit::kMaxMemory,
                          "the reply to a split command was replaced by an error");
  }
  session.joined_bytes -= join.held_bytes + join.key_bytes;
  release(join);
}

void Joins::release(Join& join) {
  join.lacks_memory = true;
  join.reservation.clear();
  join.held_bytes = join.key_bytes = 0;
  base::release(join.memory.order);
  base::release(join.memory.keys);
  base::release(join.memory.key_sizes);
  for (Fragment& fragment : join.fragments()) {
    if (fragment.end == FragmentEnd::kAnswered) fragment.end = FragmentEnd::kTooLarge;
    base::release(fragment.reply);
  }
}

void Joins::finish(Join& join) {
  Session* session = clients_.find_live(join.session);
  if (session != nullptr) session->joined_bytes -= join.held_bytes + join.key_bytes;
  // INFO tolerates missing backends. The join of EXEC is silent, but its client waits for a reply.
  const bool may_hang_up =
      session != nullptr && pools_[session->listener_pool].plan->closes_on_failure &&
      (!join.is_silent || join.kind == JoinKind::kExec) && join.kind != JoinKind::kInfo;
  const Fragment* lost = may_hang_up ? join.first_without_reply() : nullptr;
  if (lost != nullptr && (lost->end != FragmentEnd::kNotExecuted ||
                          pools_[session->listener_pool].plan->closes_if_unavailable())) {
    clients_.hang_up(*session);
  } else if (session != nullptr) {
    base::ByteChain rendered;
    dialects_.of(*session).render_join(*session, join, rendered);
    if (join.held_bytes > limits::kReadBytes) output_.note_large_value(*session, join.held_bytes);
    output_.fill_joined(*session, join.slot, rendered, join.held_bytes, join.is_silent);
  }
  recycle(join.memory);
  open_.erase(join.id);
}

[[gnu::always_inline]] inline void Joins::recycle(JoinMemory& memory) {
  const size_t kept = free_join_memory_.size();
  const size_t max = kept < kKeptLargeJoins ? kKeptLargeBytes : kKeptSmallBytes;
  if (kept >= kKeptJoinMemory || memory.fragments.capacity() * sizeof(Fragment) > max ||
      memory.order.capacity() + memory.keys.capacity() > max / 2) {
    return;
  }
  const size_t count = memory.fragments.size();
  for (Fragment& fragment : memory.fragments) {
    fragment.end = FragmentEnd::kOpen;
    if (fragment.reply.capacity() * count > max) base::release(fragment.reply);
    fragment.reply.clear();
  }
  memory.order.clear();
  memory.keys.clear();
  memory.key_sizes.clear();
  free_join_memory_.push_back(std::move(memory));
}

void Joins::on_no_reply(Backend& backend, const Pending& pending, RequestEnd end) {
  Join* join = open_.find(pending.owner);
  if (join == nullptr) return;
  if (Session* session = clients_.find_live(join->session))
    output_.tracer().on_request(*session, join->slot, backend.number(), pending.arrival);
  Fragment& fragment = join->fragments()[pending.slot];
  fragment.reply.clear();
  fragment.end = end == RequestEnd::kNotExecuted ? FragmentEnd::kNotExecuted
                 : end == RequestEnd::kTimedOut  ? FragmentEnd::kTimedOut
                                                 : FragmentEnd::kUnknown;
  if (--join->open_fragments == 0) finish(*join);
}

void Joins::end_fragment(const Pending& pending, std::string_view reply) {
  Join* join = open_.find(pending.owner);
  if (join == nullptr) return;
  Fragment& fragment = join->fragments()[pending.slot];
  fragment.reply = reply;
  fragment.end = FragmentEnd::kAnswered;
  if (--join->open_fragments == 0) finish(*join);
}

void Joins::move_fragment(const Pending& pending, cluster::BackendId backend) {
  if (Join* join = open_.find(pending.owner)) join->fragments()[pending.slot].backend = backend;
}

std::vector<Pending> Joins::split(Session& session, Pending whole, JoinKind kind,
                                  const std::vector<uint16_t>& part_of_key, uint32_t parts) {
  if (!receives(whole)) {
    Join& join = open_.emplace();
    join.session = session.id;
    join.slot = std::exchange(whole.slot, 0);
    join.kind = kind;
    join.is_write = whole.is_write;
    join.is_silent = std::exchange(whole.shape, kAsIs) == kSilent;
    join.open_fragments = 1;
    join.fragments().resize(1);
    if (kind == JoinKind::kElements) join.memory.order.assign(part_of_key.size(), 0);
    whole.owner = join.id;
    whole.kind = PendingKind::kReceiver;
    whole.receiver = id();
  }
  Join& join = *open_.find(whole.owner);
  std::vector<Pending> requests(parts, whole);
  for (uint32_t part = 1; part < parts; ++part) {
    requests[part].slot = static_cast<uint32_t>(join.fragments().size());
    join.fragments().emplace_back();
    ++join.open_fragments;
  }
  size_t key = 0;
  for (uint16_t& fragment : join.memory.order) {
    if (fragment == whole.slot) fragment = static_cast<uint16_t>(requests[part_of_key[key++]].slot);
  }
  return requests;
}

}  // namespace quorate::relay
