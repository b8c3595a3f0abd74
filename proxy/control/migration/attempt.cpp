#include "proxy/control/migration/attempt.h"

#include <utility>
#include <variant>

namespace quorate::control {

using cluster::MigrationState;

Attempt::Attempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
                 cluster::SessionId session, cluster::MigrationProgress& progress)
    : pool_(pool.serial),
      session_(session),
      id_(pool.migration->id),
      routes_(std::make_shared<const MigrationRoutes>(map, pool)),
      progress_(progress),
      state_(pool.migration->state),
      epoch_(pool.migration->epoch) {
  for (size_t i = 0; i < routes_->nodes().size(); ++i) {
    const MigrationRoutes::Node& node = routes_->nodes()[i];
    const cluster::Backend& server = *cluster::server_of_node(map, pool, node.name);
    const cluster::Shard* shard = cluster::shard_of(map, server);
    // A server that is down and leaves the pool anyway keeps its copies.
    const bool is_given_up = state_ != MigrationState::kCopying && node.is_off_ring &&
                             !cluster::is_in_service(map, server) &&
                             (shard == nullptr || !cluster::has_failover_target(map, *shard));
    if (is_given_up) remark_ = server.spec.address + " was down, and may have kept its copies";
    if (is_given_up || (state_ == MigrationState::kCancelling && !node.gets_copies)) continue;
    servers_[i] = {.server = {.backend = server.serial},
                   .view = shard == nullptr ? 0 : shard->view};
  }
}

bool Attempt::goes_on(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  if (is_over_ || proposal_) return false;
  if (pool.migration->epoch > epoch_) {  // cancelled, or another runner has the migration
    is_over_ = true;
  } else if (auto change = change_of_servers(map, pool)) {
    fail(std::move(*change));
  }
  return !is_over_;
}

std::optional<std::string> Attempt::change_of_servers(const cluster::ClusterMap& map,
                                                      const cluster::Pool& pool) const {
  for (const auto& [index, used] : servers_) {
    const MigrationRoutes::Node& node = routes_->nodes()[index];
    const cluster::Backend& server = *cluster::server_of_node(map, pool, node.name);
    const cluster::Shard* shard = cluster::shard_of(map, server);
    const std::string& address = server.spec.address;
    if (server.serial != used.server.backend) return address + " has become the primary";
    if (server.state == cluster::BackendState::kEjected) return address + " is down";
    if (server.state == cluster::BackendState::kJoining)
      return address + " has not passed its health checks";
    const bool has_replicas = has_shard_replicas(pool.spec.consistency);
    if (has_replicas && (!shard->is_open() || shard->primary.run_id.empty())) {
      return "the cluster has not opened the shard of " + address + " yet";
    }
    if (has_replicas && shard->lacks_copies())
      return "the shard of " + address + " has fewer copies in sync than min_copies";
    if (used.server.run_id.empty()) continue;
    if (has_replicas && !used.server.run_id.starts_with(shard->primary.run_id))
      return address + " has restarted";
    // The same process may have been a replica meanwhile, and lost its copies in a resync.
    if (has_replicas && shard->since > used.view) return address + " has been promoted again";
  }
  return std::nullopt;
}

cluster::Change Attempt::propose(Proposal proposal) {
  proposal_ = proposal;
  cluster::SetMigrationState change{pool_, epoch_, state_, session_};
  switch (proposal) {
    case Proposal::kClaim:
    case Proposal::kNoteLoss: break;
    case Proposal::kNoteCopies: change.has_copies = true; break;
    case Proposal::kPause: change.state = MigrationState::kPaused; break;
    case Proposal::kResume: change.state = MigrationState::kCopying; break;
    case Proposal::kCutOver: change.state = MigrationState::kCleaning; [[fallthrough]];
    case Proposal::kConfirm:
      for (const auto& [node, used] : servers_) change.servers.push_back(used);
      break;
    case Proposal::kCancel:
      return cluster::CancelMigration{pool_, id_, false, failure_.value_or("")};
    case Proposal::kEnd:
      progress_.problem = remark_.substr(0, cluster::kMaxTextBytes);
      return cluster::EndMigration{pool_, epoch_, progress_};
  }
  return change;
}

bool Attempt::take_outcome(Proposal proposal, const group::Outcome& outcome) {
  const auto* done = std::get_if<group::Done>(&outcome);
  if (done == nullptr) {
    const auto* refused = std::get_if<group::Refused>(&outcome);
    fail(refused != nullptr ? "the cluster has refused a step: " + refused->text
                            : "the cluster has not answered in time");
    return false;
  }
  epoch_ = done->epoch;
  switch (proposal) {
    case Proposal::kClaim:
      has_claimed_ = true;
      progress_.problem.clear();
      if (state_ == MigrationState::kCopying) ++progress_.attempts;
      break;
    case Proposal::kNoteCopies:
    case Proposal::kNoteLoss:
    case Proposal::kConfirm: break;
    case Proposal::kPause:
      state_ = MigrationState::kPaused;
      ++progress_.pauses;
      break;
    case Proposal::kResume: state_ = MigrationState::kCopying; break;
    case Proposal::kCutOver:
    case Proposal::kCancel:
    case Proposal::kEnd:
      progress_.problem.clear();
      failure_.reset();
      is_over_ = true;
  }
  return true;
}

bool Attempt::must_cancel(const CopierResult& result) {
  if (result.end != CopierResult::End::kImpossible || !has_claimed_ || proposal_ ||
      (state_ != MigrationState::kCopying && state_ != MigrationState::kPaused)) {
    return false;
  }
  failure_ = result.text.substr(0, cluster::kMaxTextBytes);
  return true;
}

void Attempt::fail(std::string why) {
  if (!std::exchange(is_over_, true)) failure_ = std::move(why);
}

}  // namespace quorate::control
