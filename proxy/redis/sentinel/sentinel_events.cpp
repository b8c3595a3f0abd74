#include "proxy/redis/sentinel/sentinel_events.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

using session::TopicKind;

namespace {

constexpr size_t kMaxSentinelTopics = 32;
constexpr size_t kMaxSentinelTopicBytes = 48;

/// Returns true for the channel of an event, and for a pattern such as "[-+]sdown".
bool names_event(std::string_view name) {
  constexpr auto kBeginnings = std::to_array<std::string_view>(
      {"switch-master", "sdown", "odown", "slave", "replica", "sentinel", "reboot", "failover-",
       "convert-to-slave", "promoted-slave", "reset-master", "try-failover"});
  const size_t sign = name.find_first_not_of("+-[]");
  if (sign == std::string_view::npos) return false;
  if (name.substr(0, sign).find_first_of("+-") == std::string_view::npos) {
    return name.substr(sign) == "switch-master";  // node-redis leaves out the sign
  }
  return std::ranges::any_of(kBeginnings,
                             [&](auto one) { return name.substr(sign).starts_with(one); });
}

void append_confirmation(std::string& out, const Session& session, std::string_view what,
                         std::optional<std::string_view> name) {
  wire::append_header(out, is_resp3(session) ? '>' : '*', 3);
  wire::append_bulk(out, what);
  name ? wire::append_bulk(out, *name) : wire::append_null(out, is_resp3(session));
  wire::append_integer(out, std::ssize(session.subscriber->sentinel_topics));
}

std::string host_and_port(const relay::ClusterNode& proxy, char separator = ' ') {
  return proxy.host + separator + std::to_string(proxy.port);
}

bool has_address_of(const std::vector<relay::ClusterNode>& proxies,
                    const relay::ClusterNode& proxy) {
  return std::ranges::any_of(
      proxies, [&](const auto& one) { return one.host == proxy.host && one.port == proxy.port; });
}

}  // namespace

Stop SentinelEvents::subscribe(Session& session, TopicKind kind, Arguments names) {
  // To a client with access to data, a pattern that begins with "*" means the pool's channels.
  const bool has_only_events = session.has_sentinel_topics() || !session.authenticated;
  const bool are_events = std::ranges::all_of(names, [&](std::string_view name) {
    return name.size() <= kMaxSentinelTopicBytes &&
           (session.at_sentinel_port ||
            (name.starts_with('*') ? has_only_events : names_event(name)));
  });
  if (!session.at_sentinel_port && !session.has_sentinel_topics() &&
      (!are_events || session.is_subscribed()))
    return std::nullopt;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  auto& topics = session.own_subscriber().sentinel_topics;
  if (!are_events || topics.size() + names.size() > kMaxSentinelTopics) {
    return replies_.refuse(
        session, "ERR this connection can subscribe only to Sentinel events, and to at most " +
                     std::to_string(kMaxSentinelTopics));
  }
  std::string reply;
  for (const std::string_view name : names) {
    std::erase(topics, std::pair(kind, std::string(name)));
    topics.emplace_back(kind, name);
    append_confirmation(reply, session, kind == TopicKind::kPattern ? "psubscribe" : "subscribe",
                        name);
  }
  session.restrict_commands();
  relay_.output.reply_always(session, reply);
  return kDone;
}

Stop SentinelEvents::unsubscribe(Session& session, TopicKind kind, Arguments names) {
  if (!session.at_sentinel_port && !session.has_sentinel_topics()) return std::nullopt;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (names.size() > kMaxSentinelTopics)
    return replies_.refuse(session, "ERR too many Sentinel events");
  auto& topics = session.own_subscriber().sentinel_topics;
  std::vector<std::string> removed(names.begin(), names.end());
  for (const auto& [its_kind, name] : topics) {
    if (names.empty() && its_kind == kind) removed.push_back(name);
  }
  const std::string_view what = kind == TopicKind::kPattern ? "punsubscribe" : "unsubscribe";
  std::string reply;
  for (const std::string& name : removed) {
    std::erase(topics, std::pair(kind, name));
    append_confirmation(reply, session, what, name);
  }
  if (removed.empty()) append_confirmation(reply, session, what, std::nullopt);
  session.restrict_commands();
  relay_.output.reply_always(session, reply);
  return kDone;
}

void SentinelEvents::on_plan() {
  const auto former = std::exchange(pools_, {});
  for (const auto& pool : relay_.pools.plan().pools) {
    if (pool != nullptr && pool->sentinel) pools_[pool->id] = pool;
  }
  for (const auto& entry : former) {
    const PoolPlan& before = *entry.second;
    const PoolPlan* now = pools_.contains(before.id) ? pools_.at(before.id).get() : nullptr;
    if (now != nullptr && now->cluster_nodes == before.cluster_nodes &&
        now->sentinel == before.sentinel)
      continue;
    relay_.clients.for_each([&](Session& session) {
      if (!session.has_sentinel_topics() && !session.at_sentinel_port) return;
      const auto listener = pools_.find(session.listener_pool);
      if (listener == pools_.end() || sentinel_of(session, *listener->second) == nullptr)
        return relay_.clients.kill(session);
      if (!session.has_sentinel_topics() || now == nullptr ||
          !shares_sentinel(*listener->second, *now))
        return;
      tell_changes(session, sentinel_view(relay_, session, before),
                   sentinel_view(relay_, session, *now));
    });
  }
}

void SentinelEvents::tell_changes(Session& session, const SentinelView& before,
                                  const SentinelView& now) {
  const std::string old_master = now.name + " " + host_and_port(before.master());
  const std::string master = now.name + " " + host_and_port(now.master());
  if (before.master().is_ready && (master != old_master || !now.master().is_ready)) {
    publish(session, "+sdown", "master " + old_master);
  }
  if (!now.master().is_ready) return;
  if (master != old_master || !before.master().is_ready) {
    publish(session, "+switch-master", old_master + " " + host_and_port(now.master()));
  }
  if (!before.master().is_ready) publish(session, "-sdown", "master " + master);
  const auto tell = [&](std::string_view channel, const relay::ClusterNode& replica) {
    publish(session, channel,
            "slave " + host_and_port(replica, ':') + " " + host_and_port(replica) + " @ " + master);
  };
  const std::vector<relay::ClusterNode> old_replicas = before.replicas();
  std::vector<relay::ClusterNode> ready = now.replicas();
  for (const relay::ClusterNode& replica : ready) {
    if (!has_address_of(old_replicas, replica)) tell("+slave", replica);
  }
  ready.push_back(now.master());
  for (const relay::ClusterNode& replica : old_replicas) {
    if (!has_address_of(ready, replica)) tell("+sdown", replica);
  }
}

void SentinelEvents::publish(Session& session, std::string_view channel, std::string_view text) {
  for (const auto& [kind, name] : session.subscriber->sentinel_topics) {
    std::string message;
    if (kind == TopicKind::kChannel && name == channel) {
      wire::append_command(message, {"message", channel, text});
    } else if (kind == TopicKind::kPattern && wire::matches_glob(name, channel)) {
      wire::append_command(message, {"pmessage", name, channel, text});
    }
    if (!message.empty()) relay_.output.push(session.id, message);
  }
}

}  // namespace quorate::redis
