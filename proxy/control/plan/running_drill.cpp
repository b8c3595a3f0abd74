#include "proxy/control/plan/running_drill.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace quorate::control {

std::optional<RunningDrill> running_drill(const cluster::ClusterMap& map) {
  const cluster::Lease* lease = map.drill();
  if (lease == nullptr) return std::nullopt;
  return drill_of(*lease);
}

RunningDrill drill_of(const cluster::Lease& lease) try {
  const auto json = nlohmann::ordered_json::parse(lease.what);
  return {.number = lease.drill,
          .title = json.at("title").get<std::string>(),
          .by = json.at("by").get<std::string>(),
          .secret = lease.nonce,
          .began_ms = json.at("began_ms").get<int64_t>(),
          .ends_ms = json.at("ends_ms").get<int64_t>(),
          .request = json.at("request").get<std::string>()};
} catch (const nlohmann::json::exception&) {
  return {.number = lease.drill, .secret = lease.nonce};
}

std::string lease_text(const RunningDrill& drill) {
  const nlohmann::ordered_json json = {{"title", drill.title},
                                       {"by", drill.by},
                                       {"began_ms", drill.began_ms},
                                       {"ends_ms", drill.ends_ms},
                                       {"request", drill.request}};
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string secret_text(const cluster::Nonce& secret) {
  return fmt::format("{:016x}{:016x}", secret.high, secret.low);
}

std::vector<KnownProxy> proxies_of(const cluster::ClusterMap& map) {
  std::vector<KnownProxy> proxies;
  for (const auto& [id, member] : map.members) {
    // A member with this role has a number, but has not joined yet or was removed.
    if (member.role == cluster::MemberRole::kObserver || member.name.empty()) continue;
    proxies.push_back({member.name, member.zone, to_string(member.role)});
  }
  for (const auto& [id, session] : map.sessions) {
    if (session.member != cluster::MemberId{} || session.name.empty()) continue;
    proxies.push_back({session.name, session.zone, "observer"});
  }
  return proxies;
}

}  // namespace quorate::control
