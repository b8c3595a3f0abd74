#include "proxy/relay/traffic_recorder.h"

#include <algorithm>

namespace quorate::relay {

void TrafficRecorder::renew(uint64_t drill, base::Instant now) {
  if (std::exchange(drill_, drill) != drill) pools_.clear();
  until_ = now + kTimeout;
}

void TrafficRecorder::on_command(const session::Session& session,
                                 std::optional<base::Duration> waited,
                                 std::optional<link::Failure> failure) {
  if (session.is_canary) return;
  Pool& pool = pools_[session.listener_pool];
  ++pool.seen.commands;
  if (failure) ++pool.seen.failures[static_cast<size_t>(*failure)];
  const base::Duration wait = waited.value_or(base::Duration::zero());
  if (waited) pool.seen.latency.record(wait);
  pool.seen.longest_us = std::max(pool.seen.longest_us, link::whole_us(wait));

  const bool has_failed = failure && link::is_fleet_failure(*failure);
  if (!has_failed && wait < kClientPause) return;
  AffectedClient& client = client_of(pool, session);
  if (has_failed) ++(link::is_unknown(*failure) ? client.unknown : client.errors);
  if (wait >= kClientPause) ++client.waited;
  client.longest_us = std::max(client.longest_us, link::whole_us(wait));
}

void TrafficRecorder::on_waiting(const session::Session& session, base::Duration waited) {
  if (session.is_canary) return;
  Pool& pool = pools_[session.listener_pool];
  pool.seen.waiting_us = std::max(pool.seen.waiting_us, link::whole_us(waited));
}

RecordedPools TrafficRecorder::take() {
  RecordedPools all;
  for (auto& [id, pool] : pools_) {
    RecordedTraffic& seen = all[id] = pool.seen;
    for (const auto& [identity, client] : pool.clients) seen.clients.push_back(client);
    seen.keep_worst_clients();
    pool.seen.longest_us = pool.seen.waiting_us = 0;
  }
  return all;
}

AffectedClient& TrafficRecorder::client_of(Pool& pool, const session::Session& session) {
  std::pair identity(session.peer.ip_text(), session.details != nullptr
                                                 ? session.details->name.substr(0, kNameBytes)
                                                 : std::string());
  if (pool.clients.size() == kMaxClients && !pool.clients.contains(identity)) {
    pool.clients.erase(std::ranges::min_element(pool.clients, [](const auto& a, const auto& b) {
      return b.second.is_hit_worse_than(a.second);
    }));
  }
  AffectedClient& client = pool.clients[identity];
  client.address = session.peer.text(session.local_address());
  client.name = std::move(identity.second);
  return client;
}

}  // namespace quorate::relay
