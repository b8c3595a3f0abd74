// Carries out what ReplicaWatch wants: asks the workers, writes the log, sends the notes.
#include "proxy/io/clock.h"
#include "proxy/io/log.h"
#include "proxy/process/process.h"

namespace quorate::process {

namespace {

void log_loss(const ReplicaWatch::Loss& loss) {
  for (const std::string& key : loss.keys) {
    io::log_warn("key lost: no server has a whole copy of its newest value",
                 {{"pool", loss.pool}, {"key", key}});
  }
  if (loss.unnamed == 0) return;
  io::log_warn("more keys lost than can be named", {{"pool", loss.pool}, {"keys", loss.unnamed}});
}

}  // namespace

void Process::watch_replicas(base::Instant now) {
  if (!keeps_replicas(*map_) || workers_.empty() || !replica_watch_.wants_reports(now)) return;
  gather([this](const std::vector<control::WorkerReport>& reports) {
    if (phase_ == Phase::kStopping) return;
    const auto news = replica_watch_.on_reports(reports, *plan_, *map_, io::monotonic_now());
    for (const ReplicaWatch::Loss& loss : news.losses) log_loss(loss);
    for (const cluster::BackendSerial serial : news.failing) {
      const cluster::Backend& backend = map_->backends.at(serial);
      io::log_warn("copies fail", {{"pool", map_->pools.at(backend.pool).rules.name},
                                   {"backend", backend.rules.address},
                                   {"why", replica_watch_.failure_at(serial)}});
    }
    if (news.notes.empty()) return;
    for (const auto& [id, session] : map_->sessions) {
      if (id == plan_->session || raft::number(session.member) == 0) continue;
      for (const std::string& note : news.notes) {
        membership_->forward_to_member(session.member, note, {});
      }
    }
    membership_->flush_forwards();
  });
}

}  // namespace quorate::process
