#include "proxy/control/shards/io/errands.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "backends/io/dialer.h"
#include "backends/redis/requirements.h"
#include "backends/redis/shard_look.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/address.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {
namespace {

using failover::OrderEnd;

constexpr base::Duration kPatience = std::chrono::seconds(1);
/// A connection without errands is closed after this time.
constexpr base::Duration kLongestRest = std::chrono::minutes(1);
constexpr base::Duration kBetweenTrials = std::chrono::seconds(1);
/// Enough for the CLIENT LIST of 100,000 connections.
constexpr size_t kMaxLookBytes = size_t{64} << 20;

/// The meaning of each deed, for the log.
struct DeedText {
  std::string operator()(const failover::WriteView& deed) const {
    return "write view " + std::to_string(deed.mark.view);
  }
  std::string operator()(const failover::SetLimits& deed) const {
    return "set the limits of replication; min-replicas-to-write is " +
           std::to_string(deed.limits.min_replicas);
  }
  std::string operator()(const failover::Invite&) const { return "accept a new follower password"; }
  std::string operator()(const failover::Follow&) const { return "follow the primary"; }
  std::string operator()(const failover::Lock&) const { return "forget the follower password"; }
  std::string operator()(const failover::Detach&) const { return "stop following"; }
  std::string operator()(const failover::HandOver&) const { return "hand the lead over"; }
  std::string operator()(const failover::AbortHandOver&) const { return "keep the lead"; }
  std::string operator()(const failover::Release&) const { return "leave the shard"; }
  std::string operator()(const failover::KillClients& deed) const {
    return "close " + std::to_string(deed.ids.size()) + " connections of proxies with an old map";
  }
};

redis::ReplicationAddress replication_address(const cluster::ClusterMap& map,
                                              cluster::BackendSerial backend) {
  const auto found = map.backends.find(backend);
  if (found == map.backends.end()) return {};
  const cluster::BackendRules& rules = found->second.rules;
  const auto address =
      config::parse_address(rules.replicate_from.empty() ? rules.address : rules.replicate_from);
  if (!address.ok()) return {};
  return {address.value().host, address.value().port};
}

/// Returns the host under which the server at `follower` knows a present or future primary. Redis
/// resolves a name on its main thread whenever the link is down. Without DNS, it would hang just
/// when it must take over.
std::string host_to_follow(const cluster::Backend& primary,
                           const redis::ReplicationAddress& address,
                           const redis::ReplicationAddress& follower) {
  const auto numeric = [](const redis::ReplicationAddress& one) {
    return io::last_good_address({.host = one.host, .port = one.port});
  };
  const auto is_local = [](const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; };
  const std::string ip = numeric(address);
  // Only the servers may know the meaning of replicate_from. A loopback address has a meaning
  // only on this host, and a link-local address only with its interface.
  const bool is_usable = !ip.empty() && primary.rules.replicate_from.empty() &&
                         !ip.starts_with("fe80:") &&
                         (!is_local(ip) || is_local(numeric(follower)) || is_local(follower.host));
  return is_usable ? ip : address.host;
}

/// Returns true if the Dialer's words mean that nothing listens at the address.
bool is_refusal(const std::string& why) {
  return why.starts_with("cannot connect") &&
         (why.ends_with(uv_strerror(UV_ECONNREFUSED)) || why.ends_with(uv_strerror(UV_ENOENT)));
}

}  // namespace

Errands::Errands(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                 const std::unique_ptr<failover::Succession>& succession,
                 std::function<void()> on_answer)
    : settings_(settings),
      succession_(succession),
      on_answer_(std::move(on_answer)),
      visitor_(loop, buffer) {}

