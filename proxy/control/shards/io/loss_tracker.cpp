#include "proxy/control/shards/io/loss_tracker.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/restart_proof.h"
#include "proxy/control/shards/data_id.h"
#include "proxy/control/shards/io/lost_file.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

using cluster::LossStage;

/// The size of a loss stays unknown if the new primary answers no poll for this time.
constexpr base::Duration kWaitForSuccessor = std::chrono::seconds(30);
constexpr base::Duration kLossRetryPause = std::chrono::seconds(1);
constexpr uint32_t kMaxInterruptions = 5;

std::string lost_file_name(const cluster::Pool& pool, const cluster::Loss& loss) {
  std::string name = pool.spec.name.substr(0, 64);
  std::ranges::replace_if(name, [](char c) { return !base::is_name_character(c); }, '_');
  return fmt::format("{}-{}-{}{}", name, loss.number, loss.findings.unix_seconds, kLostFileSuffix);
}

cluster::LossFindings estimate_stands(cluster::LossFindings findings, std::string_view why) {
  findings.stage = LossStage::kEstimated;
  findings.remark = base::printable(why, why.size()).substr(0, cluster::kMaxNameBytes);
  return findings;
}

/// Returns how many keys of the shard's servers belong to quorate: the view or the data id, a
/// migration's fence, and the sequence number of a shard with files.
uint64_t own_keys_of(const cluster::ClusterMap& map, const cluster::Pool& pool,
                     const cluster::Loss& loss) {
  const cluster::Shard* shard = pool.find_shard(loss.shard);
  // Shard::sequence_since is 0 at a restart, so it cannot tell this.
  const bool has_sequence =
      pool.spec.has_keys_with(cluster::Consistency::kAll) && shard != nullptr &&
      std::ranges::any_of(shard->managed, &cluster::ManagedServer::is_persistent);
  const auto server = map.backends.find(loss.successor);
  const bool has_data_id = server != map.backends.end() && server->second.data_id != 0 &&
                           !server->second.refuses_data_id && writes_data_ids(map, pool);
  return (!pool.shards.empty() || has_data_id ? 1 : 0) + (pool.migration_fence != 0 ? 1 : 0) +
         (has_sequence ? 1 : 0);
}

/// Returns false for a record that tells of no change of a primary.
bool has_former_primary(const cluster::Loss& loss) {
  return !loss.former.run_id.empty() && loss.successor != cluster::BackendSerial{} &&
         loss.cause != cluster::LossCause::kRejoin;
}

/// Returns the record with the process that has got the migrated keys, if it is of a migration.
cluster::Loss with_target_of_cutover(const cluster::Pool& pool, cluster::Loss loss) {
  if (loss.cause != cluster::LossCause::kMigration || !pool.migration) return loss;
  for (const cluster::MigrationServer& one : pool.migration->servers) {
    if (one.server.backend == loss.successor) loss.former = one.server;
  }
  return loss;
}

/// Returns true if the loss has no former primary, and no write after the record can be missing.
bool has_ended_with_record(const cluster::Loss& loss) {
  return loss.cause == cluster::LossCause::kLostQuorum ||
         loss.cause == cluster::LossCause::kMigration;
}

}  // namespace

void LossTracker::on_not_leading() {
  measurements_.clear();
  reader_.request_stop();
}

