#include "proxy/control/migration/io/proxy_fence.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <vector>

#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::control {

namespace {

std::vector<uint64_t> older_at(keys::Keyspace& server, std::string_view kind, std::string_view pool,
                               uint64_t epoch) {
  // A connection that has subscribed can run commands too, in RESP3. So no type is left out.
  const wire::RespTree list = server.require(0, {server.client_command(), "LIST"});
  return redis::connections_before(list.text, kind, pool, epoch);
}

}  // namespace

void kill_older(keys::Keyspace& server, std::string_view kind, std::string_view pool,
                uint64_t epoch) {
  const std::vector<uint64_t> ids = older_at(server, kind, pool, epoch);
  std::string requests;
  for (const uint64_t id : ids) {
    wire::append_command(requests, {server.client_command(), "KILL", "ID", std::to_string(id)});
  }
  server.ask_all(0, requests, ids.size());
  if (kind == redis::kWorkerName && !ids.empty()) {
    common::log_warn("connections of late proxies ended",
                     {{"server", server.name()}, {"connections", ids.size()}});
  }
}

void ProxyFence::raise(uint64_t epoch) {
  for (auto& [index, node] : nodes_) raise_migration_fence(node.keyspace(), pool_, epoch);
}

void ProxyFence::sleep(base::Duration length) const {
  idle_();
  std::this_thread::sleep_for(std::max<base::Duration>(std::chrono::milliseconds(1), length));
}

bool ProxyFence::poll(base::Instant deadline, const std::function<bool()>& is_done) const {
  while (!is_done()) {
    if (common::monotonic_now() >= deadline) return false;
    sleep({});
  }
  return true;
}

CopierResult ProxyFence::await_proxies(const CopierTask& task) {
  ProxyWait wait(task, common::monotonic_now());
  const auto have_paused = [&](keys::Keyspace& server) {
    while (true) {
      const size_t older = older_at(server, redis::kWorkerName, pool_, task.epoch).size();
      const base::Instant now = common::monotonic_now();
      if (!wait.goes_on(older, now)) return older == 0;
      sleep(wait.interval(now));
    }
  };
  for (auto& [index, node] : nodes_) {
    if (!have_paused(node.keyspace())) return {CopierResult::End::kNotYet};
  }
  try {
    for (auto& [serial, replica] : replicas_) have_paused(replica);
  } catch (const keys::TransientError&) {
    replicas_.clear();  // await_replicas() connects again, and tells what is wrong
  }
  return {};
}

void ProxyFence::kill(std::string_view kind, uint64_t epoch) {
  for (auto& [index, node] : nodes_) kill_older(node.keyspace(), kind, pool_, epoch);
}

CopierResult ProxyFence::await_replicas(const CopierTask& task, const EndpointOf& endpoint_of) {
  const base::Instant deadline = common::monotonic_now() + task.timeout;
  std::erase_if(replicas_, [&](const auto& known) {
    return std::ranges::none_of(task.replicas,
                                [&](const auto& one) { return one.second == known.first; });
  });
  for (const auto& [node, serial] : task.replicas) {
    const std::string text = nodes_.at(node).keyspace().info("replication");
    const redis::Info primary(text);
    try {
      keys::Keyspace& replica =
          replicas_.try_emplace(serial, endpoint_of(serial), retry_policy_).first->second;
      const bool has_all = poll(deadline, [&] {
        const std::string own = replica.info("replication");
        const redis::Info info(own);
        return info["master_link_status"] == "up" &&
               info["master_replid"] == primary["master_replid"] &&
               info.number("slave_repl_offset") >= primary.number("master_repl_offset");
      });
      if (!has_all)
        return {CopierResult::End::kNotYet, "replica " + replica.name() + " lags behind"};
    } catch (const keys::Error& error) {
      replicas_.erase(serial);
      return {CopierResult::End::kNotYet, "replica " + error.problem().text};
    }
  }
  return {};
}

keys::Keyspace& ProxyFence::replica(cluster::BackendSerial serial) {
  const auto found = replicas_.find(serial);
  if (found == replicas_.end()) throw keys::TransientError("the connection is lost");
  return found->second;
}

void ProxyFence::kill_at_replicas(uint64_t epoch) {
  for (auto& [serial, replica] : replicas_) kill_older(replica, redis::kWorkerName, pool_, epoch);
}

}  // namespace quorate::control
