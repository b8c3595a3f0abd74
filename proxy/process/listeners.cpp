#include "proxy/process/listeners.h"

#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include "proxy/common/log.h"
#include "proxy/config/host_pattern.h"

namespace quorate::process {

namespace {

bool has_socket(const std::vector<Listeners::Bound>& list, const std::string& key) {
  return std::ranges::contains(list, key, &Listeners::Bound::key);
}

/// Unfinished handshakes may take at most half of the descriptors, and not the last eighth.
io::HandshakeLimits handshake_limits(const config::Settings& settings) {
  rlimit files{.rlim_cur = RLIM_INFINITY, .rlim_max = RLIM_INFINITY};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return {
      .max = static_cast<uint32_t>(std::min<rlim_t>(settings.max_handshakes, files.rlim_cur / 2)),
      .timeout = settings.handshake_timeout,
      .high_descriptor = static_cast<int>(std::min<rlim_t>(files.rlim_cur / 8 * 7, INT_MAX))};
}

worker::IsLoadBalancer load_balancers_of(const config::PoolSettings& pool) {
  if (pool.proxy_protocol_from.empty()) return {};
  return [networks = pool.proxy_protocol_from](const std::string& ip) {
    // A dual-stack socket shows an IPv4 address with this prefix.
    constexpr std::string_view kMapped = "::ffff:";
    return config::matches_host(networks, ip) ||
           (ip.starts_with(kMapped) && config::matches_host(networks, ip.substr(kMapped.size())));
  };
}

struct WantedSocket {
  const config::PoolSettings* pool;
  const config::Address* address;
  common::ListenSpec spec;
  bool is_sentinel_port = false;
};

std::vector<WantedSocket> sockets_wanted_by(const config::Settings& settings) {
  std::vector<WantedSocket> wanted;
  for (const config::PoolSettings& pool : settings.pools) {
    std::string owner = "pool " + pool.name;
    for (const config::ListenAddress& address : pool.listen) {
      common::ListenSpec spec = listen_spec(address, owner);
      if (spec.key != spec.text) owner += "'";
      spec.mode = pool.unix_mode.bits;
      wanted.push_back({&pool, &address, std::move(spec)});
    }
    for (const config::ListenAddress& address : pool.sentinel_listen)
      wanted.push_back({&pool, &address, listen_spec(address, owner), true});
  }
  return wanted;
}

}  // namespace

common::ListenSpec listen_spec(const config::Address& address, std::string_view owner) {
  const bool is_any_port = !address.is_unix() && address.port == 0;
  return {.host = address.host,
          .port = address.port,
          .path = address.path,
          .text = address.text(),
          .key = is_any_port ? address.text() + " of " + std::string(owner) : address.text()};
}

common::ListenSpec admin_spec(const config::AdminSettings& admin) {
  return listen_spec(admin.listen.value_or(config::Address{}), "the admin port");
}

base::Result<common::ResolvedHosts, std::string> resolve_new_sockets(
    const config::Settings& settings, const std::vector<common::ListeningSockets::Entry>& known) {
  std::vector<WantedSocket> wanted = sockets_wanted_by(settings);
  if (settings.admin.listen)
    wanted.push_back({nullptr, &*settings.admin.listen, admin_spec(settings.admin)});
  common::ResolvedHosts hosts;
  for (const auto& [pool, address, spec, is_sentinel_port] : wanted) {
    const bool is_new =
        !std::ranges::contains(known, spec.key, &common::ListeningSockets::Entry::key);
    if (!is_new || address->is_unix()) continue;
    const auto host = common::resolve_host(spec);
    if (!host) {
      return base::Failure{host.error() +
                           (pool != nullptr ? " (pool " + pool->name + ")" : " (admin.listen)")};
    }
    hosts[spec.host] = host.value();
  }
  return hosts;
}

std::optional<std::string> Listeners::prepare(const config::Settings& settings, uint32_t workers,
                                              bool is_trial) {
  std::vector<WantedSocket> wanted = sockets_wanted_by(settings);
  std::vector<std::string> leaving;
  for (const Bound& old : bound_) {
    const auto keeps = [&old](const WantedSocket& one) { return one.spec.key == old.key; };
    if (std::ranges::none_of(wanted, keeps)) leaving.push_back(old.key);
  }
  for (WantedSocket& one : wanted) {
    if (!has_socket(bound_, one.spec.key)) one.spec.leaving = leaving;
    const auto why = open(*one.pool, *one.address, one.spec, workers, is_trial);
    if (why) return *why + " (pool " + one.pool->name + ")";
    next_.back().handshakes = handshake_limits(settings);
    next_.back().is_sentinel_port = one.is_sentinel_port;
    if (!one.address->is_unix()) next_.back().is_load_balancer = load_balancers_of(*one.pool);
  }
  return std::nullopt;
}

std::optional<std::string> Listeners::open(const config::PoolSettings& pool,
                                           const config::Address& address,
                                           const common::ListenSpec& spec, uint32_t workers,
                                           bool is_trial) {
  const bool is_new = !has_socket(bound_, spec.key);
  if (is_new && sockets_.is_open(spec.key)) return common::cannot_listen(spec, EADDRINUSE);
  const auto socket = sockets_.open(spec, workers);
  if (!socket.ok()) return socket.error();
  config::ListenAddress real = address;
  real.port = socket.value()->port();
  Bound& bound = next_.emplace_back(Bound{.pool = pool.name,
                                          .key = spec.key,
                                          .text = real.text(),
                                          .socket = socket.value(),
                                          .backlog = static_cast<int>(pool.backlog),
                                          .mode = spec.mode,
                                          .tls = address.tls});
  if (!is_new || is_trial) return std::nullopt;
  for (uint32_t worker = 0; worker < workers; ++worker) {
    if (bound.copies.emplace_back(bound.socket->copies_for(worker, workers)).empty()) {
      return common::cannot_listen(spec, EMFILE);
    }
  }
  if (bound.socket->descriptors().size() < workers)
    bound.queues = std::make_shared<worker::AcceptQueues>(workers);
  // abandon() would reset the clients that a replacement has taken, so it listens in commit().
  if (is_held_back_ || bound.socket->is_replacement()) return std::nullopt;
  const int error = bound.socket->listen(bound.backlog);
  if (error == 0) return std::nullopt;
  return common::cannot_listen(spec, error);
}

void Listeners::commit() {
  for (const Bound& old : bound_) {
    if (has_socket(next_, old.key)) continue;
    common::log_info("no longer listening", {{"pool", old.pool}, {"address", old.text}});
  }
  for (const Bound& bound : next_) {
    if (!is_held_back_) configure(bound);
    const auto old = std::ranges::find(bound_, bound.key, &Bound::key);
    if (old != bound_.end() && old->pool == bound.pool && old->tls == bound.tls) continue;
    if (bound.tls) {
      common::log_info("listening",
                       {{"pool", bound.pool}, {"address", bound.text}, {"tls", bound.tls.name}});
    } else {
      common::log_info("listening", {{"pool", bound.pool}, {"address", bound.text}});
    }
  }
  close(bound_, next_);
  bound_ = std::exchange(next_, {});
}

void Listeners::configure(const Bound& bound) {
  int error = bound.socket->listen(bound.backlog);
  if (error == 0) error = bound.socket->set_mode(bound.mode);
  if (error != 0) {
    common::log_warn("cannot set backlog or unix_mode",
                     {{"address", bound.text}, {"why", std::strerror(error)}});
  }
}

void Listeners::release() {
  is_held_back_ = false;
  for (const Bound& bound : bound_) configure(bound);
}

void Listeners::abandon() { close(next_, bound_); }

void Listeners::close_all() { close(bound_, {}); }

void Listeners::close(std::vector<Bound>& list, const std::vector<Bound>& kept) {
  for (const Bound& bound : list) {
    if (!has_socket(kept, bound.key)) sockets_.close(bound.key);
  }
  list.clear();
}

std::vector<worker::ListenerConfig> Listeners::take_orders(const relay::ServingPlan& plan,
                                                           uint32_t worker) {
  std::vector<worker::ListenerConfig> orders;
  if (is_held_back_) return orders;
  for (Bound& bound : bound_) {
    orders.push_back({.key = bound.key,
                      .address = bound.text,
                      .pool = plan.pool_named(bound.pool)->id,
                      .is_tcp = bound.socket->is_tcp(),
                      .backlog = bound.backlog,
                      .tls = bound.tls,
                      .handshakes = bound.handshakes,
                      .is_load_balancer = bound.is_load_balancer,
                      .is_sentinel_port = bound.is_sentinel_port});
    if (bound.copies.empty()) continue;
    orders.back().queues = bound.queues;
    for (common::Descriptor& copy : std::exchange(bound.copies[worker], {}))
      orders.back().descriptors.push_back(copy.release());
  }
  return orders;
}

}  // namespace quorate::process
