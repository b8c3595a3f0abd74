#include "proxy/control/shards/progress_history.h"

#include <algorithm>
#include <set>
#include <utility>

#include "consensus/base/fields.h"

namespace quorate::control {

namespace {

using HistorySample = ProgressHistory::Sample;
using ServerProcess = ProgressHistory::ServerProcess;

constexpr uint64_t kHistoryStepMs = 1000;

struct HistoryFile {
  static constexpr uint16_t kVersion = 1;

  uint16_t version = kVersion;
  std::vector<ProgressHistory::Server> servers{};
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
  static void fields(auto& io, base::Is<HistoryFile> auto& m) { io(m.version, m.servers); }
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
  return history;
}

std::string ProgressHistory::encode() const {
  HistoryFile file;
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
  const auto process = std::ranges::find(processes.rbegin(), processes.rend(), server.run_id,
                                         &ServerProcess::run_id);
  return process != processes.rend() ? &*process : nullptr;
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
