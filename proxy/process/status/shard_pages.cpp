#include "proxy/process/status/shard_pages.h"

#include <chrono>

#include "consensus/cluster/shard_name.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::process {

namespace {

uint64_t lag_ms_of(base::Duration time) {
  return static_cast<uint64_t>(std::chrono::round<std::chrono::milliseconds>(time).count());
}

admin::ShardReply shard_reply(const ShardPages& pages, const cluster::Pool& pool,
                              const cluster::Shard& shard) {
  const auto address_of = [&](cluster::BackendSerial serial) {
    return pages.map.backends.at(serial).spec.address;
  };
  const uint32_t copies = control::copies_of(pages.map, pages.failing, shard);
  admin::ShardReply reply{.name = cluster::shown_shard_name(pool, shard.name),
                          .view = shard.view,
                          .primary = address_of(shard.primary.backend),
                          .copies = copies,
                          .only_one_copy = control::has_only_one_copy(pool, copies),
                          .fencing = shard.is_fencing && has_shard_replicas(pool.spec.consistency),
                          .min_copies = shard.min_copies,
                          .lacks_copies = shard.lacks_copies()};
  for (const cluster::ShardReplica& replica : shard.replicas) {
    admin::ReplicaReply one{.address = address_of(replica.server.backend), .stage = replica.stage};
    if (const auto lag = pages.progress.lag_of(shard, replica.server.backend)) {
      one.lag_bytes = lag->bytes;
      one.lag_ms = lag_ms_of(lag->time);
    }
    reply.replicas.push_back(std::move(one));
  }
  for (const cluster::ManagedServer& one : shard.managed) {
    if (one.fence != 0 && !one.removed_shard.empty()) reply.removed_unfenced = one.address;
  }
  if (shard.failover_target != cluster::BackendSerial{})
    reply.failover_target = address_of(shard.failover_target);
  return reply;
}

admin::FailoverReply failover_reply(const cluster::Pool& pool, const cluster::Loss& loss) {
  const cluster::LossFindings& found = loss.findings;
  admin::FailoverReply reply{.number = loss.number,
                             .shard = cluster::shown_shard_name(pool, loss.shard),
                             .cause = std::string(control::cause_text(loss.cause)),
                             .from = loss.former_address,
                             .to = loss.successor_address,
                             .stage = found.stage,
                             .lost = control::loss_text(pool, loss),
                             .keys = found.keys};
  reply.keys_before = found.bounds.keys_before;
  reply.keys_after = found.bounds.keys_after;
  if (found.bounds.since != 0) reply.since = found.bounds.since;
  if (found.bounds.until != 0) reply.until = found.bounds.until;
  if (found.unix_seconds != 0) reply.time = found.unix_seconds;
  if (found.has_size) {
    reply.writes = found.writes;
    reply.bytes = found.bytes;
  }
  if (!found.file.empty()) {
    reply.member = found.member;
    reply.file = std::string(control::kLostFolder) + "/" + found.file;
  }
  return reply;
}

}  // namespace

void ShardPages::describe(const cluster::Pool& pool, admin::PoolReply& reply) const {
  reply.ring_changes = pool.ring_changes;
  reply.notes = control::notes_on_copies(map, pool);
  if (pool.shards.empty() && pool.losses.count == 0) return;
  for (const cluster::Shard& shard : pool.shards) {
    reply.shards.push_back(shard_reply(*this, pool, shard));
  }
  if (pool.spec.is_becoming_none) reply.none_waits_for = refusal_for_none(map, pool).value_or("");
  admin::FailoversReply failovers{.count = pool.losses.count,
                                  .counted_writes = pool.losses.counted_writes,
                                  .estimated_writes = pool.losses.estimated_writes,
                                  .unacknowledged = newest_unacknowledged_loss(map, pool)};
  for (const cluster::Loss& loss : pool.losses.records) {
    failovers.newest.push_back(failover_reply(pool, loss));
    failovers.newest.back().unacknowledged =
        failovers.unacknowledged != 0 && pool.losses.is_unacknowledged(loss);
  }
  reply.failovers = std::move(failovers);
  reply.warnings = control::shard_warnings(map, failing, pool, unix_seconds);
}

void ShardPages::describe(const cluster::Backend& backend, admin::BackendReply& reply) const {
  const cluster::Shard* shard = shard_of(map, backend);
  if (shard == nullptr) {
    if (backend.data_id != 0) reply.refusal = backend.join_refusal.text;
    return;
  }
  reply.shard = cluster::shown_shard_name(map.pools.at(backend.pool), shard->name);
  reply.role.name = control::role_in(*shard, backend.serial);
  if (const auto lag = progress.lag_of(*shard, backend.serial)) {
    reply.lag_bytes = lag->bytes;
    reply.lag_ms = lag_ms_of(lag->time);
  }
  const cluster::JoinRefusal& join_refusal = backend.join_refusal;
  if (auto text = control::join_refusal_text(join_refusal, unix_seconds)) reply.refusal = *text;
  reply.warning = join_refusal.warning;
  reply.failed_joins = join_refusal.failed_joins;
  if (join_refusal.next_attempt > unix_seconds) {
    reply.next_attempt_seconds = join_refusal.next_attempt - unix_seconds;
  }
}

}  // namespace quorate::process
