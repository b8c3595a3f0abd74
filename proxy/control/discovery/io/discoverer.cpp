#include "proxy/control/discovery/io/discoverer.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "backends/link/link.h"
#include "backends/redis/handshake.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/config/login.h"
#include "proxy/control/control_link.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {

namespace {

constexpr size_t kQuestions = 3;  // commands that send_questions() sends

std::vector<ServerAddress> seeds_of(const config::PoolSettings& pool) {
  std::vector<ServerAddress> seeds;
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
  Discoverer* owner;
  config::PoolSettings settings;
  Discovery discovery;
  std::optional<FoundServers> found_before;  // serves until the new seeds or login answer
  std::map<ServerAddress, NodeClient*> node_clients;
  uv_timer_t* timer = new uv_timer_t{};  // freed by the close callback

  Pool(Discoverer& discoverer, const config::PoolSettings& from)
      : owner(&discoverer),
        settings(from),
        discovery({.seeds = seeds_of(from),
                   .asks_found = from.discovery == config::Discovery::kCluster,
                   .interval = from.discovery_interval}) {
    uv_timer_init(owner->loop_, timer);
    timer->data = this;
  }
  const std::optional<FoundServers>& found() const {
    return discovery.found() ? discovery.found() : found_before;
  }
  bool is_cluster() const { return settings.discovery == config::Discovery::kCluster; }
};

// One server's connection. Freed when its timer is closed.
struct Discoverer::NodeClient {
  uint64_t number;
  Pool* pool;
  ServerAddress address;
  link::Link link{0, link::Flavor::kResp2, link::LinkKind::kMain};  // handshake and framing
  io::Stream* stream = nullptr;
  uv_timer_t timer{};
  uint64_t round = 0;
  bool in_round = false;
  std::vector<std::string> replies;
  std::string partial;
};

Discoverer::Discoverer(uv_loop_t* loop, io::ReadBuffer& buffer, OnFound on_found)
    : loop_(loop), dialer_(loop, *this, buffer), on_found_(std::move(on_found)) {}

Discoverer::~Discoverer() { ASSERT(node_clients_.empty()); }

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
      pool->discovery.set_interval(from.discovery_interval);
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

const FoundServers* Discoverer::found(const std::string& name) const {
  const auto pool = pools_.find(name);
  if (pool == pools_.end() || !pool->second->found()) return nullptr;
  return &*pool->second->found();
}

std::string Discoverer::problem(const std::string& name) const {
  const auto pool = pools_.find(name);
  return pool != pools_.end() ? pool->second->discovery.problem() : std::string();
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
  const auto wait =
      std::chrono::ceil<std::chrono::milliseconds>(due - common::monotonic_now()).count();
  uv_update_time(loop_);
  uv_timer_start(
      pool.timer,
      [](uv_timer_t* timer) {
        auto& one = *static_cast<Pool*>(timer->data);
        one.owner->begin_round(one);
      },
      static_cast<uint64_t>(std::max<int64_t>(wait, 0)), 0);
}

void Discoverer::begin_round(Pool& pool) {
  if (pool.discovery.next_round() == base::kNever) return;  // a round is in progress
  const auto asked = pool.discovery.begin_round(common::monotonic_now());
  forget_unasked(pool, asked);
  for (const ServerAddress& address : asked) ask(pool, address);
}

void Discoverer::forget_unasked(Pool& pool, const std::vector<ServerAddress>& asked) {
  std::erase_if(pool.node_clients, [&](const auto& one) {
    if (std::ranges::find(asked, one.first) != asked.end()) return false;
    drop(*one.second);
    free_node_client(one.second);
    return true;
  });
}

void Discoverer::free_node_client(NodeClient* node_client) {
  node_client->pool->owner->node_clients_.erase(node_client->number);
  uv_close(reinterpret_cast<uv_handle_t*>(&node_client->timer),
           [](uv_handle_t* handle) { delete static_cast<NodeClient*>(handle->data); });
}

void Discoverer::ask(Pool& pool, const ServerAddress& address) {
  NodeClient*& place = pool.node_clients[address];
  if (place == nullptr) {
    place = new NodeClient{.number = ++next_node_client_, .pool = &pool, .address = address};
    uv_timer_init(loop_, &place->timer);
    place->timer.data = place;
    node_clients_[place->number] = place;
  }
  NodeClient& node_client = *place;
  node_client.in_round = true;
  node_client.replies.clear();
  node_client.partial.clear();
  ++node_client.round;
  const base::Duration timeout =
      std::max(pool.settings.probe_timeout, pool.settings.limits.connect_timeout);
  uv_update_time(loop_);
  uv_timer_start(
      &node_client.timer,
      [](uv_timer_t* timer) {
        auto& late = *static_cast<NodeClient*>(timer->data);
        late.pool->owner->fail(late, "no answer in time");
      },
      static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(timeout).count()), 0);
  if (node_client.stream != nullptr) return send_questions(node_client);
  node_client.link.open(common::monotonic_now(), node_client.round);
  const relay::BackendPlan server =
      server_plan(&pool.settings, config::Address{address.host, address.port});
  dialer_.dial_backend(client::endpoint_of(server), timeout,
                       [this, number = node_client.number, round = node_client.round](
                           io::Stream* stream, const std::string& why) {
                         const auto found = node_clients_.find(number);
                         if (found != node_clients_.end())
                           return on_dialed(*found->second, round, stream, why);
                         if (stream != nullptr) stream->close();
                       });
}

