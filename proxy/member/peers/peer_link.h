// PeerLink: one connection of the peer port. Joins a socket to a peer::Connection, writes the
// queued frames and exchanges clock readings. A dialed link has no socket until begin().
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/io/stream.h"
#include "backends/tls/certificate.h"
#include "consensus/raft/ids.h"
#include "proxy/peer/connection.h"

namespace quorate::member {

class ClockSync;

class PeerLink {
 public:
  enum class Purpose : uint8_t { kMember, kIncoming, kVoter, kQuestion, kDrill };
  using OnAnswer = std::function<void(std::string answer, std::string problem)>;

  /// The link adds its id to `to_flush` when it has queued a frame, or its connection has failed.
  PeerLink(uint64_t id, Purpose purpose, std::string address, raft::MemberId member,
           std::vector<uint64_t>& to_flush)
      : id_(id),
        purpose_(purpose),
        member_(member),
        address_(std::move(address)),
        to_flush_(to_flush) {}
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;

  uint64_t id() const { return id_; }
  Purpose purpose() const { return purpose_; }
  /// Returns the dialed member of a kMember link.
  raft::MemberId member() const { return member_; }
  /// Returns the dialed address, or the source address of a kIncoming link.
  const std::string& address() const { return address_; }
  /// Returns nullptr before begin().
  peer::Connection* connection() { return connection_ ? &*connection_ : nullptr; }
  const peer::Connection* connection() const { return connection_ ? &*connection_ : nullptr; }
  bool established() const { return connection_ && connection_->established(); }
  /// Returns true if the handshake was completed, even if the connection failed later.
  bool was_established() const { return was_established_; }
  /// Returns true for an incoming link that has received an observer's message.
  bool is_observer() const { return is_observer_; }
  void set_observer(bool observer) { is_observer_ = observer; }
  /// Returns true for an incoming link that carries neither Raft nor an observer's subscription.
  bool is_for_forwards_of_observer() const {
    return purpose_ == Purpose::kIncoming && !is_observer_ && established() &&
           raft::number(connection_->remote().member) == 0;
  }

  /// Returns true for a link that is only for drill messages. REQUIRES: the handshake is complete.
  bool is_drill_link() const;
  /// Writes what it can, and from then on neither writes nor reads. The link then times out.
  void fall_silent();
  bool is_silent() const { return is_silent_; }

  /// Takes over the connected stream and starts the handshake. `certificate` is the peer's, if the
  /// stream has TLS.
  void begin(peer::Side side, const peer::Local& local, io::Stream* stream,
             const std::optional<tls::Certificate>& certificate);
  /// Closes the socket. The link must not write afterwards.
  void close();
  /// REQUIRES: begin() was called.
  void want_reading(bool wanted) { stream_->want_reading(wanted); }
  /// Returns true if these bytes complete the handshake.
  bool receive(std::string_view bytes);
  /// Queues a frame. REQUIRES: begin() was called.
  peer::SendResult send(peer::FrameKind kind, std::string_view bytes);
  /// Queues a forward or its reply; see peer::Connection::send_in_turn().
  bool send_in_turn(peer::FrameKind kind, std::string_view bytes, std::vector<std::string> more);
  /// Queues this side's new offer, or ends the connection if its secret is gone.
  void on_keyring_changed(base::Instant now);
  /// Returns false if the connection has failed. Must be called for each id in `to_flush`.
  bool flush();
  /// Writes a limited number of queued bytes directly, then gives one part of the rest to libuv.
  void write();

  /// Runs the timers: the handshake's, the pings, and the requests for the peer's time.
  void on_time(base::Instant now);
  /// Returns when on_time() must be called next. REQUIRES: was_established().
  base::Instant next_deadline() const;
  /// Notes a message from the voter of a kVoter link. Such a link has no timers.
  void on_voter_message(base::Instant now);
  /// Requests the peer's time, if the peer is a member and a request is due.
  void ask_time(base::Instant now);
  /// Returns false if the frame is malformed, or if a peer that is not a member sends its time.
  bool on_time_frame(const peer::Frame& frame, ClockSync* clock_sync);

  /// Stores the request of a kQuestion link until the handshake is complete.
  void set_question(std::string question, OnAnswer on_answer);
  void send_question() { send(peer::FrameKind::kRequest, question_); }
  /// Returns the callback of the question. Later calls return an empty function.
  OnAnswer take_on_answer() { return std::exchange(on_answer_, nullptr); }

 private:
  void want_flush();

  uint64_t id_;
  Purpose purpose_;
  raft::MemberId member_;
  std::string address_;
  std::vector<uint64_t>& to_flush_;
  bool wants_flush_ = false;
  uint32_t voter_messages_ = 0;
  io::Stream* stream_ = nullptr;
  std::optional<peer::Connection> connection_;
  bool was_established_ = false;
  bool is_observer_ = false;
  bool is_silent_ = false;
  base::Instant ask_time_at_{};
  std::string question_;
  OnAnswer on_answer_;
};

}  // namespace quorate::member
