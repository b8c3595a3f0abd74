// What comes before a client gets its session: the header of the PROXY protocol, and then TLS.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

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

void Worker::read_proxy_header(io::Stream& stream, const ListenHandle& listener) {
  const Arrival arrived(*core_.pools[listener.config.pool].plan, listener);
  const auto done = [this, arrived](io::Stream& rest,
                                    const std::optional<wire::ProxiedClient>& client) {
    Arrival arrival = arrived;
    if (client) arrival.peer = session::PeerAddress{client->ip, client->port, client->ip_bytes};
    if (arrival.tls) return shake_hands(rest, std::move(arrival));
    admit_arrival(rest, arrival);
  };
  const auto failed = [this, name = arrived.pool, protocol = arrived.protocol](
                          io::Stream& refused, std::string_view why) {
    refused_headers_.add("header", refused.peer_ip(), why);
    if (const relay::PoolPlan* pool = served_pool(name))
      ++core_.pools[pool->id].counters.clients_refused;
    std::string error = protocol == cluster::Protocol::kRedis ? "-ERR " : "SERVER_ERROR ";
    error.append(why).append("\r\n");
    const uv_buf_t buffer{.base = error.data(), .len = error.size()};
    refused.try_write(&buffer, 1);
  };
  const io::HandshakeLimits bounds = within_memory(listener.config.handshakes, facts_);
  proxy_headers_.set_limits(bounds.max / facts_.workers, bounds.timeout);
  proxy_headers_.accept(stream, done, failed);
}

void Worker::shake_hands(io::Stream& stream, Arrival arrival) {
  const std::string_view refusal = arrival.protocol == cluster::Protocol::kRedis
                                       ? "-ERR this port speaks only TLS\r\n"
                                       : "SERVER_ERROR this port speaks only TLS\r\n";
  const tls::Choice choice = std::exchange(arrival.tls, {});
  const tls::UserFrom user_from = choice.profile->options().user_from;
  bound_partial_records();
  handshakes_.set_limits(within_memory(arrival.handshakes, facts_));
  handshakes_.accept(
      stream, choice, refusal,
      [this, arrival = std::move(arrival), user_from](io::Stream& secured, const tls::Peer& peer) {
        relay::Session* session = admit_arrival(secured, arrival);
        if (session == nullptr || !peer.certificate) return;
        relay::log_in_by_certificate(*served_pool(arrival.pool), *session, *peer.certificate,
                                     user_from);
      });
}

const relay::PoolPlan* Worker::served_pool(const std::string& name) const {
  const relay::PoolPlan* pool = core_.pools.plan().pool_named(name);
  return pool != nullptr && pool->presence == relay::Presence::kServed ? pool : nullptr;
}

relay::Session* Worker::admit_arrival(io::Stream& stream, const Arrival& arrival) {
  const relay::PoolPlan* pool = served_pool(arrival.pool);
  if (pool == nullptr) {
    stream.close();
    return nullptr;
  }
  relay::Session* session = admit(stream, pool->id, listeners_.keep_address(arrival.address));
  if (session != nullptr && arrival.is_at_sentinel_port) session->limit_to_sentinel();
  if (session == nullptr || !arrival.peer) return session;
  // A client on the load balancer's own machine has the address of that machine.
  if (!arrival.peer->is_loopback() || session->peer.is_loopback()) session->peer = *arrival.peer;
  return session;
}

}  // namespace quorate::worker
