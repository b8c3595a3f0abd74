#include "proxy/peer/connection.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/bytes.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "proxy/peer/member_name.h"
#include "proxy/peer/silence.h"

namespace quorate::peer {

namespace {

constexpr size_t kLongestRefusal = 512;
/// The first bytes of a TLS client: a record of the handshake, and the major version.
constexpr std::string_view kStartOfTls = "\x16\x03";
/// Bytes of forwards that enter the send queue at once. Other frames wait behind at most this much.
constexpr size_t kTurnBytes = 4 * kPieceBytes;

bool known(const ClusterId& id) { return id != ClusterId{}; }

}  // namespace

Connection::Connection(Side side, const Local& local, const Nonce& nonce, const Limits& limits,
                       base::Instant now, std::optional<Certified> certified)
    : side_(side),
      local_(local),
      limits_(limits),
      certified_(std::move(certified)),
      nonce_(nonce),
      handshake_deadline_(now + limits.handshake),
      heard_(now),
      spoke_(now) {
  Hello hello = local.hello;
  hello.nonce = nonce;
  restricted_ = side_ == Side::kDialer && local.keyring.is_restricted;
  if (restricted_) {
    hello.flags |= kRestrictedFlag;
    hello.nonce = public_key_of(nonce);
  }
  own_hello_ = encode(hello);
  if (side_ == Side::kDialer) put(FrameKind::kHello, own_hello_, now);
}

void Connection::on_bytes(std::string_view bytes, base::Instant now) {
  if (over()) return;
  read_ = now;
  if (established() && has_tls()) {
    heard_ = now;
    return frames_.add(bytes);
  }
  decoder_.add(bytes);
  while (state_ == State::kHello || state_ == State::kProof) {
    const auto frame = decoder_.next();
    if (!frame) break;
    if (frame->kind == FrameKind::kRefusal) {
      return end(base::text_of(base::ErrorKind::kRefusedByPeer,
                               {base::printable(frame->payload, kLongestRefusal)}));
    }
    if (state_ == State::kHello && frame->kind == FrameKind::kHello) {
      on_hello(frame->payload, now);
    } else if (state_ == State::kProof && frame->kind == FrameKind::kProof) {
      on_proof(frame->payload, now);
    } else {
      refuse("sent another frame before the handshake", now);
    }
  }
  if (!decoder_.broken()) return;
  if (state_ == State::kHello && !has_tls() && decoder_.unread().starts_with(kStartOfTls)) {
    return refuse("the peer speaks TLS, but this member has no [cluster] tls", now);
  }
  end("does not speak the peer protocol, or sent a frame that is too long");
}

std::optional<Frame> Connection::next_frame() {
  while (state_ == State::kEstablished) {
    auto frame = frames_.next();
    if (frames_.broken()) end("sent a frame that is too long", Violation::kFrame);
    if (!frame) {
      if (over() || !open_record()) return std::nullopt;
      continue;
    }
    if (frame->kind == FrameKind::kPing) continue;
    if (frame->kind == FrameKind::kRefusal) {
      end("closed by the peer: " + base::printable(frame->payload, kLongestRefusal));
      return std::nullopt;
    }
    if (frame->kind == FrameKind::kOffer || frame->kind == FrameKind::kNewKey) {
      on_rotation(*frame);
      continue;
    }
    if (frame->kind == FrameKind::kPiece) {
      const PieceReader::Step step = pieces_.add(frame->payload);
      if (step == PieceReader::Step::kWrong) {
        end("sent pieces that do not fit together", Violation::kFrame);
      }
      if (step != PieceReader::Step::kWhole) continue;
      PieceReader::Message message = pieces_.take();
      first_piece_ = std::move(message.pieces.front());
      message.pieces.erase(message.pieces.begin());
      return Frame{message.kind, first_piece_, std::move(message.pieces)};
    }
    return frame;
  }
  return std::nullopt;
}

/// Returns false if no complete record has arrived, or if the connection has ended.
bool Connection::open_record() {
  const auto record = decoder_.next();
  if (!record && !decoder_.broken()) return false;
  const auto bytes = record ? receiving_->open(*record) : std::nullopt;
  if (!bytes) {
    end("a frame is not authentic: bytes were changed on the way", Violation::kFrame);
    return false;
  }
  heard_ = read_;
  frames_.add(*bytes);
  return true;
}

size_t Connection::held_bytes() const {
  const size_t input =
      decoder_.held_bytes() + frames_.held_bytes() + pieces_.held_bytes() + first_piece_.capacity();
  return peer_is_restricted() ? input + queued_bytes_ + waiting_.bytes() : input;
}

// ---- The handshake.

void Connection::on_hello(std::string_view payload, base::Instant now) {
  auto decoded = decode_hello(payload);
  if (!decoded.ok()) return refuse(decoded.error(), now);
  remote_ = std::move(decoded).value();
  if (side_ == Side::kListener) restricted_ = (remote_.flags & kRestrictedFlag) != 0;
  // Founders take their ids at different moments. One without an id is no impostor.
  if (certified_ && raft::number(certified_->wanted) != 0 && raft::number(remote_.member) == 0 &&
      names_member(certified_->certificate, remote_.name)) {
    return end("member " + remote_.name + " has no id yet");
  }
  if (auto why = problem_with_name()) {
    refuse(std::move(*why), now);
    violation_ = Violation::kName;
    return;
  }
  if (auto why = problem_with(remote_)) return refuse(std::move(*why), now);
  const bool dials = side_ == Side::kDialer;
  authenticator_.emplace(
      local_.keyring,
      Authenticator::Handshake{
          .side = side_,
          .is_restricted = restricted_,
          .follows_rotation = (local_.hello.flags & remote_.flags & kRotationFlag) != 0,
          .nonce = dials ? nonce_ : remote_.nonce,
          .dialer_hello = dials ? own_hello_ : std::string(payload),
          .listener_hello = dials ? std::string(payload) : own_hello_});
  state_ = State::kProof;
  if (dials) {
    put(FrameKind::kProof, authenticator_->dialers_proof(), now);
  } else {
    put(FrameKind::kHello, own_hello_, now);
  }
}

void Connection::on_proof(std::string_view payload, base::Instant now) {
  if (side_ == Side::kDialer) {
    if (authenticator_->accept_listener(payload)) return establish(now);
  } else if (const auto answer = authenticator_->accept_dialer(payload)) {
    put(FrameKind::kProof, *answer, now);
    return establish(now);
  }
  if (!restricted_) {
    refuse(base::text_of(base::ErrorKind::kSecretsDiffer), now);
  } else if (side_ == Side::kListener) {
    refuse(base::text_of(base::ErrorKind::kObserverSecretDiffers), now);
  } else {
    end("has not proved the voter key: the peer is not a voter, or the voters have a new secret");
  }
  violation_ = Violation::kSecret;
}

void Connection::establish(base::Instant now) {
  state_ = State::kEstablished;
  heard_ = read_;
  if (has_tls()) {
    std::swap(frames_, decoder_);  // frames may have arrived together with the proof
  } else {
    sending_.emplace(authenticator_->sending_key());
    receiving_.emplace(authenticator_->receiving_key());
    decoder_.set_limit(kRecordBytes + kTagBytes);
  }
  frames_.set_limit(kMaxPayloadBytes);
  send_rotation(now);
}

std::optional<std::string> Connection::problem_with_name() const {
  if (!certified_) return std::nullopt;
  const auto& [certificate, wanted] = *certified_;
  const std::string lacks = "the certificate \"" +
                            base::printable(certificate.subject, kLongestRefusal) +
                            "\" does not name ";
  if (!names_member(certificate, remote_.name)) return lacks + "member " + remote_.name;
  if (raft::number(wanted) != 0 && remote_.member != wanted) {
    return "member " + remote_.name + " has answered at the address of another member";
  }
  if (raft::number(remote_.member) == 0 || !local_.agreed_name) return std::nullopt;
  // Raft knows the sender of a message only by its id.
  const std::string owner = local_.agreed_name(remote_.member);
  if (owner.empty() || names_member(certificate, owner)) return std::nullopt;
  return lacks + "member " + owner + ", whose id " + remote_.name + " claims";
}

std::optional<std::string> Connection::problem_with(const Hello& remote) const {
  const Hello& own = local_.hello;
  if (remote.cluster != own.cluster) {
    return "belongs to cluster \"" + remote.cluster + "\", not to \"" + own.cluster + "\"";
  }
  if (known(remote.cluster_id) && known(own.cluster_id) && remote.cluster_id != own.cluster_id) {
    return "another cluster of the same name: its id differs";
  }
  if (raft::number(own.member) != 0 && remote.member == own.member) {
    return "has the id of this member: the peer is this proxy itself, or uses a copy of its "
           "data_dir";
  }
  if (peer_is_restricted() && raft::number(remote.member) != 0) {
    return "claims to be a member, but offers only observer_secret";
  }
  if (peer_is_restricted() && remote.name.contains('/')) return "has a \"/\" in its name";
  if (local_.refusal) return local_.refusal(remote);
  return std::nullopt;
}

// ---- The rotation of secrets.

void Connection::on_keyring_changed(base::Instant now) {
  if (!established()) return;
  if (authenticator_->on_keyring_changed()) return send_rotation(now);
  const auto& credential = authenticator_->credential();
  const std::string why = "the secret of this connection has been removed";
  refuse(credential == nullptr ? why : why + " (credential " + credential->name + ")", now);
  violation_ = Violation::kSecret;
}

void Connection::on_rotation(const Frame& frame) {
  const bool is_offer = frame.kind == FrameKind::kOffer;
  // Bytes behind a NewKey in its record would still be under the old key.
  const bool is_valid = is_offer ? authenticator_->on_offer(frame.payload)
                                 : (has_tls() || frames_.unread().empty()) &&
                                       authenticator_->on_new_key(frame.payload);
  if (!is_valid) return end("has changed to a secret that this proxy lacks", Violation::kSecret);
  if (is_offer) return send_rotation(read_);
  if (receiving_) receiving_.emplace(authenticator_->receiving_key());
}

void Connection::send_rotation(base::Instant now) {
  if (const auto offer = authenticator_->take_offer()) send(FrameKind::kOffer, *offer, now);
  while (const auto token = authenticator_->take_new_key()) {
    if (send(FrameKind::kNewKey, *token, now) != SendResult::kQueued) return;
    close_record();
    if (sending_) sending_.emplace(authenticator_->sending_key());
  }
}

// ---- Sending.

void Connection::put(FrameKind kind, std::string_view payload, base::Instant now) {
  spoke_ = now;
  if (!established()) {
    queued_bytes_ += queue_.emplace_back(encode_frame(kind, payload)).size();
    return;
  }
  std::string header;
  append_frame_header(kind, payload.size(), header);
  put_in_records(header);
  put_in_records(payload);
}

void Connection::put_in_records(std::string_view bytes) {
  queued_bytes_ += bytes.size();
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kRecordBytes - record_.size());
    record_.append(part);
    bytes.remove_prefix(part.size());
    if (record_.size() == kRecordBytes) close_record();
  }
}

