// Connection: the protocol of one connection between two proxies, without its socket. Bytes and
// time go in; frames, bytes and the reason for closing come out.
//
//   dialer                    listener
//   Hello(nonce)        ──►                     versions, cluster name and id must agree
//                       ◄──   Hello(nonce)
//   Proof               ──►                     HMAC over both hellos (proof.h)
//                       ◄──   Proof             the dialer proves itself first, so a stranger
//   frames              ◄─►   frames            gets no proof to guess the secret from
//
// After the handshake, frames travel in authenticated records (seal.h). A dialer that has only
// observer_secret makes a *restricted* connection: the listener then puts the voter key in front of
// its proof (voter_key.h). The Authenticator makes and checks all proofs.
//
// Inside TLS the frames travel without records, and the peer's certificate must name the sender of
// the hello. The proofs stay. They cover both names, so a third party cannot pass them on.
//
// Each connection has a bounded send queue, so a peer that does not read affects only its own
// messages. When the queue is full, Raft's messages are dropped, because Raft resends them. Any
// other message closes the connection, because a stream must restart after a gap. Forwards and
// their replies wait in a separate queue without a timeout; the sender must check waiting_bytes()
// first. A silent connection times out, so both sides send pings when idle.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/tls/certificate.h"
#include "consensus/base/time.h"
#include "proxy/peer/authenticator.h"
#include "proxy/peer/frame.h"
#include "proxy/peer/hello.h"
#include "proxy/peer/pieces.h"
#include "proxy/peer/proof.h"
#include "proxy/peer/seal.h"

namespace quorate::peer {

struct Limits {
  base::Duration handshake = std::chrono::seconds(2);
  /// the connection closes after this much silence
  base::Duration silence = std::chrono::seconds(2);
  base::Duration ping = std::chrono::milliseconds(500);
  size_t queue_bytes = size_t{8} << 20;
};

/// The identity of this side. The object must outlive its connections, and may change meanwhile.
struct Local {
  Hello hello;      ///< the nonce is not used
  Keyring keyring;  ///< after a change, call Connection::on_keyring_changed()
  /// An optional extra check of the peer. Returns the reason for refusing, or nullopt.
  std::function<std::optional<std::string>(const Hello& remote)> refusal;
  /// Only for TLS. Returns the name that the cluster has for a member, or an empty string.
  std::function<std::string(raft::MemberId)> agreed_name;
};

/// What is known about the peer of a connection that runs inside TLS.
struct Certified {
  tls::Certificate certificate;  ///< verified
  raft::MemberId wanted{};       ///< the member that was dialed; 0 accepts any peer
};

enum class SendResult : uint8_t {
  kQueued,
  kDropped,  ///< the queue is full; the connection stays open
  kClosed,   ///< the connection was closed, before or by this call
};

/// The peer's violation that closed the connection.
enum class Violation : uint8_t {
  kNone,
  kSecret,  ///< a wrong proof or voter key
  kFrame,   ///< a record that is not authentic, or frames beyond their bounds
  kName,    ///< the certificate does not name the sender, or another member has answered
};

enum class Pings : uint8_t {
  kAlways,
  kInReply,  ///< only after the peer has sent something, so the peer chooses the interval
  kNever,    ///< the caller has keepalives of its own, so silence does not end the connection
};

class Connection {
 public:
  Connection(Side side, const Local& local, const Nonce& nonce, const Limits& limits,
             base::Instant now, std::optional<Certified> certified = {});

  void on_bytes(std::string_view bytes, base::Instant now);
  void on_time(base::Instant now);
  /// Tells the peer, or closes the connection if its secret is gone.
  void on_keyring_changed(base::Instant now);
  base::Instant next_deadline() const;
  void set_pings(Pings pings) { pings_ = pings; }

  /// Returns the next frame after the handshake. The payload is valid until the next call.
  std::optional<Frame> next_frame();
  /// Returns the time of the last authentic bytes.
  base::Instant heard() const { return heard_; }
  bool established() const { return state_ == State::kEstablished; }
  /// Returns the peer's hello. REQUIRES: established().
  const Hello& remote() const { return remote_; }
  /// Returns true if the peer has proved only observer_secret. REQUIRES: established().
  bool peer_is_restricted() const { return restricted_ && side_ == Side::kListener; }
  bool has_tls() const { return certified_.has_value(); }
  /// Returns why the peer's certificate does not fit its hello, or nullopt. The answer may
  /// change when Local::agreed_name learns a name. REQUIRES: the peer's hello has arrived.
  std::optional<std::string> problem_with_name() const;
  /// REQUIRES: the handshake has been completed.
  const Authenticator& authenticator() const { return *authenticator_; }
  /// See the method of Authenticator.
  std::vector<Keyring::VoterKey> take_voter_keys() { return authenticator_->take_voter_keys(); }

