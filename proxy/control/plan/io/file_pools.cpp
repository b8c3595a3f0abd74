#include "proxy/control/plan/io/file_pools.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "consensus/cluster/pool_access.h"
#include "proxy/common/log.h"
#include "proxy/config/login.h"
#include "proxy/control/plan/cluster_nodes.h"

namespace quorate::control {

namespace {

/// A member that is stopping transfers its leadership first, and must not get it back at once.
constexpr base::Duration kDelayBeforeTransfer = std::chrono::seconds(1);

std::vector<cluster::FilePool> pools_in_file(const config::Settings& settings,
                                             const cluster::ClusterMap& map) {
  std::vector<cluster::FilePool> pools;
  for (const config::PoolSettings& pool : settings.pools) {
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (agreed != nullptr && agreed->spec.protocol != pool.protocol) continue;
    pools.push_back({.name = pool.name,
                     .has_tls = config::has_backend_tls(pool),
                     .mac_key_id = pool.mac_key_id()});
    const auto address = advertised_address(settings.cluster, pool);
    if (!address || address->text().size() > cluster::kMaxNameBytes) continue;
    pools.back().client_address = address->text();
    pools.back().has_client_tls = static_cast<bool>(address->tls);
    const auto sentinel = advertised_sentinel(settings.cluster, pool);
    if (!sentinel || map.cluster_version < 4 || sentinel->text().size() > cluster::kMaxNameBytes)
      continue;
    pools.back().sentinel_address = sentinel->text();
    pools.back().has_sentinel_tls = static_cast<bool>(sentinel->tls);
  }
  std::ranges::sort(pools, {}, &cluster::FilePool::name);
  return pools;
}

}  // namespace

void FilePools::on_tick(const Tick& tick) {
  member::Membership& membership = tick.membership;
  const base::Instant now = tick.now;
  if (!tick.is_serving) return;
  const member::MemberStatus member_status = membership.member_status();
  if (!member_status.leads) next_transfer_ = now + kDelayBeforeTransfer;
  const bool has_log =
      member_status.role == member::Role::kVoter || member_status.role == member::Role::kLearner;
  if (!has_log || !member_status.has_leader || is_requesting_) return;
  const auto map = membership.map();
  const auto self = map->members.find(cluster::MemberId{member_status.id});
  if (self == map->members.end()) return;
  cluster::NotePools note{self->first, pools_in_file(settings_, *map)};
  if (!self->second.has_named_pools || self->second.pools != note.pools) {
    cluster::Change change(std::move(note));
    if (!cluster::validate(*map, change)) request(membership, std::move(change));
    return;
  }
  if (now < next_transfer_) return;
  next_transfer_ = now + kDelayBeforeTransfer;
  if (const auto better = cluster::better_leader(*map, self->first)) {
    common::log_info("transferring leadership: this file lacks a pool with TLS",
                     {{"to", cluster::name_of(*map, *better)}});
    request(membership, group::TransferLeadership{*better});
  }
}

void FilePools::request(member::Membership& membership, group::Request request) {
  is_requesting_ = true;
  membership.request(std::move(request), [this](const group::Outcome&) { is_requesting_ = false; });
}

}  // namespace quorate::control