void Errands::run(const failover::Errand& errand, const cluster::ClusterMap& map) {
  Server& server = servers_[errand.backend];
  // An errand is still open only if its shard is gone. Its replies must not answer the new errand.
  if (server.is_asked || server.address != errand.address) visitor_.end(server.visit);
  server.errand = errand;
  server.is_asked = true;
  if (const auto* given = std::get_if<failover::Order>(&errand.what))
    return order(server, *given, map);
  server.is_postponed = !find_server(server, errand, map);
  if (server.is_postponed) return visitor_.end(server.visit);
  if (!visitor_.is_open(server.visit)) {
    server.visit = visitor_.open_redis(
        server.plan, kPatience, [this, &server](const auto& why) { on_failure(server, why); });
    visitor_.set_max_bytes(server.visit, kMaxLookBytes);
    server.next_trial = {};
  }
  const auto& asked = std::get<failover::Look>(errand.what);
  common::monotonic_now() >= server.next_trial ? try_commands(server, asked) : look(server, asked);
}

void Errands::try_commands(Server& server, const failover::Look& asked) {
  const auto go_on = [this, &server, asked](failover::Capabilities found) {
    const bool is_fine = found.refusal.empty() && found.warning.empty();
    server.next_trial = is_fine ? base::kNever : common::monotonic_now() + kBetweenTrials;
    server.capabilities = std::move(found);
    look(server, asked);
  };
  visitor_.set_timeout(server.visit, kPatience);
  visitor_.ask(server.visit, redis::kBeginTrial, 1, [this, &server, go_on](const auto& begun) {
    if (auto refusal = redis::refusal_of_trial(begun[0]); !refusal.empty()) return go_on({refusal});
    // `async` and `all` need the same, because one command turns one into the other.
    constexpr auto kMode = cluster::Consistency::kAll;
    const redis::Pipeline commands = redis::trial_commands(kMode, server.names);
    visitor_.ask(server.visit, commands.bytes, commands.count(),
                 [go_on](const auto& replies) { go_on(redis::read_trial(kMode, replies)); });
  });
}

void Errands::retry_postponed(const cluster::ClusterMap& map) {
  for (auto& [serial, server] : servers_) {
    if (server.is_postponed) run(failover::Errand(server.errand), map);
  }
}

void Errands::forget(cluster::BackendSerial backend) {
  const auto found = servers_.find(backend);
  if (found == servers_.end()) return;
  visitor_.end(found->second.visit);
  servers_.erase(found);
}

void Errands::forget_all() {
  while (!servers_.empty()) forget(servers_.begin()->first);
}

void Errands::close() {
  visitor_.close();
  servers_.clear();
}

/// The serving plan is of no use here: it lacks the servers that have left the map, and the pools
/// that this proxy does not serve.
bool Errands::find_server(Server& server, const failover::Errand& errand,
                          const cluster::ClusterMap& map) {
  const auto pool = map.pools.find(errand.pool);
  if (pool != map.pools.end()) server.pool = pool->second.rules.name;
  server.address = errand.address;
  const auto own = std::ranges::find(settings_.pools, server.pool, &config::PoolSettings::name);
  relay::BackendPlan plan =
      server_plan(own != settings_.pools.end() ? &*own : nullptr, errand.address);
  if (plan.tls != server.plan.tls) visitor_.end(server.visit);
  server.plan = std::move(plan);
  if (own != settings_.pools.end()) server.names.lines = own->rename_commands;
  return own != settings_.pools.end() || (pool != map.pools.end() && pool->second.is_plain_text);
}

void Errands::look(Server& server, const failover::Look& look) {
  if (look.prompts) prompt(server);
  server.is_watched = false;
  const redis::Pipeline commands = redis::commands_of(look, server.names);
  visitor_.set_timeout(server.visit, kPatience);
  visitor_.ask(server.visit, commands.bytes, commands.count(),
               [this, &server, look](const client::Visitor::Replies& replies) {
                 auto seen = redis::read_look(look, replies);
                 if (!seen.ok()) return on_failure(server, seen.error());
                 server.is_watched = seen.value().is_watched;
                 failover::Sighting sighting = std::move(seen).value().sighting;
                 sighting.capabilities = server.capabilities;
                 server.announced_host = sighting.settings.announced_host;
                 succession_->saw(end_errand(server), std::move(sighting), common::monotonic_now());
                 on_answer_();
               });
}

