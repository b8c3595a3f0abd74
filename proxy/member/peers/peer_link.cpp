#include "proxy/member/peers/peer_link.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include "consensus/base/assert.h"
#include "proxy/common/clock.h"
#include "proxy/member/clock_sync.h"

namespace quorate::member {

namespace {

constexpr size_t kWriteParts = 64;
/// Limit of unsent bytes in the kernel, so that Raft messages do not queue behind large commands.
constexpr int kUnsent = 128 << 10;
/// Bytes that one connection may write before other connections get their turn.
constexpr size_t kWriteAtOnce = size_t{1} << 20;

peer::Nonce random_hello_nonce() {
  peer::Nonce nonce{};
  ASSERT(RAND_bytes(nonce.data(), static_cast<int>(nonce.size())) == 1);
  return nonce;
}

}  // namespace

void PeerLink::begin(peer::Side side, const peer::Local& local, io::Stream* stream,
                     const std::optional<tls::Certificate>& certificate) {
  stream_ = stream;
  stream->owner = this;
  stream->tune(60);
  stream->limit_unsent(kUnsent);
  std::optional<peer::Certified> certified;
  if (certificate) certified = peer::Certified{*certificate, member_};
  connection_.emplace(side, local, random_hello_nonce(), peer::Limits{}, common::monotonic_now(),
                      std::move(certified));
  stream->want_reading(true);
  write();
}

void PeerLink::close() {
  if (stream_ != nullptr) stream_->close();
}

bool PeerLink::is_drill_link() const {
  return purpose_ == Purpose::kDrill ||
         (connection_ && (connection_->remote().flags & peer::kDrillLinkFlag) != 0);
}

void PeerLink::fall_silent() {
  write();
  is_silent_ = true;
}

bool PeerLink::receive(std::string_view bytes) {
  if (is_silent_) return false;
  connection_->on_bytes(bytes, common::monotonic_now());
  return connection_->established() && !std::exchange(was_established_, true);
}

peer::SendResult PeerLink::send(peer::FrameKind kind, std::string_view bytes) {
  want_flush();
  return connection_->send(kind, bytes, common::monotonic_now());
}

bool PeerLink::send_in_turn(peer::FrameKind kind, std::string_view bytes,
                            std::vector<std::string> more) {
  want_flush();
  return connection_->send_in_turn(kind, bytes, std::move(more), common::monotonic_now());
}

void PeerLink::on_keyring_changed(base::Instant now) {
  want_flush();
  connection_->on_keyring_changed(now);
}

void PeerLink::want_flush() {
  if (!std::exchange(wants_flush_, true)) to_flush_.push_back(id_);
}

bool PeerLink::flush() {
  wants_flush_ = false;
  write();
  return !connection_->over();
}

void PeerLink::write() {
  if (stream_ == nullptr || is_silent_) return;
  size_t total = 0;
  while (connection_->queued_bytes() > 0 && !stream_->is_writing()) {
    std::array<uv_buf_t, kWriteParts> parts;
    unsigned count = 0;
    connection_->visit_unsent([&](std::string_view part) {
      parts[count++] =
          uv_buf_init(const_cast<char*>(part.data()), static_cast<unsigned>(part.size()));
      return count < parts.size();
    });
    const ssize_t written = total < kWriteAtOnce ? stream_->try_write(parts.data(), count) : 0;
    if (written > 0) {
      total += static_cast<size_t>(written);
      connection_->on_sent(static_cast<size_t>(written));
      continue;
    }
    // A write error is ignored here: the next read reports the broken socket.
    if (written == 0 && !stream_->is_writing()) stream_->start_write(parts.data(), 1, true);
    return;
  }
}

void PeerLink::on_time(base::Instant now) {
  if (!connection_) return;
  if (purpose_ != Purpose::kVoter) ask_time(now);
  connection_->on_time(now);
  if (connection_->queued_bytes() > 0 || connection_->over()) want_flush();
}

base::Instant PeerLink::next_deadline() const {
  const base::Instant due = connection_->next_deadline();
  return purpose_ == Purpose::kMember ? std::min(due, ask_time_at_) : due;
}

/// The question goes with the reply to a keepalive, and so is rarer while the observer is idle.
void PeerLink::on_voter_message(base::Instant now) {
  constexpr uint32_t kMessagesPerQuestion = 5;
  if (++voter_messages_ < kMessagesPerQuestion || now < ask_time_at_) return;
  voter_messages_ = 0;
  ask_time(now);
}

void PeerLink::ask_time(base::Instant now) {
  if (now < ask_time_at_ || purpose_ == Purpose::kQuestion || !connection_) return;
  if (!connection_->established() || raft::number(connection_->remote().member) == 0) return;
  if (is_drill_link()) return;
  ask_time_at_ = now + ClockSync::kInterval;
  const std::string question = ClockSync::question();
  if (connection_->has_room(question.size())) send(peer::FrameKind::kAskTime, question);
}

bool PeerLink::on_time_frame(const peer::Frame& frame, ClockSync* clock_sync) {
  if (clock_sync == nullptr || !connection_) return true;
  if (frame.kind == peer::FrameKind::kTime) {
    const raft::MemberId from = connection_->remote().member;
    return raft::number(from) != 0 && clock_sync->on_answer(from, frame.payload);
  }
  const std::string time = clock_sync->answer(frame.payload);
  if (connection_->has_room(time.size())) send(peer::FrameKind::kTime, time);
  return true;
}

void PeerLink::set_question(std::string question, OnAnswer on_answer) {
  question_ = std::move(question);
  on_answer_ = std::move(on_answer);
}

}  // namespace quorate::member
