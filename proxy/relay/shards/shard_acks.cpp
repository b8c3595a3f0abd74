#include "proxy/relay/shards/shard_acks.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "proxy/relay/shards/ack_messages.h"

namespace quorate::relay {

using link::Link;
using link::LinkState;
using link::Pending;

namespace {

/// A feed that brings nothing for this long, although rounds are repeated, gets a PING. If it is
/// silent for this long again, it is closed.
constexpr base::Duration kLongestFeedSilence = std::chrono::milliseconds(500);

/// The cluster drops a replica that lags by 500 ms, so a longer wait does not end by itself.
constexpr base::Duration kLongestAckWait = std::chrono::milliseconds(700);
constexpr base::Duration kIdleRoundInterval = std::chrono::milliseconds(500);

/// Above so many bytes of waiting replies, a round must not stand behind more replies.
constexpr size_t kBytesForBypass = 512 * limits::kKiB;

std::optional<uint32_t> view_in_reply(std::string_view reply) {
  wire::RespElement value;
  if (!wire::RespCursor(reply).read(value) || !value.is_bulk()) return std::nullopt;
  return base::parse_integer<uint32_t>(base::cut_at(value.text, ' '));
}

std::optional<uint64_t> number_in_reply(std::string_view reply) {
  if (!reply.starts_with(':')) return std::nullopt;
  return base::parse_integer<uint64_t>(reply.substr(1, reply.find('\r') - 1));
}

/// Returns true if the reply may tell of a change. A script may write before it fails.
bool may_have_written(const Pending& pending, const link::ReplyPiece& piece) {
  return pending.is_write &&
         (pending.runs_script || !piece.first || !piece.view().starts_with('-'));
}

}  // namespace

ShardAcks::ShardAcks(Core& core, const Receiver& receiver, uint32_t serial, std::string channel)
    : core_(core),
      receiver_(receiver),
      serial_(serial),
      channel_(std::move(channel)),
      waiting_(core),
      settlement_(core, receiver) {}

// --- the plan ---

bool ShardAcks::adopt(const ShardPlan& plan, size_t max_bytes) {
  release();
  const bool has_held_writes = tracker_.holds_writes();
  const bool is_new_primary_term = tracker_.adopt({.primary = plan.primary,
                                                   .view = plan.view,
                                                   .since = plan.since,
                                                   .awaited = plan.awaited,
                                                   .lacks_copies = plan.lacks_copies});
  if (is_new_primary_term || plan.is_promoted || !plan.is_switching_over)
    awaits_first_promotion_ = false;
  sequence_.adopt(plan.has_sequence, plan.view, plan.since);
  if (is_new_primary_term || awaited_ != plan.awaited) set_unacked(false);
  if (is_new_primary_term) {
    if (former_primary() != nullptr) settlement_.finish();
    waiting_.move_to(settlement_.requests());
    give_up_rounds();
    core_.closer.give_up(bypass());  // a former primary needs this link as its feed
  }
  settlement_.adopt(plan, is_new_primary_term);
  if (has_held_writes && !tracker_.holds_writes() && settlement_.needs_round()) {
    settlement_.await(tracker_.next());
    tracker_.await(tracker_.next());
  }
  primary_ = &core_.backends[plan.primary];
  waiting_.set_primary(*primary_, max_bytes);
  for (const cluster::BackendId replica : std::exchange(awaited_, plan.awaited)) {
    const bool awaits_pong = replica == plan.primary && former_primary() != nullptr;
    if (!std::ranges::contains(awaited_, replica) && !awaits_pong) {
      core_.closer.give_up(core_.backends[replica].ack_feed());
    }
  }
  return is_new_primary_term;
}

void ShardAcks::close() {
  waiting_.release(tracker_.next());
  settlement_.finish();
  if (settlement_.needs_round()) settlement_.finish();  // the writes that wait for copies
  core_.closer.give_up(bypass());
  for (const cluster::BackendId replica : std::exchange(awaited_, {})) {
    core_.closer.give_up(core_.backends[replica].ack_feed());
  }
}

void ShardAcks::give_up_rounds() {
  tracker_.give_up();
  ack_link_ = other_with_commands_ = nullptr;
  ack_link_has_commands_ = false;
}

void ShardAcks::lose() {
  give_up_rounds();
  waiting_.lose();
  if (settlement_.needs_round()) settlement_.finish();
}

base::Duration ShardAcks::grace() const {
  const link::PoolLimits& limits = primary_->limits();
  const bool has_timeout = limits.request_timeout > base::Duration::zero();
  return settlement_.is_possible() && !has_timeout ? limits.busy_timeout : base::Duration::zero();
}

void ShardAcks::set_unacked(bool is_unacked) {
  if (unacked_ != nullptr) --*std::exchange(unacked_, nullptr);
  if (!is_unacked) return;
  unacked_ = &core_.facts.pool_unacked[primary_->pool()];
  ++*unacked_;
  released_before_ = tracker_.released();
}

// --- feeds ---

void ShardAcks::open_feeds() {
  for (const cluster::BackendId replica : awaited_) {
    Link& feed = core_.backends[replica].ack_feed();
    if (feed.state() != LinkState::kClosed || core_.backends[replica].awaits_probe() ||
        !core_.backends.ensure_open(feed)) {
      continue;
    }
    scratch_.clear();
    wire::append_command(scratch_, {"SUBSCRIBE", channel_});
    core_.requests.append(feed, scratch_);
  }
}

void ShardAcks::end_idle_time() {
  primary_->is_idle = false;
  primary_->used_at = core_.turn.now();
  was_idle_ = true;
}

void ShardAcks::on_feed_reply(Link& feed, std::string_view reply) {
  MarkerTracker& markers = settlement_.markers();
  wire::RespCursor cursor(reply);
  wire::RespElement header;
  std::array<wire::RespElement, 3> words;  // what it is, the channel, and the round or a count
  const bool is_read = cursor.read(header) && header.is_array() &&
                       std::ranges::all_of(words, [&](auto& word) { return cursor.read(word); });
  if (is_read && words[0].text == "message") {
    const AckMessage message = AckMessage::parse(words[2].text);
    if (message.position != 0)
      markers.on_marker(feed.backend(), message.connection, message.position);
    if (message.round == 0) return;
    tracker_.on_ack(feed.backend(), message.round);
    markers.on_ack(feed.backend(), message.round);
  } else if (is_read && words[0].text == "subscribe") {
    tracker_.on_feed_ready();
    markers.on_feed_ready(feed.backend());
  } else if (words[0].text == "pong") {
    markers.on_pong(feed.backend(), base::parse_integer<uint32_t>(words[1].text).value_or(0));
  } else if (header.is_error()) {
    core_.backends.of(feed).last_refusal = header.text;
    core_.closer.drop(feed, LinkLoss::kGreeting);
  } else {
    core_.closer.drop(feed, LinkLoss::kProtocol);
  }
}

void ShardAcks::check_silent_feeds() {
  const base::Instant since = waiting_.empty() ? base::Instant{} : waiting_.since();
  for (const cluster::BackendId replica : awaited_) {
    Link& feed = core_.backends[replica].ack_feed();
    const base::Instant last = std::max({feed.times.last_received, feed.times.pinged, since});
    if (feed.state() != LinkState::kReady || core_.turn.now() - last < kLongestFeedSilence)
      continue;
    if (feed.times.pinged > feed.times.last_received) {
      core_.closer.give_up(feed);
      continue;
    }
    // The primary may be cut off from this replica. A settlement then needs this very connection.
    feed.times.pinged = core_.turn.now();
    core_.requests.append(feed, "*1\r\n$4\r\nPING\r\n");
  }
}

// --- replies ---

void ShardAcks::hold(Link& link, Session& session, const link::ReplyPiece& piece) {
  const Round round = &link == ack_link_ ? ack_link_round_ : tracker_.next();
  tracker_.await(round);
  if (may_have_written(link.pendings().front(), piece)) sequence_.on_write(round);
  waiting_.hold(link, session, piece, round);
  // The replies behind a gate leave with this one.
  if (link.is_gated && has_pending_write(link)) sequence_.on_write(round);
}

void ShardAcks::on_answer(const Link* link, const Pending& pending, std::string_view reply) {
  const bool is_number =
      pending.opcode == kSequenceOpcode || pending.opcode == kSequenceScriptOpcode;
  if (pending.opcode != kViewOpcode && !is_number) return;
  // The request has only the lower half of the round's number.
  const Round round = tracker_.next() - (static_cast<uint32_t>(tracker_.next()) - pending.slot);
  if (is_number) {
    // Without an answer, the tracker asks for another round.
    if (pending.opcode == kSequenceOpcode && reply.starts_with("-OOM ")) {
      is_primary_full_ = true;
    } else if (link != nullptr) {
      sequence_.on_number(round, number_in_reply(reply));
    }
    return;
  }
  if (link != nullptr && link == ack_link_) ack_link_round_ = std::max(ack_link_round_, round + 1);
  // The answer will be dropped unseen, so the ack link's later replies cannot be assigned.
  if (link == nullptr && round >= ack_link_round_) ack_link_ = nullptr;
  const std::optional<uint32_t> view = view_in_reply(reply);
  tracker_.on_view(round, view);
  const SequenceTracker::Next next = sequence_.on_view(round, view);
  if (next == SequenceTracker::Next::kNothing) [[likely]]
    return;
  if (next == SequenceTracker::Next::kDeleteKey) deletes_sequence_ = true;
  needs_round_ = true;
}

void ShardAcks::take_requests(Link& link, LinkLoss loss) {
  settlement_.on_link_closing(link, loss, tracker_.next());
  if (settlement_.needs_round()) tracker_.await(tracker_.next());
}

void ShardAcks::on_link_closing(const Link& link, LinkLoss loss) {
  if (link.kind() == link::LinkKind::kAcks) {
    if (&link == ack_link_) ack_link_ = nullptr;  // the next round goes on a main link
    settlement_.markers().on_feed_lost(link.backend());
    return tracker_.on_feed_lost(link.backend());
  }
  if (&link == other_with_commands_) other_with_commands_ = nullptr;
  if (&link != ack_link_) return;
  // The rounds of a link that was never ready have not left, so the next round replaces them.
  const bool is_harmless = loss == LinkLoss::kUnwanted &&
                           (!tracker_.is_unanswered() || link.state() < LinkState::kReady);
  if (is_harmless || settlement_.is_possible()) {
    ack_link_ = nullptr;
    return;
  }
  release_waiting();
  lose();
}

bool ShardAcks::on_time() {
  release();
  waiting_.expire(grace());
  return !waiting_.empty() || !settlement_.is_idle() || unacked_ != nullptr;
}

// --- rounds ---

void ShardAcks::on_commands(Link& link) {
  if (&link == ack_link_) {
    ack_link_has_commands_ = true;
  } else {
    other_with_commands_ = &link;
  }
}

void ShardAcks::move_ack_link(Link& link) {
  ack_link_ = &link;
  ack_link_round_ = tracker_.next();
}

bool ShardAcks::find_ack_link() {
  if (ack_link_ != nullptr && ack_link_->takes_requests()) return true;
  if (primary_->down()) return false;
  Link& link = primary_->main_link(link::Flavor::kResp2, 0);
  if (!core_.backends.ensure_open(link)) return false;
  move_ack_link(link);
  return true;
}

bool ShardAcks::takes_bypass() {
  if (waiting_.cost() <= kBytesForBypass || former_primary() != nullptr) return false;
  if (ack_link_ == &bypass()) return true;
  if (!tracker_.is_unanswered() || !primary_->available()) return false;
  if (!core_.backends.ensure_open(bypass()) || bypass().state() != LinkState::kReady) return false;
  move_ack_link(bypass());
  tracker_.await(tracker_.next());
  return true;
}

bool ShardAcks::needs_idle_round() {
  if (!waiting_.empty()) return false;
  const bool is_due = core_.turn.now() >= next_idle_round_;
  if (is_due) next_idle_round_ = core_.turn.now() + kIdleRoundInterval;
  core_.turn.wake_at(next_idle_round_);
  return is_due && !tracker_.is_unanswered();
}

void ShardAcks::end_turn() {
  if (was_idle_) [[unlikely]] {
    was_idle_ = false;
    open_feeds();
  }
  Link* other = std::exchange(other_with_commands_, nullptr);
  bool has_commands = std::exchange(ack_link_has_commands_, false);
  if (takes_bypass()) {
    has_commands = false;
  } else if (!has_commands && other != nullptr &&
             (ack_link_ == nullptr || !tracker_.is_unanswered())) {
    move_ack_link(*other);
    has_commands = true;
  }
  const bool needs_round = std::exchange(needs_round_, false) ||
                           (unacked_ != nullptr && needs_idle_round()) || has_commands;
  if (needs_round) tracker_.await(tracker_.next());
  const bool waits = !waiting_.empty() || settlement_.needs_round();
  if ((needs_round || waits) && tracker_.due_at() <= core_.turn.now()) {
    if (!find_ack_link()) {
      return settlement_.is_possible() ? core_.turn.wake_in(AckTracker::kRepeatAfter) : lose();
    }
    if (tracker_.would_repeat() || unacked_ != nullptr) check_silent_feeds();
    if (tracker_.would_repeat()) {
      ++primary_->counters.repeated_rounds;
      if (unacked_ == nullptr && !waiting_.empty() && ack_link_->state() == LinkState::kReady &&
          core_.turn.now() - waiting_.since() >= kLongestAckWait)
        set_unacked(true);
    }
    send_round();
    open_feeds();
  }
  if (waits) core_.turn.wake_at(tracker_.due_at());
  if (!waiting_.empty()) core_.turn.wake_at(waiting_.deadline() + grace());
  if (waiting_.empty() && settlement_.is_idle()) settlement_.forget_closed_links();
}

void ShardAcks::send_marker(Link& link) {
  if (settlement_.markers().has_feed()) publish(link, 0, true);
}

void ShardAcks::publish(Link& link, Round round, bool is_marker) {
  AckMessage message{.round = round, .connection = link.opening()};
  if (is_marker && settlement_.markers().has_feed()) {
    message.position = link.front_position() + link.pendings().size();
    settlement_.markers().on_marker_sent(message.connection, message.position);
  }
  message_.clear();
  message.append_to(message_);
  send(link, {"PUBLISH", channel_, message_}, message.position != 0 ? kMarkerOpcode : kRoundOpcode,
       round);
}

void ShardAcks::send(Link& link, std::initializer_list<std::string_view> words, uint16_t opcode,
                     Round round) {
  const wire::ReplyTypes type = opcode == kViewOpcode ? wire::kStringReply : wire::kIntegerReply;
  scratch_.clear();
  wire::append_command(scratch_, words);
  ++core_.backends.of(link).counters.own_requests;
  core_.requests.send(link, scratch_, receiver_,
                      {.slot = static_cast<uint32_t>(round),
                       .detail = serial_,
                       .arrival = core_.turn.now(),
                       .opcode = opcode,
                       .wrong_types = static_cast<wire::ReplyTypes>(~type)});
}

void ShardAcks::send_round() {
  Link& link = *ack_link_;
  const Round round = tracker_.begin_round(core_.turn.now());
  ++primary_->counters.rounds;
  settlement_.markers().on_round_sent(round);
  const bool increments = sequence_.needs_increment(link.redis.needs_end_marker);
  const bool deletes = std::exchange(deletes_sequence_, false);
  // A replica that acks the round must have its number, so the number goes first.
  if (deletes || increments) {
    select_first_database(link);
    if (deletes) send(link, {"DEL", cluster::kSequenceKey}, kRoundOpcode, round);
    if (increments && std::exchange(is_primary_full_, false)) {
      send(link, {"EVAL", kIncrementWhenFull, "0"}, kSequenceScriptOpcode, round);
    } else if (increments) {
      send(link, {"INCR", cluster::kSequenceKey}, kSequenceOpcode, round);
    }
  }
  if (!awaited_.empty()) publish(link, round, std::exchange(link.redis.needs_end_marker, false));
  if (!deletes && !increments) select_first_database(link);
  send(link, {"GET", cluster::kViewKey}, kViewOpcode, round);
  // A client cannot leave a pool's own database.
  if (const uint16_t of_pool = core_.backends.plan_of(link.backend()).database)
    core_.requests.send_select(link, of_pool);
}

void ShardAcks::select_first_database(Link& link) {
  if (core_.backends.plan_of(link.backend()).database != 0) {
    core_.requests.send_select(link, 0);
  } else {
    core_.requests.select_database(link, link::with_database(link.redis.database, 0));
  }
}

}  // namespace quorate::relay
