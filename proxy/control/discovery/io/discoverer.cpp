#include "proxy/control/discovery/io/discoverer.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/timer.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {

namespace {

constexpr size_t kQuestions = 3;  // commands of one round
/// A connection without a round for this long ends. The next round opens another one.
constexpr base::Duration kLongestIdleDiscovery = std::chrono::hours(24);

std::string discovery_questions(const config::PoolSettings& pool) {
  std::string bytes;
  if (pool.discovery == config::Discovery::kCluster) {
    wire::append_command(bytes, {"CLUSTER", "INFO"});
    wire::append_command(bytes, {"CLUSTER", "SLOTS"});
    wire::append_command(bytes, {"CLUSTER", "NODES"});
  } else {
    // During a failover, MASTER names the old primary until all replicas are reconfigured.
    wire::append_command(bytes, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", pool.sentinel_name});
    wire::append_command(bytes, {"SENTINEL", "MASTER", pool.sentinel_name});
    wire::append_command(bytes, {"SENTINEL", "REPLICAS", pool.sentinel_name});
  }
  return bytes;
}

std::vector<ServerAddress> seeds_of(const config::PoolSettings& pool) {
  std::vector<ServerAddress> seeds;
  seeds.reserve(pool.backends.size());
  for (const config::BackendSettings& backend : pool.backends) {
    seeds.push_back({backend.address.host, backend.address.port});
  }
  return seeds;
}

bool asks_the_same_way(const config::PoolSettings& a, const config::PoolSettings& b) {
  return a.backends == b.backends && a.backend_tls == b.backend_tls &&
         a.sentinel_user == b.sentinel_user && a.sentinel_password == b.sentinel_password;
}

}  // namespace

struct Discoverer::Pool {
  struct Node {
    client::ConnectionId connection{};
    bool owes_answer = false;
  };

  config::PoolSettings settings;
  Discovery discovery;
  std::optional<FoundServers> found_before;  // serves until the new seeds or login answer
  std::map<ServerAddress, Node> nodes;
  common::Timer timer;
  bool is_idle = false;