  /// REQUIRES: established().
  SendResult send(FrameKind kind, std::string_view payload, base::Instant now);
  /// Returns true if the send queue has room for a payload of `bytes`.
  bool has_room(size_t bytes) const;
  /// Returns false, and sends nothing, if the message exceeds kMaxMessageBytes. Otherwise queues a
  /// forward or its reply, made of `payload` and then `more`. The pieces are interleaved with other
  /// frames, so messages may overtake each other.
  /// REQUIRES: established(), and pieces of about kPieceBytes.
  bool send_in_turn(FrameKind kind, std::string_view payload, std::vector<std::string> more,
                    base::Instant now);
  /// Returns the bytes of forwards and replies that have not entered the send queue yet.
  size_t waiting_bytes() const { return waiting_.bytes(); }
  /// See PieceQueue::limit_lanes().
  void limit_lanes(size_t bytes) { waiting_.limit_lanes(bytes); }
  /// See PieceReader::drop_replies_above().
  void drop_replies_above(size_t bytes) { pieces_.drop_replies_above(bytes); }
  size_t queued_bytes() const { return queued_bytes_; }
  /// Returns the memory used by incomplete input, plus the unsent output for a restricted peer.
  size_t held_bytes() const;

  /// Returns the reason for closing, or nullopt while the connection is open. After
  /// closing, the caller may make one attempt to write the unsent bytes.
  const std::optional<std::string>& problem() const { return problem_; }
  Violation violation() const { return violation_; }
  bool over() const { return state_ == State::kOver; }

  /// Calls visit(bytes) for each unsent buffer, in order, until `visit` returns false.
  template <class Visit>
  void visit_unsent(Visit visit) {
    close_record();
    size_t skipped = sent_of_front_;
    for (const std::string& part : queue_) {
      if (!visit(std::string_view(part).substr(skipped))) return;
      skipped = 0;
    }
  }
  void on_sent(size_t count);

 private:
  enum class State : uint8_t { kHello, kProof, kEstablished, kOver };

  void put(FrameKind kind, std::string_view payload, base::Instant now);
  void put_in_records(std::string_view bytes);
  void close_record();
  bool open_record();
  void take_turns();
  base::Instant next_ping() const;
  void on_hello(std::string_view payload, base::Instant now);
  void on_proof(std::string_view payload, base::Instant now);
  void establish(base::Instant now);
  void on_rotation(const Frame& frame);
  void send_rotation(base::Instant now);
  std::optional<std::string> problem_with(const Hello& remote) const;
  void refuse(std::string why, base::Instant now);
  void end(std::string why, Violation violation = Violation::kNone);

  const Side side_;
  const Local& local_;
  const Limits limits_;
  const std::optional<Certified> certified_;
  State state_ = State::kHello;
  const Nonce nonce_;
  bool restricted_ = false;
  std::string own_hello_;
  std::optional<Authenticator> authenticator_;  ///< from the peer's hello on
  Hello remote_;
  std::optional<std::string> problem_;
  Violation violation_ = Violation::kNone;
  std::optional<Seal> sending_;  ///< both are empty with TLS
  std::optional<Seal> receiving_;
  FrameDecoder decoder_;  ///< decodes the socket's bytes: the handshake, then records
  FrameDecoder frames_;   ///< decodes the bytes inside the records, or inside TLS
  PieceReader pieces_;
  std::string first_piece_;  ///< holds the payload of the last reassembled message
  base::Instant handshake_deadline_;
  base::Instant read_;   ///< the last arrival of any bytes
  base::Instant heard_;  ///< the last arrival of authentic bytes
  base::Instant spoke_;
  Pings pings_ = Pings::kAlways;
  std::deque<std::string> queue_;
  std::string record_;  ///< the open record, which follows queue_ and has no tag yet
  size_t queued_bytes_ = 0;
  PieceQueue waiting_;
  size_t sent_of_front_ = 0;
};

}  // namespace quorate::peer
