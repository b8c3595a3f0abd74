#include "proxy/control/shards/progress_history.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "backends/redis/persistence/persistence.h"
#include "consensus/base/fields.h"

namespace quorate::control {

namespace {

using HistorySample = ProgressHistory::Sample;
using ServerProcess = ProgressHistory::ServerProcess;

constexpr uint64_t kHistoryStepMs = 1000;
/// A server of a quorum pool has a mark and a fence, and a meta beside each key.
constexpr uint64_t kOwnKeysOfReplica = 2;

struct HistoryFile {
  static constexpr uint16_t kVersion = 1;

  uint16_t version = kVersion;
  std::vector<ProgressHistory::Server> servers{};
  std::vector<ProgressHistory::KeyCount> key_counts{};
};

struct HistoryFormat {
  static void fields(auto& io, base::Is<HistorySample> auto& m) { io(m.ms, m.offset); }
  static void fields(auto& io, base::Is<ServerProcess> auto& m) {
    io(m.run_id, m.stream, m.first_ms, m.seen_ms, m.keys, m.appends, m.last_save, m.before_save,
       m.stored, m.samples);
  }
  static void fields(auto& io, base::Is<ProgressHistory::Server> auto& m) {
    io(m.backend, m.processes);
  }
  static void fields(auto& io, base::Is<ProgressHistory::KeyCount> auto& m) {
    io(m.pool, m.ms, m.keys);
  }
  static void fields(auto& io, base::Is<HistoryFile> auto& m) {
    io(m.version, m.servers, m.key_counts);
  }
};

/// Returns how long a write may stay in the append-only file without a sync. Linux writes a page
/// back within 35 s.
uint64_t unsynced_ms(cluster::Persistence persistence) {
  if (persistence == cluster::Persistence::kAlways) return 0;
  return persistence == cluster::Persistence::kEverySecond ? 2000 : 35'000;
}

/// A sample goes once its neighbours are at most half their age apart.
void add_sample(std::vector<HistorySample>& samples, HistorySample now) {
  if (!samples.empty() && now.ms < samples.back().ms + kHistoryStepMs) return;
  samples.push_back(now);
  for (size_t at = samples.size() - 1; at >= 2; --at) {
    if (samples[at].ms - samples[at - 2].ms <= (now.ms - samples[at].ms) / 2)
      samples.erase(samples.begin() + static_cast<ptrdiff_t>(at) - 1);
  }
  if (samples.size() > ProgressHistory::kMaxSamples) samples.erase(samples.begin());
}

void note_files(ServerProcess& process, cluster::Persistence persistence,
                const redis::ServerProgress& progress, HistorySample now) {
  // INFO tells when a snapshot has ended, but the snapshot has the data of its beginning.
  const bool has_saved = std::exchange(process.last_save, progress.last_save) != progress.last_save;
  if (has_saved && !progress.appends && process.before_save.ms != 0)
    process.stored = process.before_save;
  if (progress.is_writing_files) return;
  process.before_save = now;
  if (!progress.appends) return;
  process.stored = {.ms = now.ms - std::min(now.ms, unsynced_ms(persistence))};
  for (const HistorySample& sample : process.samples) {
    if (sample.ms < process.stored.ms) process.stored.offset = sample.offset;
  }
}

/// Returns the last time at which the stream is known to have had at most this offset, or 0.
uint64_t time_of_offset(const ServerProcess& process, uint64_t offset) {
  uint64_t ms = 0;
  for (const HistorySample& sample : process.samples) {
    if (sample.offset <= offset) ms = sample.ms;
  }
  return ms;
}

}  // namespace

ProgressHistory ProgressHistory::decode(std::string_view bytes) {
  auto file = base::decode_fields<HistoryFormat, HistoryFile>(bytes);
  ProgressHistory history;
  if (!file || file.value().version != HistoryFile::kVersion) return history;
  for (const Server& server : file.value().servers) history.servers_[server.backend] = server;
  history.key_counts_ = file.value().key_counts;
  return history;
}

std::string ProgressHistory::encode() const {
  HistoryFile file{.key_counts = key_counts_};
  for (const auto& [backend, server] : servers_) file.servers.push_back(server);
  return base::encode_fields<HistoryFormat>(file);
}

void ProgressHistory::saw(cluster::BackendSerial backend, cluster::Persistence persistence,
                          const redis::ServerProgress& progress, uint64_t asked_ms,
                          uint64_t now_ms) {
  if (progress.is_loading) return;
  std::vector<ServerProcess>& processes =
      servers_.try_emplace(backend, Server{backend}).first->second.processes;
  if (processes.empty() || processes.back().run_id != progress.run_id) {
    // The files have what the process has loaded, and it took no write before the last one ended.
    const uint64_t began_ms = processes.empty() ? 0 : processes.back().seen_ms;
    processes.push_back({.run_id = progress.run_id,
                         .stream = progress.stream,
                         .first_ms = now_ms,
                         .appends = progress.appends,
                         .stored = {.ms = began_ms}});
  }
  ServerProcess& process = processes.back();
  const bool is_set_back = asked_ms < process.seen_ms;
  const bool has_new_stream = std::exchange(process.stream, progress.stream) != progress.stream;
  const HistorySample now{asked_ms, progress.backlog_begin != 0 ? progress.offset : 0};
  if (has_new_stream || is_set_back || now.offset == 0) {
    process.samples.clear();
    process.before_save.offset = process.stored.offset = 0;
  }
  const bool has_other_files = std::exchange(process.appends, progress.appends) != progress.appends;
  // A full resync replaces the data, so the files tell nothing about the new data.
  if (is_set_back || has_other_files || (has_new_stream && !progress.is_primary))
    process.before_save = process.stored = {};
  if (now.offset != 0) add_sample(process.samples, now);
  note_files(process, persistence, progress, now);
  process.seen_ms = asked_ms;
  process.keys = progress.keys;
}

void ProgressHistory::keep_only(const cluster::ClusterMap& map) {
  std::set<std::string_view> named;
  std::set<cluster::BackendSerial> formers;
  for (const auto& [serial, pool] : map.pools) {
    for (const cluster::Shard& shard : pool.shards) named.insert(shard.primary.run_id);
    for (const cluster::Loss& loss : pool.losses.records) {
      if (loss.findings.is_final() && loss.findings.unix_seconds != 0) continue;
      named.insert(loss.former.run_id);
      formers.insert(loss.former.backend);
    }
  }
  std::erase_if(servers_, [&](const auto& one) {
    return number(one.first) < map.next_backend && !map.backends.contains(one.first) &&
           !formers.contains(one.first);
  });
  for (auto& [backend, server] : servers_) {
    std::vector<ServerProcess>& processes = server.processes;
    if (processes.size() <= 2) continue;
    const auto newest = processes.end() - 2;
    const auto is_unnamed = [&](const ServerProcess& one) { return !named.contains(one.run_id); };
    processes.erase(std::remove_if(processes.begin(), newest, is_unnamed), newest);
  }
}

const ServerProcess* ProgressHistory::find(const cluster::ShardServer& server) const {
  const auto found = servers_.find(server.backend);
  if (found == servers_.end()) return nullptr;
  const std::vector<ServerProcess>& processes = found->second.processes;
  // A process comes twice if another one has had its address meanwhile.
  const auto process = std::ranges::find(processes.rbegin(), processes.rend(),
                                         redis::run_id_of(server.run_id), &ServerProcess::run_id);
  return process != processes.rend() ? &*process : nullptr;
}

/// Each slot counts by its fullest replica, whose keys are taken to be spread evenly over its
/// slots. In a byzantine pool that one may lie, so the next one counts. Returns nullopt unless a
/// majority of each slot was seen, or after a recovery all that are left.
std::optional<ProgressHistory::KeyCount> ProgressHistory::count_keys(const cluster::ClusterMap& map,
                                                                     const cluster::Pool& pool,
                                                                     bool is_recovered) const {
  std::map<cluster::BackendSerial, double> slots;
  for (const cluster::SlotRun& run : pool.slots) {
    for (const auto& place : pool.replica_sets[run.replica_set].all())
      slots[place.backend] += run.count;
  }
  KeyCount count{.pool = pool.serial};
  double keys = 0;
  for (const cluster::SlotRun& run : pool.slots) {
    const cluster::SlotReplicas& replica_set = pool.replica_sets[run.replica_set];
    std::vector<double> sizes;
    for (const auto& place : replica_set.all()) {
      if (place.backend == cluster::BackendSerial{}) continue;
      const cluster::Backend& server = map.backends.at(place.backend);
      if (server.state == cluster::BackendState::kEjected || server.is_faulty()) continue;
      const ServerProcess* process = find({server.serial, server.run_id});
      if (process == nullptr || process->keys == 0) {
        if (is_recovered) return std::nullopt;
        continue;
      }
      count.ms = std::max(count.ms, process->seen_ms);
      const uint64_t with_metas = std::max(process->keys, kOwnKeysOfReplica) - kOwnKeysOfReplica;
      sizes.push_back(static_cast<double>(with_metas) / 2 / slots[place.backend]);
    }
    if (!is_recovered && 2 * sizes.size() <= replica_set.count) return std::nullopt;
    std::ranges::sort(sizes);
    if (!trusts_servers(pool.spec.consistency) && sizes.size() > 1) sizes.pop_back();
    if (!sizes.empty()) keys += sizes.back() * run.count;
  }
  // A server can claim any number.
  count.keys = static_cast<uint64_t>(std::llround(std::min(keys, 1e15)));
  return count;
}

void ProgressHistory::count_quorum_pools(const cluster::ClusterMap& map) {
  std::erase_if(key_counts_, [&](const KeyCount& one) {
    return number(one.pool) < map.next_pool && !map.pools.contains(one.pool);
  });
  const auto is_undated = [](const cluster::Loss& one) { return one.findings.unix_seconds == 0; };
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum() || std::ranges::any_of(pool.losses.records, is_undated)) continue;
    const std::optional<KeyCount> count = count_keys(map, pool, /*is_recovered=*/false);
    if (!count) continue;
    std::erase_if(key_counts_, [&](const KeyCount& one) { return one.pool == count->pool; });
    key_counts_.push_back(*count);
  }
}

