// Voter: what this member tells about itself and about the other members.
#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/member/own_program.h"
#include "proxy/member/voter.h"

namespace quorate::member {

/// The map of a member that starts has no names yet.
std::string Voter::member_name(raft::MemberId id) const {
  const auto agreed = map_->members.find(id);
  if (agreed != map_->members.end() && !agreed->second.name.empty()) return agreed->second.name;
  if (id == identity_.id) return settings_.member;
  if (const peer::Hello* hello = port_->hello_of(id)) return hello->name;
  if (const auto stored = named_.find(id); stored != named_.end()) return stored->second;
  const auto founders = founders_by_name(settings_);
  const uint64_t number = raft::number(id);
  if (number >= 1 && number <= founders.size()) return founders[number - 1].name;
  if (!group_ || !group_->configuration().addresses.contains(id)) return name_of(*map_, id);
  return group_->configuration().addresses.at(id);
}

std::map<std::string, std::string> Voter::unreached_members() const {
  std::map<std::string, std::string> members;
  for (const auto& [id, why] : port_->problems()) members[member_name(id)] = why;
  return members;
}

MemberStatus Voter::member_status() const {
  MemberStatus member_status;
  member_status.role = Role::kVoter;
  member_status.member = settings_.member;
  member_status.cluster = settings_.name;
  member_status.id = raft::number(identity_.id);
  member_status.stopped = stopped_;
  member_status.is_disk_stalled = stopped_.empty() && disk_stall_.is_stalled();
  member_status.applied = map_->index;
  member_status.known_cluster_version = own_program(settings_).cluster_version;
  member_status.outdated = refused_;
  if (!group_) {
    member_status.role = Role::kJoining;
    member_status.problem = founding_problem_;
    return member_status;
  }
  const group::GroupStatus status = group_->status();
  if (!group_->configuration().is_voter(identity_.id)) {
    const bool learner = group_->configuration().contains(identity_.id);
    member_status.role =
        learner ? Role::kLearner : (status.removed ? Role::kRemoved : Role::kJoining);
  }
  member_status.term = status.raft.term;
  member_status.applied = group_->map().index;
  member_status.behind = status.raft.commit - std::min(status.raft.commit, member_status.applied);
  member_status.leads = status.leads;
  member_status.has_leader = stopped_.empty() && status.raft.leader && !group_->outdated();
  member_status.outdated = member_status.has_leader ? "" : group_->outdated().value_or(refused_);
  member_status.version_waits_for = group_->version_waits_for();
  if (status.raft.leader) member_status.leader = member_name(*status.raft.leader);
  return member_status;
}

MemberTable Voter::table() const {
  const group::GroupStatus status = group_->status();
  const base::Instant now = common::monotonic_now();
  const auto seconds = [&](base::Instant then) {
    return std::chrono::duration<double>(now - then).count();
  };
  const group::Programs programs = group_->programs();
  const auto add_program = [](MemberRow& row, const auto& known, auto id) {
    const auto found = known.find(id);
    if (found == known.end()) return;
    row.release = found->second.release;
    row.known_cluster_version = found->second.cluster_version;
  };
  MemberTable table;
  table.term = status.raft.term;
  table.cluster_version = map_->cluster_version;
  table.version_waits_for = group_->version_waits_for();
  for (const auto& [id, member] : map_->members) {
    MemberRow row{member.name, raft::number(id), member.address, to_string(member.role), {}, {},
                  {}};
    if (!member.release.empty()) row.release = member.release;
    row.zone = member.zone;
    add_program(row, programs.members, id);
    const auto peer = std::ranges::find(status.raft.peers, id, &raft::PeerStatus::id);
    if (id == identity_.id) {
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
    if (row.known_cluster_version && *row.known_cluster_version < map_->cluster_version)
      row.state += " (outdated)";
    table.rows.push_back(std::move(row));
  }
  for (const auto& [id, session] : map_->sessions) {
    if (raft::number(session.member) != 0) continue;
    MemberRow row{session.name, 0, session.address, "observer", {}, {}, {}};
    row.zone = session.zone;
    add_program(row, programs.observers, id);
    const auto seen = std::ranges::find(status.observers, id, &group::ObserverStatus::session);
    const auto told = std::ranges::find(status.sessions, id, &group::SessionStatus::session);
    if (seen != status.observers.end()) {
      row.applied = seen->confirmed;
      row.behind = status.raft.commit - std::min(status.raft.commit, seen->confirmed);
      row.last_contact_seconds = seconds(seen->heard);
    } else if (told != status.sessions.end()) {
      row.applied = told->confirmed;
      row.behind = status.raft.commit - std::min(status.raft.commit, told->confirmed);
      row.last_contact_seconds = seconds(told->heard);
    }
    table.rows.push_back(std::move(row));
  }
  return table;
}

void Voter::check_login(const std::string& address, const NewServer& server, OnRefusal answer) {
  port_->ask(
      address, encode(Question(server)),
      [answer](const std::string& text, const std::string&) { answer(decode_refusal(text)); });
}

void Voter::list_members(std::function<void(MemberTable)> answer) {
  if (!group_ || !stopped_.empty() || !group_->leader()) return answer({});
  if (group_->status().leads) return answer(table());
  const auto leader = dialed_.find(*group_->leader());
  if (leader == dialed_.end()) return answer({});
  port_->ask(leader->second, encode(Question(ListMembers{})),
             [answer = std::move(answer)](const std::string& text, const std::string& problem) {
               const auto table = decode_table(problem.empty() ? text : encode_error(problem));
               answer(table ? table.value() : MemberTable{});
             });
}

std::optional<raft::MemberId> Voter::transfer_target() const {
  if (!group_ || !stopped_.empty()) return std::nullopt;
  const base::Instant now = common::monotonic_now();
  std::optional<raft::PeerStatus> best;
  for (const raft::PeerStatus& peer : group_->status().raft.peers) {
    const bool is_fit = group_->configuration().is_voter(peer.id) &&
                        now - peer.last_contact < settings_.election_timeout;
    if (is_fit && (!best || peer.match > best->match)) best = peer;
  }
  return best ? std::optional(best->id) : std::nullopt;
}

bool Voter::has_told_observers(raft::Index index) const {
  return !group_ || std::ranges::all_of(group_->status().observers, [index](const auto& one) {
    return one.confirmed >= index;
  });
}

}  // namespace quorate::member
