#include "proxy/control/metrics/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/metrics/stats.h"

namespace quorate::control {

namespace {

using link::BackendCounters;
using link::PoolCounters;

/// A counter of the workers as a metric. One row is enough to have a counter summed and written.
template <class Counters>
struct CounterMetric {
  std::string_view name;  ///< empty for another sample of the metric in the row above
  std::string_view help;
  uint64_t Counters::* counter = nullptr;
  const char* label = "";  ///< appended to the labels of the pool or backend
};

constexpr CounterMetric<PoolCounters> kPoolMetrics[] = {
    {"quorate_clients", "Client connections.", &PoolCounters::clients},
    {"quorate_blocked_clients", "Client connections in a blocking command.",
     &PoolCounters::blocked},
    {"quorate_clients_accepted_total", "Client connections accepted.",
     &PoolCounters::clients_accepted},
    {"quorate_clients_refused_total",
     "Client connections refused because of max_clients, max_memory or a missing PROXY protocol "
     "header.",
     &PoolCounters::clients_refused},
    {"quorate_kept_deletes", "Deletes that servers have missed, and that are kept for them.",
     &PoolCounters::kept_deletes},
    {"quorate_replayed_deletes_total", "Kept deletes that a server has executed.",
     &PoolCounters::replayed_deletes},
    {"quorate_kept_delete_overflows_total",
     "Times that a server's kept deletes did not fit, so that the server is purged.",
     &PoolCounters::kept_delete_overflows},
    {"quorate_clients_cut_off_total",
     "Client connections closed because their buffers exceeded a limit.",
     &PoolCounters::clients_cut_off},
    {"quorate_commands_total", "Commands received from clients.", &PoolCounters::commands},
    {"quorate_own_errors_total", "Error replies made by the proxy itself.",
     &PoolCounters::own_errors},
    {"quorate_auth_failures_total", "Logins with a wrong user or password.",
     &PoolCounters::auth_failures},
    {"quorate_user_connection_waits_total",
     "Times that a user has waited, because user_connections were in use.",
     &PoolCounters::user_connection_waits},
    {"quorate_scripts_without_keys_total",
     "Calls of scripts and functions that named no key, in a pool of several backends.",
     &PoolCounters::scripts_without_keys},
    {"quorate_scripts_with_undeclared_keys_total",
     "Calls of scripts whose text shows a key that is neither in KEYS nor has their hash tag, in a "
     "pool of several backends.",
     &PoolCounters::scripts_with_undeclared_keys},
    {"quorate_client_received_bytes_total", "Bytes from clients.", &PoolCounters::bytes_in},
    {"quorate_client_sent_bytes_total", "Bytes to clients.", &PoolCounters::bytes_out},
};

constexpr CounterMetric<BackendCounters> kBackendMetrics[] = {
    {"quorate_backend_connections", "Connections ready for requests.", &BackendCounters::connected},
    {"quorate_backend_in_flight", "Sent or queued requests that wait for a reply.",
     &BackendCounters::in_flight},
    {"quorate_backend_requests_total", "Requests sent or queued.", &BackendCounters::requests},
    {"quorate_backend_replies_total", "Requests answered in time.", &BackendCounters::replies},
    {"quorate_backend_errors_total",
     "Requests without a reply: unavailable (not executed), timeout (reads), unknown "
     "(writes that may have been executed).",
     &BackendCounters::unavailable, ",kind=\"unavailable\""},
    {.counter = &BackendCounters::timed_out, .label = ",kind=\"timeout\""},
    {.counter = &BackendCounters::unknown, .label = ",kind=\"unknown\""},
    {"quorate_backend_unknown_pops_total",
     "Blocking commands without a reply that may have taken an element, such as a job.",
     &BackendCounters::unknown_pops},
    {"quorate_backend_settled_total",
     "Commands in flight at a failure that got their reply, or were sent again.",
     &BackendCounters::settled},
    {"quorate_backend_retries_total", "Reads that were retried.", &BackendCounters::retried},
    {"quorate_backend_request_bytes_total", "Bytes of requests.", &BackendCounters::request_bytes},
    {"quorate_backend_reply_bytes_total", "Bytes of replies.", &BackendCounters::reply_bytes},
    {"quorate_backend_connects_total", "Connections that became ready.",
     &BackendCounters::connects},
    {"quorate_backend_connect_failures_total",
     "Connections refused, not made in time, or refused in the handshake.",
     &BackendCounters::connect_failures},
    {"quorate_backend_connections_lost_total", "Connections lost after they were ready.",
     &BackendCounters::connections_lost},
    {"quorate_backend_reply_mismatches_total", "Times that replies did not match their requests.",
     &BackendCounters::reply_mismatches},
    {"quorate_backend_waiting_replies", "Replies of a primary that wait for its replicas.",
     &BackendCounters::waiting_replies},
    {"quorate_backend_ack_rounds_total",
     "Times that a primary's replicas were asked to confirm the replies so far.",
     &BackendCounters::rounds},
    {"quorate_backend_ack_rounds_repeated_total",
     "Rounds that were sent again, because a confirmation was missing.",
     &BackendCounters::repeated_rounds},
};

/// A compact page has these only as sums for each pool: they are above 0 for any backend in use.
constexpr std::array kSummedByPool = {
    &BackendCounters::connected,   &BackendCounters::replies,  &BackendCounters::request_bytes,
    &BackendCounters::reply_bytes, &BackendCounters::connects, &BackendCounters::rounds};
/// The latency buckets of a backend on a compact page: 2 ms, 33 ms and 524 ms.
constexpr std::array<size_t, 3> kCompactBuckets = {7, 11, 15};

struct PoolSum {
  std::string labels;
  PoolCounters counters;
  BackendCounters of_backends;
  quorum::Counters replication;
  session::ClientMemory client_memory;
  size_t largest_client = 0;
  uint64_t epoch = 0;
  uint32_t owned_slots = 0;
  uint32_t unowned_slots = 0;
  uint32_t slots_in_sync = 0;
  base::Duration gc_lag{};
  const cluster::RebalanceStatus* rebalance = nullptr;  ///< only for a quorum pool
};
struct BackendSum {
  std::string labels;
  const cluster::BackendSlots* slots = nullptr;
  bool damaged = false;
  bool ejected = false;
  bool draining = false;
  bool down = false;
  BackendCounters counters;
};

void add(PoolCounters& sum, const PoolCounters& more) {
  for (const auto& metric : kPoolMetrics) sum.*metric.counter += more.*metric.counter;
  add_each(sum.limits_reached, more.limits_reached);
  add_each(sum.refusals, more.refusals);
  add_each(sum.failures, more.failures);
  for (size_t i = 0; i < sum.latency_by_class.size(); ++i) {
    sum.latency_by_class[i] += more.latency_by_class[i];
  }
}

void add(BackendCounters& sum, const BackendCounters& more) {
  for (const auto& metric : kBackendMetrics) sum.*metric.counter += more.*metric.counter;
  sum.latency += more.latency;
  add_each(sum.error_replies, more.error_replies);
}

using Page = MetricsPage;

void render_histogram(Page& page, const std::string& labels,
                      const link::LatencyHistogram& histogram, bool is_coarse) {
  if (page.is_compact() && histogram.count() == 0) return;
  uint64_t count = 0;
  for (size_t i = 0; i < link::LatencyHistogram::kBounds; ++i) {
    count += histogram.buckets[i];
    if (is_coarse && !std::ranges::contains(kCompactBuckets, i)) continue;
    const double bound = static_cast<double>(link::LatencyHistogram::bound_us(i)) / 1e6;
    page.sample(fmt::format("{},le=\"{}\"", labels, bound), count, "_bucket");
  }
  count += histogram.buckets[link::LatencyHistogram::kBounds];
  page.sample(labels + ",le=\"+Inf\"", count, "_bucket");
  page.sample(labels, static_cast<double>(histogram.sum_us) / 1e6, "_sum");
  page.sample(labels, count, "_count");
}

using Rebalances = std::map<cluster::PoolSerial, cluster::RebalanceStatus>;

/// Returns nullptr unless the pool is a quorum pool.
const cluster::RebalanceStatus* find_rebalance(const Rebalances& rebalances,
                                               const relay::PoolPlan& pool) {
  if (pool.replica_table == nullptr) return nullptr;
  const auto found = rebalances.find(pool.replica_table->pool());
  return found != rebalances.end() ? &found->second : nullptr;
}

std::vector<PoolSum> sum_pools(const relay::ServingPlan& plan,
                               const std::vector<relay::WorkerReport>& reports,
                               const Rebalances& rebalances) {
  std::vector<PoolSum> pools(plan.pools.size());
  for (size_t id = 0; id < pools.size(); ++id) {
    if (plan.pools[id] == nullptr) continue;
    pools[id].labels = pool_label(plan.pools[id]->name);
    pools[id].epoch = plan.pools[id]->epoch;
    pools[id].rebalance = find_rebalance(rebalances, *plan.pools[id]);
  }
  for (const relay::WorkerReport& report : reports) {
    for (const auto& pool : report.pools) {
      if (pool.id >= pools.size()) continue;
      PoolSum& sum = pools[pool.id];
      add(sum.counters, pool.counters);
      sum.client_memory += pool.client_memory;
      sum.largest_client = std::max(sum.largest_client, pool.largest_client);
      sum.owned_slots += pool.owned_slots;
      sum.unowned_slots += pool.alarms.unowned_slots;
      sum.slots_in_sync += pool.sweep.slots_in_sync;
      sum.gc_lag = std::max(sum.gc_lag, pool.alarms.gc_lag);
      for (const QuorumCounter& metric : kQuorumCounters) {
        sum.replication.*metric.counter += pool.replication.*metric.counter;
      }
    }
    for (const auto& backend : report.backends) {
      if (backend.id >= plan.backends.size() || plan.backends[backend.id] == nullptr) continue;
      add(pools[plan.backends[backend.id]->pool].of_backends, backend.counters);
    }
  }
  std::erase_if(pools, [](const PoolSum& pool) { return pool.labels.empty(); });
  return pools;
}

std::vector<BackendSum> sum_backends(const relay::ServingPlan& plan,
                                     const std::vector<relay::WorkerReport>& reports,
                                     const Rebalances& rebalances) {
  std::vector<BackendSum> backends(plan.backends.size());
  for (size_t id = 0; id < backends.size(); ++id) {
    const auto& backend = plan.backends[id];
    if (backend == nullptr || backend->is_placeholder()) continue;
    const relay::PoolPlan& pool = *plan.pools[backend->pool];
    backends[id].labels =
        fmt::format("pool=\"{}\",backend=\"{}\"", escaped(pool.name), escaped(backend->label));
    backends[id].ejected = backend->state == cluster::BackendState::kEjected;
    backends[id].draining = backend->state == cluster::BackendState::kDraining;
    backends[id].down = !reports.empty();
    const cluster::RebalanceStatus* rebalance = find_rebalance(rebalances, pool);
    if (rebalance == nullptr) continue;
    const cluster::ReplicaBackend* replica = pool.replica_table->find_backend(backend->serial);
    backends[id].damaged = relay::find_damage(reports, backend->serial) != nullptr ||
                           (replica != nullptr && replica->is_faulty);
    const auto slots = rebalance->backends.find(backend->serial);
    if (slots != rebalance->backends.end()) backends[id].slots = &slots->second;
  }
  for (const relay::WorkerReport& report : reports) {
    for (const auto& backend : report.backends) {
      if (backend.id >= backends.size()) continue;
      add(backends[backend.id].counters, backend.counters);
      backends[backend.id].down = backends[backend.id].down && backend.down;
    }
  }
  std::erase_if(backends, [](const BackendSum& backend) { return backend.labels.empty(); });
  return backends;
}

void render_backend_counters(Page& page, const std::vector<PoolSum>& pools,
                             const std::vector<BackendSum>& backends) {
  for (const auto& row : kBackendMetrics) {
    if (!row.name.empty()) page.family(row.name, row.help);
    if (page.is_compact() && std::ranges::contains(kSummedByPool, row.counter)) {
      for (const PoolSum& pool : pools) page.sample(pool.labels, pool.of_backends.*row.counter);
      continue;
    }
    for (const BackendSum& backend : backends) {
      const uint64_t value = backend.counters.*row.counter;
      if (row.counter == &BackendCounters::requests) {
        page.sample(backend.labels, value);
      } else {
        page.detail(backend.labels + row.label, value);
      }
    }
  }
}

void render_commands(Page& page, const std::vector<PoolSum>& pools) {
  page.family("quorate_commands_failed_total",
              "Commands of clients that failed, each counted once. The kinds client_* are the "
              "client's own fault. After the kinds unknown* the command may have had an effect.");
  for (const PoolSum& pool : pools)
    page.samples(pool.labels, "kind", link::kFailureNames, pool.counters.failures);
  page.family("quorate_command_latency_seconds", "histogram",
              "Time from a command's arrival to its reply, as the client sees it. Estimated from "
              "samples under load; a client's pause of 50 ms or more is always recorded.");
  for (const PoolSum& pool : pools) {
    for (size_t i = 0; i < link::kCommandClassNames.size(); ++i) {
      render_histogram(page,
                       fmt::format("{},class=\"{}\"", pool.labels, link::kCommandClassNames[i]),
                       pool.counters.latency_by_class[i], false);
    }
  }
}

void render_error_replies(Page& page, const std::vector<BackendSum>& backends) {
  page.family("quorate_backend_error_replies_total",
              "Error replies of the backend, by their code. A code other than OOM, READONLY, "
              "LOADING and MISCONF is listed from its first reply on.");
  for (const BackendSum& one : backends) {
    for (size_t i = 0; i < link::kErrorCodeNames.size(); ++i) {
      const uint64_t count = one.counters.error_replies[i];
      if (count == 0 && static_cast<link::ErrorCode>(i) > link::ErrorCode::kMisconf) continue;
      page.detail(fmt::format("{},code=\"{}\"", one.labels, link::kErrorCodeNames[i]), count);
    }
  }
}

void render_pools(Page& page, const std::vector<PoolSum>& pools) {
  for (const auto& row : kPoolMetrics) {
    page.family(row.name, row.help);
    for (const PoolSum& pool : pools) page.sample(pool.labels, pool.counters.*row.counter);
  }
  page.family("quorate_client_limits_reached_total",
              "Clients that were closed or refused, by the configuration key of the limit.");
  for (const PoolSum& pool : pools)
    page.samples(pool.labels, "limit", link::kClientLimitKeys, pool.counters.limits_reached);
  page.family("quorate_refusals_total",
              "Commands that quorate has refused, although one plain server would run them.");
  for (const PoolSum& pool : pools)
    page.samples(pool.labels, "reason", link::kRefusalReasonNames, pool.counters.refusals);
  page.family("quorate_client_memory_bytes",
              "Memory that is held or reserved for the pool's clients, by its purpose.");
  for (const PoolSum& pool : pools) {
    for (const session::ClientMemoryKind& kind : session::kClientMemoryKinds) {
      page.sample(fmt::format("{},kind=\"{}\"", pool.labels, kind.name),
                  pool.client_memory.*kind.bytes);
    }
  }
  page.family("quorate_largest_client_memory_bytes",
              "Memory of the client that holds most; `quorate status` names the client.");
  for (const PoolSum& pool : pools) page.sample(pool.labels, pool.largest_client);
  page.family("quorate_ring_epoch", "Version of the pool's ring; grows with every change.");
  for (const PoolSum& pool : pools) page.sample(pool.labels, pool.epoch);
}

void render_backends(Page& page, const std::vector<PoolSum>& pools,
                     const std::vector<BackendSum>& backends) {
  page.family("quorate_backend_up", "1 if the backend is neither ejected nor down.");
  for (const BackendSum& one : backends) page.sample(one.labels, one.ejected || one.down ? 0 : 1);
  page.family("quorate_backend_ejected", "1 if the backend is ejected.");
  for (const BackendSum& one : backends) page.detail(one.labels, one.ejected ? 1 : 0);
  page.family("quorate_backend_draining", "1 if the backend is draining or drained.");
  for (const BackendSum& one : backends) page.detail(one.labels, one.draining ? 1 : 0);
  render_backend_counters(page, pools, backends);
  page.family("quorate_backend_latency_seconds", "histogram",
              "Time from a command's arrival to its reply.");
  for (const BackendSum& one : backends) {
    render_histogram(page, one.labels, one.counters.latency, page.is_compact());
  }
}

/// Writes nothing if there is no quorum pool.
void render_replication(Page& page, const std::vector<PoolSum>& pools,
                        const std::vector<BackendSum>& backends) {
  const auto is_quorum_pool = [](const PoolSum& pool) { return pool.rebalance != nullptr; };
  if (std::ranges::none_of(pools, is_quorum_pool)) return;
  const auto each = [&](std::string_view name, std::string_view help, auto sample) {
    page.family(name, help);
    for (const PoolSum& pool : pools) {
      if (is_quorum_pool(pool)) sample(pool);
    }
  };
  each("quorate_replication_slots", "Slots of the pool, by their state in the cluster map.",
       [&](const PoolSum& pool) {
         const cluster::SlotCounts& slots = pool.rebalance->slots;
         page.sample(pool.labels + ",state=\"in_place\"", slots.in_place);
         page.sample(pool.labels + ",state=\"moving\"", slots.moving);
         page.sample(pool.labels + ",state=\"waiting\"", slots.waiting);
         page.sample(pool.labels + ",state=\"held\"", slots.held);
         page.sample(pool.labels + ",state=\"frozen\"", slots.frozen);
       });
  each("quorate_replication_unserved_slots",
       "Slots without an owner, or without a majority of live replicas.",
       [&](const PoolSum& pool) { page.sample(pool.labels, pool.rebalance->unserved); });
  each("quorate_replication_owned_slots", "Slots that this proxy owns.",
       [&](const PoolSum& pool) { page.sample(pool.labels, pool.owned_slots); });
  each("quorate_replication_unowned_slots",
       "Slots that this proxy should own and does not, or for which the cluster has no owner.",
       [&](const PoolSum& pool) { page.sample(pool.labels, pool.unowned_slots); });
  each("quorate_replication_slots_in_sync",
       "Slots of this proxy whose replicas were all in sync at the last sweep.",
       [&](const PoolSum& pool) { page.sample(pool.labels, pool.slots_in_sync); });
  each("quorate_replication_gc_lag_seconds",
       "The longest time for which an expired key or a tombstone of this proxy's slots is overdue.",
       [&](const PoolSum& pool) {
         page.sample(pool.labels, std::chrono::duration<double>(pool.gc_lag).count());
       });
  for (const QuorumCounter& metric : kQuorumCounters) {
    const std::string name = fmt::format("quorate_replication_{}_total", metric.name);
    each(name, metric.help,
         [&](const PoolSum& pool) { page.sample(pool.labels, pool.replication.*metric.counter); });
  }
  page.family("quorate_backend_damaged",
              "1 if the backend recently sent a reply that shows damaged data, or is faulty.");
  for (const BackendSum& backend : backends) {
    if (backend.slots != nullptr) page.detail(backend.labels, backend.damaged ? 1 : 0);
  }
  page.family("quorate_backend_slots",
              "Slots of a quorum pool that the backend holds (held), is receiving (arriving), "
              "or should hold (wanted).");
  for (const BackendSum& backend : backends) {
    if (backend.slots == nullptr) continue;
    page.sample(backend.labels + ",kind=\"held\"", backend.slots->held);
    if (page.is_compact() && backend.slots->arriving == 0 &&
        backend.slots->wanted == backend.slots->held) {
      continue;
    }
    page.sample(backend.labels + ",kind=\"arriving\"", backend.slots->arriving);
    page.sample(backend.labels + ",kind=\"wanted\"", backend.slots->wanted);
  }
}

}  // namespace

std::string render_process_metrics(const ProcessUsage& usage, std::string_view version) {
  Page page;
  page.family("quorate_build_info", "Always 1; the version is a label.");
  page.sample(fmt::format("version=\"{}\"", version), 1);
  page.single("process_cpu_seconds_total", "User and system CPU time spent.", usage.cpu_seconds);
  page.single("process_start_time_seconds", "Start time since the Unix epoch.",
              usage.start_time_seconds);
  page.single("quorate_clock_skew_seconds",
              "How far this machine's clock is ahead of the cluster's time.",
              usage.clock_skew_seconds);
  page.single("process_resident_memory_bytes", "Resident memory size.", usage.resident_bytes);
  page.single("quorate_memory_limit_bytes", "max_memory: the bound of the resident memory.",
              usage.max_memory);
  page.single("quorate_memory_reserved_bytes",
              "Memory that is set aside for large commands and replies that are not complete.",
              usage.reserved_bytes);
  page.single("process_open_fds", "Open file descriptors.", usage.open_descriptors);
  page.single("process_max_fds", "File descriptors the process may open.", usage.max_descriptors);
  return page.take();
}

std::string render_refusals(const std::map<std::string_view, uint64_t>& admin,
                            const std::map<std::string_view, uint64_t>& peer) {
  Page page;
  const auto family = [&page](std::string_view name, std::string_view help, const auto& counts) {
    if (!counts.empty()) page.family(name, help);
    for (const auto& [reason, count] : counts) {
      page.sample(fmt::format("reason=\"{}\"", reason), count);
    }
  };
  family("quorate_admin_refused_total",
         "Requests with a wrong token, certificate, role, Host or Origin.", admin);
  family("quorate_peer_refused_total", "Refused connections and requests of peers.", peer);
  return page.take();
}

bool needs_compact_metrics(const relay::ServingPlan& plan) {
  constexpr int kMaxBackendsInFull = 200;
  constexpr int kBackendsForPool = 4;  // a pool's metrics are about as large as theirs
  const auto backends = std::ranges::count_if(
      plan.backends, [](const auto& one) { return one != nullptr && !one->is_placeholder(); });
  const auto pools =
      std::ranges::count_if(plan.pools, [](const auto& one) { return one != nullptr; });
  return backends + kBackendsForPool * pools > kMaxBackendsInFull;
}

std::string render_metrics(const relay::ServingPlan& plan,
                           const std::vector<relay::WorkerReport>& reports,
                           const Rebalances& rebalances, bool is_compact) {
  const std::vector<PoolSum> pools = sum_pools(plan, reports, rebalances);
  const std::vector<BackendSum> backends = sum_backends(plan, reports, rebalances);
  Page page(is_compact);
  render_pools(page, pools);
  render_commands(page, pools);
  render_backends(page, pools, backends);
  render_error_replies(page, backends);
  render_replication(page, pools, backends);
  page.family("quorate_worker_buffered_bytes",
              "Buffered bytes of unsent replies and unanswered requests.");
  for (const relay::WorkerReport& report : reports) {
    page.sample(fmt::format("worker=\"{}\"", report.worker), report.buffered_bytes);
  }
  return page.take();
}

}  // namespace quorate::control
