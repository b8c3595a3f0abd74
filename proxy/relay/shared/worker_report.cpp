#include "proxy/relay/shared/worker_report.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace quorate::relay {

namespace {

constexpr size_t kShownNameBytes = 64;

void insert_by_size(std::vector<WorkerReport::Client>& clients, WorkerReport::Client client) {
  const auto bytes_of = [](const WorkerReport::Client& one) { return one.client_memory.total(); };
  const auto place = std::ranges::upper_bound(clients, bytes_of(client), std::greater(), bytes_of);
  clients.insert(place, std::move(client));
  if (clients.size() > WorkerReport::kLargestClients) clients.pop_back();
}

}  // namespace

void WorkerReport::add_client(const session::Session& session) {
  const auto pool = std::ranges::find(pools, session.pool, &Pool::id);
  if (pool == pools.end()) return;
  const session::ClientMemory client_memory = session::memory_of(session);
  pool->client_memory += client_memory;
  pool->largest_client = std::max(pool->largest_client, client_memory.total());
  if (client_memory.total() <= limits::kReadBytes) return;
  const session::ClientDetails anonymous;
  const session::ClientDetails& details = session.details != nullptr ? *session.details : anonymous;
  insert_by_size(largest_clients, {.pool = session.pool,
                                   .id = session.client_id,
                                   .address = session.peer.text(session.local_address()),
                                   .name = details.name.substr(0, kShownNameBytes),
                                   .user = details.user,
                                   .client_memory = client_memory});
}

std::vector<WorkerReport::Client> largest_clients(const std::vector<WorkerReport>& reports) {
  std::vector<WorkerReport::Client> clients;
  for (const WorkerReport& report : reports) {
    for (const WorkerReport::Client& client : report.largest_clients)
      insert_by_size(clients, client);
  }
  return clients;
}

}  // namespace quorate::relay
