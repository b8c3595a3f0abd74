// Handshaker: carries one tls::Handshake over one Stream, and secures the stream at the end. The
// owner decides when to make a step, and how long to wait.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "backends/io/stream.h"
#include "backends/tls/handshake.h"

namespace quorate::io {

class Handshaker final : public Stream::Listener {
 public:
  using Outcome = tls::Handshake::Outcome;

  /// `on_event` is called when bytes have arrived or left, or the connection has ended. It may
  /// destroy the Handshaker. The other arguments are those of a tls::Handshake.
  template <class... Arguments>
  Handshaker(Stream& stream, std::function<void()> on_event, const Arguments&... arguments)
      : stream_(&stream), on_event_(std::move(on_event)), handshake_(arguments...) {
    take_stream();
  }
  /// Closes the stream, unless finish() has given it back.
  ~Handshaker() override;

  const tls::Handshake& handshake() const { return handshake_; }
  /// Returns true if the connection has ended. The next step then fails.
  bool is_lost() const { return has_ended_; }
  bool has_heard() const { return has_heard_; }
  bool can_step() const;
  /// A failure is counted. `plain_refusal` is sent if the other end does not speak TLS.
  Outcome step(std::string_view plain_refusal = {});
  /// Counts a failure that the owner has found.
  void give_up(tls::Failure failure);
  const tls::Failure& failure() const { return failure_; }

  struct Secured {
    Stream& stream;  ///< reports to its former listener
    tls::Peer peer;
    std::string early;  ///< for Stream::deliver(), when the new owner reads
  };
  /// REQUIRES: step() has returned kDone.
  Secured finish();

 private:
  void take_stream();
  bool send(std::string bytes);
  void notify();
  void on_read(Stream& stream, const char* bytes, size_t count) override;
  void on_end(Stream& stream, int status) override;
  void on_written(Stream& stream, size_t count) override;

  Stream* stream_;
  Stream::Listener* former_listener_ = nullptr;
  const std::function<void()> on_event_;
  tls::Handshake handshake_;
  tls::Failure failure_;
  bool has_heard_ = false;
  bool has_ended_ = false;
  bool is_done_ = false;  // only the last bytes still have to leave
};

}  // namespace quorate::io
