#include "proxy/control/shards/io/cache_following.h"

#include <chrono>
#include <utility>

#include "backends/memcached/handshake.h"
#include "proxy/common/clock.h"

namespace quorate::control {

namespace {

constexpr base::Duration kCacheOrderTimeout = std::chrono::seconds(1);
/// A connection without an order ends after this time.
constexpr base::Duration kCacheLineIdle = std::chrono::seconds(5);

}  // namespace

void CacheFollowing::step(member::Membership& membership) {
  membership_ = &membership;
  if (!membership.standing().leads) {
    succession_.reset();
    for (const auto& [serial, line] : std::exchange(lines_, {})) visitor_.end(line.visit);
    return;
  }
  if (!succession_) succession_.emplace();
  const auto map = membership.map();
  if (!map->cluster) return;  // the marks name the cluster
  std::erase_if(lines_, [&](const auto& entry) {
    return !map->backends.contains(entry.first) && !visitor_.is_open(entry.second.visit);
  });
  auto output = succession_->step(*map, common::monotonic_now());
  for (const CacheOrder& order : output.orders) give(order);
  // The map shows the outcome. A change that is lost is decided again.
  for (cluster::SetShard& change : output.changes) {
    membership.request(cluster::Change(std::move(change)), [](const group::Outcome&) {});
  }
}

failover::ServerReport CacheFollowing::report_of(cluster::BackendSerial server) const {
  return succession_ ? succession_->report_of(server) : failover::ServerReport();
}

void CacheFollowing::close() {
  succession_.reset();
  visitor_.close();
}

void CacheFollowing::give(const CacheOrder& order) {
  const auto id = topology_.backend_of(order.server);
  if (!id) {
    return succession_->on_sight(order.server,
                                 {.failure = "is in a pool that the leader's file lacks"},
                                 common::monotonic_now());
  }
  Line& line = lines_[order.server];
  const std::string& address = topology_.map().backends.at(order.server).rules.address;
  if (line.address != address) visitor_.end(line.visit);
  if (!visitor_.is_open(line.visit)) dial(*topology_.plan().backends[*id], line);
  line.address = address;
  line.has_order = true;
  std::string requests;
  const size_t count = append_data_question(requests, line.speech);
  visitor_.set_timeout(line.visit, kCacheOrderTimeout);
  visitor_.ask(line.visit, requests, count, [this, order](const client::Visitor::Replies& replies) {
    send(order, read_data(replies));
  });
}

void CacheFollowing::send(CacheOrder order, const CacheData& data) {
  const Line& line = lines_[order.server];
  const auto map = membership_->map();
  const auto backend = map->backends.find(order.server);
  if (backend == map->backends.end()) return fail(order.server, "it was removed");
  if (is_foreign(*map, backend->second, data.mark.origin, data.items)) {
    return end_order(order.server, {.failure = refusal_of_foreign(*map, backend->second, data.mark,
                                                                  data.items, ""),
                                    .foreign = data.mark});
  }
  const cluster::DataMark own{.origin = origin_of(*map, backend->second)};
  if (order.flushes || data.mark != own) order.mark = to_text(own);
  std::string requests;
  const size_t count = append_order(requests, line.speech, order);
  visitor_.ask(line.visit, requests, count, [this, order](const client::Visitor::Replies& replies) {
    visitor_.set_timeout(lines_[order.server].visit, kCacheLineIdle);
    end_order(order.server, read_sight(order, replies));
  });
}

void CacheFollowing::dial(const relay::BackendPlan& server, Line& line) {
  using memcached::Speech;
  if (line.visit != client::VisitId{} && !line.is_greeted && !server.password.empty()) {
    line.speech = line.speech == Speech::kText ? Speech::kBinary : Speech::kText;
  }
  line.is_greeted = false;
  const link::Flavor flavor = memcached::flavor_of(line.speech);
  const cluster::BackendSerial serial = server.serial;
  line.visit = visitor_.open(server, flavor, kCacheOrderTimeout,
                             [this, serial](const std::string& why) { fail(serial, why); });
  const link::Greeting greeting =
      memcached::greeting(flavor, {.user = server.user, .password = server.password});
  const auto on_replies = [this, serial, flavor](const client::Visitor::Replies& replies) {
    for (const std::string& reply : replies) {
      const std::string refusal = memcached::judge_greeting_reply(flavor, reply).refusal;
      if (!refusal.empty()) return fail(serial, refusal);
    }
    lines_[serial].is_greeted = true;
  };
  visitor_.ask(line.visit, greeting.bytes, greeting.replies, on_replies);
}

void CacheFollowing::fail(cluster::BackendSerial server, const std::string& why) {
  const Line& line = lines_[server];
  visitor_.end(line.visit);
  if (line.has_order)
    end_order(server, {.failure = "does not answer the cluster's leader: " + why});
}

void CacheFollowing::end_order(cluster::BackendSerial server, const CacheSight& sight) {
  lines_[server].has_order = false;
  if (!succession_) return;
  succession_->on_sight(server, sight, common::monotonic_now());
  // A step looks at every shard, so it comes early only if a shard waits for a primary.
  if (succession_->has_vacancy()) step(*membership_);
}

}  // namespace quorate::control