void Errands::prompt(const Server& server) {
  const client::VisitId visit =
      visitor_.open_redis(server.plan, kPatience, [](const std::string&) {});
  visitor_.ask(visit, redis::prompt_commands().bytes, 1,
               [this, visit](const client::Visitor::Replies&) { visitor_.end(visit); });
}

void Errands::order(Server& server, const failover::Order& order, const cluster::ClusterMap& map) {
  const bool is_conditional = failover::is_conditional(order.deed);
  if (!visitor_.is_open(server.visit) || (is_conditional && !server.is_watched)) {
    return end_order(server, {OrderEnd::kOvertaken});
  }
  const cluster::BackendSerial named = redis::other_server_of(order);
  redis::ReplicationAddress own = replication_address(map, server.errand.backend);
  redis::ReplicationAddress other = replication_address(map, named);
  if (named != cluster::BackendSerial{} && other.port == 0) {
    return end_order(server, {OrderEnd::kRefused,
                              "the other server has no host and port: set its replicate_from"});
  }
  if (is_conditional) server.is_watched = false;  // EXEC ends the WATCH
  if (other.port != 0) {
    const std::string host = host_to_follow(map.backends.at(named), other, own);
    if (own.port != 0)
      own.host = host_to_follow(map.backends.at(server.errand.backend), own, other);
    // FAILOVER TO needs the host that the other server has announced, and then follows that host.
    const auto heir = servers_.find(named);
    const bool hands_over = std::holds_alternative<failover::HandOver>(order.deed) &&
                            heir != servers_.end() && !heir->second.announced_host.empty();
    other.host = hands_over ? heir->second.announced_host : host;
  }
  const redis::Pipeline commands = redis::commands_of(order, own, other, server.names);
  visitor_.set_timeout(server.visit, kPatience);
  visitor_.ask(server.visit, commands.bytes, commands.count(),
               [this, &server, order, commands](const client::Visitor::Replies& replies) {
                 end_order(server, redis::read_order(order, commands, replies));
               });
}

void Errands::on_failure(Server& server, const std::string& why) {
  visitor_.end(server.visit);
  if (!server.is_asked) return;
  if (std::holds_alternative<failover::Order>(server.errand.what)) {
    return end_order(server, {OrderEnd::kUnknown, redis::tamed(why)});
  }
  const failover::Miss miss = is_refusal(why) ? failover::Miss::kRefused : failover::Miss::kSilent;
  succession_->missed(end_errand(server), miss, redis::tamed(why), common::monotonic_now());
  on_answer_();
}

void Errands::end_order(Server& server, const redis::OrderResult& result) {
  const failover::Deed& deed = std::get<failover::Order>(server.errand.what).deed;
  const std::string text = std::visit(DeedText(), deed);
  if (result.end == OrderEnd::kDone) {
    server.last_failure.clear();
    const bool fences = std::holds_alternative<failover::KillClients>(deed);
    (fences ? common::log_warn : common::log_debug)(
        fences ? "proxies fenced" : "server obeyed",
        {{"pool", server.pool}, {"backend", server.address}, {"order", text}});
  } else if (result.end != OrderEnd::kOvertaken &&
             std::exchange(server.last_failure, result.error) != result.error) {
    common::log_warn(result.end == OrderEnd::kRefused ? "server refused an order"
                                                      : "server did not answer an order",
                     {{"pool", server.pool},
                      {"backend", server.address},
                      {"order", text},
                      {"why", result.error}});
  }
  succession_->ordered(end_errand(server), result.end, result.error, common::monotonic_now());
  on_answer_();
}

failover::Ticket Errands::end_errand(Server& server) {
  visitor_.set_timeout(server.visit, kLongestRest);
  server.is_asked = false;
  return server.errand.ticket;
}

}  // namespace quorate::control
