#include "proxy/memcached/shards/migration_invalidator.h"

#include <algorithm>
#include <string>

#include "proxy/memcached/shards/marks.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::memcached {

namespace {

constexpr base::Duration kBetweenOwedRequests = std::chrono::milliseconds(100);
/// No further owed delete is sent while so many deletes are in flight.
constexpr size_t kOwedAtOnce = 256;

bool moves(const relay::ItemRoutes* routes, std::string_view key) {
  return routes != nullptr && routes->from.owner(key) != routes->to.owner(key);
}

}  // namespace

void MigrationInvalidator::adopt(const Config& config, base::Instant now) {
  routes_ = config.routes;
  max_bytes_ = config.max_bytes;
  std::map<cluster::BackendId, Server> before = std::exchange(servers_, {});
  for (const CacheServer& node : config.servers) {
    Server& server = servers_[node.id] = std::move(before[node.id]);
    before.erase(node.id);
    server.node = node;
    server.owed.set_bound(max_bytes_ / 2 / config.servers.size());
    server.needs_report = server.needs_report && routes_ != nullptr;
  }
  // A former primary is flushed before it serves again, but its replicas may have its old values.
  for (auto& [id, former] : before) {
    if (former.is_owed_flush) ended_.push_back({0, id, {.kind = Write::Kind::kFlush}});
    while (!former.owed.empty())
      ended_.push_back({0, id, {.kind = Write::Kind::kRemove, .key = former.owed.take().key}});
  }
  const auto is_current = [this](const CacheServer& node) {
    return servers_.contains(node.id) && servers_.at(node.id).node == node;
  };
  for (auto one = warmers_.begin(); one != warmers_.end();) {
    const CacheWarmer::Route& route = one->second.route();
    if (routes_ != nullptr && route.since == routes_->attempt && is_current(route.primary) &&
        is_current(route.replica)) {
      ++one;
      continue;
    }
    one->second.abandon(now);
    by_route_.erase({route.primary.id, route.replica.id});
    one = warmers_.erase(one);
  }
}

bool MigrationInvalidator::concerns(const Write& write) const {
  if (write.kind == Write::Kind::kFlush) return routes_ != nullptr && !routes_->is_cut_over;
  return moves(routes_.get(), write.key);
}

bool MigrationInvalidator::is_idle() const {
  return routes_ == nullptr && deletes_.empty() && !has_maintenance_;
}

// --- clients' commands ---

void MigrationInvalidator::on_sent(const Write& write, cluster::BackendId server) {
  if (write.kind == Write::Kind::kFlush || !concerns(write)) return;
  // This delete is for a proxy that dies before the answer. Only the second one is followed.
  for (const cluster::BackendId owner :
       {routes_->from.owner(write.key), routes_->to.owner(write.key)}) {
    if (owner != server) append_forget(out_, servers_.at(owner).node, write, {Purpose::kForget});
  }
}

MigrationInvalidator::Ticket MigrationInvalidator::on_ended(const Write& write,
                                                            cluster::BackendId server,
                                                            base::Instant now) {
  if (!concerns(write)) return 0;
  if (write.kind == Write::Kind::kFlush) {
    // A client's flush_all goes to the targets too, but it may miss one, or cross a copy.
    if (std::ranges::contains(routes_->from.nodes, server)) doubt(server);
    return 0;
  }
  const cluster::BackendId source = routes_->from.owner(write.key);
  const cluster::BackendId target = routes_->to.owner(write.key);
  const Write removal{.kind = Write::Kind::kRemove, .key = write.key};
  Ticket ticket = 0;
  if (server != source) ticket = send({source, removal}, now);
  if (server != target) ticket = send({target, removal, true}, now);
  if (write.kind == Write::Kind::kChange) warm(write, source, target, now);
  return mutated(Mutation::kReplyAtOnce) ? 0 : ticket;
}

void MigrationInvalidator::on_still_open(const Write& write, cluster::BackendId server,
                                         const relay::ItemRoutes* next, base::Instant now) {
  if (write.kind == Write::Kind::kFlush || !concerns(write) || moves(next, write.key)) return;
  const cluster::BackendId target = routes_->to.owner(write.key);
  if (server != target) send({target, {.kind = Write::Kind::kRemove, .key = write.key}, true}, now);
}

MigrationInvalidator::Ticket MigrationInvalidator::send(Delete request, base::Instant now) {
  const Server& server = servers_.at(request.server);
  const Ticket ticket = last_number_ = std::max(last_number_ + 1, 1U);
  append_forget(out_, server.node, request.write, {Purpose::kForget, 0, ticket});
  deletes_.emplace(ticket, std::move(request));
  overdue_at_.emplace_back(now + ShardInvalidator::kSilence, ticket);
  return server.is_silent ? 0 : ticket;
}

void MigrationInvalidator::warm(const Write& write, cluster::BackendId source,
                                cluster::BackendId target, base::Instant now) {
  const CacheWarmer::Route route{servers_.at(source).node, servers_.at(target).node,
                                 routes_->attempt, kCopyMark};
  if (route.since == 0 || route.primary.command_set != CommandSet::kMeta ||
      route.replica.command_set != CommandSet::kMeta) {
    return;
  }
  CacheWarmer*& warmer = by_route_[{source, target}];
  if (warmer == nullptr) {
    ++last_number_;
    warmer = &warmers_.try_emplace(last_number_, last_number_, route, out_).first->second;
    for (auto& [number, one] : warmers_) one.set_bound(max_bytes_ / 2 / warmers_.size());
  }
  warmer->add(write.key, write.size, now);
  next_copy_ = std::min(next_copy_, warmer->next_deadline());
}

