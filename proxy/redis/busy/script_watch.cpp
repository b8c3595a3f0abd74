#include "proxy/redis/busy/script_watch.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "backends/redis/handshake.h"
#include "backends/redis/redirection.h"

namespace quorate::redis {

namespace {

constexpr size_t kMaxWatches = 256;
constexpr base::Duration kLongestWatch = std::chrono::seconds(60);
/// The retries of a script that has run before wait from this silence on.
constexpr base::Duration kSilenceUntilDelay = std::chrono::seconds(1);
/// Between two -BUSY, the server has answered every connection but that of its script.
constexpr base::Duration kPauseAfterBusy = std::chrono::milliseconds(20);
/// An application that makes more new scripts per second has one for each call. These do not wait.
constexpr uint32_t kNewScriptsPerSecond = 16;
constexpr base::Duration kLookAtBlockage = std::chrono::milliseconds(200);

/// A module can make a server answer -BUSY, too, but then names no command that ends it.
bool tells_of_busy_script(std::string_view reply) {
  return reply.starts_with("-BUSY ") && reply.contains(" KILL");
}

}  // namespace

void ScriptWatch::note_next(link::Link& link, const ScriptCall& call) {
  const base::Instant now = relay_.turn.now();
  LinkScripts& scripts = links_[&link];
  scripts.link = &link;
  if (scripts.sent.size() == scripts.sent.capacity()) drop_answered(scripts);
  const bool is_new = !std::exchange(call.script->was_sent, true);
  // The reply of a quorum pool's server does not show how the script has ended.
  const bool awaits_end = !call.has_ended && !relay_.backends.pool_of(link).plan->is_quorum();
  scripts.sent.push_back({call, link.pushed(), now, is_new, calls_.note_sent(call), awaits_end});
  if (awaits_end) link.redis.has_new_script = true;
  if (!is_new) return;
  scripts.last_new = now;
  if (now >= counted_until_) {
    counted_until_ = now + std::chrono::seconds(1);
    new_scripts_ = 0;
  }
  ++new_scripts_;
}

bool ScriptWatch::is_too_early(const link::Link& link, const ScriptCall& call) {
  const base::Instant now = relay_.turn.now();
  const auto found = links_.find(&link);
  if (found == links_.end() || (new_scripts_ > kNewScriptsPerSecond && now < counted_until_))
    return false;
  LinkScripts& scripts = found->second;
  const bool is_new = !call.script->was_sent && now < call.script->first_seen + kCandidateWindow;
  if (!is_new && now >= scripts.last_new + kCandidateWindow) return false;
  drop_answered(scripts);
  return std::ranges::any_of(scripts.sent, [&](const SentScript& other) {
    return (is_new || other.is_new_script) && now < other.sent_at + kCandidateWindow &&
           other.call.script->name != call.script->name;
  });
}

void ScriptWatch::drop_answered(LinkScripts& scripts) {
  const auto open = std::ranges::find_if(scripts.sent, [&](const SentScript& one) {
    return static_cast<int32_t>(one.position - scripts.link->popped()) >= 0;
  });
  for (const SentScript& one : std::span(scripts.sent.begin(), open)) {
    if (one.awaits_first_end) relay_.facts.ended_scripts.add(one.call.script->hash, *one.call.user);
  }
  scripts.sent.erase(scripts.sent.begin(), open);
}

void ScriptWatch::on_request_failed(const link::Link& link) {
  const auto found = links_.find(&link);
  if (found == links_.end()) return;
  drop_answered(found->second);
  for (SentScript& one : found->second.sent) {
    if (one.position != link.popped()) break;
    one.awaits_first_end = false;
  }
}

void ScriptWatch::on_replies_read(link::Link& link) {
  const auto found = links_.find(&link);
  if (found != links_.end()) drop_answered(found->second);
  link.redis.has_new_script =
      found != links_.end() &&
      std::ranges::any_of(found->second.sent, &SentScript::awaits_first_end);
}

ScriptWatch::Watch* ScriptWatch::watch_of(const link::Link& link) {
  for (auto& [id, watch] : watches_) {
    if (watch.link == &link && watch.heard == link.times.last_received) return &watch;
  }
  return nullptr;
}

ScriptWatch::Watch* ScriptWatch::begin(LinkScripts& scripts) {
  link::Link& link = *scripts.link;
  const base::Instant heard = link.times.last_received;
  drop_answered(scripts);
  const auto unsent = std::ranges::find_if(scripts.sent, [&](const SentScript& one) {
    return link.pendings()[one.position - link.popped()].end > link.requests().sent();
  });
  if (unsent == scripts.sent.begin() || scripts.judged_heard == heard ||
      link.silent_since() == base::kNever || watches_.size() >= kMaxWatches) {
    return nullptr;
  }
  const base::Instant since = std::max(scripts.sent.front().sent_at, heard);
  return &(watches_[new_id()] = {.link = &link,
                                 .backend = link.backend(),
                                 .heard = heard,
                                 .began = since,
                                 .silent_since = since,
                                 .suspects = suspects_among({scripts.sent.begin(), unsent}, heard),
                                 .next_ping = since + link::kLateReply});
}

void ScriptWatch::on_time() {
  for (auto entry = links_.begin(); entry != links_.end();) {
    LinkScripts& scripts = entry->second;
    const link::Link& link = *scripts.link;
    if (link.silent_since() <= relay_.turn.now() - link::kLateReply && watch_of(link) == nullptr) {
      begin(scripts);
    }
    const bool is_large_and_idle = link.pendings().empty() && scripts.sent.capacity() > kMaxWatches;
    entry = is_large_and_idle ? links_.erase(entry) : std::next(entry);
  }
  advance_all();
  ping_blocked_servers();
}

void ScriptWatch::advance_all() {
  for (auto entry = watches_.begin(); entry != watches_.end();) {
    if (advance(entry->first, entry->second)) {
      ++entry;
      continue;
    }
    link::Link* link = entry->second.link;
    entry = watches_.erase(entry);
    if (link != nullptr && link->kind() == link::LinkKind::kLingering) relay_.closer.give_up(*link);
  }
}

bool ScriptWatch::advance(uint64_t id, Watch& watch) {
  const base::Instant now = relay_.turn.now();
  const link::Link* link = watch.link;
  const bool is_silent =
      link != nullptr && link->times.last_received == watch.heard && link->wants_reading;
  // The second -BUSY may have been read just before the link's own replies.
  const bool stays_silent = is_silent && watch.busy_replies >= 2 && now >= watch.next_ping;
  if (stays_silent || (watch.was_killed && watch.busy_replies > 0)) {
    if (const auto found = links_.find(link); found != links_.end())
      found->second.judged_heard = watch.heard;
    if (stays_silent) {
      follow(*relay_.pools[relay_.backends[watch.backend].pool()].plan,
             publish(new_id(), watch.backend, 0, watch.suspects.to_refuse, true));
    }
    // Older proxies learn only this record.
    if (!relay::are_of_one_user(watch.suspects.to_refuse) &&
        relay_.pools.plan().cluster_version >= 4) {
      watch.suspects.to_refuse.clear();
    }
    publish(id, watch.backend, 0, watch.suspects.to_refuse);
    return false;
  }
  link::Backend& backend = relay_.backends[watch.backend];
  const bool goes_on = (is_silent || (watch.was_killed && watch.next_ping == base::kNever)) &&
                       now < watch.began + kLongestWatch && !backend.removed();
  const base::Duration delay =
      std::min(watch.suspects.has_new_script ? link::kLateReply : kSilenceUntilDelay,
               backend.limits().wait_limit() / 2);
  const bool delays_calls = goes_on && now >= watch.silent_since + delay;
  if (std::exchange(watch.delays_calls, delays_calls) != delays_calls) {
    const relay::BackendPlan* server = relay_.pools.plan().find_backend(watch.backend);
    const auto threshold = server != nullptr ? server->busy_threshold : std::nullopt;
    const base::Duration wait = threshold ? *threshold + kBusyReplyMargin : kUntilBusyReply;
    const auto until = relay_.cluster_time() + (watch.silent_since + wait - now);
    publish(id, watch.backend, static_cast<uint64_t>(until / std::chrono::milliseconds(1)),
            delays_calls ? watch.suspects.to_delay : std::vector<cluster::ScriptPattern>(),
            delays_calls);
  }
  if (!goes_on) return false;
  if (now >= watch.next_ping) {
    watch.next_ping = base::kNever;
    urgent_.ask(backend, std::string(kProbe), std::bind_front(&ScriptWatch::on_ping, this, id));
  }
  relay_.turn.wake_at(std::min(watch.next_ping, now + kCandidateWindow));
  return true;
}

void ScriptWatch::on_ping(uint64_t id, const UrgentRequests::Result& result) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  Watch& watch = found->second;
  const base::Instant now = relay_.turn.now();
  if (tells_of_busy_script(result.reply)) {
    watch.next_ping =
        now + (++watch.busy_replies == 1 ? kPauseAfterBusy : std::chrono::milliseconds(1));
  } else if (result.is_silent) {
    watch.next_ping = now;
  } else {  // the server runs no script now, but may not have read the link yet
    watch.busy_replies = 0;
    watch.silent_since = now;
    watch.next_ping = now + link::kLateReply / 2;
    if (result.reply.empty()) watch.silent_since = watch.next_ping = now + kSilenceUntilDelay;
  }
  relay_.turn.wake_at(watch.was_killed ? now : std::min(watch.next_ping, now + kPauseAfterBusy));
}