bool ProgressHistory::note_keys_of_quorum(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                          cluster::LossBounds& bounds) const {
  const std::optional<KeyCount> after = count_keys(map, pool, /*is_recovered=*/true);
  if (!after) return false;
  bounds.keys_after = after->keys;
  const auto before = std::ranges::find(key_counts_, pool.serial, &KeyCount::pool);
  if (before == key_counts_.end()) return true;
  bounds.keys_before = before->keys;
  bounds.counted_at = before->ms / 1000;
  return true;
}

uint64_t ProgressHistory::end_of(const cluster::ShardServer& server) const {
  const ServerProcess* process = find(server);
  if (process == nullptr || process == &servers_.at(server.backend).processes.back()) return 0;
  return ((process + 1)->first_ms + 999) / 1000;
}

/// Returns up to when the files of the new primary had the writes of `former`, or 0.
uint64_t ProgressHistory::stored_until(const cluster::Loss& loss, const ServerProcess& former,
                                       const std::string& successor_run_id) const {
  if (loss.successor == loss.former.backend) return former.stored.ms;
  const ServerProcess* successor = find({loss.successor, successor_run_id});
  if (successor == nullptr || successor == servers_.at(loss.successor).processes.data()) return 0;
  const ServerProcess& replica = *(successor - 1);
  return replica.stream == former.stream ? time_of_offset(former, replica.stored.offset) : 0;
}

