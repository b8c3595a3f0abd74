#include "proxy/member/peers/peer_port.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/peer/silence.h"

namespace quorate::member {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kPortTick{50};
/// The longest time between the pings of an idle observer. set_idle() comes earlier.
constexpr std::chrono::milliseconds kIdlePortTick{1100};
constexpr int kBacklog = 4096;  // all observers of a failed voter come at once
constexpr io::HandshakeLimits kPeerHandshakes{.max = 4096, .timeout = 2s};
constexpr size_t kLongestQuestion = 4096;
/// They take the control thread about a millisecond.
constexpr size_t kForwardsPerTurn = 1024;

}  // namespace

peer::ClusterId wire(const cluster::Nonce& nonce) {
  peer::ClusterId id{};
  static_assert(sizeof id == sizeof nonce.high + sizeof nonce.low);
  std::memcpy(id.data(), &nonce.high, sizeof nonce.high);
  std::memcpy(id.data() + sizeof nonce.high, &nonce.low, sizeof nonce.low);
  return id;
}

PeerPort::PeerPort(uv_loop_t* loop, io::ReadBuffer& buffer, peer::Local local, tls::Choice choice,
                   uint64_t seed, Upcalls upcalls)
    : loop_(loop),
      buffer_(buffer),
      local_(std::move(local)),
      upcalls_(std::move(upcalls)),
      tls_(std::move(choice)),
      dialer_(loop, *this, buffer),
      handshakes_(loop, tls::Party::kMember, kPeerHandshakes),
      members_(seed),
      outbox_(links_, members_, upcalls_.on_member_lost),
      timer_(loop) {
  tick_soon();
}

PeerPort::~PeerPort() { ASSERT(timer_.is_closed()); }

int PeerPort::listen(int descriptor) {
  tick_soon();
  next_turn_ = new uv_idle_t;
  uv_idle_init(loop_, next_turn_);
  next_turn_->data = this;
  listener_ = new uv_tcp_t;
  uv_tcp_init(loop_, listener_);
  listener_->data = this;
  if (const int status = uv_tcp_open(listener_, descriptor); status != 0) return status;
  return uv_listen(reinterpret_cast<uv_stream_t*>(listener_), kBacklog,
                   [](uv_stream_t* server, int status) {
                     if (status == 0) static_cast<PeerPort*>(server->data)->accept();
                   });
}

void PeerPort::close() {
  if (timer_.is_closed()) return;
  upcalls_ = Upcalls();
  dialer_.close();
  handshakes_.close();
  links_.close_all();
  members_.clear();
  if (listener_ != nullptr) {
    uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(listener_, nullptr)),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_tcp_t*>(handle); });
    uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(next_turn_, nullptr)),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_idle_t*>(handle); });
  }
  timer_.close();
}

// ---- Opening connections.

void PeerPort::set_members(const std::map<raft::MemberId, std::string>& addresses) {
  for (const uint64_t id : members_.keep_only(addresses)) {
    if (PeerLink* link = links_.find(id)) lose(*link, "not a member any more");
  }
  for (const auto& [member, address] : addresses) {
    if (members_.add(member, address)) expect(member);
  }
}

void PeerPort::expect_new_sessions(const cluster::ClusterMap& before,
                                   const cluster::ClusterMap& map) {
  for (const auto& [id, session] : map.sessions) {
    if (session.coordinator && !before.sessions.contains(id)) expect(session.member);
  }
}

/// A member that has restarted must not wait for the backoff: a forward that finds no connection
/// makes the workers avoid the member for a second, while the other proxies refuse its slots.
void PeerPort::expect(raft::MemberId member) {
  if (members_.expect(member, common::monotonic_now())) dial_member(member);
}

void PeerPort::dial_member(raft::MemberId member) {
  const PeerLink& link = links_.add(Purpose::kMember, members_.address_of(member), member);
  members_.on_dialing(member, link.id());
  dial(link);
}

void PeerPort::connect_to_voter(const std::string& address) {
  disconnect_from_voter();
  dial(links_.add(Purpose::kVoter, address));
}

void PeerPort::ask(const std::string& address, const std::string& question,
                   PeerLink::OnAnswer done) {
  PeerLink& link = links_.add(Purpose::kQuestion, address);
  link.set_question(question, std::move(done));
  dial(link);
}

// ---- Receiving.

void PeerPort::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& link = *static_cast<PeerLink*>(stream.owner);
  const uint64_t id = link.id();
  const bool is_new = link.receive({bytes, count});
  upcalls_.on_received(count);
  if (is_new && survives_faults(link)) {
    link.ask_time(common::monotonic_now());  // first: the time must be known before a slot is owned
    on_established(link);
  }
  if (is_new || forwards_ < kForwardsPerTurn || !link.is_for_forwards_of_observer())
    return take_input(id, is_new);
  link.want_reading(false);
  deferred_.push_back(id);
}