void ScriptWatch::follow(const PoolPlan& pool, const cluster::BusyScripts& record) {
  if (blockages_.contains(record.id) || blockages_.size() >= cluster::kMaxBusyScripts) return;
  cluster::BusyScripts withdrawal{record.id, record.pool, record.backend, 0, {}};
  const auto& servers = relay_.pools.plan().backends;
  const auto server = std::ranges::find_if(servers, [&](const auto& one) {
    return one != nullptr && one->pool == pool.id && one->label == record.backend;
  });
  if (server == servers.end()) return relay_.facts.busy_scripts.note(withdrawal);
  const base::Instant first_ping = relay_.turn.now() + kPauseAfterBusy;
  blockages_[record.id] = {(*server)->id, std::move(withdrawal), first_ping};
  relay_.turn.wake_at(first_ping);
}

void ScriptWatch::ping_blocked_servers() {
  for (auto entry = blockages_.begin(); entry != blockages_.end();) {
    auto& [id, blockage] = *entry++;
    link::Backend& server = relay_.backends[blockage.backend];
    if (server.removed()) {
      on_ping_of_blocked(id, {});
    } else if (blockage.next_ping <= relay_.turn.now()) {
      blockage.next_ping = base::kNever;
      urgent_.ask(server, std::string(kProbe),
                  std::bind_front(&ScriptWatch::on_ping_of_blocked, this, id));
    } else if (blockage.next_ping != base::kNever) {
      relay_.turn.wake_at(blockage.next_ping);
    }
  }
}