  Pool(Discoverer& discoverer, const config::PoolSettings& from)
      : settings(from),
        discovery({.seeds = seeds_of(from),
                   .asks_found = from.discovery == config::Discovery::kCluster,
                   .interval = from.discovery_interval}),
        timer(discoverer.loop_) {}
  const std::optional<FoundServers>& found() const {
    return discovery.found() ? discovery.found() : found_before;
  }
  base::Duration interval() const {
    return std::max(settings.discovery_interval, is_idle ? link::kIdleAfter : base::Duration{});
  }
  bool is_cluster() const { return settings.discovery == config::Discovery::kCluster; }
};

Discoverer::Discoverer(uv_loop_t* loop, io::ReadBuffer& buffer, OnFound on_found)
    : loop_(loop), client_(loop, buffer), on_found_(std::move(on_found)) {}

Discoverer::~Discoverer() = default;

void Discoverer::set_pools(const config::Settings& settings) {
  auto before = std::exchange(pools_, {});
  for (const config::PoolSettings& from : settings.pools) {
    if (from.discovery == config::Discovery::kNone) continue;
    std::unique_ptr<Pool>& pool = pools_[from.name];
    std::unique_ptr<Pool>& old = before[from.name];
    const bool has_same_servers = old != nullptr && old->settings.discovery == from.discovery &&
                                  old->settings.sentinel_name == from.sentinel_name;
    if (has_same_servers && asks_the_same_way(old->settings, from)) {
      pool = std::move(old);
      pool->settings = from;
      pool->discovery.set_interval(pool->interval());
      continue;
    }
    pool = std::make_unique<Pool>(*this, from);
    if (has_same_servers) pool->found_before = old->found();
    schedule(*pool);
  }
  for (const auto& [name, pool] : before) {
    if (pool != nullptr) close(*pool);
  }
}

void Discoverer::hint(const std::string& name) {
  const auto pool = pools_.find(name);
  if (pool == pools_.end()) return;
  pool->second->discovery.hint(common::monotonic_now());
  schedule(*pool->second);
}

void Discoverer::set_idle(const std::string& name, bool is_idle) {
  const auto pool = pools_.find(name);
  if (pool == pools_.end() || std::exchange(pool->second->is_idle, is_idle) == is_idle) return;
  pool->second->discovery.set_interval(pool->second->interval());
  if (!is_idle) hint(name);
}

const FoundServers* Discoverer::found(const std::string& name) const {
  const auto pool = pools_.find(name);
  if (pool == pools_.end() || !pool->second->found()) return nullptr;
  return &*pool->second->found();
}

std::optional<std::string> Discoverer::problem(const std::string& name) const {
  const auto pool = pools_.find(name);
  if (pool != pools_.end()) return pool->second->discovery.problem();
  return std::nullopt;
}

std::map<std::string, FoundServers> Discoverer::all_found() const {
  std::map<std::string, FoundServers> all;
  for (const auto& [name, pool] : pools_) {
    if (const auto* one = found(name)) all.emplace(name, *one);
  }
  return all;
}

void Discoverer::schedule(Pool& pool) {
  const base::Instant due = pool.discovery.next_round();
  if (due == base::kNever) return;
  pool.timer.start_at(due, [this, &pool] { begin_round(pool); });
}

void Discoverer::begin_round(Pool& pool) {
  if (pool.discovery.next_round() == base::kNever) return;  // a round is in progress
  const auto asked = pool.discovery.begin_round(common::monotonic_now());
  forget_unasked(pool, asked);
  for (const ServerAddress& address : asked) ask(pool, address);
}

void Discoverer::forget_unasked(Pool& pool, const std::vector<ServerAddress>& asked) {
  std::erase_if(pool.nodes, [&](const auto& one) {
    if (std::ranges::find(asked, one.first) != asked.end()) return false;
    client_.end(one.second.connection);
    return true;
  });
}

void Discoverer::ask(Pool& pool, const ServerAddress& address) {
  const base::Duration timeout =
      std::max(pool.settings.probe_timeout, pool.settings.limits.connect_timeout);
  Pool::Node& node = pool.nodes[address];
  node.owes_answer = true;
  if (!client_.is_open(node.connection)) node.connection = open(pool, address, timeout);
  client_.set_timeout(node.connection, timeout);
  client_.ask(node.connection, discovery_questions(pool.settings), kQuestions,
              [this, &pool, address](const client::AsyncClient::Replies& replies) {
                finish(pool, address,
                       pool.is_cluster() ? read_cluster(address, replies[0], replies[1], replies[2])
                                         : read_sentinel(replies[0], replies[1], replies[2]));
              });
}

client::ConnectionId Discoverer::open(Pool& pool, const ServerAddress& address,
                                      base::Duration timeout) {
  relay::BackendPlan server =
      server_plan(&pool.settings, config::Address{address.host, address.port});
  if (!pool.is_cluster()) {
    server.user = pool.settings.sentinel_user;
    server.password = pool.settings.sentinel_password;
  }
  const client::ConnectionId id =
      client_.open_redis(server, timeout, [this, &pool, address](const base::Error& why) {
        finish(pool, address, {.problem = why.text});
      });
  client_.set_max_bytes(id, kQuestions * limits::kDiscoveryAnswerBytes);
  return id;
}

void Discoverer::finish(Pool& pool, const ServerAddress& address, DiscoveryAnswer answer) {
  Pool::Node& node = pool.nodes.at(address);
  if (!std::exchange(node.owes_answer, false)) return;
  client_.set_timeout(node.connection, kLongestIdleDiscovery);
  if (pool.is_idle) client_.end(node.connection);
  const bool changed = pool.discovery.on_answer(address, std::move(answer));
  schedule(pool);
  if (changed) on_found_(pool.settings.name);
}

void Discoverer::close() {
  client_.close();
  for (auto& [name, pool] : pools_) close(*pool);
  pools_.clear();
}

void Discoverer::close(Pool& pool) {
  forget_unasked(pool, {});
  pool.timer.close();
}

}  // namespace quorate::control
