#include "proxy/redis/common/pool_server.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/handshake.h"

namespace quorate::redis {

namespace {

// The version that clients see until a backend has reported its own version.
constexpr std::string_view kVersionUntilKnown = "7.0.15";
constexpr base::Duration kDescriptionLasts = std::chrono::seconds(5);
constexpr std::string_view kHelloRequest = "*1\r\n$5\r\nHELLO\r\n";

ServerRelease release_of(const link::Backend* backend) {
  return ServerRelease::of(backend->description.name, backend->server_version);
}

bool is_connected(const link::Backend* backend) { return backend->counters.connected != 0; }

}  // namespace

Stop PoolServer::await_connection(Session& session) {
  const PoolPlan& plan = *relay_.pools[session.pool].plan;
  if (plan.distrusts_backends()) return std::nullopt;
  const bool has_connection = std::ranges::any_of(
      plan.nodes, [this](cluster::BackendId id) { return is_connected(&relay_.backends[id]); });
  if (has_connection || failed_.has(session) || !ask_any_backend(session, kHelloRequest)) {
    return std::nullopt;
  }
  return Wait::kQuestion;
}

void PoolServer::refresh(const Session& session) {
  for (link::Backend* backend : described(session)) {
    if (!is_connected(backend) || relay_.turn.now() < backend->described + kDescriptionLasts) {
      continue;
    }
    backend->described = relay_.turn.now();
    link::Link* link = relay_.links.for_question(*backend);
    if (link != nullptr) ask_in_background(*link, kHelloRequest);
  }
}

link::Backend* PoolServer::oldest(const Session& session) const {
  const auto backends = described(session);
  return backends.empty() ? nullptr : std::ranges::min(backends, {}, release_of);
}

ServerRelease PoolServer::release(const Session& session) const {
  const link::Backend* backend = oldest(session);
  return backend != nullptr ? release_of(backend) : ServerRelease{};
}

std::string_view PoolServer::version(const Session& session) const {
  const link::Backend* backend = oldest(session);
  return backend != nullptr ? std::string_view(backend->server_version) : kVersionUntilKnown;
}

link::ServerDescription PoolServer::description(const Session& session) const {
  const link::Backend* first = oldest(session);
  if (first == nullptr) return {};
  link::ServerDescription shared = first->description;
  for (const link::Backend* backend : described(session)) {
    const link::ServerDescription& other = backend->description;
    if (other.zone != shared.zone) shared.zone.clear();
    std::erase_if(shared.modules, [&other](const link::ServerModule& module) {
      return !std::ranges::contains(other.modules, module.name, &link::ServerModule::name);
    });
  }
  return shared;
}

std::vector<link::Backend*> PoolServer::described(const Session& session) const {
  std::vector<link::Backend*> backends;
  const PoolPlan& plan = *relay_.pools[session.pool].plan;
  if (plan.distrusts_backends()) return backends;
  for (const cluster::BackendId node : plan.nodes) {
    link::Backend& backend = relay_.backends[node];
    if (!backend.server_version.empty()) backends.push_back(&backend);
  }
  if (std::ranges::any_of(backends, is_connected)) {
    std::erase_if(backends, [](const link::Backend* one) { return !is_connected(one); });
  }
  return backends;
}

void PoolServer::on_answer(Session*, link::Link& link, const link::Pending&,
                           std::string_view answer) {
  relay_.backends.of(link).learn(judge_greeting_reply(link.flavor(), answer), relay_.turn.now());
}

}  // namespace quorate::redis