void LossTracker::on_tick(member::Membership& membership, base::Instant now,
                          uint64_t unix_seconds) {
  collect_reading(now);
  std::map<Key, Measurement> earlier = std::exchange(measurements_, {});
  std::vector<cluster::NoteLoss> proposals;
  for (const auto& [serial, pool] : topology_.map().pools) {
    for (const cluster::Loss& loss : pool.losses.records) {
      const cluster::LossFindings& known = loss.findings;
      // A member that comes back late may complete a proof after the estimate.
      const bool is_proved = may_be_proved(loss) && is_proved_harmless(topology_.map(), loss);
      if (known.is_final() && known.unix_seconds != 0 && !is_proved) continue;
      const Key key{serial, loss.number};
      measurements_.insert(earlier.extract(key));
      Measurement& measurement =
          measurements_.try_emplace(key, Measurement{now, now}).first->second;
      note_successor_keys(loss, measurement);
      if (now < measurement.next_proposal ||
          awaits_proof(topology_.map(), loss, now - measurement.began)) {
        continue;
      }
      Findings findings = known;
      if (is_proved) {
        findings = cluster::LossFindings{LossStage::kHarmless, known.unix_seconds};
      } else if (known.stage == LossStage::kNew) {
        findings = estimate(pool, loss, measurement, !membership.unreached_members().empty(), now);
      } else if (known.stage == LossStage::kUnread && known.unix_seconds != 0) {
        findings = count(pool, loss, measurement);  // the name of its file needs the time
      }
      if (!findings ||
          !add_bounds(pool, with_target_of_cutover(pool, loss), measurement, now, *findings))
        continue;
      if (findings->unix_seconds == 0) findings->unix_seconds = unix_seconds;
      if (has_ended_with_record(loss)) findings->bounds.until = findings->unix_seconds + 1;
      if (!findings->file.empty()) findings->member = membership.member_status().member;
      measurement.next_proposal = now + kLossRetryPause;
      proposals.push_back({serial, loss.number, std::move(*findings)});
    }
  }
  // An answer may come at once, with a new map.
  for (cluster::NoteLoss& proposal : proposals) {
    const Key key{proposal.pool, proposal.number};
    membership.request(
        cluster::Change(std::move(proposal)), [this, key](const group::Outcome& outcome) {
          const auto measurement = measurements_.find(key);
          if (measurement != measurements_.end() && std::holds_alternative<group::Done>(outcome)) {
            measurement->second.next_proposal = {};
          }
        });
  }
}

std::vector<std::string> LossTracker::lost_keys(cluster::PoolSerial pool, uint64_t number) const {
  const auto found = measurements_.find({pool, number});
  if (found == measurements_.end()) return {};
  const std::optional<ReadBack>& result = found->second.result;
  return result ? result->keys : std::vector<std::string>();
}

void LossTracker::collect_reading(base::Instant now) {
  if (!reading_.valid() || reading_.wait_for(base::Duration::zero()) != std::future_status::ready) {
    return;
  }
  ReadBack result = reading_.get();
  const auto found = measurements_.find(being_read_);
  if (found == measurements_.end()) return;
  Measurement& measurement = found->second;
  if (result.end == ReadBack::End::kInterrupted &&
      ++measurement.interruptions < kMaxInterruptions) {
    measurement.next_reading = now + kLossRetryPause;
  } else {
    measurement.result = std::move(result);
  }
}

/// Clients write to the new primary while the record waits for its proof, so the first poll counts.
void LossTracker::note_successor_keys(const cluster::Loss& loss, Measurement& measurement) const {
  const redis::ServerProgress* successor = progress_.seen_since(loss.successor, measurement.began);
  if (measurement.successor_keys || successor == nullptr || successor->is_loading) return;
  measurement.successor_keys =
      loss.cause == cluster::LossCause::kRestart ? successor->loaded_keys : successor->keys;
}

/// Returns nullopt while the new primary has not said how much it has.
LossTracker::Findings LossTracker::estimate(const cluster::Pool& pool, const cluster::Loss& loss,
                                            const Measurement& measurement, bool is_proxy_away,
                                            base::Instant now) const {
  if (!has_former_primary(loss)) return estimate_stands(loss.findings, loss.findings.remark);
  const redis::ServerProgress* successor = progress_.seen_since(loss.successor, measurement.began);
  if (successor == nullptr || !successor->is_primary || successor->is_loading) {
    if (now - measurement.began < kWaitForSuccessor) return std::nullopt;
    return estimate_stands({}, "the new primary did not report what it has");
  }
  cluster::LossFindings findings{.stage = LossStage::kUnread,
                                 .stream = successor->former_stream,
                                 .offset = successor->former_end};
  // A replica that was in sync has copied the former primary, also if this proxy has not seen that.
  const bool has_copied = progress_.estimate_tail(loss.former, findings) ||
                          (loss.cause == cluster::LossCause::kTakeover && findings.offset != 0);
  const bool has_restarted = loss.cause == cluster::LossCause::kRestart;
  const uint64_t keys = measurement.successor_keys.value_or(successor->keys);
  const uint64_t own_keys = own_keys_of(topology_.map(), pool, loss);
  if (!has_copied) progress_.estimate_keys(loss.former, keys, own_keys, findings);
  // A cut can reset connections as a crash does, and a proxy beyond it may have gone on writing.
  if (is_proxy_away && !has_restarted && findings.writes == 0) findings.has_size = false;
  if (has_restarted) {
    return estimate_stands(findings, keys > own_keys
                                         ? "the primary has restarted with the data of its disk"
                                         : "the primary has restarted without its data");
  }
  if (!has_copied) return estimate_stands(findings, "the new primary was not in sync");
  return findings;
}

