#include "proxy/redis/quorum/quorum_pools.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/identity.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/quorum/quorum_links.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::redis {

namespace {

/// Each cache of a pool's coordinators takes at most max_memory divided by this.
constexpr size_t kCacheDivisor = 64;
/// The same for their expiry index, and for the unconfirmed values of their reads.
constexpr size_t kExpiriesDivisor = 16;
constexpr size_t kValuesDivisor = 16;
/// The last replies of a proxy that stops may arrive after the news that its session has ended.
constexpr base::Duration kLastRepliesTime = std::chrono::milliseconds(250);
/// A proxy that has ended its own session is alive, and answers every forward.
constexpr base::Duration kLastRepliesTimeOfLeaver = std::chrono::seconds(3);

void note_ended_sessions(Core& relay, QuorumPool& pool, const cluster::ReplicaTable& next,
                         cluster::SessionId leaver) {
  if (pool.table == nullptr) return;
  for (const cluster::ReplicaSession& session : pool.table->sessions()) {
    // A session that may no longer own slots counts as ended: the link to it may be cut.
    const cluster::ReplicaSession* successor = next.find_session(session.id);
    if (!session.coordinator || (successor != nullptr && successor->coordinator)) continue;
    const base::Duration wait = session.id == leaver ? kLastRepliesTimeOfLeaver : kLastRepliesTime;
    pool.ended_sessions.emplace_back(relay.turn.now() + wait, session.id);
    std::ranges::sort(pool.ended_sessions);
    relay.turn.wake_in(wait);
  }
}

}  // namespace

void QuorumPools::adopt() {
  const relay::ServingPlan& plan = relay_.pools.plan();
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || pool->replica_table == nullptr || pool->lacks_mac_key()) continue;
    if (pools_.size() <= pool->id) pools_.resize(pool->id + 1);
    auto& replicas = pools_[pool->id];
    if (replicas == nullptr) {
      const relay::OwnerWorkers owners(pool->replica_table->pool(), relay_.facts.workers);
      const uint32_t rank = owners.rank_of(relay_.worker);
      // The tables of keys fill only in the workers that own slots.
      const size_t shares = rank < owners.count() ? relay_.facts.workers / owners.count() : 1;
      replicas = std::make_unique<QuorumPool>(
          relay_, pool->id,
          quorum::Options{.worker = rank,
                          .workers = owners.count(),
                          .request_timeout = pool->limits.request_timeout,
                          .seed = relay_.random.next(),
                          .pool = pool->replica_table->pool(),
                          .sweep_rate = pool->limits.sweep_rate,
                          .cache_bytes = shares * relay_.memory.share(kCacheDivisor),
                          .expiry_bytes = shares * relay_.memory.share(kExpiriesDivisor),
                          .value_bytes = relay_.memory.share(kValuesDivisor),
                          .mac_key = pool->mac_key});
      replicas->coordinator.set_drain_stage(drain_stage_, now());
    }
    quorum::Coordinator& coordinator = coordinator_of(*replicas);
    replicas->backends.clear();
    for (const auto& backend : plan.backends) {
      if (backend != nullptr && backend->pool == pool->id && !backend->is_placeholder()) {
        replicas->backends[backend->serial] = backend->id;
      }
    }
    note_ended_sessions(relay_, *replicas, *pool->replica_table, leaver_);
    replicas->table = pool->replica_table;
    // An owner of slots sees a pool leave only if the cluster has removed it. It gives them up.
    const cluster::ReplicaSession* self = pool->replica_table->find_session(plan.session);
    const bool gives_up =
        pool->presence == relay::Presence::kLeaving && self != nullptr && self->coordinator;
    coordinator.set_sweep_rate(pool->limits.sweep_rate);
    coordinator.adopt(pool->replica_table, gives_up ? cluster::SessionId{} : plan.session, now());
  }
}

std::string QuorumPools::absence_error(cluster::PoolId id) const {
  const relay::PoolPlan& plan = *relay_.pools[id].plan;
  if (!plan.lacks_mac_key())
    return "-CLUSTERDOWN this proxy has not heard of the pool's slots yet\r\n";
  return "-ERR this proxy does not have the mac_key of " +
         cluster::describe_pool(plan.name, plan.consistency) + "\r\n";
}

std::string_view QuorumPools::explain(cluster::PoolId id, std::string_view error,
                                      std::string& buffer) const {
  const bool lacks_servers = error.starts_with("-CLUSTERDOWN ") || error.starts_with("-TRYAGAIN ");
  if (!lacks_servers || !relay_.pools[id].plan->has_old_servers) return error;
  buffer.assign(error.substr(0, error.find('\r'))).append("; ").append(kServersTooOld);
  return buffer.append("\r\n");
}

void QuorumPools::give_up_ended_sessions(QuorumPool& pool) {
  auto& ended = pool.ended_sessions;
  while (!ended.empty()) {
    const auto [lost_at, session] = ended.front();
    if (lost_at > relay_.turn.now()) return relay_.turn.wake_at(lost_at);
    ended.erase(ended.begin());
    coordinator_of(pool).on_peer_lost(session, now());
  }
}

quorum::Now QuorumPools::now() const { return {relay_.turn.now(), relay_.cluster_time()}; }

link::Link* QuorumPools::link_to(const QuorumPool& pool, cluster::BackendSerial backend) {
  const auto known = pool.backends.find(backend);
  if (known == pool.backends.end()) return nullptr;
  return quorum_link(relay_, relay_.backends[known->second]);
}

link::GreetingVerdict QuorumPools::judge_greeting(const relay::BackendPlan& backend,
                                                  const link::Link& link, std::string_view reply) {
  Identity identity;
  auto verdict =
      judge_replica_greeting(link.greeting_replies_left(), reply, identity, acceptor::kScripts);
  if (verdict.refusal.empty() && !identity.process.empty()) {
    verdict.refusal = mismatch(identity, backend.run_id).value_or("");
    if (QuorumPool* pool = find(backend.pool)) {
      pool->coordinator.note_release(backend.serial, identity.release);
    }
  }
  return verdict;
}

void QuorumPools::set_drain_stage(quorum::DrainStage drain_stage) {
  drain_stage_ = drain_stage;
  for_each([&](QuorumPool& pool) { coordinator_of(pool).set_drain_stage(drain_stage, now()); });
}

bool QuorumPools::is_quiescent(quorum::OwnerWork work) const {
  return std::ranges::all_of(pools_, [work](const auto& pool) {
    return pool == nullptr || pool->coordinator.is_quiescent(work);
  });
}

}  // namespace quorate::redis
