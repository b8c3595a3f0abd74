#include "proxy/client/latest_backends.h"

#include <memory>
#include <mutex>
#include <vector>

namespace quorate::client {

namespace {

struct LatestBackends {
  std::mutex mutex;
  std::vector<std::shared_ptr<const relay::BackendPlan>> by_id;
};

LatestBackends& latest_backends() {
  static auto& table = *new LatestBackends;  // a blocked thread may outlive main()
  return table;
}

}  // namespace

void set_latest_backends(const relay::ServingPlan& plan) {
  LatestBackends& table = latest_backends();
  const std::lock_guard lock(table.mutex);
  table.by_id = plan.backends;
}

relay::BackendPlan with_latest_login(relay::BackendPlan server) {
  LatestBackends& table = latest_backends();
  const std::lock_guard lock(table.mutex);
  const auto* now = server.id < table.by_id.size() ? table.by_id[server.id].get() : nullptr;
  // The plan of a change that is only previewed may have given the id to another server.
  if (now == nullptr || now->serial != server.serial || now->label != server.label) return server;
  server.user = now->user;
  server.password = now->password;
  server.tls = now->tls;
  return server;
}

}  // namespace quorate::client
