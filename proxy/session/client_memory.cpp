#include "proxy/session/client_memory.h"

namespace quorate::session {

namespace {

/// A reply that waits behind an earlier reply takes at least one chunk.
constexpr size_t kBytesOfHeldSlot = base::ChunkPool::kChunkBytes[0];

size_t command_bytes(const Session& session) {
  size_t bytes = session.carry.size() + session.backlog_bytes() + session.traces.held_bytes();
  if (session.large != nullptr) {
    bytes += session.large->held.size() + session.large->reservation.bytes();
  }
  if (session.postponed != nullptr) bytes += session.postponed->bytes();
  if (session.details != nullptr) bytes += session.details->question_bytes;
  if (session.blocked != nullptr) bytes += session.blocked->held_bytes();
  session.for_each_lent([&](const link::Link& lent) { bytes += lent.held_bytes(); });
  return bytes;
}

size_t reply_bytes(const Session& session) {
  size_t bytes = session.output.size() + session.slots.held_bytes();
  if (session.slots.holds_any()) bytes += session.slots.in_flight() * kBytesOfHeldSlot;
  bytes += session.joined_bytes;
  if (session.hooks != nullptr) bytes += session.hooks->held_bytes();
  if (session.monitor != nullptr) {
    for (const Monitor::Feed& feed : session.monitor->feeds) bytes += feed.held.size();
  }
  return bytes;
}

size_t transaction_bytes(const Transaction& transaction) {
  return transaction.size() + transaction.reservation.bytes() + transaction.watched.held_bytes();
}

size_t subscription_bytes(const Session& session) {
  size_t bytes = 0;
  if (session.subscriber != nullptr) bytes += session.subscriber->held_bytes();
  if (session.tracking != nullptr) bytes += session.tracking->held_bytes();
  return bytes;
}

size_t connection_bytes(const Session& session) {
  if (session.details == nullptr) return sizeof(Session);
  const ClientDetails& details = *session.details;
  return sizeof(Session) + sizeof(ClientDetails) + details.name.capacity() +
         details.library_name.capacity() + details.library_version.capacity();
}

}  // namespace

ClientMemory& ClientMemory::operator+=(const ClientMemory& more) {
  for (const ClientMemoryKind& kind : kClientMemoryKinds) this->*kind.bytes += more.*kind.bytes;
  return *this;
}

ClientMemory memory_of(const Session& session) {
  return {
      .commands = command_bytes(session),
      .replies = reply_bytes(session),
      .transaction = session.transaction != nullptr ? transaction_bytes(*session.transaction) : 0,
      .subscriptions = subscription_bytes(session),
      .connection = connection_bytes(session)};
}

}  // namespace quorate::session