void Connection::close_record() {
  if (record_.empty()) return;
  queue_.push_back(sending_ ? sending_->close(record_) : record_);
  queued_bytes_ += queue_.back().size() - record_.size();
  record_.clear();
}

bool Connection::has_room(size_t bytes) const {
  return queued_bytes_ + bytes + kFrameHeaderBytes <= limits_.queue_bytes;
}

SendResult Connection::send(FrameKind kind, std::string_view payload, base::Instant now) {
  if (over()) return SendResult::kClosed;
  ASSERT(established());
  const bool fits = payload.size() <= kMaxPayloadBytes && has_room(payload.size());
  if (fits) {
    put(kind, payload, now);
    return SendResult::kQueued;
  }
  if (kind == FrameKind::kMember) return SendResult::kDropped;
  end("does not read fast enough");
  return SendResult::kClosed;
}

bool Connection::send_in_turn(FrameKind kind, std::string_view payload,
                              std::vector<std::string> more, base::Instant now) {
  ASSERT(established());
  if (more.empty() && has_room(payload.size())) {
    put(kind, payload, now);
    return true;
  }
  size_t size = payload.size();
  for (const std::string& piece : more) size += piece.size();
  if (size > kMaxMessageBytes) return false;
  more.emplace(more.begin(), payload);
  waiting_.add(kind, std::move(more));
  take_turns();
  return true;
}