void PeerPort::count_forward() {
  if (++forwards_ != kForwardsPerTurn) return;
  uv_idle_start(next_turn_,
                [](uv_idle_t* handle) { static_cast<PeerPort*>(handle->data)->on_next_turn(); });
}

void PeerPort::on_next_turn() {
  uv_idle_stop(next_turn_);
  forwards_ = 0;
  while (!deferred_.empty() && forwards_ < kForwardsPerTurn) {
    const uint64_t id = deferred_.front();
    deferred_.pop_front();
    if (PeerLink* link = links_.find(id)) {
      link->want_reading(true);
      take_input(id, false);
    }
  }
}

void PeerPort::take_input(uint64_t id, bool is_new) {
  const Taken taken = take_frames(id);
  if (taken.forwards && upcalls_.after_forwards) upcalls_.after_forwards();
  if (PeerLink* open = learns_voter_keys_ ? links_.find(id) : nullptr) follow_voter_keys(*open);
  PeerLink* still = links_.find(id);
  if (still != nullptr) {
    still->write();
    if (still->connection() != nullptr && still->connection()->over()) {
      lose(*still, still->connection()->problem().value_or(""));
      still = nullptr;
    }
  }
  if (still != nullptr && still->was_established()) {
    // The peer is expected to have the same max_memory.
    constexpr size_t kLanesDivisor = 32;
    const size_t lanes = upcalls_.max_memory() / kLanesDivisor;
    still->connection()->limit_lanes(lanes);
    if (!upcalls_.has_room()) still->connection()->drop_replies_above(lanes);
    keep_budget(*still);
  }
  if (is_new || taken.others || still == nullptr) finish_event();
}

/// May close any connection, including `link`.
void PeerPort::keep_budget(const PeerLink& link) {
  budget_.set(link.id(), link.connection()->held_bytes(), link.connection()->peer_is_restricted());
  while (!timer_.is_closed()) {
    const auto id = budget_.to_close(upcalls_.max_memory());
    if (!id) return;
    expel(*links_.find(*id), "limit", "peers hold too much memory");
  }
}

PeerPort::Taken PeerPort::take_frames(uint64_t id) {
  Taken taken;
  while (PeerLink* link = links_.find(id)) {
    if (link->connection() == nullptr) break;
    auto frame = link->connection()->next_frame();
    if (!frame) break;
    const bool is_forward =
        frame->kind == peer::FrameKind::kForward || frame->kind == peer::FrameKind::kForwardReply;
    const bool is_time =
        frame->kind == peer::FrameKind::kAskTime || frame->kind == peer::FrameKind::kTime;
    if (!is_time && frame->kind != peer::FrameKind::kStats)
      (is_forward ? taken.forwards : taken.others) = true;
    if (!dispatch(*link, *frame)) {
      if (PeerLink* still = links_.find(id)) expel(*still, "message", "sent an invalid message");
      break;
    }
  }
  return taken;
}

void PeerPort::on_established(PeerLink& link) {
  const peer::Hello& remote = link.connection()->remote();
  if (const auto& credential = link.connection()->authenticator().credential();
      credential &&
      !budget_.admit(link.id(), credential->name, local_.keyring.credentials.size())) {
    return expel(link, "limit", "credential " + credential->name + " has too many connections");
  }
  if (link.is_drill_link()) {
    drill_links_.on_established(link);
    if (upcalls_.on_drill_link) upcalls_.on_drill_link(remote.name);
    return;
  }
  switch (link.purpose()) {
    case Purpose::kMember: {
      // A newcomer has no id yet. It must not get the messages of the member that it replaces.
      if (remote.member != link.member()) {
        return lose(link,
                    "member " + remote.name + " has answered at the address of another member");
      }
      if (!members_.on_established(link.member())) return;
      common::log_info("member connected", {{"member", remote.name}, {"address", link.address()}});
      return;
    }
    case Purpose::kVoter:
      voter_problems_.erase(link.address());
      link.connection()->set_pings(peer::Pings::kNever);  // group::ObserverCore has keepalives
      if (upcalls_.on_voter_connected) upcalls_.on_voter_connected(remote.member, remote.program);
      return;
    case Purpose::kQuestion: link.send_question(); return;
    case Purpose::kIncoming:
      if (upcalls_.is_left_out && upcalls_.is_left_out(remote.member)) {
        const std::string why = base::text_of(base::ErrorKind::kLeftOut);
        (void)link.connection()->send(peer::FrameKind::kRefusal, why, common::monotonic_now());
        return expel(link, "handshake", remote.name + ": " + why);
      }
      if (raft::number(remote.member) == 0) link.connection()->set_pings(peer::Pings::kInReply);
      if (upcalls_.on_accepted) upcalls_.on_accepted(remote);
      return expect(remote.member);
    case Purpose::kDrill: return;
  }
}

