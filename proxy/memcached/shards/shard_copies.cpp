#include "proxy/memcached/shards/shard_copies.h"

#include <algorithm>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/memcached/shards/marks.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::memcached {

namespace {

/// The least time between two rounds of debts, reports and questions for the view.
constexpr base::Duration kBetweenChores = std::chrono::milliseconds(100);

}  // namespace

void ShardCopies::adopt(const Terms& terms, base::Instant now) {
  std::vector<Server> before = std::exchange(servers_, {});
  const auto enlist = [&](const ShardMember& member) {
    const auto known =
        std::ranges::find(before, member.id, [](const Server& one) { return one.member.id; });
    servers_.push_back(known != before.end() ? std::move(*known)
                                             : Server{.number = ++last_number_});
    servers_.back().member = member;
    adopt_copier(servers_.back(), terms, now);
  };
  enlist(terms.primary);
  std::ranges::for_each(terms.followers, enlist);
  view_ = terms.view;
  // The flush of a new primary must come before the first command of a client.
  pay_debt(servers_.front());
}

void ShardCopies::adopt_copier(Server& server, const Terms& terms, base::Instant now) {
  const Copier::Route route{terms.primary, server.member, terms.since};
  if (server.copier != nullptr && server.copier->route() != route) {
    server.copier->abandon(now);
    server.copier.reset();
  }
  // Only meta commands tell an item's lifetime.
  if (!server.member.counts || server.member.speech != Speech::kMeta ||
      terms.primary.speech != Speech::kMeta) {
    return;
  }
  if (server.copier == nullptr)
    server.copier = std::make_unique<Copier>(++last_number_, route, out_);
  server.copier->set_bound(terms.most_bytes);
}

// --- clients' commands ---

void ShardCopies::on_sent(const Write& write, cluster::BackendId server, base::Instant now) {
  forget(write, server, now);
}

void ShardCopies::on_ended(const Write& write, cluster::BackendId server, base::Instant now) {
  if (!mutated(Mutation::kForgetOnce)) forget(write, server, now);
  if (!mutated(Mutation::kNoViewCheck)) unchecked_view_ = std::min(unchecked_view_, view_);
  if (write.kind != Write::Kind::kChange) return;
  for (const Server& one : servers_) {
    if (one.copier != nullptr) one.copier->add(write.key, write.size, now);
  }
}

void ShardCopies::warm(std::string_view key, base::Instant now) {
  for (const Server& one : servers_) {
    if (one.copier != nullptr) one.copier->add(key, std::nullopt, now);
  }
}

/// The server that got the write may be a former primary by now. Then the new one forgets, too.
void ShardCopies::forget(const Write& write, cluster::BackendId except, base::Instant now) {
  if (write.kind == Write::Kind::kRemove && mutated(Mutation::kDeletesNotTold)) return;
  if (write.kind == Write::Kind::kFlush && mutated(Mutation::kFlushNotTold)) return;
  for (Server& server : servers_) {
    if (server.member.id == except) continue;
    ShardMember to = server.member;
    if (write.kind == Write::Kind::kFlush) {
      append_flush(out_.bytes, to.speech, write.delay);
    } else {
      // Only the binary protocol can name every key.
      if (to.speech == Speech::kText ? !is_plain_key(write.key) : !has_meta_form(write.key)) {
        to.speech = Speech::kBinary;
      }
      append_delete(out_.bytes, to.speech, write.key);
    }
    out_.close(to, {Purpose::kForget, server.number});
    if (server.unanswered++ == 0) server.silent_since = now;
    server.has_new_requests = !mutated(Mutation::kIgnoreSilence);
  }
}

// --- servers ---

void ShardCopies::on_reply(const Tag& tag, std::string_view reply, base::Instant now,
                           base::WallTime wall) {
  if (tag.purpose < Purpose::kLicence) return on_own_reply(tag, reply, now);
  for (Server& server : servers_) {
    if (server.copier == nullptr || server.copier->number() != tag.owner) continue;
    if (tag.purpose == Purpose::kUndo && reply.empty()) note_untold(server);
    server.copier->on_reply(tag, reply, now, wall);
  }
}

void ShardCopies::on_own_reply(const Tag& tag, std::string_view reply, base::Instant now) {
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
  if (server == servers_.end()) return;  // a server that has left is flushed before it counts again
  if (tag.purpose == Purpose::kForget) {
    --server->unanswered;
    server->silent_since = now;
  }
  // A new primary that forgets only now may have passed the old value to its followers.
  const bool has_forgotten = tag.purpose == Purpose::kForget || tag.purpose == Purpose::kPayDebt;
  if (has_forgotten && server == servers_.begin()) {
    std::for_each(servers_.begin() + 1, servers_.end(), note_untold);
  }
  if (!has_failed) return;
  if (tag.purpose == Purpose::kForget) note_untold(*server);
  if (tag.purpose == Purpose::kPayDebt) server->is_owed_flush = true;
  if (tag.purpose == Purpose::kReport) server->needs_report = true;
}

void ShardCopies::on_connected(cluster::BackendId id, base::Instant now) {
  for (Server& server : servers_) {
    if (server.member.id == id) pay_debt(server);
    if (server.copier != nullptr && (id == primary().id || id == server.member.id)) {
      server.copier->abandon(now);
    }
  }
}

void ShardCopies::note_untold(Server& server) { server.is_owed_flush = server.needs_report = true; }

// --- time ---

base::Instant ShardCopies::next_deadline() const {
  base::Instant next = has_chores() ? next_chores_ : base::kNever;
  for (const Server& server : servers_) {
    if (server.copier != nullptr) next = std::min(next, server.copier->next_deadline());
    if (server.unanswered != 0 && server.has_new_requests) {
      next = std::min(next, server.silent_since + kSilence);
    }
  }
  return next;
}

void ShardCopies::on_time(base::Instant now) {
  for (Server& server : servers_) {
    if (server.copier != nullptr) server.copier->on_time(now);
    // The requests may still arrive, so nothing is owed yet.
    if (server.unanswered != 0 && now >= server.silent_since + kSilence &&
        std::exchange(server.has_new_requests, false)) {
      server.needs_report = true;
    }
  }
  if (now >= next_chores_ && has_chores()) do_chores(now);
}

bool ShardCopies::has_chores() const {
  return needs_view() || needs_report_of_all_ ||
         std::ranges::any_of(
             servers_, [](const Server& one) { return one.is_owed_flush || one.needs_report; });
}

void ShardCopies::do_chores(base::Instant now) {
  next_chores_ = now + kBetweenChores;
  for (Server& server : servers_) {
    pay_debt(server);
    if (std::exchange(server.needs_report, false) && server.member.id != primary().id) {
      report(server.member.serial, server.number);
    }
  }
  if (std::exchange(needs_report_of_all_, false)) report({}, 0);
  if (!needs_view()) return;
  checking_view_ = std::exchange(unchecked_view_, kNoView);
  append_get(out_.bytes, primary().speech, kViewMark);
  out_.close(primary(), {Purpose::kView});
}

void ShardCopies::pay_debt(Server& server) {
  if (!std::exchange(server.is_owed_flush, false)) return;
  append_flush(out_.bytes, server.member.speech, 0);
  out_.close(server.member, {Purpose::kPayDebt, server.number});
}

void ShardCopies::report(cluster::BackendSerial follower, uint32_t owner) {
  if (mutated(Mutation::kNoReport)) return;
  append_set(out_.bytes, primary().speech, report_mark(follower), std::to_string(++last_report_),
             kMarkSeconds);
  out_.close(primary(), {Purpose::kReport, owner});
}

}  // namespace quorate::memcached