/// Returns false while the servers have not said how much they have.
bool LossTracker::add_bounds(const cluster::Pool& pool, const cluster::Loss& loss,
                             const Measurement& measurement, base::Instant now,
                             cluster::LossFindings& findings) const {
  if (topology_.map().cluster_version < 4 || findings.is_nothing_lost()) return true;
  const bool has_waited = now - measurement.began >= kWaitForSuccessor;
  if (loss.cause == cluster::LossCause::kLostQuorum)
    return history_.note_keys_of_quorum(topology_.map(), pool, findings.bounds) || has_waited;
  if (!has_former_primary(loss)) return true;
  findings.bounds.until = history_.end_of(loss.former);
  if (loss.findings.unix_seconds != 0) return true;  // clients have written since
  const redis::ServerProgress* successor = progress_.seen_since(loss.successor, measurement.began);
  if (successor == nullptr || successor->is_loading) return has_waited;
  history_.note_bounds(loss, *successor, measurement.successor_keys.value_or(successor->keys),
                       own_keys_of(topology_.map(), pool, loss), findings);
  findings.remark.resize(std::min(findings.remark.size(), cluster::kMaxNameBytes));
  return true;
}

/// Returns nullopt while the former primary is silent, or is being read.
LossTracker::Findings LossTracker::count(const cluster::Pool& pool, const cluster::Loss& loss,
                                         const Measurement& measurement) {
  if (measurement.result) return conclude(pool, loss, *measurement.result);
  const cluster::ClusterMap& map = topology_.map();
  const auto backend = map.backends.find(loss.former.backend);
  const cluster::Shard* shard =
      backend != map.backends.end() ? shard_of(map, backend->second) : nullptr;
  if (shard == nullptr) return estimate_stands(loss.findings, "the former primary was removed");
  if (pool.is_released()) return estimate_stands(loss.findings, "the pool was released");
  const redis::ServerProgress* seen =
      progress_.seen_since(backend->first, measurement.next_reading);
  if (seen != nullptr && seen->run_id != loss.former.run_id) {
    return estimate_stands(loss.findings, "the former primary has restarted");
  }
  if (shard->primary.backend == backend->first) {
    return estimate_stands(loss.findings, "the former primary is the primary again");
  }
  const auto id = topology_.backend_of(backend->first);
  if (seen == nullptr || !id || reading_.valid()) return std::nullopt;
  const auto file =
      std::filesystem::path(settings_.cluster.data_dir) / kLostFolder / lost_file_name(pool, loss);
  const config::PoolSettings* own = settings_.find_pool(pool.spec.name);
  redis::CommandNames names;
  if (own != nullptr) names.lines = own->rename_commands;
  std::packaged_task<ReadBack(std::stop_token)> task(
      [server = *topology_.find_backend(*id), names, loss, file](const std::stop_token& stop) {
        return read_back(server, names, loss, file, stop);
      });
  being_read_ = {pool.serial, loss.number};
  reading_ = task.get_future();
  reader_ = std::jthread(std::move(task));
  return std::nullopt;
}

cluster::LossFindings LossTracker::conclude(const cluster::Pool& pool, const cluster::Loss& loss,
                                            const ReadBack& result) const {
  cluster::LossFindings findings = estimate_stands(loss.findings, result.problem);
  if (result.end != ReadBack::End::kRead) {
    // The server has answered polls again, so they now show the end of its stream.
    progress_.estimate_tail(loss.former, findings, /*has_seen_end=*/true);
    return findings;
  }
  findings.stage = LossStage::kCounted;
  findings.has_size = true;
  findings.writes = result.found.writes;
  findings.bytes = result.found.bytes;
  if (result.has_file) findings.file = lost_file_name(pool, loss);
  return findings;
}

}  // namespace quorate::control
