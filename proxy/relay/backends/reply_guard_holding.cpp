// The part of ReplyGuard that holds replies until their sync marker matches.
//
// The guard searches for the sync marker's reply as plain bytes. So the reply is found even after
// garbage, and the link is in step again from there. A Redis that refuses ECHO sends an error
// instead, but the held command could have forged that error. The guard therefore sends the
// "probe", a second sync marker that cannot be refused, and uses the sync marker whose reply it
// finds first.
#include <algorithm>
#include <cstring>
#include <utility>

#include "proxy/relay/backends/reply_guard.h"

namespace quorate::relay {

using link::HeldReplies;
using link::Link;
using link::SyncMarker;
using link::SyncPurpose;

namespace {

constexpr size_t kNoSyncReply = std::string_view::npos;
/// Above this size, or without room in max_memory, a batch's replies are passed on at once, and the
/// sync marker is checked later.
constexpr size_t kHeldBatchBytes = 8 * limits::kMiB;
/// The near cache keeps no reply of this size, so it is passed on at once, too.
constexpr size_t kHeldFillBytes = 128 * limits::kKiB;
/// The last bytes of a dropped reply are kept, because the sync marker's reply may begin in them.
constexpr size_t kKeptTailBytes = 8 * limits::kKiB;
/// A server that has lost a sync marker and goes on answering is never silent, so no other time
/// limit would end the wait.
constexpr std::chrono::seconds kLongestDoubt{5};
constexpr std::chrono::seconds kLongestReply{60};

template <class Scanner>
bool scans_as(std::string_view bytes, uint32_t count, bool has_pushes) {
  while (!bytes.empty()) {
    const auto progress = Scanner().feed(bytes.data(), bytes.data() + bytes.size());
    if (!progress.done || progress.broken) return false;
    const bool is_push = has_pushes && bytes.starts_with('>');
    if (!is_push && count-- == 0) return false;
    bytes.remove_prefix(progress.consumed);
  }
  return count == 0;
}

/// Returns true if `bytes` are exactly `count` whole replies.
bool are_replies(link::Flavor flavor, std::string_view bytes, uint32_t count) {
  switch (flavor) {
    case link::Flavor::kResp2:
    case link::Flavor::kResp3: break;
    case link::Flavor::kMemcachedText: return scans_as<wire::TextReplyScanner>(bytes, count, false);
    case link::Flavor::kMemcachedBinary:
      return scans_as<wire::BinaryReplyScanner>(bytes, count, false);
  }
  return scans_as<wire::ReplyScanner>(bytes, count, flavor == link::Flavor::kResp3);
}

/// Returns true if the held bytes are more than `expected` replies, or hold an error that may be
/// the sync marker's. Goes on where the last call stopped.
bool may_lack_sync_reply(HeldReplies& held, uint32_t expected) {
  const std::string_view bytes = held.bytes;
  while (held.scanned < bytes.size()) {
    const auto progress =
        held.scanner.feed(bytes.data() + held.scanned, bytes.data() + bytes.size());
    if (progress.broken) return true;
    held.scanned += progress.consumed;
    if (!progress.done) break;
    held.scanner.reset();
    const std::string_view reply = bytes.substr(std::exchange(held.reply_begin, held.scanned));
    if (++held.replies > expected || link::sync_refusal(reply) != link::SyncRefusal::kNone) {
      return true;
    }
  }
  return false;
}

}  // namespace

/// Returns the offset of the sync marker's reply in `bytes`. The first `searched` bytes were
/// searched before.
size_t ReplyGuard::find_reply(const Link& link, const SyncMarker& marker, std::string_view bytes,
                              size_t searched) {
  scratch_.clear();
  marker.append_mark(backends_.of(link).server_version, scratch_);
  const size_t from = searched - std::min(searched, scratch_.size());
  const void* mark =
      memmem(bytes.data() + from, bytes.size() - from, scratch_.data(), scratch_.size());
  if (mark == nullptr) return kNoSyncReply;
  return marker.reply_begin(bytes,
                            static_cast<size_t>(static_cast<const char*>(mark) - bytes.data()));
}

/// The unread bytes of the link belong to replies that the first sync marker holds.
ReplyGuard::Outcome ReplyGuard::hold(Link& link) {
  const std::string_view unread = link.framer.unread();
  if (unread.empty()) return Outcome::kWait;
  const SyncMarker marker = link.sync.in_flight.front();
  if (!link.sync.held) {  // most often the marker comes in the same read, and nothing is copied
    const size_t size = find_reply(link, marker, unread, 0);
    if (size != kNoSyncReply) return release(link, size, false);
    link.sync.held.emplace().since = turn_.now();
  }
  HeldReplies& held = *link.sync.held;
  const size_t searched = held.bytes.size();
  held.bytes.append(unread);
  link.framer.read_from(unread.substr(unread.size()));
  if (const size_t size = find_reply(link, marker, held.bytes, searched); size != kNoSyncReply) {
    const bool is_cut = held.is_cut;
    read_held_again(link, held);
    return release(link, size, is_cut);
  }
  if (held.probe) {
    const size_t size = find_reply(link, *held.probe, held.bytes, searched);
    if (size != kNoSyncReply) return release_up_to_probe(link, held, *held.probe, size);
  } else if (link.speaks_resp() && may_lack_sync_reply(held, marker.held)) {
    held.probe = sync_markers_.queue(link, SyncPurpose::kCheck, link::SyncForm::kUnknownCommand);
    turn_.attend(link);
  }
  const bool may_be_one_reply = link.speaks_resp() && !held.probe;
  if (turn_.now() - held.since > (may_be_one_reply ? kLongestReply : kLongestDoubt)) {
    close_out_of_step(link, "a sync marker was not answered");
    return Outcome::kClosed;
  }
  if (held.is_cut || held.bytes.size() > limits::kReadBytes) link.times.progress = turn_.now();
  return limit_held(link, held);
}

/// Makes the link read the held bytes next.
void ReplyGuard::read_held_again(Link& link, HeldReplies& held) {
  released_ = std::move(held.bytes);
  link.sync.held.reset();
  link.framer.read_from(released_);
  turn_.allow_borrowing(false);
  sync_markers_.start_interval();  // the bytes are freed at the end of the interval
}

/// The reply to the first sync marker begins behind `size` unread bytes.
ReplyGuard::Outcome ReplyGuard::release(Link& link, size_t size, bool is_cut) {
  const uint32_t count = std::exchange(link.sync.in_flight.front().held, 0);
  if (size > limits::kReadBytes) note_large_reply(link, size);
  if (!is_cut) {
    if (are_replies(link.flavor(), link.framer.unread().substr(0, size), count))
      return Outcome::kGoOn;
    report(link, "not one reply for each command between two sync markers", 0);
  }
  if (link.kind() != link::LinkKind::kMain) {  // the dropped bytes may hold invalidations
    closer_.give_up(link);
    return Outcome::kClosed;
  }
  link.framer.read_from(link.framer.unread().substr(size));
  const uint64_t opening = link.opening();
  for (uint32_t i = 0; i < count; ++i) {
    const link::Pending pending = link.pendings().front();
    link.pendings().front().kind = link::PendingKind::kDiscard;
    if (pending.kind != link::PendingKind::kDiscard) {
      closer_.end_request(backends_.of(link), pending, RequestEnd::kUnknown);
    }
    delivery_.finish_request(link);
    if (link.opening() != opening || link.state() == link::LinkState::kClosed) {
      return Outcome::kClosed;
    }
  }
  return Outcome::kGoOn;
}

/// The first sync marker was refused or lost. The reply to the probe begins behind `size` held
/// bytes, so these must be one reply for each request and each sync marker before the probe.
ReplyGuard::Outcome ReplyGuard::release_up_to_probe(Link& link, HeldReplies& held,
                                                    const SyncMarker& probe, size_t size) {
  auto& markers = link.sync.in_flight;
  uint32_t count = probe.position - link.popped();
  for (uint32_t i = 0; markers[i].begin != probe.begin; ++i, ++count) markers[i].held = 0;
  const std::string_view bytes = std::string_view(held.bytes).substr(0, size);
  if (held.is_cut || !are_replies(link.flavor(), bytes, count)) {
    backends_.of(link).refuses_echo = true;  // the next connection then needs no probe
    close_out_of_step(link, "a sync marker was not answered");
    return Outcome::kClosed;
  }
  read_held_again(link, held);
  return Outcome::kGoOn;
}

/// Reports a large held reply to Delivery, which gets the reply in one piece and would not notice
/// that the client reads large values.
void ReplyGuard::note_large_reply(Link& link, size_t size) {
  Session* session = joins_.session_of(link.pendings().front());
  if (session != nullptr) delivery_.note_large_reply(link, *session, size);
}

bool ReplyGuard::may_hold_more(const Link& link, HeldReplies& held, const Session* session) {
  if (held.bytes.size() > backends_.pool_of(link).plan->limits.max_client_output) return false;
  if (memory_.reserve(held.reservation, held.bytes.size())) return true;
  if (session != nullptr) {
    clients_.report_limit(*session, link::ClientLimit::kMaxMemory,
                          "the client was closed: there was no room for its reply");
  }
  return false;
}

/// Treats a large reply as on any shared link: a read is retried on a side link, and any other
/// reply is held within max_client_output and max_memory.
ReplyGuard::Outcome ReplyGuard::limit_held(Link& link, HeldReplies& held) {
  SyncMarker& marker = link.sync.in_flight.front();
  if (marker.purpose == SyncPurpose::kBatch) {
    if (held.bytes.size() <= kHeldBatchBytes &&
        memory_.reserve(held.reservation, held.bytes.size()))
      return Outcome::kWait;
    marker.held = 0;
    read_held_again(link, held);
    return Outcome::kGoOn;
  }
  if (link.kind() == link::LinkKind::kTracking && held.bytes.size() > kHeldFillBytes) {
    // The sync marker must still match before the next fill gets a reply.
    marker.held = 0;
    marker.follows_unknown = true;
    read_held_again(link, held);
    return Outcome::kGoOn;
  }
  if (!held.is_cut) {
    if (held.bytes.size() <= limits::kHeldReplyBytes) return Outcome::kWait;
    link::Pending& pending = link.pendings().front();
    Session* session = joins_.session_of(pending);
    const bool may_go_aside = session != nullptr && link.speaks_resp() && !held.probe &&
                              pending.kind == link::PendingKind::kClient;
    note_large_reply(link, held.bytes.size());
    if (may_go_aside && links_.retry_on_side(link, pending, *session)) {
      pending.kind = link::PendingKind::kDiscard;
    } else if (may_hold_more(link, held, session)) {
      return Outcome::kWait;
    } else if (session != nullptr) {
      clients_.cut_off(*session);
    }
    held.is_cut = true;
    held.reservation.clear();
  }
  size_t dropped = held.bytes.size() - std::min(held.bytes.size(), kKeptTailBytes);
  if (link.speaks_resp() && !held.probe) {  // may_lack_sync_reply() needs the unscanned bytes
    dropped = std::min(dropped, held.scanned);
    held.scanned -= dropped;
    held.reply_begin -= std::min(held.reply_begin, dropped);
  }
  held.bytes = held.bytes.substr(dropped);
  return Outcome::kWait;
}

}  // namespace quorate::relay