bool PeerPort::dispatch(PeerLink& link, peer::Frame& frame) {
  const uint64_t id = link.id();
  if (link.is_drill_link()) {
    // A drill link ignores all other frames.
    return frame.kind != peer::FrameKind::kDrillMessage ||
           drill_links_.on_message(link, frame.payload, upcalls_.on_drill_message);
  }
  switch (frame.kind) {
    case peer::FrameKind::kMember: {
      const peer::Hello& from = link.connection()->remote();
      if (raft::number(from.member) == 0) return false;
      return !upcalls_.on_member_message || upcalls_.on_member_message(from, frame.payload);
    }
    case peer::FrameKind::kFollow:
      if (link.purpose() == Purpose::kVoter) {
        link.on_voter_message(common::monotonic_now());
        return !upcalls_.on_voter_message || upcalls_.on_voter_message(frame.payload);
      }
      if (link.purpose() != Purpose::kIncoming || !upcalls_.on_observer_connected) return false;
      if (!link.is_observer()) {
        link.set_observer(true);  // it has no timers from now on: group::Feed has keepalives
        upcalls_.on_observer_connected(group::ConnectionId{id},
                                       link.connection()->remote().program);
      }
      return upcalls_.on_observer_message(group::ConnectionId{id}, frame.payload);
    case peer::FrameKind::kForward:
      if (link.purpose() != Purpose::kIncoming) return false;
      count_forward();
      return !upcalls_.on_forward || upcalls_.on_forward(id, frame.payload, std::move(frame.more));
    case peer::FrameKind::kForwardReply:
      if (link.purpose() != Purpose::kMember) return false;
      return !upcalls_.on_forward_reply ||
             upcalls_.on_forward_reply(link.member(), frame.payload, std::move(frame.more));
    case peer::FrameKind::kRequest:
      if (link.purpose() != Purpose::kIncoming || !upcalls_.on_request) return false;
      if (frame.payload.size() > kLongestQuestion) return false;
      upcalls_.on_request(id, std::string(frame.payload),
                          [this, id](const std::string& text) { outbox_.answer(id, text); });
      return true;
    case peer::FrameKind::kResponse: {
      const auto done = link.take_on_answer();
      if (!done) return false;
      done(std::string(frame.payload), {});
      if (PeerLink* still = links_.find(id)) lose(*still, "answered");
      return true;
    }
    case peer::FrameKind::kStats:
      if (const auto from = stats_peer_of(link); from && upcalls_.on_stats)
        upcalls_.on_stats(*from, frame.payload);
      return true;
    case peer::FrameKind::kAskTime:
    case peer::FrameKind::kTime: return link.on_time_frame(frame, upcalls_.clock_sync);
    default: return false;
  }
}

// ---- Sending.

void PeerPort::flush() {
  for (const uint64_t id : links_.flush()) {
    if (PeerLink* link = links_.find(id)) lose(*link, link->connection()->problem().value_or(""));
  }
}

void PeerPort::on_written(io::Stream& stream, size_t count) {
  auto& link = *static_cast<PeerLink*>(stream.owner);
  link.connection()->on_sent(count);
  link.write();
}

// ---- Closing connections.

void PeerPort::close_observer(group::ConnectionId connection) {
  PeerLink* link = links_.find(group::number(connection));
  if (link == nullptr) return;
  link->set_observer(false);  // the caller needs no on_observer_lost
  lose(*link, "closed by this voter");
}

void PeerPort::review_peers(
    std::string_view reason,
    const std::function<std::optional<std::string>(const peer::Connection&)>& refusal) {
  for (const uint64_t id : links_.established()) {
    PeerLink* link = links_.find(id);
    if (link == nullptr) continue;
    if (const auto why = refusal(*link->connection())) expel(*link, reason, *why);
  }
}

const peer::Hello* PeerPort::hello_of(raft::MemberId member) const {
  const PeerLink* link = links_.incoming_from(member);
  return link == nullptr ? nullptr : &link->connection()->remote();
}

void PeerPort::disconnect_from_voter() {
  PeerLink* link = links_.to_voter();
  if (link == nullptr) return;
  link->close();
  budget_.remove(link->id());
  links_.remove(link->id());
}

void PeerPort::on_end(io::Stream& stream, int status) {
  auto& link = *static_cast<PeerLink*>(stream.owner);
  const std::string why = status == UV_EOF ? base::text_of(base::ErrorKind::kClosedByPeer)
                                           : stream.why_ended(status).text;
  lose(link, link.connection() != nullptr ? link.connection()->problem().value_or(why) : why);
  finish_event();
}

