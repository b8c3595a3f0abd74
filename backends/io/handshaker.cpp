#include "backends/io/handshaker.h"

#include <memory>
#include <utility>

#include "backends/tls/tally.h"

namespace quorate::io {

void Handshaker::take_stream() {
  former_listener_ = std::exchange(stream_->listener_, this);
  stream_->tune(0);
  stream_->reads_little_ = true;
  stream_->want_reading(true);
}

Handshaker::~Handshaker() {
  if (stream_ != nullptr) stream_->close();
}

bool Handshaker::can_step() const {
  return has_ended_ || (!stream_->is_writing() && (is_done_ || handshake_.can_step()));
}

Handshaker::Outcome Handshaker::step(std::string_view plain_refusal) {
  if (!is_done_ && !has_ended_) {
    const Outcome outcome = handshake_.step();
    if (outcome == Outcome::kFailed) {
      give_up(handshake_.failure());
      send(failure_.reason == tls::Reason::kNotTls ? std::string(plain_refusal)
                                                   : handshake_.take_output());
      return outcome;
    }
    is_done_ = outcome == Outcome::kDone;
    // A client may send a request and close before its ticket arrives. The request still counts.
    has_ended_ = !send(handshake_.take_output()) && !is_done_;
  }
  if (has_ended_) {
    give_up({tls::Reason::kClosed, "the other end closed the connection during the handshake"});
    return Outcome::kFailed;
  }
  if (!is_done_) stream_->want_reading(true);
  return is_done_ && !stream_->is_writing() ? Outcome::kDone : Outcome::kGoesOn;
}

bool Handshaker::send(std::string bytes) {
  if (bytes.empty()) return true;
  uv_buf_t rest{.base = bytes.data(), .len = bytes.size()};
  const ssize_t sent = stream_->try_write(&rest, 1);
  if (sent < 0) return false;
  rest.base += sent;
  rest.len -= static_cast<size_t>(sent);
  return rest.len == 0 || stream_->start_write(&rest, 1, true) == 0;
}

void Handshaker::give_up(tls::Failure failure) {
  failure_ = std::move(failure);
  tls::Tally::of_process().add_failure(handshake_.party(), failure_, stream_->peer_ip());
}

Handshaker::Secured Handshaker::finish() {
  Stream& stream = *std::exchange(stream_, nullptr);
  stream.want_reading(false);
  stream.reads_little_ = false;
  stream.set_listener(*former_listener_);
  stream.secure(std::make_unique<tls::Records>(handshake_.keys()), handshake_.party());
  Secured secured{stream, handshake_.peer(), handshake_.input()};
  tls::Tally::of_process().add_handshake(handshake_.party(), secured.peer.is_resumed);
  return secured;
}

void Handshaker::notify() {
  const std::function<void()> on_event = on_event_;  // the call may destroy the member
  on_event();
}

void Handshaker::on_read(Stream& stream, const char* bytes, size_t count) {
  has_heard_ = true;
  handshake_.add_input({bytes, count});
  // So the input has a bound, and the end of the connection is seen only after the last record.
  if (handshake_.can_step()) stream.want_reading(false);
  notify();
}

void Handshaker::on_end(Stream&, int) {
  has_ended_ = true;
  notify();
}

void Handshaker::on_written(Stream&, size_t) { notify(); }

}  // namespace quorate::io
