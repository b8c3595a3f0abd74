// The faults of a World. Each fault tells the oracle what it may excuse.
#include <algorithm>

#include "proxy/memcached/shards/marks.h"
#include "tests/simulation/memcached/world.h"

namespace quorate::memcached_simulation {

using namespace std::chrono_literals;
using cluster::BackendState;

void World::strike() {
  const size_t proxy = random_.below(proxies_.size());
  const size_t server = random_.below(servers_.size());
  const base::Instant end = now() + within(random_.below(2) == 0 ? 400ms : 6s);
  calm_at_ = std::max(calm_at_, end);
  switch (random_.below(12)) {
    case 0:
    case 1:
    case 2: return disturb_link(proxy, server, end);
    case 3:
    case 4:
    case 5: return disturb_proxy(proxy, end);
    case 6:
    case 7:
    case 8: return take_down(server, end);
    case 9: return drain(end);
    case 10: return change_leader();
    default:
      say("server " + std::to_string(server) + " evicts");
      servers_[server].model.remove(keys_[random_.below(keys_.size())]);
      servers_[server].model.remove(std::string(memcached::kTermMark));
      servers_[server].model.remove(std::string(memcached::kViewMark));
  }
}

void World::disturb_link(size_t proxy, size_t server, base::Instant end) {
  Connection& connection = proxies_[proxy].connections[server];
  const bool is_silent = random_.below(2) == 0;
  say("the link from proxy " + std::to_string(proxy) + " to " + std::to_string(server) +
      (is_silent ? " is silent" : " breaks"));
  // A fault that begins before its server is promoted is no longer reportable afterwards.
  const size_t primary = cluster::number(shard().primary.backend) - 1;
  oracle_.add({.begin = now(),
               .end = end,
               .proxy = static_cast<int>(proxy),
               .is_reportable = server != primary && server != proxies_[proxy].primary});
  if (is_silent) {
    connection.held_until = std::max(connection.held_until, end);
  } else {
    connection.refused_until = std::max(connection.refused_until, end);
    reset(proxy, server);
  }
}

void World::disturb_proxy(size_t number, base::Instant end) {
  Proxy& proxy = proxies_[number];
  const int who = static_cast<int>(number);
  const uint64_t kind = random_.below(4);
  if (kind >= 2) return hide_map(number, end + 4s);
  say("proxy " + std::to_string(number) + (kind == 0 ? " is killed" : " stands still"));
  if (kind == 0) {
    oracle_.add({.begin = now(), .end = now(), .kills = who});
    return start_proxy(number);
  }
  oracle_.add({.begin = now(), .end = end, .proxy = who, .hides_map = true});
  proxy.stalled_until = std::max(proxy.stalled_until, end);
}

void World::hide_map(size_t proxy, base::Instant end) {
  say("proxy " + std::to_string(proxy) + " hears no map");
  calm_at_ = std::max(calm_at_, end);
  oracle_.add({.begin = now(),
               .end = end,
               .proxy = static_cast<int>(proxy),
               .is_reportable = true,
               .hides_map = true});
  proxies_[proxy].deaf_until = std::max(proxies_[proxy].deaf_until, end);
  at(end, [this] { publish(); });
}

void World::ambush(size_t proxy, size_t replica) {
  has_ambush_ = false;
  say("proxy " + std::to_string(proxy) + " is killed as it stores a copy");
  const base::Instant end = now() + 4 * latency_;
  const int who = static_cast<int>(proxy);
  oracle_.add({.begin = now(), .end = end, .proxy = who, .kills = who});
  calm_at_ = std::max(calm_at_, end + 2s);
  Connection& connection = proxies_[proxy].connections[replica];
  connection.held_until = std::max(connection.held_until, end);
  at(now(), [this, proxy] { start_proxy(proxy); });
  const size_t other = (proxy + 1) % proxies_.size();
  const size_t key = random_.below(keys_.size());
  wake(other, now(), [=, this] { write(other, key, Command::kSet); });
}

/// The server comes back as it was, or as a new process with or without its items.
void World::take_down(size_t number, base::Instant end) {
  Server& server = servers_[number];
  if (!server.is_up) return;
  const uint64_t kind = random_.below(4);
  say("server " + std::to_string(number) + " is down, kind " + std::to_string(kind));
  const bool leads = number + 1 == cluster::number(shard().primary.backend);
  oracle_.add({.begin = now(),
               .end = end,
               .proxy = leads ? Fault::kNoProxy : Fault::kAllProxies,
               .is_reportable = !leads});
  server.is_up = false;
  const uint32_t outage = ++server.outages;
  for (size_t proxy = 0; proxy < proxies_.size(); ++proxy) reset(proxy, number);
  after(200ms + within(300ms), [this, &server, number, outage] {
    if (server.is_up || server.outages != outage) return;
    say("server " + std::to_string(number) + " is ejected");
    state_of(number) = BackendState::kEjected;
  });
  at(end, [this, &server, number, kind] {
    say("server " + std::to_string(number) + " is back");
    if (kind >= 2) server.model.restart(kind == 2);
    server.is_up = true;
  });
  at(end + 600ms, [this, &server, number] {
    if (server.is_up && state_of(number) == BackendState::kEjected) {
      state_of(number) = BackendState::kUp;
    }
  });
}

void World::drain(base::Instant end) {
  const size_t primary = cluster::number(shard().primary.backend) - 1;
  if (state_of(primary) != BackendState::kUp || !cluster::has_failover_target(map_, shard()))
    return;
  say("server " + std::to_string(primary) + " drains");
  oracle_.add({.begin = now(), .end = end + 1s});
  state_of(primary) = BackendState::kDraining;
  calm_at_ = std::max(calm_at_, end + 1s);
  at(end + 1s, [this, primary] {
    if (state_of(primary) == BackendState::kDraining) state_of(primary) = BackendState::kUp;
  });
}

void World::change_leader() {
  say("the group loses its leader");
  const base::Instant end = now() + within(1s);
  // A new leader announces a view only when it has stood for 2 s.
  oracle_.add({.begin = now(), .end = end + 2s});
  calm_at_ = std::max(calm_at_, end);
  failover_.reset();
  at(end, [this, term = ++term_] {
    if (term == term_) failover_.emplace();
  });
}

}  // namespace quorate::memcached_simulation
