// Connection: one connection between two members, without its socket: bytes and time in; frames,
// bytes and the reason of its end out.
//
//   dialer                    listener
//   Hello(nonce)        ──►                     versions, cluster name and id must agree
//                       ◄──   Hello(nonce)
//   Proof               ──►                     HMAC over both hellos (proof.h)
//                       ◄──   Proof             the dialer proves itself first: whoever merely
//   frames              ◄─►   frames            connects learns nothing to guess the secret from
//
// After the handshake, frames travel in authenticated records (seal.h). A dialer that has only
// observer_secret makes a *restricted* connection: the listener then puts the voter key in front of
// its proof (voter_key.h).
//
// What is to be sent waits in a queue with a bound. A peer that does not read costs its own
// messages and nobody else's: Raft's messages are dropped (its core repeats what matters), any
// other message closes the connection, since whoever follows a stream must start again after a gap.
// Forwards and their replies wait beside it, each for its turn, as long as it takes; whoever sends
// them looks at waiting_bytes() first. Silence beyond a limit ends it too; each side says something
// often enough.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/peer/frame.h"
#include "proxy/peer/hello.h"
#include "proxy/peer/pieces.h"
#include "proxy/peer/proof.h"
#include "proxy/peer/seal.h"
#include "proxy/peer/voter_key.h"

namespace quorate::peer {

struct Limits {
  base::Duration handshake = std::chrono::seconds(2);
  base::Duration silence = std::chrono::seconds(2);  ///< heard nothing for so long: it is gone
  base::Duration ping = std::chrono::milliseconds(500);
  size_t queue_bytes = size_t{8} << 20;
};

/// Who this side is. Must outlive its connections; may change while they last.
struct Local {
  Hello hello;         ///< its nonce is not used
  std::string secret;  ///< empty: nobody is asked for one, and nobody who has one is served
  /// A listener also accepts this one; a dialer uses it if it has no `secret`. Empty: none.
  std::string observer_secret;
  Key private_key{};      ///< of a listener with observer_secret: voters_private_key(secret)
  std::string voter_key;  ///< that a restricted dialer demands, as key_text(); empty: any
  /// Why a peer is not welcome, besides what a connection finds out itself; a sentence, or nothing.
  /// May be missing.
  std::function<std::string(const Hello& remote)> objection;
};

enum class SendResult : uint8_t {
  kQueued,
  kDropped,  ///< no room; the connection goes on
  kClosed,   ///< it is over, or is now
};

/// What a peer did wrong, if that ended its connection.
enum class Offence : uint8_t {
  kNone,
  kSecret,  ///< a wrong proof or voter key
  kFrame,   ///< a record that is not authentic, or frames beyond their bounds
};

class Connection {
 public:
  Connection(Side side, const Local& local, const Nonce& nonce, const Limits& limits,
             base::Instant now);

  void on_bytes(std::string_view bytes, base::Instant now);
  void on_time(base::Instant now);
  base::Instant next_deadline() const;

  /// The next frame of an established connection. Its payload is valid until the next call.
  std::optional<Frame> next_frame();
  bool established() const { return state_ == State::kEstablished; }
  /// Who the other side says it is. REQUIRES: established().
  const Hello& remote() const { return remote_; }
  /// Whether the peer has proved only observer_secret. REQUIRES: established().
  bool peer_is_restricted() const { return restricted_ && side_ == Side::kListener; }
  /// Returns the key that the listener has proved to a restricted dialer; otherwise it is empty.
  const std::string& voter_key() const { return voter_key_; }

  /// REQUIRES: established().
  SendResult send(FrameKind kind, std::string_view payload, base::Instant now);
  /// Whether `bytes` of payload more would be queued.
  bool has_room(size_t bytes) const;
  /// A forward or a reply to one, of any length: `more` follows `payload`. It leaves between other
  /// frames, and they may overtake each other. Returns false if it is longer than
  /// kMaxMessageBytes; nothing is sent of it. REQUIRES: established(), and pieces of about
  /// kPieceBytes.
  bool send_in_turn(FrameKind kind, std::string_view payload, std::vector<std::string> more,
                    base::Instant now);
  /// Of forwards and replies that have not had their turn.
  size_t waiting_bytes() const { return waiting_.bytes(); }
  size_t queued_bytes() const { return queued_bytes_; }
  /// Returns the memory taken by input that is not whole yet. For a restricted peer, also by the
  /// output that it has not read.
  size_t held_bytes() const;

  /// Why it is over: a sentence; empty: it is not. What is unsent may still be sent, once.
  const std::string& problem() const { return problem_; }
  Offence offence() const { return offence_; }
  bool over() const { return state_ == State::kOver; }

  /// Calls visit(bytes) for what is to be sent, in order, until it returns false.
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
  void on_hello(std::string_view payload, base::Instant now);
  void on_proof(std::string_view payload, base::Instant now);
  bool accept_dialer(std::string_view proof, base::Instant now);
  bool accept_listener(std::string_view proof);
  bool mix_into_secret(const Key& private_key, const Key& public_key);
  void establish();
  std::string problem_with(const Hello& remote) const;
  std::string proof_of(Side side) const;
  void refuse(std::string why, base::Instant now);
  void end(std::string why, Offence offence = Offence::kNone);

  const Side side_;
  const Local& local_;
  const Limits limits_;
  State state_ = State::kHello;
  const Nonce nonce_;
  bool restricted_ = false;
  std::string secret_;  ///< of this handshake
  std::string voter_key_;
  std::string dialer_hello_;
  std::string listener_hello_;
  Hello remote_;
  std::string problem_;
  Offence offence_ = Offence::kNone;
  std::optional<Seal> sending_;
  std::optional<Seal> receiving_;
  FrameDecoder decoder_;  ///< of the socket's bytes: the handshake, then records
  FrameDecoder frames_;   ///< of the bytes in records
  PieceReader pieces_;
  std::string first_piece_;  ///< of the message that next_frame() gave last
  base::Instant handshake_deadline_;
  base::Instant read_;   ///< any bytes
  base::Instant heard_;  ///< authentic bytes
  base::Instant spoke_;
  std::deque<std::string> queue_;
  std::string record_;  ///< follows the queue; it has no tag yet
  size_t queued_bytes_ = 0;
  PieceQueue waiting_;
  size_t sent_of_front_ = 0;
};

}  // namespace quorate::peer