void Connection::take_turns() {
  while (established() && !waiting_.empty() && queued_bytes_ < kTurnBytes) {
    const auto [head, rest] = waiting_.take();
    put_in_records(head);
    put_in_records(rest);
  }
}

void Connection::on_sent(size_t count) {
  ASSERT(count <= queued_bytes_);
  queued_bytes_ -= count;
  sent_of_front_ += count;
  while (!queue_.empty() && sent_of_front_ >= queue_.front().size()) {
    sent_of_front_ -= queue_.front().size();
    queue_.pop_front();
  }
  take_turns();
}

// ---- Timeouts and closing.

void Connection::on_time(base::Instant now) {
  if (over()) return;
  if (!established()) {
    if (now >= handshake_deadline_) end("the handshake took too long");
    return;
  }
  if (pings_ == Pings::kNever) return;
  if (now >= heard_ + limits_.silence) return end(std::string(kSilence));
  // A ping is useless while bytes are queued, because it would arrive after them.
  if (now >= next_ping()) {
    spoke_ = now;
    if (queued_bytes_ == 0) put(FrameKind::kPing, {}, now);
  }
}

base::Instant Connection::next_deadline() const {
  if (over()) return base::kNever;
  if (!established()) return handshake_deadline_;
  if (pings_ == Pings::kNever) return base::kNever;
  return std::min(heard_ + limits_.silence, next_ping());
}

base::Instant Connection::next_ping() const {
  return pings_ == Pings::kInReply && read_ <= spoke_ ? base::kNever : spoke_ + limits_.ping;
}

void Connection::refuse(std::string why, base::Instant now) {
  put(FrameKind::kRefusal, why, now);
  end(std::move(why));
}

void Connection::end(std::string why, Violation violation) {
  violation_ = violation;
  state_ = State::kOver;
  problem_ = std::move(why);
}

}  // namespace quorate::peer
