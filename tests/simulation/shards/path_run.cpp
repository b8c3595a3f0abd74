#include "tests/simulation/shards/path_run.h"

#include <algorithm>
#include <utility>

namespace quorate::shard_simulation {
namespace {

using cluster::Consistency;

constexpr Duration kBetweenCommands = 250ms;
constexpr Duration kBetweenLooks = 50ms;
/// Long enough for a write and for a poll of each server.
constexpr Duration kHealthyTime = 300ms;
/// No fault strikes later than this after the end of the last one.
constexpr Duration kLongestSearch = 30s;
constexpr Duration kHeldBack = 900ms;

const Mix& mix_of_search(bool appends) {
  static const std::array<Mix, 2> mixes = {
      Mix{.min_servers = kSearchedServers, .max_servers = kSearchedServers},
      Mix{.min_servers = kSearchedServers,
          .max_servers = kSearchedServers,
          .always_appends = true}};
  return mixes.at(appends ? 1 : 0);
}

}  // namespace

PathRun::PathRun(const Path& path, bool is_verbose)
    : path_(path),
      scheduler_(Scheduler::kFixedDraws, is_verbose),
      world_(scheduler_, mix_of_search(path.appends), cluster::kNewestClusterVersion),
      site_(world_.site_) {}

std::optional<std::string> PathRun::run(const std::function<bool(uint64_t)>& is_new) {
  is_new_ = is_new;
  world_.check_health();
  keep_using_proxies();
  run_until_healthy();
  if (struck_ < path_.size) scheduler_.violate("the run has ended before a fault of its path");
  world_.has_clients_ = false;
  world_.repair();
  world_.prove_service();
  if (scheduler_.violation().empty()) return std::nullopt;
  return scheduler_.violation();
}

void PathRun::run_until_healthy() {
  Instant flawed_at = scheduler_.now();
  while (scheduler_.violation().empty()) {
    const Instant look = scheduler_.now() + kBetweenLooks;
    while (scheduler_.run_next(look)) after_event();
    scheduler_.run_until(look);
    const Instant calm_from = std::max(world_.faults_end_, Instant(1h));
    if (look < calm_from) continue;
    if (world_.flaw() != nullptr) {
      flawed_at = look;
      if (look - calm_from > kLongestSearch) return;
      if (look - calm_from > 1s) world_.act_on_join_refusals();
    } else if (!std::exchange(was_healthy_, true)) {
      for (Server* server : site_.servers) server->save();
    } else if (look - std::max(flawed_at, calm_from) >= kHealthyTime) {
      return;
    }
  }
}

void PathRun::after_event() {
  if (std::exchange(used_at_, site_.map->index) != site_.map->index) use_proxies();
  check_newest_file_wins();
  while (struck_ < path_.size && path_.placements.at(struck_).event == events())
    strike(path_.placements.at(struck_));
  if (!is_new_) return;
  // The digest follows the leaders' polls, so it is also needed before the last fault.
  const uint64_t now = digest();
  if (struck_ == path_.size && std::exchange(last_digest_, now) != now && is_new_(now))
    states_.push_back({now, static_cast<uint32_t>(events()), possible_faults(), !was_healthy_});
}

void PathRun::use_proxies() {
  if (!world_.has_clients_) return;
  if (world_.next_element_ < Elements().size() / 2 + Elements().size() / 4)
    world_.proxies_[turn_].begin(world_.next_element_++);
  turn_ = 1 - turn_;
  scheduler_.after(1ms, [&reader = world_.proxies_[turn_]] { reader.begin(std::nullopt); });
}

void PathRun::keep_using_proxies() {
  use_proxies();
  if (world_.has_clients_) scheduler_.after(kBetweenCommands, [this] { keep_using_proxies(); });
}

// ---- Faults.

uint64_t PathRun::possible_faults() {
  uint64_t faults = 0;
  for (size_t fault = 0; fault < kFaultNumbers; ++fault) {
    if (can_strike({.fault = static_cast<uint8_t>(fault)})) faults |= uint64_t{1} << fault;
  }
  return faults;
}

bool PathRun::can_strike(const Placement& placement) {
  const Server& server = *site_.servers[placement.server()];
  const auto lasts = [this](FaultKind kind) {
    for (size_t i = 0; i < struck_; ++i) {
      if (path_.placements.at(i).kind() == kind && ends_.at(i) > scheduler_.now()) return true;
    }
    return false;
  };
  const FaultKind kind = placement.kind();
  // At most two leaders run at a time, and the operator changes one thing at a time.
  if (kind == FaultKind::kDepose && lasts(kind)) return false;
  if ((kind == FaultKind::kAsync || kind == FaultKind::kNone) &&
      (lasts(FaultKind::kAsync) || lasts(FaultKind::kNone))) {
    return false;
  }
  switch (placement.traits().target) {
    case FaultTraits::kEachServer: return server.process() != 0;
    case FaultTraits::kEachReplica: return server.is_replica();
    case FaultTraits::kPrimary: return server.process() != 0 && &server == &site_.primary();
    case FaultTraits::kNoServer: return placement.server() == 0;
  }
  return false;
}

void PathRun::strike(const Placement& placement) {
  Server& server = *site_.servers[placement.server()];
  Proxy& proxy = world_.proxies_.front();
  const Instant now = scheduler_.now();
  const Instant until = now + placement.traits().length;
  scheduler_.say("FAULT %s, server %zu, for %lld ms", std::string(placement.traits().name).c_str(),
                 server.number(), static_cast<long long>((until - now) / 1ms));
  if (!can_strike(placement)) scheduler_.violate("a fault of the path cannot strike at its place");
  ends_.at(struck_++) = until;
  world_.faults_end_ = std::max(world_.faults_end_, until);
  switch (placement.kind()) {
    case FaultKind::kRestartEmpty:
      durable_.reset();
      kill(server, until, false);
      break;
    case FaultKind::kRestartOld: kill(server, until, true); break;
    case FaultKind::kCrash:
      server.save();
      scheduler_.at(until, [this, &server] { check_service_without(server); });
      kill(server, until, true);
      break;
    case FaultKind::kFreeze: world_.strike_server(Fault::kFreeze, server, until); break;
    case FaultKind::kCutLink: world_.strike_server(Fault::kCutLink, server, until); break;
    case FaultKind::kBreakLink: world_.strike_server(Fault::kBreakLink, server, until); break;
    case FaultKind::kDetach:
      may_drop_detached_ |= site_.primary().process() != 0 || !shard_in(site_.map).eligible.empty();
      world_.strike_server(Fault::kReplicaOfNoOne, server, until);
      break;
    case FaultKind::kCutLeader: world_.strike_leader(Fault::kCutLeader, server, until); break;
    case FaultKind::kPower: fail_power(server, until); break;
    case FaultKind::kIsolate:
      for (Server* other : site_.servers) {
        if (other != &server) other->cut(until);
      }
      break;
    case FaultKind::kEject: world_.strike_server(Fault::kEjectPrimary, server, until); break;
    case FaultKind::kEvict:
      durable_.reset();  // only its mark shows that a restarted server has the newest file
      world_.strike_server(Fault::kEvictView, server, until);
      break;
    case FaultKind::kDrain: world_.drain(server, until, false); break;
    case FaultKind::kKillLeader: world_.strike_leader(Fault::kKillLeader, server, until); break;
    case FaultKind::kDepose:
      for (const Server* one : site_.servers) world_.leaders_.back().cut(*one, now + kHeldBack);
      world_.strike_leader(Fault::kDeposeLeader, server, until);
      break;
    case FaultKind::kDeafen: proxy.deafen(until); break;
    case FaultKind::kLoseLink: proxy.lose_link(); break;
    case FaultKind::kLoseFeeds: proxy.lose_feeds(); break;
    case FaultKind::kDelay: proxy.delay_requests(until); break;
    case FaultKind::kAsync: durable_.reset(); [[fallthrough]];  // that mode waits for no file
    case FaultKind::kNone:
      world_.define_pool(placement.kind() == FaultKind::kNone ? Consistency::kNone
                                                              : Consistency::kAsync);
      scheduler_.at(until, [this] { world_.define_pool(Consistency::kAll); });
      break;
  }
  use_proxies();
}

void PathRun::kill(Server& server, Instant until, bool with_file) {
  server.kill();
  scheduler_.at(until, [this, &server, with_file] {
    scheduler_.say("server %zu starts %s", server.number(), with_file ? "with its file" : "empty");
    server.start(with_file);
  });
}

/// The promise is that of power_failure.cpp.
void PathRun::fail_power(Server& newest, Instant until) {
  const cluster::Shard& shard = shard_in(site_.map);
  newest.save();
  // Like a log without a mark, such a snapshot shows neither a view nor the shard's stream.
  const bool is_detached_without_mark =
      newest.saved_view() == 0 && !newest.is_replica() && &newest != &site_.primary();
  if (!is_detached_without_mark && shard.is_open() && !shard.is_fencing &&
      site_.mode() == Consistency::kAll && site_.oracle.has_guarantee() &&
      shard.is_in_sync_set(site_.backend_of(newest)->serial) && !newest.has_log_without_mark() &&
      std::ranges::all_of(site_.servers,
                          [](const Server* one) { return one->uncounted_view() == 0; })) {
    durable_ =
        site_.counted_in_file(newest) & site_.primary().elements() & site_.oracle.acknowledged();
  }
  for (Leader& leader : world_.leaders_) leader.stop();
  for (Proxy& proxy : world_.proxies_) proxy.freeze(scheduler_.now() + 50ms);
  for (size_t i = 0; i < kSearchedServers; ++i) {
    Server& server = *site_.servers[i];
    if (server.process() == 0) continue;
    server.lose_power();
    kill(server, &server == &newest ? until : scheduler_.now() + 100ms, true);
  }
  scheduler_.after(50ms, [this] { std::ranges::for_each(world_.proxies_, &Proxy::restart); });
  world_.elect();
  world_.leaders_.back().freeze(scheduler_.now() + 50ms);
}

// ---- Checks beside those of every world.

bool PathRun::has_primary() {
  const Server& primary = site_.primary();
  return primary.process() != 0 && primary.run_id() == shard_in(site_.map).primary.run_id &&
         !primary.is_replica();
}

void PathRun::check_newest_file_wins() {
  if (durable_.none() || !has_primary()) return;
  if (!includes(site_.primary().elements(), std::exchange(durable_, {})))
    scheduler_.violate("after a power failure an older file has won");
}

void PathRun::check_service_without(const Server& dead) {
  const Instant now = scheduler_.now();
  const bool is_only_fault =
      std::ranges::count_if(ends_, [&](Instant end) { return end > now - 1s; }) == 1;
  // An eligible replica that an operator has detached may have writes of its own.
  const bool is_detached =
      may_drop_detached_ && std::ranges::any_of(shard_in(site_.map).eligible, [&](const auto& one) {
        return site_.server_of(site_.map, one.backend).poll().replid != shard_in(site_.map).replid;
      });
  if (is_only_fault && !is_detached && shard_in(site_.map).is_open() &&
      site_.mode() == Consistency::kAll && site_.oracle.has_guarantee() && !has_primary()) {
    scheduler_.say("only server %zu is away", dead.number());
    scheduler_.violate("a shard waits for a dead server, although another one has all writes");
  }
}

}  // namespace quorate::shard_simulation