void PeerPort::expel(PeerLink& link, std::string_view reason, const std::string& why) {
  refusals_.add(reason, link.address(), why);
  lose(link, why);
}

void PeerPort::note_end(const PeerLink& link, const std::string& why) {
  const peer::Violation violation =
      link.connection() != nullptr ? link.connection()->violation() : peer::Violation::kNone;
  if (violation == peer::Violation::kName) {
    refusals_.add("name", link.address(), why);
  } else if (violation != peer::Violation::kNone) {
    refusals_.add(violation == peer::Violation::kSecret ? "secret" : "frame", link.address(), why);
  } else if (link.purpose() == Purpose::kIncoming && !link.was_established() &&
             !base::tells_of(why, base::ErrorKind::kClosedByPeer)) {
    refusals_.add("handshake", link.address(), why);
  }
}

void PeerPort::lose(PeerLink& link, const std::string& why) {
  const auto owner = links_.remove(link.id());  // keeps the link alive during the upcalls
  link.write();                                 // lets the peer learn the reason for a refusal
  link.close();
  tick_soon();
  budget_.remove(link.id());
  drill_links_.on_lost(link);
  note_end(link, why);
  const bool was_established = link.was_established();
  switch (link.purpose()) {
    case Purpose::kMember: {
      if (members_.link_of(link.member()) != link.id()) break;
      if (members_.on_lost(link.member(), why, common::monotonic_now()) && upcalls_.name_of) {
        common::log_warn_after_start("no connection to member",
                                     {{"member", upcalls_.name_of(link.member())},
                                      {"address", link.address()},
                                      {"why", why}});
      }
      if (was_established && upcalls_.on_member_lost) upcalls_.on_member_lost(link.member());
      if (!was_established && upcalls_.on_member_failed)
        upcalls_.on_member_failed(link.member(), why);
      if (was_established && upcalls_.on_left_out && base::tells_of(why, base::ErrorKind::kLeftOut))
        upcalls_.on_left_out();
      break;
    }
    case Purpose::kVoter:
      if (std::exchange(voter_problems_[link.address()], why) != why) {
        common::log_warn_after_start("no connection to voter",
                                     {{"address", link.address()}, {"why", why}});
      }
      if (upcalls_.on_voter_lost) upcalls_.on_voter_lost(link.address() + ": " + why);
      break;
    case Purpose::kQuestion:
      if (const auto done = link.take_on_answer()) done({}, why);
      break;
    case Purpose::kIncoming:
      if (link.is_observer() && upcalls_.on_observer_lost) {
        upcalls_.on_observer_lost(group::ConnectionId{link.id()});
      }
      break;
    case Purpose::kDrill: break;
  }
}

std::vector<raft::MemberId> PeerPort::silent_members(base::Instant now) const {
  std::vector<raft::MemberId> members;
  for (const uint64_t id : links_.established()) {
    const PeerLink& link = *links_.find(id);
    if (link.purpose() == Purpose::kMember &&
        now - link.connection()->heard() >=
            peer::kPingsMissedTime + (is_idle_ ? kIdlePortTick / 2 : 0ms)) {
      members.push_back(link.member());
    }
  }
  return members;
}

void PeerPort::tick() {
  const base::Instant now = common::monotonic_now();
  links_.on_time(now);
  flush();
  // Lost messages are reported on the tick, not during the send, because the callback may resend.
  for (const raft::MemberId member : outbox_.take_undelivered()) {
    if (upcalls_.on_undelivered) upcalls_.on_undelivered(member);
  }
  for (const raft::MemberId member : members_.due(now)) dial_member(member);
  // The port of an observer sleeps while all its links are well.
  const bool sleeps = listener_ == nullptr && members_.problems().empty() &&
                      links_.established().size() == links_.size();
  const base::Instant next =
      sleeps ? std::max(links_.next_deadline(), now + (is_idle_ ? kIdlePortTick : kPortTick))
             : now + kPortTick;
  timer_.start_at(next, [this] { tick(); });
  finish_event();
}

void PeerPort::set_idle(bool is_idle) {
  if (!timer_.is_closed() && (std::exchange(is_idle_, is_idle) || is_idle)) tick();
}

void PeerPort::tick_soon() {
  if (!timer_.is_active() || timer_.due_in() > kPortTick)
    timer_.start(kPortTick, [this] { tick(); });
}

void PeerPort::finish_event() {
  const auto after = upcalls_.after;  // a copy, because the callback may close() this port
  if (after) after();
}

}  // namespace quorate::member