void ScriptWatch::on_ping_of_blocked(uint64_t id, const UrgentRequests::Result& result) {
  const auto found = blockages_.find(id);
  if (found == blockages_.end()) return;
  if (result.is_silent || tells_of_busy_script(result.reply)) {
    found->second.next_ping = relay_.turn.now() + kLookAtBlockage;
    return relay_.turn.wake_at(found->second.next_ping);
  }
  relay_.facts.busy_scripts.note(found->second.withdrawal);
  blockages_.erase(found);
}

cluster::BusyScripts ScriptWatch::publish(uint64_t id, cluster::BackendId backend,
                                          uint64_t wait_until_ms,
                                          std::vector<cluster::ScriptPattern> patterns,
                                          bool is_running) {
  const link::Backend& server = relay_.backends[backend];
  cluster::BusyScripts record{.id = id,
                              .pool = relay_.pools[server.pool()].plan->name,
                              .backend = server.label(),
                              .wait_until_ms = wait_until_ms,
                              .patterns = std::move(patterns),
                              .is_running = is_running};
  relay_.facts.busy_scripts.note(record);
  // Every event makes the control thread look at the list.
  relay_.backends.report(backend, relay::LinkEvent::Kind::kLate, relay::LinkLoss::kStuck);
  return record;
}

bool ScriptWatch::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (link.kind() != link::LinkKind::kLingering) return false;
  for (auto& [id, watch] : watches_) {
    if (watch.link == &link && tells_of_kill(piece.view())) watch.was_killed = true;
  }
  relay_.turn.wake_at(relay_.turn.now());
  return true;
}

void ScriptWatch::on_script_killed(const link::Link& link) {
  const auto found = links_.find(&link);
  if (found == links_.end()) return;
  LinkScripts& scripts = found->second;
  drop_answered(scripts);
  const auto later = std::ranges::find_if(
      scripts.sent, [&](const SentScript& one) { return one.position != link.popped(); });
  if (later == scripts.sent.begin()) return;
  Suspects suspects = suspects_among({scripts.sent.begin(), later}, {});
  // A script can return these words itself, except from inside the scripts of a quorum pool.
  if (relay_.backends.pool_of(link).plan->is_quorum()) {
    publish(new_id(), link.backend(), 0, std::move(suspects.to_refuse));
    return;
  }
  for (auto& [id, watch] : watches_) {
    if (watch.link != &link) continue;
    watch.was_killed = true;
    watch.suspects.to_refuse = suspects.to_refuse;
    // The client may call the script again as soon as it has this reply.
    if (watch.busy_replies > 0) publish(id, watch.backend, 0, suspects.to_refuse);
    relay_.turn.wake_at(relay_.turn.now());
  }
}

void ScriptWatch::on_link_closing(const link::Link& link, relay::LinkLoss loss) {
  auto scripts = links_.extract(&link);
  if (!scripts.empty()) drop_answered(scripts.mapped());
  const bool is_given_up = loss == relay::LinkLoss::kStuck || loss == relay::LinkLoss::kUnwanted;
  if (!scripts.empty() && is_given_up && link.io != nullptr) {
    Watch* watch = watch_of(link);
    // A link that is being read may have its replies in the rest of that input.
    if (watch == nullptr && link.times.last_received < relay_.turn.now())
      watch = begin(scripts.mapped());
    if (watch != nullptr) {
      watch->link = &relay_.backends.of(link).linger(*scripts.mapped().link);
      watch->link->times.last_received = watch->heard;
    }
  }
  for (auto& [id, watch] : watches_) {
    if (watch.link == &link) watch.link = nullptr;
  }
  if (!watches_.empty()) relay_.turn.wake_at(relay_.turn.now());
}

}  // namespace quorate::redis
