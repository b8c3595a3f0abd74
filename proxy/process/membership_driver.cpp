#include "proxy/process/membership_driver.h"

#include <algorithm>
#include <vector>

#include "consensus/base/error.h"
#include "proxy/common/background.h"
#include "proxy/control/inspection/io/search_marks.h"
#include "proxy/control/plan/seed.h"
#include "proxy/member/keyring_of.h"
#include "proxy/member/observer.h"
#include "proxy/member/random.h"
#include "proxy/process/listeners.h"

namespace quorate::process {

namespace {

std::vector<cluster::DefinePool> pool_seeds(const config::Settings& settings,
                                            const control::Topology& topology) {
  std::vector<cluster::DefinePool> seeds;
  for (const config::PoolSettings& pool : settings.pools) {
    if (control::has_seed(pool) && !topology.refused_pools().contains(pool.name))
      seeds.push_back(control::seed_of(pool, settings.cluster));
  }
  return seeds;
}

}  // namespace

std::optional<std::string> MembershipDriver::bind(common::ListeningSockets& sockets) {
  const config::ClusterSettings& cluster = settings_.cluster;
  if (!cluster.may_vote()) return std::nullopt;
  const auto socket = sockets.open(listen_spec(*cluster.listen, "the peer port"), 1);
  if (!socket.ok()) return socket.error();
  peer_socket_ = socket.value();
  return std::nullopt;
}

std::optional<std::string> MembershipDriver::start(member::Upcalls upcalls, bool succeeds) {
  const config::ClusterSettings& cluster = settings_.cluster;
  const bool is_observer = cluster.role == config::MemberRole::kObserver;
  if (cluster.grouped())
    upcalls.peers.clock_sync = &clock_sync_.emplace(!is_observer, facts_.cluster_offset_us);
  upcalls.on_stopped = [this](const base::Error&) {
    publish_facts();
    if (handover_) handover_->on_map();
  };
  upcalls.search_marks = [this](std::function<void(member::MarkSearch)> done) {
    common::run_in_background<member::MarkSearch>(
        loop_, [pools = settings_.pools] { return control::search_marks(pools); }, std::move(done));
  };
  if (!cluster.data_dir.empty()) {
    last_map_.emplace(loop_, cluster.data_dir);
    if (auto map = last_map_->read()) upcalls_.on_map(std::move(map));
  }
  if (auto why = upcalls_.check_new_pools()) return why;
  if (!cluster.grouped()) {
    auto standalone = std::make_unique<member::Standalone>(member::random_nonce(), upcalls);
    standalone_ = standalone.get();
    membership_ = std::move(standalone);
  } else if (is_observer) {
    membership_ = std::make_unique<member::Observer>(loop_, buffer_, cluster,
                                                     member::keyring_of(settings_), upcalls);
  } else {
    auto local_member = std::make_unique<member::LocalMember>(
        loop_, buffer_, mailbox_, cluster, member::keyring_of(settings_),
        [this] { return peer_socket_->copy(); }, upcalls);
    local_member->define(pool_seeds(settings_, topology_));
    if (auto why = local_member->start(succeeds)) return why;
    membership_ = std::move(local_member);
  }
  handover_.emplace(loop_, *membership_, topology_, workers_, cluster.election_timeout,
                    upcalls_.publish_plan);
  return std::nullopt;
}

void MembershipDriver::define_pools() { membership_->define(pool_seeds(settings_, topology_)); }

void MembershipDriver::on_agreed(std::shared_ptr<const cluster::ClusterMap> map) {
  if (last_map_ && !last_map_->is_news(*map)) return;
  if (last_map_ && (!handover_ || handover_->owns_data_dir())) last_map_->keep(map);
  upcalls_.on_map(std::move(map));
  if (handover_) handover_->on_map();
}

void MembershipDriver::publish_facts() {
  if (membership_ == nullptr) return;
  const member::MemberStatus now = topology_.member_status(*membership_);
  const relay::GroupFacts facts{.role = std::string(common::json_name(now.role)),
                                .member = now.member,
                                .cluster = now.cluster,
                                .leader = now.leader,
                                .term = now.term,
                                .applied = now.applied,
                                .behind = now.behind.value_or(0),
                                .has_leader = now.has_leader,
                                .incidents = incident_tracker_.incidents().by_pool()};
  facts_.has_leader = now.has_leader;
  if (facts != *facts_.group.load()) {
    facts_.group.store(std::make_shared<const relay::GroupFacts>(facts));
  }
}

void MembershipDriver::on_tick(const control::Tick& tick) {
  publish_facts();
  if (!clock_sync_) return;
  // The map of a new cluster may not have all founders yet.
  const size_t members =
      std::max(topology_.map().members.size(), settings_.cluster.bootstrap.size());
  clock_sync_->on_tick(topology_.member_status(tick.membership).has_leader ? members : 0);
}

void MembershipDriver::close() {
  if (handover_) handover_->close();
  if (membership_) membership_->close();
  if (last_map_) last_map_->close();
}

cluster::SessionId MembershipDriver::session() const {
  return handover_ ? handover_->session() : cluster::SessionId{};
}

bool MembershipDriver::has_given_up_session() const {
  return membership_ != nullptr && membership_->session() == cluster::SessionId{} &&
         topology_.map().sessions.contains(topology_.plan().session);
}

}  // namespace quorate::process
