#include "proxy/control/plan/running_drill.h"

#include <fmt/format.h>

#include <utility>

#include "backends/wire/acl.h"
#include "proxy/common/json_fields.h"

namespace quorate::control {

JSON_FIELDS_OF(RunningDrill, self.title, self.by, self.began_ms, self.ends_ms, self.request,
               omit_empty(self.secret_hash))

std::optional<RunningDrill> running_drill(const cluster::ClusterMap& map) {
  const cluster::Lease* lease = map.drill();
  if (lease == nullptr) return std::nullopt;
  return drill_of(*lease);
}

RunningDrill drill_of(const cluster::Lease& lease) {
  auto read = common::read_json<RunningDrill>(lease.what);
  RunningDrill drill = read ? std::move(read).value() : RunningDrill{};
  drill.number = lease.drill;
  drill.nonce = lease.nonce;
  if (drill.secret_hash.empty())
    drill.secret_hash = wire::sha256_hex(drill_secret(lease.nonce, {}));
  return drill;
}

std::string lease_text(const RunningDrill& drill) { return common::write_json(drill); }

std::string drill_secret(const cluster::Nonce& nonce, std::string_view key) {
  std::string digits = fmt::format("{:016x}{:016x}", nonce.high, nonce.low);
  if (key.empty()) return digits;
  return wire::sha256_hex(fmt::format("drill {} {}", digits, key)).substr(0, digits.size());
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
