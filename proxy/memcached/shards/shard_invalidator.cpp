#include "proxy/memcached/shards/shard_invalidator.h"

#include <algorithm>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/memcached/shards/marks.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::memcached {

namespace {

/// The least time between two rounds of owed flushes, reports and questions for the view.
constexpr base::Duration kMaintenanceInterval = std::chrono::milliseconds(100);

}  // namespace

void append_forget(Outbox& out, CacheServer server, const Write& write, Tag tag) {
  if (write.kind == Write::Kind::kFlush) {
    append_flush(out.bytes, server.command_set, write.delay);
  } else {
    // Only the binary protocol can name every key.
    if (server.command_set == CommandSet::kText ? !is_plain_key(write.key)
                                                : !has_meta_form(write.key)) {
      server.command_set = CommandSet::kBinary;
    }
    append_delete(out.bytes, server.command_set, write.key);
  }
  out.close(server, tag);
}

void ShardInvalidator::adopt(const Config& config, base::Instant now) {
  std::vector<Server> before = std::exchange(servers_, {});
  const auto add_server = [&](const CacheServer& node) {
    const auto known =
        std::ranges::find(before, node.id, [](const Server& one) { return one.node.id; });
    servers_.push_back(known != before.end() ? std::move(*known)
                                             : Server{.number = ++last_number_});
    servers_.back().node = node;
    adopt_warmer(servers_.back(), config, now);
  };
  add_server(config.primary);
  std::ranges::for_each(config.replicas, add_server);
  view_ = config.view;
  // The flush of a new primary must come before the first command of a client.
  send_owed_flush(servers_.front());
}

void ShardInvalidator::adopt_warmer(Server& server, const Config& config, base::Instant now) {
  const CacheWarmer::Route route{config.primary, server.node, config.since};
  if (server.warmer != nullptr && server.warmer->route() != route) {
    server.warmer->abandon(now);
    server.warmer.reset();
  }
  // Only meta commands tell an item's lifetime.
  if (!server.node.counts || server.node.command_set != CommandSet::kMeta ||
      config.primary.command_set != CommandSet::kMeta) {
    return;
  }
  if (server.warmer == nullptr)
    server.warmer = std::make_unique<CacheWarmer>(++last_number_, route, out_);
  server.warmer->set_bound(config.max_bytes);
}

// --- clients' commands ---

void ShardInvalidator::on_sent(const Write& write, cluster::BackendId server, base::Instant now) {
  forget(write, server, now);
}

void ShardInvalidator::on_ended(const Write& write, cluster::BackendId server, base::Instant now) {
  if (!mutated(Mutation::kForgetOnce)) forget(write, server, now);
  if (!mutated(Mutation::kNoViewCheck)) unchecked_view_ = std::min(unchecked_view_, view_);
  if (write.kind != Write::Kind::kChange) return;
  for (const Server& one : servers_) {
    if (one.warmer != nullptr) one.warmer->add(write.key, write.size, now);
  }
}

void ShardInvalidator::warm(std::string_view key, base::Instant now) {
  for (const Server& one : servers_) {
    if (one.warmer != nullptr) one.warmer->add(key, std::nullopt, now);
  }
}

/// The server that got the write may be a former primary by now. Then the new one forgets, too.
void ShardInvalidator::forget(const Write& write, cluster::BackendId except, base::Instant now) {
  if (write.kind == Write::Kind::kRemove && mutated(Mutation::kDeletesNotSent)) return;
  if (write.kind == Write::Kind::kFlush && mutated(Mutation::kFlushNotSent)) return;
  for (Server& server : servers_) {
    if (server.node.id == except) continue;
    append_forget(out_, server.node, write, {Purpose::kForget, server.number});
    if (server.unanswered++ == 0) server.silent_since = now;
    server.has_new_requests = !mutated(Mutation::kIgnoreSilence);
  }
}

// --- servers ---

void ShardInvalidator::on_reply(const Tag& tag, std::string_view reply, base::Instant now,
                                base::WallTime wall) {
  if (tag.purpose < Purpose::kTerm) return on_own_reply(tag, reply, now);
  for (Server& server : servers_) {
    if (server.warmer == nullptr || server.warmer->number() != tag.owner) continue;
    if (tag.purpose == Purpose::kUndo && reply.empty()) note_missed_write(server);
    server.warmer->on_reply(tag, reply, now, wall);
  }
}

