// The worker's part in TLS: a client gets its session only after the handshake.
#include <algorithm>
#include <string>
#include <string_view>

#include "backends/io/tls_layer.h"
#include "backends/tls/profile.h"
#include "proxy/relay/clients/certificate_user.h"
#include "proxy/worker/worker.h"

namespace quorate::worker {

namespace {

/// Unauthenticated peers must not make the proxy shed its clients. So they get little memory.
io::HandshakeLimits within_memory(io::HandshakeLimits wanted, const relay::ProcessFacts& facts) {
  constexpr size_t kSilentClientBytes = 2 * limits::kKiB;
  const size_t memory = facts.memory.limit;
  wanted.max =
      static_cast<uint32_t>(std::min<size_t>(wanted.max, memory / 16 / kSilentClientBytes));
  wanted.bytes = std::min(memory / 8 / facts.workers, 256 * limits::kMiB);
  return wanted;
}

}  // namespace

void Worker::bound_partial_records() const {
  io::TlsLayer::limit_partial_records(facts_.memory.limit / 8 / facts_.workers);
}

void Worker::shake_hands(io::Stream& stream, const ListenHandle& listener) {
  const relay::PoolPlan& plan = *core_.pools[listener.pool].plan;
  const std::string_view refusal = plan.protocol == cluster::Protocol::kRedis
                                       ? "-ERR this port speaks only TLS\r\n"
                                       : "SERVER_ERROR this port speaks only TLS\r\n";
  const tls::UserFrom user_from = listener.tls.profile->options().user_from;
  const auto done = [this, name = plan.name, address = *listener.address, user_from](
                        io::Stream& secured, const tls::Peer& peer) {
    // A reload may have removed the pool during the handshake.
    const relay::PoolPlan* pool = core_.pools.plan().pool_named(name);
    if (pool == nullptr || pool->presence != relay::Presence::kServed) return secured.close();
    auto* session = admit(secured, pool->id, listeners_.keep_address(address));
    if (session != nullptr && peer.certificate) {
      relay::log_in_by_certificate(*pool, *session, *peer.certificate, user_from);
    }
  };
  bound_partial_records();
  handshakes_.set_limits(within_memory(listener.handshakes, facts_));
  handshakes_.accept(stream, listener.tls, refusal, done);
}

}  // namespace quorate::worker
