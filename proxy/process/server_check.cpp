#include "proxy/process/server_check.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/control/account/backend_book.h"
#include "proxy/control/server_plan.h"

namespace quorate::process {

namespace {

constexpr base::Duration kCheckTimeout = std::chrono::seconds(2);
constexpr base::Duration kCheckPause = std::chrono::milliseconds(10);

}  // namespace

ServerCheck::ServerCheck(uv_loop_t* loop, io::ReadBuffer& buffer)
    : prober_(
          loop, buffer, 0, [this](const ProbeResult& result) { on_result(result); },
          [](cluster::BackendId, relay::BackendNews) {}) {}

void ServerCheck::check(const config::Settings& settings, const cluster::ClusterMap& before,
                        const cluster::ClusterMap& after, OnDone on_done) {
  const auto check = std::make_shared<Check>(Check{.on_done = std::move(on_done)});
  for (const auto& [serial, backend] : after.backends) {
    const auto known = before.backends.find(serial);
    if (known != before.backends.end() && known->second.rules.address == backend.rules.address)
      continue;
    const auto pool = std::ranges::find(settings.pools, after.pools.at(backend.pool).rules.name,
                                        &config::PoolSettings::name);
    if (pool == settings.pools.end()) continue;
    auto plan = std::make_shared<relay::BackendPlan>(
        control::server_plan(&*pool, backend.rules.address, backend.rules.name));
    plan->id = next_id_++;
    servers_[plan->id] = {.target = {.backend = plan,
                                     .protocol = pool->protocol,
                                     .interval = kCheckPause,
                                     .timeout = kCheckTimeout,
                                     .busy_timeout = pool->limits.busy_timeout},
                          .address = backend.rules.address,
                          .check = check};
    ++check->servers_left;
  }
  if (check->servers_left == 0) return check->on_done({});
  update_targets();
}

void ServerCheck::close() {
  servers_.clear();
  prober_.close();
}

void ServerCheck::on_result(const ProbeResult& result) {
  const auto found = servers_.find(result.backend);
  if (found == servers_.end()) return;
  Server& server = found->second;
  std::string why = control::failure_text(result.failure);
  if (!result.answered && server.first_failure.empty()) {
    server.first_failure = why;
    return;  // the second probe tries memcached's other way to log in
  }
  const std::shared_ptr<Check> check = server.check;
  if (!result.answered) {
    if (control::is_about_login(server.first_failure)) why = server.first_failure;
    if (why.starts_with("closed") || why.starts_with("connection reset")) {
      why += " (a server with TLS does that to a client without it)";
    }
    check->failures.push_back({.text = server.address + " fails its health check: " + why,
                               .is_mismatch = control::is_mismatch(why)});
  }
  servers_.erase(found);
  update_targets();
  if (--check->servers_left == 0) check->on_done(check->failures);
}

void ServerCheck::update_targets() {
  std::vector<ProbeTarget> targets;
  targets.reserve(servers_.size());
  for (const auto& [id, server] : servers_) targets.push_back(server.target);
  prober_.set_targets(targets);
}

}  // namespace quorate::process
