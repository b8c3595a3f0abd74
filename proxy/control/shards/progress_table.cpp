#include "proxy/control/shards/progress_table.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>

#include "proxy/control/mutation.h"

namespace quorate::control {

namespace {

/// The rate of writes is the mean of this time before the last poll.
constexpr base::Duration kRateWindow = std::chrono::milliseconds(500);
/// No write is shorter in the stream. The bound matters if a module's reads were taken for writes.
constexpr double kShortestWriteBytes = 20;
constexpr double kLargestEstimate = 1e18;

double real(uint64_t number) { return static_cast<double>(number); }
double seconds_in(base::Duration time) { return std::chrono::duration<double>(time).count(); }
uint64_t rounded(double number) {
  return static_cast<uint64_t>(std::round(std::clamp(number, 0.0, kLargestEstimate)));
}

}  // namespace

void ProgressTable::saw(cluster::BackendSerial backend, redis::ServerProgress progress,
                        base::Instant asked) {
  Server& server = servers_[backend];
  Track& track = server.current;
  if (track.newest.run_id != progress.run_id) server.previous = std::exchange(track, {});
  std::vector<Sample>& samples = track.samples;
  if (progress.stream != track.newest.stream || progress.offset < track.newest.offset ||
      progress.writes < track.newest.writes) {
    samples.clear();
  }
  if (samples.size() == kMaxSamples) {
    // Every second sample of the older half goes.
    for (ptrdiff_t at = 1; at <= ptrdiff_t{kMaxSamples / 4}; ++at)
      samples.erase(samples.begin() + at);
  }
  samples.push_back({asked, progress.offset, progress.writes});
  track.newest = std::move(progress);
  track.missed = base::kNever;
}

void ProgressTable::missed(cluster::BackendSerial backend, base::Instant now) {
  Track& track = servers_[backend].current;
  track.missed = std::min(track.missed, now);
}

void ProgressTable::keep_only(const cluster::ClusterMap& map) {
  std::erase_if(servers_, [&](const auto& one) { return !map.backends.contains(one.first); });
}

const redis::ServerProgress* ProgressTable::seen_since(cluster::BackendSerial backend,
                                                       base::Instant since) const {
  const auto found = servers_.find(backend);
  if (found == servers_.end()) return nullptr;
  const Track& track = found->second.current;
  return !track.samples.empty() && track.samples.back().asked >= since ? &track.newest : nullptr;
}

const ProgressTable::Track* ProgressTable::track_of(const cluster::ShardServer& server) const {
  const auto found = servers_.find(server.backend);
  if (found == servers_.end()) return nullptr;
  for (const Track* track : {&found->second.current, &found->second.previous}) {
    if (!track->samples.empty() && track->newest.run_id == server.run_id) return track;
  }
  return nullptr;
}

std::optional<failover::Lag> ProgressTable::lag_of(const cluster::Shard& shard,
                                                   cluster::BackendSerial backend) const {
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  if (replica == nullptr) return std::nullopt;
  const Track* ahead = track_of(shard.primary);
  const Track* behind = track_of(replica->server);
  if (ahead == nullptr || behind == nullptr || ahead->newest.stream != behind->newest.stream) {
    return std::nullopt;
  }
  const Sample& applied = behind->samples.back();
  auto written = ahead->samples.end() - 1;
  // The replica's answer to the newest poll may still be on its way.
  if (written != ahead->samples.begin() && (written - 1)->asked == applied.asked) --written;
  if (written->offset <= applied.offset) return failover::Lag{};
  const auto lacked = std::ranges::upper_bound(ahead->samples, applied.offset, {}, &Sample::offset);
  return failover::Lag{written->offset - applied.offset, written->asked - lacked->asked};
}

/// Returns the number of writes when the stream had that offset, by the nearest two samples.
double ProgressTable::Track::writes_at(double offset) const {
  auto after = std::ranges::find_if(
      samples, [&](const Sample& sample) { return real(sample.offset) >= offset; });
  if (after == samples.end()) return real(samples.back().writes);
  // Before the first sample, writes are taken to be as long as in all samples. If the samples show
  // no write, the mean since the server's start has to do.
  const Sample origin = samples.front().writes < samples.back().writes ? samples.front() : Sample{};
  const Sample& low = after == samples.begin() ? origin : *(after - 1);
  const Sample& high = after == samples.begin() ? samples.back() : *after;
  if (high.offset == low.offset) return real(low.writes);
  return real(low.writes) + (offset - real(low.offset)) * real(high.writes - low.writes) /
                                real(high.offset - low.offset);
}

/// Returns the time between the last two polls.
base::Duration ProgressTable::Track::pause() const {
  if (samples.size() < 2) return {};
  return samples.back().asked - samples[samples.size() - 2].asked;
}

/// Returns true if the process was seen until it ended. A killed process closes its connections at
/// once. A server that fell silent may be frozen, or may take writes beyond a cut.
bool ProgressTable::Track::has_ended() const { return missed < samples.back().asked + 2 * pause(); }

bool ProgressTable::estimate_tail(const cluster::ShardServer& former,
                                  cluster::LossFindings& findings, bool has_seen_end) const {
  const Track* track = track_of(former);
  if (track == nullptr || track->newest.stream != findings.stream) return false;
  const Sample& last = track->samples.back();
  auto first = track->samples.end() - 1;
  while (first != track->samples.begin() && last.asked - first->asked < kRateWindow) --first;
  const bool is_end_known = track->has_ended();
  const base::Duration unseen = is_end_known ? track->missed - last.asked : base::Duration();
  const double share = !has_seen_end && first->asked < last.asked
                           ? seconds_in(unseen) / seconds_in(last.asked - first->asked)
                           : 0;
  const double unseen_bytes = share * real(last.offset - first->offset);
  const double unseen_writes = share * real(last.writes - first->writes);
  const double shipped = real(findings.offset) - 1;
  double bytes = real(last.offset) + unseen_bytes - shipped;
  double writes = 0;
  if (shipped <= real(last.offset)) {
    writes = real(last.writes) + unseen_writes - track->writes_at(shipped);
  } else if (is_end_known && bytes > unseen_bytes / 2) {
    // The link worked after the last poll, so a smaller rest is only the error of the guess.
    writes = unseen_writes * bytes / unseen_bytes;
  }
  findings.has_size = is_end_known || has_seen_end;
  findings.writes = rounded(std::min(writes, bytes / kShortestWriteBytes));
  if (findings.writes == 0) bytes = 0;  // the stream also carries pings and echoes
  findings.bytes = rounded(bytes);
  return true;
}

void ProgressTable::estimate_keys(const cluster::ShardServer& former, uint64_t successor_keys,
                                  uint64_t own_keys, cluster::LossFindings& findings) const {
  const Track* track = track_of(former);
  if (track == nullptr) return;
  const uint64_t had = std::max(track->newest.keys, own_keys) - own_keys;
  const uint64_t has = std::max(successor_keys, own_keys) - own_keys;
  // Equal numbers of keys do not show that the values are the same.
  findings.has_size = (had > has || had == 0) && track->has_ended();
  if (had <= has) return;
  findings.writes = findings.keys = had - has;
  findings.bytes = rounded(real(track->newest.data_bytes) * real(had - has) / real(had));
}

std::optional<std::string> refusal_to_read_back(const cluster::Loss& loss,
                                                const redis::ServerProgress& seen,
                                                const std::optional<cluster::DataMark>& mark) {
  if (seen.run_id != loss.former.run_id) return "the former primary has restarted";
  const bool has_later_view =
      mark && mark->view >= loss.view && !mutated(ControlMutation::kReadBackNewPrimary);
  if (!seen.is_primary || has_later_view) return "the former primary has been given other data";
  return std::nullopt;
}

}  // namespace quorate::control