void Discoverer::on_dialed(NodeClient& node_client, uint64_t round, io::Stream* stream,
                           const std::string& why) {
  if (node_client.round != round || !node_client.in_round) {
    if (stream != nullptr) stream->close();
    return;
  }
  if (stream == nullptr) return fail(node_client, why);
  node_client.stream = stream;
  stream->owner = &node_client;
  stream->tune(0);
  const config::PoolSettings& settings = node_client.pool->settings;
  const config::Login server =
      config::login_for(settings, {node_client.address.host, node_client.address.port});
  const bool cluster = node_client.pool->is_cluster();
  const auto greeting = redis::greeting(
      link::Flavor::kResp2, {.user = cluster ? server.user : settings.sentinel_user,
                             .password = cluster ? server.password : settings.sentinel_password});
  node_client.link.on_connected(chunks_, greeting.bytes, greeting.replies);
  stream->want_reading(true);
  send(node_client);
}

void Discoverer::send_questions(NodeClient& node_client) {
  std::string bytes;
  if (node_client.pool->is_cluster()) {
    wire::append_command(bytes, {"CLUSTER", "INFO"});
    wire::append_command(bytes, {"CLUSTER", "SLOTS"});
    wire::append_command(bytes, {"CLUSTER", "NODES"});
  } else {
    const std::string& name = node_client.pool->settings.sentinel_name;
    // During a failover, MASTER names the old primary until all replicas are reconfigured.
    wire::append_command(bytes, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name});
    wire::append_command(bytes, {"SENTINEL", "MASTER", name});
    wire::append_command(bytes, {"SENTINEL", "REPLICAS", name});
  }
  queue_requests(node_client.link, chunks_, bytes, kQuestions);
  send(node_client);
}

/// Returns false, and fails the client, if the write fails.
bool Discoverer::send(NodeClient& node_client) {
  std::string bytes = unsent_bytes(node_client.link);
  const uv_buf_t buffer = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
  const ssize_t written =
      node_client.stream->is_writing() ? 0 : node_client.stream->try_write(&buffer, 1);
  // A socket that cannot take a few bytes counts as a failed server.
  if (written != static_cast<ssize_t>(bytes.size())) {
    fail(node_client, "cannot write");
    return false;
  }
  node_client.link.on_sent(chunks_, bytes.size());
  return true;
}

void Discoverer::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& node_client = *static_cast<NodeClient*>(stream.owner);
  const uint64_t number = node_client.number;
  const auto on_piece = [&](const link::ReplyPiece& piece) {
    node_client.partial.append(piece.bytes, piece.size);
    if (node_client.partial.size() > limits::kDiscoveryAnswerBytes) {
      fail(node_client, "the reply is too large");
      return AfterPiece::kClosed;
    }
    if (!piece.last) return AfterPiece::kReadOn;
    take(node_client, std::exchange(node_client.partial, {}));
    // The reply may have closed the connection or removed the client.
    const bool is_open = node_clients_.contains(number) && node_client.stream == &stream;
    return is_open ? AfterPiece::kReadOn : AfterPiece::kClosed;
  };
  if (!read_replies(node_client.link, chunks_, {bytes, count}, on_piece)) {
    fail(node_client, "does not speak RESP");
  }
}

void Discoverer::take(NodeClient& node_client, std::string reply) {
  link::Link& link = node_client.link;
  if (link.state() == link::LinkState::kHandshake) {
    const auto verdict = redis::judge_greeting_reply(link.flavor(), reply);
    if (!verdict.refusal.empty()) return fail(node_client, verdict.refusal);
    link.greeting_answered();
    if (link.greeting_replies_left() != 0) return;
    link.become_ready();
    return send_questions(node_client);
  }
  if (link.pendings().empty()) return fail(node_client, "unexpected reply");
  link.pop();
  node_client.replies.push_back(std::move(reply));
  if (node_client.replies.size() < kQuestions) return;
  finish(node_client, node_client.pool->is_cluster()
                          ? read_cluster(node_client.address, node_client.replies[0],
                                         node_client.replies[1], node_client.replies[2])
                          : read_sentinel(node_client.replies[0], node_client.replies[1],
                                          node_client.replies[2]));
}

void Discoverer::fail(NodeClient& node_client, std::string problem) {
  drop(node_client);
  DiscoveryAnswer answer;
  answer.problem = std::move(problem);
  finish(node_client, std::move(answer));
}

void Discoverer::finish(NodeClient& node_client, DiscoveryAnswer answer) {
  if (!node_client.in_round) return;
  node_client.in_round = false;
  uv_timer_stop(&node_client.timer);
  Pool& pool = *node_client.pool;
  const bool changed = pool.discovery.on_answer(node_client.address, std::move(answer));
  schedule(pool);
  if (changed) on_found_(pool.settings.name);
}

void Discoverer::drop(NodeClient& node_client) {
  if (node_client.stream != nullptr) node_client.stream->close();
  node_client.stream = nullptr;
  node_client.link.close(chunks_);
}

void Discoverer::on_end(io::Stream& stream, int status) {
  auto& node_client = *static_cast<NodeClient*>(stream.owner);
  fail(node_client, client::why_server_ended(stream, status));
}

void Discoverer::close() {
  dialer_.close();
  for (auto& [name, pool] : pools_) close(*pool);
  pools_.clear();
}

void Discoverer::close(Pool& pool) {
  forget_unasked(pool, {});
  uv_close(reinterpret_cast<uv_handle_t*>(pool.timer),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
}

}  // namespace quorate::control
