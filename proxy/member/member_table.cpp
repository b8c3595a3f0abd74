#include "proxy/member/member_table.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

namespace quorate::member {

MemberTable table_of(const group::Group& leader, raft::MemberId self,
                     const cluster::ClusterMap& map, base::Instant now) {
  const group::GroupStatus status = leader.status();
  const auto seconds = [&](base::Instant then) {
    return std::chrono::duration<double>(now - then).count();
  };
  const group::Programs programs = leader.programs();
  const auto add_program = [](MemberRow& row, const auto& known, auto id) {
    const auto found = known.find(id);
    if (found == known.end()) return;
    row.release = found->second.release;
    row.known_cluster_version = found->second.cluster_version;
  };
  MemberTable table;
  table.term = status.raft.term;
  table.cluster_version = map.cluster_version;
  table.version_waits_for = leader.version_waits_for();
  for (const auto& [id, member] : map.members) {
    MemberRow row{member.name, raft::number(id), member.address, to_string(member.role), {}, {},
                  {}};
    if (!member.release.empty()) row.release = member.release;
    row.zone = member.zone;
    add_program(row, programs.members, id);
    const auto peer = std::ranges::find(status.raft.peers, id, &raft::PeerStatus::id);
    if (id == self) {
      row.state = "leader";
      row.applied = status.raft.applied;
      row.behind = 0;
      row.last_contact_seconds = 0;
    } else if (peer != status.raft.peers.end()) {
      row.applied = peer->match;
      row.behind = status.raft.last - std::min(status.raft.last, peer->match);
      if (peer->last_contact != base::Instant{})
        row.last_contact_seconds = seconds(peer->last_contact);
      if (peer->installing) row.state += " (snapshot)";
    }
    if (row.known_cluster_version && *row.known_cluster_version < map.cluster_version)
      row.state += " (outdated)";
    table.rows.push_back(std::move(row));
  }
  std::map<cluster::SessionId, group::SessionStatus> progress;
  for (const group::SessionStatus& told : leader.sessions()) progress[told.session] = told;
  for (const group::ObserverStatus& seen : leader.observers())
    progress[seen.session] = {seen.session, seen.confirmed, seen.heard};
  for (const auto& [id, session] : map.sessions) {
    if (raft::number(session.member) != 0) continue;
    MemberRow row{session.name, 0, session.address, "observer", {}, {}, {}};
    row.zone = session.zone;
    add_program(row, programs.observers, id);
    if (const auto known = progress.find(id); known != progress.end()) {
      row.applied = known->second.confirmed;
      row.behind = status.raft.commit - std::min(status.raft.commit, known->second.confirmed);
      row.last_contact_seconds = seconds(known->second.heard);
    }
    table.rows.push_back(std::move(row));
  }
  return table;
}

}  // namespace quorate::member
