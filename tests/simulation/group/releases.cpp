// Towns of several releases: proxies are upgraded and downgraded at any time, also while the leader
// raises the cluster version. The checks compare each raise with the programs that really run.
#include "tests/simulation/group/deployment.h"

namespace quorate::group_simulation {
namespace {

/// The age of the oldest VersionReport that a leader may use, plus a margin for the clocks.
constexpr Duration kVersionReportAge = ms(1100);
constexpr Duration kTimeToHandOver = ms(5000);

}  // namespace

cluster::Program Deployment::draw_program() {
  if (!setting_.releases) return newest_program();
  return below(2) == 0 ? newest_program() : programs()[below(programs().size())];
}

void Deployment::install(auto& process, const cluster::Program& program) {
  if (process.program() == program) return;
  world_.counted.add(program.cluster_version < process.program().cluster_version
                         ? Count::kDowngrades
                         : Count::kUpgrades);
  if (process.running()) process.stop(!healed_ && below(2) == 0);
  process.install(program);
}

/// Mostly upgrades a proxy, so that many runs reach the newest version. An outdated voter is often
/// asked to lead.
void Deployment::change_release() {
  if (setting_.forces_version && below(2) == 0)
    ask(cluster::RaiseVersion{cluster::kNewestClusterVersion});
  if (below(4) == 0) {
    const cluster::Program& program = programs()[below(programs().size())];
    if (Observer* observer = below(3) == 0 ? any_observer() : nullptr) {
      return install(*observer, program);
    }
    if (Voter* voter = any_voter()) install(*voter, program);
    return;
  }
  for (const auto& [id, voter] : voters_) {
    const bool outdated = voter->running() && voter->group().outdated();
    if (outdated && below(3) != 0) return ask(group::TransferLeadership{id});
    if (voter->program().cluster_version < cluster::kNewestClusterVersion)
      return install(*voter, newest_program());
  }
  if (Observer* observer = any_observer()) install(*observer, newest_program());
}

/// Checks a raise at the moment when `leader` proposes it.
void Deployment::saw_raise(const Voter& leader, cluster::ClusterVersion cluster_version) {
  raised_to_ = std::max(raised_to_, cluster_version);
  for (const auto& [id, member] : leader.group().map().members) {
    // The configuration may already have a member that was added after the raise.
    if (member.role == cluster::MemberRole::kObserver) continue;
    if (!leader.group().configuration().contains(id)) continue;
    const Voter& voter = *voters_.at(id);
    if (!voter.has_known(cluster_version, world_.now() - kVersionReportAge)) {
      throw Violation{"the version is raised above " + voter.address()};
    }
    if (!setting_.forces_version &&
        voter.feeds_older_than(cluster_version, world_.now() - kVersionReportAge)) {
      throw Violation{"the version is raised above an observer of " + voter.address()};
    }
  }
  if (!setting_.releases || healed_ || below(2) == 0) return;
  // The worst moment for a downgrade.
  world_.after(world_.between(us(0), ms(5)), [this] {
    if (Voter* voter = any_voter()) install(*voter, programs()[below(programs().size())]);
  });
}

/// Checks that an outdated leader gives way, before anybody upgrades it.
void Deployment::await_able_leader() {
  const auto is_stuck = [this] {
    const Voter* leads = leader();
    if (leads == nullptr || !leads->group().outdated()) return false;
    return std::ranges::any_of(leads->group().configuration().voters, [&](MemberId id) {
      const Voter& other = *voters_.at(id);
      return other.running() && other.program().cluster_version >= raised_to_ &&
             other.group().leader() == leads->id();
    });
  };
  world_.run_until(world_.now() + ms(1000));
  const Instant end = world_.now() + kTimeToHandOver;
  while (is_stuck()) {
    if (world_.now() > end) throw Violation{"an outdated member keeps the leadership"};
    world_.run_until(world_.now() + ms(50));
  }
}

/// Upgrades the proxies that do not know `cluster_version`, as the messages tell the operator to
/// do.
void Deployment::upgrade_below(cluster::ClusterVersion cluster_version) {
  for (const auto& [id, voter] : voters_) {
    if (voter->program().cluster_version < cluster_version) install(*voter, newest_program());
  }
  for (const auto& [name, observer] : observers_) {
    if (observer->program().cluster_version < cluster_version) install(*observer, newest_program());
  }
}

std::string Deployment::version_unsettled(const ClusterMap& map) {
  cluster::ClusterVersion common = cluster::kNewestClusterVersion;
  for (const auto& [id, voter] : voters_)
    common = std::min(common, voter->program().cluster_version);
  for (const auto& [name, one] : observers_)
    common = std::min(common, one->program().cluster_version);
  if (map.cluster_version < common) return "the version is not raised";
  if (common < raised_to_) return "a proxy is too old";
  for (const auto& [id, member] : map.members) {
    if (map.cluster_version == cluster::kFirstClusterVersion ||
        member.role != cluster::MemberRole::kVoter)
      continue;
    if (member.release != voters_.at(id)->program().release) return "a release is not noted";
  }
  return "";
}

}  // namespace quorate::group_simulation
