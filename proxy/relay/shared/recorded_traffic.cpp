#include "proxy/relay/shared/recorded_traffic.h"

#include <algorithm>
#include <string_view>
#include <tuple>

namespace quorate::relay {

bool AffectedClient::is_hit_worse_than(const AffectedClient& other) const {
  const auto harm = [](const AffectedClient& one) {
    return std::tuple(one.errors + one.unknown, one.waited, one.longest_us);
  };
  return harm(*this) > harm(other);
}

RecordedTraffic& RecordedTraffic::operator+=(const RecordedTraffic& more) {
  commands += more.commands;
  for (size_t i = 0; i < failures.size(); ++i) failures[i] += more.failures[i];
  latency += more.latency;
  longest_us = std::max(longest_us, more.longest_us);
  waiting_us = std::max(waiting_us, more.waiting_us);
  const auto identity = [](const AffectedClient& one) {
    const std::string_view host = std::string_view(one.address).substr(0, one.address.rfind(':'));
    return std::tuple(host, std::string_view(one.name));
  };
  for (const AffectedClient& client : more.clients) {
    const auto same = std::ranges::find(clients, identity(client), identity);
    if (same == clients.end()) {
      clients.push_back(client);
      continue;
    }
    same->errors += client.errors;
    same->unknown += client.unknown;
    same->waited += client.waited;
    same->longest_us = std::max(same->longest_us, client.longest_us);
  }
  keep_worst_clients();
  return *this;
}

void RecordedTraffic::keep_worst_clients() {
  std::ranges::stable_sort(clients, &AffectedClient::is_hit_worse_than);
  if (clients.size() > kWorstClients) clients.resize(kWorstClients);
}

}  // namespace quorate::relay
