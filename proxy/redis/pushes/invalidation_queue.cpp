#include "proxy/redis/pushes/invalidation_queue.h"

#include <algorithm>
#include <utility>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/tracking_link.h"

namespace quorate::redis {

using link::Flavor;
using session::Tracking;

bool InvalidationQueue::may_leave(const Session& session, std::optional<uint32_t> behind) {
  if (session.tracking->keeps_exec || (behind && session.slots.is_open(*behind))) return false;
  // A push must not interrupt a reply.
  return session.tracking->options.redirect != 0 || !session.slots.front_has_begun();
}

void InvalidationQueue::add(Session& session, std::optional<uint32_t> behind,
                            std::string_view keys) {
  if (session.dead) return;
  if (may_leave(session, behind)) return send(session, keys);
  Tracking& tracking = *session.tracking;
  const uint32_t head = session.slots.head();
  uint32_t slot = behind && session.slots.is_open(*behind) ? *behind : head;
  if (tracking.waiting.empty()) waiting_.push_back(session.id);
  tracking.waiting_bytes += keys.size();
  if (keys.empty() || tracking.waiting_bytes > limits::kSubscriberOutput) {
    // Merge into one invalidation of all keys, behind the last slot that any of them waits for.
    for (const auto& other : tracking.waiting) {
      if (session.slots.is_open(other.behind)) {
        slot = head + std::max(slot - head, other.behind - head);
      }
    }
    tracking.waiting.clear();
    tracking.waiting_bytes = 0;
    keys = {};
  }
  tracking.waiting.push_back({.behind = slot, .keys = std::string(keys)});
  relay_.receivers.call_after_event(*this);
}

void InvalidationQueue::add_key(Session& session, std::optional<uint32_t> behind,
                                std::string_view key) {
  add(session, behind, wire::encode_command({key}));
}

void InvalidationQueue::add_all(Session& session) {
  const uint32_t blocked = session.wait == session::Wait::kBlocked ? 1 : 0;
  const uint32_t count = session.slots.in_flight();
  if (count <= blocked) return add(session, std::nullopt, {});
  add(session, session.slots.head() + count - blocked - 1, {});
}

void InvalidationQueue::add_read(TrackedKeys::Read read, std::string_view key) {
  if (Session* session = relay_.clients.find_live(read.session)) add_key(*session, read.slot, key);
}

void InvalidationQueue::note_write(Session& session, link::Link& link, std::string_view reply) {
  std::string room;
  wire::Request framed;
  const wire::CommandSpec* spec = frame_first(link.front_request(relay_.chunks, room), framed);
  if (spec == nullptr || !has_changed_key(spec->id, reply)) return;
  const wire::KeyWalk keys(*spec, framed.arguments);
  if (keys.size() != 1) return;
  session.tracking->own_change = {link.pendings().front().slot,
                                  wire::encode_command({framed.arguments[keys.front()]})};
}

bool InvalidationQueue::after_event() {
  std::erase_if(waiting_, [this](base::SlabId id) {
    Session* session = relay_.clients.find(id);
    while (session != nullptr && !session->dead && session->tracking != nullptr) {
      Tracking& tracking = *session->tracking;
      if (tracking.waiting.empty()) return true;
      if (!may_leave(*session, tracking.waiting.front().behind)) return false;
      const std::string keys = std::move(tracking.waiting.front().keys);
      tracking.waiting.pop_front();
      tracking.waiting_bytes -= keys.size();
      send(*session, keys);
    }
    return true;
  });
  return !waiting_.empty();
}

void InvalidationQueue::send(Session& session, std::string_view keys) {
  // A later command may have read the key again.
  Tracking::Invalidation& own = session.tracking->own_change;
  if (!keys.empty() && keys == own.keys && session.slots.next() == own.behind + 1)
    return own.keys.clear();
  const session::TrackingOptions& options = session.tracking->options;
  if (options.redirect == 0) {
    if (session.flavor != Flavor::kResp3) return;  // RESP2 has no pushes; Redis sends none either
    bytes_.assign(kInvalidate).append(keys.empty() ? "_\r\n" : keys);
    relay_.output.push_now(session, bytes_);
  } else if (options.target.worker != relay_.worker) {
    relay_.turn.invalidations.push_back({.to = options.target,
                                         .from = {.worker = relay_.worker, .session = session.id},
                                         .keys = std::string(keys),
                                         .target_id = options.redirect});
  } else if (!send_to_target(options.redirect, options.target.session, keys)) {
    on_target_lost(session);
  }
}

/// Returns false if the target client is gone.
bool InvalidationQueue::send_to_target(uint64_t client_id, base::SlabId target,
                                       std::string_view keys) {
  if (const auto moved = moved_targets_.find(client_id); moved != moved_targets_.end())
    target = moved->second;
  if (target == base::SlabId{}) return true;  // the target is in another process
  const Session* session = relay_.clients.find(target);
  if (session == nullptr || session->dead || session->closing) return false;
  if (session->flavor == Flavor::kResp3) {
    bytes_.assign(kInvalidate).append(keys.empty() ? "_\r\n" : keys);
  } else if (session->is_subscribed()) {
    bytes_.assign("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n");
    bytes_.append(keys.empty() ? "$-1\r\n" : keys);
  } else {
    return true;  // the client would mistake the message for a reply
  }
  relay_.output.push(target, bytes_);
  return true;
}

void InvalidationQueue::on_session_imported(Session& session, const session::MovedClient& client) {
  if (!client.is_redirect_target) return;
  session.own_subscriber().is_redirect_target = true;
  moved_targets_[session.client_id] = session.id;
  send_to_target(session.client_id, session.id, {});
}

void InvalidationQueue::on_session_exported(Session& session) {
  if (session.subscriber != nullptr && session.subscriber->is_redirect_target)
    moved_targets_[session.client_id] = {};
}

void InvalidationQueue::on_target_lost(Session& session) {
  session.tracking->lost_target = true;
  if (session.flavor != Flavor::kResp3) return;
  bytes_.clear();
  wire::append_header(bytes_, '>', 2);
  wire::append_bulk(bytes_, "tracking-redir-broken");
  wire::append_integer(bytes_, static_cast<int64_t>(session.tracking->options.redirect));
  relay_.output.push(session.id, bytes_);
}

void InvalidationQueue::on_remote(const relay::RemoteInvalidation& remote) {
  if (!remote.target_is_gone) {
    if (send_to_target(remote.target_id, remote.to.session, remote.keys)) return;
    relay_.turn.invalidations.push_back(
        {.to = remote.from, .from = remote.to, .keys = {}, .target_is_gone = true});
    return;
  }
  Session* session = relay_.clients.find(remote.to.session);
  if (session == nullptr || session->dead || session->tracking == nullptr) return;
  if (session->tracking->options.target == remote.from) on_target_lost(*session);
}

}  // namespace quorate::redis