void ShardInvalidator::on_own_reply(const Tag& tag, std::string_view reply, base::Instant now) {
  if (tag.purpose == Purpose::kView) {
    const uint32_t known = std::exchange(checking_view_, kNoView);
    const auto view = base::parse_integer<uint32_t>(value_in(reply).value_or(""));
    if (!view) unchecked_view_ = std::min(unchecked_view_, known);
    needs_report_of_all_ = needs_report_of_all_ || view > known;
    return;
  }
  const bool has_failed = !is_done(reply);
  if (tag.owner == 0) needs_report_of_all_ = needs_report_of_all_ || has_failed;
  const auto server = std::ranges::find(servers_, tag.owner, &Server::number);
  if (server == servers_.end()) return;  // a server that has left is flushed before it joins again
  if (tag.purpose == Purpose::kForget) {
    --server->unanswered;
    server->silent_since = now;
  }
  // A new primary that forgets only now may have passed the old value to its replicas.
  const bool has_forgotten = tag.purpose == Purpose::kForget || tag.purpose == Purpose::kOwedFlush;
  if (has_forgotten && server == servers_.begin()) {
    std::for_each(servers_.begin() + 1, servers_.end(), note_missed_write);
  }
  if (!has_failed) return;
  if (tag.purpose == Purpose::kForget) note_missed_write(*server);
  if (tag.purpose == Purpose::kOwedFlush) server->is_owed_flush = true;
  if (tag.purpose == Purpose::kReport) server->needs_report = true;
}

void ShardInvalidator::on_connected(cluster::BackendId id, base::Instant now) {
  for (Server& server : servers_) {
    if (server.node.id == id) send_owed_flush(server);
    if (server.warmer != nullptr && (id == primary().id || id == server.node.id)) {
      server.warmer->abandon(now);
    }
  }
}

void ShardInvalidator::note_missed_write(Server& server) {
  server.is_owed_flush = server.needs_report = true;
}

// --- time ---

base::Instant ShardInvalidator::next_deadline() const {
  base::Instant next = has_maintenance() ? next_maintenance_ : base::kNever;
  for (const Server& server : servers_) {
    if (server.warmer != nullptr) next = std::min(next, server.warmer->next_deadline());
    if (server.unanswered != 0 && server.has_new_requests) {
      next = std::min(next, server.silent_since + kSilence);
    }
  }
  return next;
}

void ShardInvalidator::on_time(base::Instant now) {
  for (Server& server : servers_) {
    if (server.warmer != nullptr) server.warmer->on_time(now);
    // The requests may still arrive, so nothing is owed yet.
    if (server.unanswered != 0 && now >= server.silent_since + kSilence &&
        std::exchange(server.has_new_requests, false)) {
      server.needs_report = true;
    }
  }
  if (now >= next_maintenance_ && has_maintenance()) do_maintenance(now);
}

bool ShardInvalidator::has_maintenance() const {
  return needs_view() || needs_report_of_all_ ||
         std::ranges::any_of(
             servers_, [](const Server& one) { return one.is_owed_flush || one.needs_report; });
}

void ShardInvalidator::do_maintenance(base::Instant now) {
  next_maintenance_ = now + kMaintenanceInterval;
  for (Server& server : servers_) {
    send_owed_flush(server);
    if (std::exchange(server.needs_report, false) && server.node.id != primary().id) {
      report(server.node.serial, server.number);
    }
  }
  if (std::exchange(needs_report_of_all_, false)) report({}, 0);
  if (!needs_view()) return;
  checking_view_ = std::exchange(unchecked_view_, kNoView);
  append_get(out_.bytes, primary().command_set, kViewMark);
  out_.close(primary(), {Purpose::kView});
}

void ShardInvalidator::send_owed_flush(Server& server) {
  if (!std::exchange(server.is_owed_flush, false)) return;
  append_flush(out_.bytes, server.node.command_set, 0);
  out_.close(server.node, {Purpose::kOwedFlush, server.number});
}

void ShardInvalidator::report(cluster::BackendSerial replica, uint32_t owner) {
  if (mutated(Mutation::kNoReport)) return;
  append_set(out_.bytes, primary().command_set, report_mark(replica),
             std::to_string(++last_report_), kMarkSeconds);
  out_.close(primary(), {Purpose::kReport, owner});
}

}  // namespace quorate::memcached