void ProgressHistory::note_bounds(const cluster::Loss& loss, const redis::ServerProgress& successor,
                                  uint64_t successor_keys, uint64_t own_keys,
                                  cluster::LossFindings& findings) const {
  cluster::LossBounds& bounds = findings.bounds;
  const uint64_t has = std::max(successor_keys, own_keys) - own_keys;
  bounds.keys_after = has;
  const ServerProcess* former = find(loss.former);
  // A primary that was made a replica has been seen with other data since.
  if (former == nullptr || loss.cause == cluster::LossCause::kDemotion) return;
  const uint64_t had = std::max(former->keys, own_keys) - own_keys;
  bounds.keys_before = had;
  bounds.counted_at = former->seen_ms / 1000;
  if (loss.cause != cluster::LossCause::kTakeover && findings.writes == 0 && had > has) {
    findings.writes = findings.keys = had - has;
    findings.has_size = false;
  }
  // The record is final from its start if a server has skipped commands, of whatever age.
  if (loss.findings.is_final()) return;
  if (successor.former_stream == former->stream) {
    const uint64_t offset = successor.former_end - 1;
    const bool has_stored =
        !former->appends && former->stored.offset != 0 && former->stored.offset <= offset;
    bounds.since =
        std::max(time_of_offset(*former, offset), has_stored ? former->stored.ms : 0) / 1000;
  } else if (has != 0 && (successor.former_stream.empty() || former->samples.empty())) {
    bounds.since = stored_until(loss, *former, successor.run_id) / 1000;
    if (bounds.since != 0) findings.remark += "; older writes are missing if its files were old";
  }
}

}  // namespace quorate::control