// --- servers ---

void MigrationInvalidator::on_reply(const Tag& tag, std::string_view reply, base::Instant now,
                                    base::WallTime wall) {
  if (tag.purpose == Purpose::kForget) return on_deleted(tag.item, is_done(reply), now);
  if (tag.purpose == Purpose::kReport) {
    if (!is_done(reply)) doubt(static_cast<cluster::BackendId>(tag.item));
    return;
  }
  const auto found = warmers_.find(tag.owner);
  if (found == warmers_.end()) return;
  CacheWarmer& warmer = found->second;
  if (tag.purpose == Purpose::kUndo && reply.empty()) doubt(warmer.route().primary.id);
  warmer.on_reply(tag, reply, now, wall);
  next_copy_ = std::min(next_copy_, warmer.next_deadline());
}

void MigrationInvalidator::on_deleted(Ticket ticket, bool is_done, base::Instant now) {
  const auto entry = deletes_.extract(ticket);
  if (entry.empty()) return;
  while (!overdue_at_.empty() && !deletes_.contains(overdue_at_.front().second))
    overdue_at_.pop_front();
  const Delete& request = entry.mapped();
  ended_.push_back({ticket, request.server, request.write});
  const bool is_missed = !is_done && request.is_at_target;
  if (is_missed && !request.is_owed && routes_ != nullptr)
    doubt(routes_->from.owner(request.write.key));
  const auto server = servers_.find(request.server);
  if (server == servers_.end()) return;
  if (is_done) server->second.is_silent = false;
  if (is_missed) owe(server->second, request.write);
  if (is_done && request.is_owed && deletes_.size() < kOwedAtOnce) pay(server->second, 2, now);
}

void MigrationInvalidator::owe(Server& server, const Write& write) {
  if (mutated(Mutation::kOweNothing)) return;
  has_maintenance_ = true;
  if (write.kind != Write::Kind::kFlush && !server.is_owed_flush && server.owed.add(write.key, {}))
    return;
  server.is_owed_flush = true;
  while (!server.owed.empty()) server.owed.take();
}

void MigrationInvalidator::pay(Server& server, size_t count, base::Instant now) {
  if (std::exchange(server.is_owed_flush, false))
    send({server.node.id, {.kind = Write::Kind::kFlush}, true, true}, now);
  for (; count != 0 && !server.owed.empty(); --count) {
    Write removal{.kind = Write::Kind::kRemove, .key = server.owed.take().key};
    send({server.node.id, std::move(removal), true, true}, now);
  }
}

void MigrationInvalidator::doubt(cluster::BackendId source) {
  const auto server = servers_.find(source);
  if (routes_ == nullptr || server == servers_.end() || mutated(Mutation::kNoMigrationReport))
    return;
  server->second.needs_report = has_maintenance_ = true;
}

void MigrationInvalidator::on_connected(cluster::BackendId id, base::Instant now) {
  if (const auto server = servers_.find(id); server != servers_.end())
    pay(server->second, kOwedAtOnce, now);
  for (auto& [number, warmer] : warmers_) {
    if (id == warmer.route().primary.id || id == warmer.route().replica.id) warmer.abandon(now);
    next_copy_ = std::min(next_copy_, warmer.next_deadline());
  }
}

// --- time ---

base::Instant MigrationInvalidator::next_deadline() const {
  return std::min({next_copy_, has_maintenance_ ? next_maintenance_ : base::kNever,
                   overdue_at_.empty() ? base::kNever : overdue_at_.front().first});
}

void MigrationInvalidator::on_time(base::Instant now) {
  for (; !overdue_at_.empty() && overdue_at_.front().first <= now; overdue_at_.pop_front()) {
    const auto found = deletes_.find(overdue_at_.front().second);
    if (found == deletes_.end()) continue;
    // The delete may still arrive, so nothing is owed yet.
    const Delete& request = found->second;
    ended_.push_back({found->first, request.server, request.write});
    if (servers_.contains(request.server)) servers_.at(request.server).is_silent = true;
    if (request.is_at_target && !request.is_owed && routes_ != nullptr)
      doubt(routes_->from.owner(request.write.key));
  }
  if (now >= next_copy_) {
    next_copy_ = base::kNever;
    for (auto& [number, warmer] : warmers_) {
      warmer.on_time(now);
      next_copy_ = std::min(next_copy_, warmer.next_deadline());
    }
  }
  if (has_maintenance_ && now >= next_maintenance_) do_maintenance(now);
}

void MigrationInvalidator::do_maintenance(base::Instant now) {
  next_maintenance_ = now + kBetweenOwedRequests;
  has_maintenance_ = false;
  for (auto& [id, server] : servers_) {
    if (!server.is_silent || deletes_.empty()) pay(server, 1, now);
    has_maintenance_ = has_maintenance_ || server.is_owed_flush || !server.owed.empty();
    if (!std::exchange(server.needs_report, false)) continue;
    append_set(out_.bytes, server.node.command_set, kMigrationReport,
               std::to_string(++last_report_), kMigrationReportSeconds);
    out_.close(server.node, {Purpose::kReport, 0, id});
  }
}

}  // namespace quorate::memcached
