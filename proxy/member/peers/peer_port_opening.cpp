// The peer port opens connections: it accepts and dials, with or without TLS. A connection gets a
// peer::Connection only after its TLS handshake, so a stranger never reaches the peer protocol.
#include <chrono>
#include <string>

#include "consensus/base/assert.h"
#include "consensus/base/error.h"
#include "proxy/config/address.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

namespace {

constexpr base::Duration kDialTimeout = std::chrono::seconds(1);
constexpr size_t kIncoming = 16384;  ///< no peer is accepted at this many connections
static_assert(peer::kMaxRestrictedConnections < kIncoming);

/// Returns a frame that a member without TLS writes into its log.
std::string_view refusal_of_plain_peer() {
  static const std::string frame =
      peer::encode_frame(peer::FrameKind::kRefusal,
                         "this peer port speaks only TLS: set [cluster] tls on every member");
  return frame;
}

}  // namespace

void PeerPort::accept() {
  auto* stream = io::Stream::tcp(loop_, *this, buffer_);
  if (uv_accept(reinterpret_cast<uv_stream_t*>(listener_), stream->handle()) != 0) {
    return stream->close();
  }
  if (!tls_) return admit(*stream, std::nullopt);
  stream->tune(0);
  handshakes_.accept(
      *stream, tls_, refusal_of_plain_peer(),
      [this](io::Stream& secured, const tls::Peer& other) { admit(secured, other.certificate); });
}

void PeerPort::admit(io::Stream& stream, const std::optional<tls::Certificate>& certificate) {
  ASSERT(!tls_ || certificate);
  if (links_.size() >= kIncoming) return stream.close();
  PeerLink& link = links_.add(Purpose::kIncoming, stream.peer_ip("?"));
  link.begin(peer::Side::kListener, local_, &stream, certificate);
}

void PeerPort::dial(const PeerLink& link) {
  tick_soon();
  // An invalid address is dialed as port 0, so that the failure arrives later like any other.
  const auto parsed = config::parse_address(link.address());
  io::Endpoint endpoint{.host = "127.0.0.1", .port = 0, .path = {}, .tls = tls_};
  if (parsed.ok()) endpoint = {parsed.value().host, parsed.value().port, {}, tls_};
  dialer_.dial(
      endpoint, kDialTimeout, tls::Party::kMember,
      [this, id = link.id()](io::Stream* stream, const base::Error& why, const tls::Peer& other) {
        on_dialed(id, stream, why, other);
      });
}

void PeerPort::on_dialed(uint64_t id, io::Stream* stream, const base::Error& why,
                         const tls::Peer& other) {
  PeerLink* link = links_.find(id);
  if (link == nullptr) {
    if (stream != nullptr) stream->close();
    return;
  }
  if (stream == nullptr) {
    lose(*link, why.text);
    return finish_event();
  }
  ASSERT(!tls_ || other.certificate);
  const bool is_line = link->purpose() == Purpose::kDrill;
  link->begin(peer::Side::kDialer, is_line ? drill_links_.identity() : local_, stream,
              other.certificate);
}

void PeerPort::renew_tls(const tls::Choice& choice) {
  if (tls_ && choice) tls_ = choice;
}

const peer::Hello* PeerPort::certified_hello(uint64_t id) const {
  const PeerLink* link = links_.find(id);
  if (link == nullptr || !link->was_established() || !link->connection()->has_tls()) return nullptr;
  return &link->connection()->remote();
}

void PeerPort::review_names() {
  if (tls_) review_peers("name", &peer::Connection::problem_with_name);
}

}  // namespace quorate::member
