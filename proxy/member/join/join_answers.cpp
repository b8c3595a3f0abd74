#include "proxy/member/join/join_answers.h"

#include <algorithm>
#include <utility>

#include "proxy/member/group_log.h"

namespace quorate::member {

namespace {

/// Returns the next step to remove a member at whose address a proxy of its name has no data. That
/// proxy asks again, and gets a new id in the end.
JoinRequest replace_member(const cluster::Member& lost, const std::string& release) {
  group::Request step = cluster::Change(cluster::RemoveMember{lost.id});
  if (lost.role != cluster::MemberRole::kObserver) step = raft::Change{raft::Remove{lost.id}};
  if (lost.release.empty() && !lost.name.empty()) {
    // Without a release, answer_register() would give the id away after the next step.
    step = cluster::Change(cluster::NoteRelease{lost.id, release});
  }
  const std::string text = "member " + std::to_string(raft::number(lost.id)) +
                           " has lost its data, and is being removed";
  return {std::move(step), [text](const group::Outcome& outcome) {
            const bool is_done = std::holds_alternative<group::Done>(outcome);
            return encode_error(is_done ? text : text + ": " + text_of(outcome));
          }};
}

}  // namespace

JoinAnswer answer_register(const Register& question, const cluster::ClusterMap& map,
                           const std::function<bool(raft::MemberId)>& is_connected,
                           const std::string& release) {
  const cluster::Member* known = map.find_member(question.name);
  for (const auto& [id, member] : map.members) {
    // A founder that has never run has no name yet.
    if (known == nullptr && member.name.empty() && member.address == question.address)
      known = &member;
  }
  // A member that is being removed has already left the Raft group. Its release shows that it has
  // run, so its id must not go to another disk.
  if (known != nullptr && (known->role != cluster::MemberRole::kObserver ||
                           !known->release.empty() || known->name.empty())) {
    const auto is_its = [&](const auto& session) { return session.second.member == known->id; };
    const bool runs = is_connected(known->id) || std::ranges::any_of(map.sessions, is_its);
    if (!runs && known->address == question.address) return replace_member(*known, release);
    return encode_error("a member named " + question.name +
                        " is in the cluster: if its disk is gone, remove it first "
                        "(quorate member remove)");
  }
  const Identity identity{known != nullptr ? known->id : raft::MemberId{}, map.cluster,
                          question.name};
  cluster::Change change = cluster::AddMember{question.name, question.address};
  if (known != nullptr) {
    if (known->address == question.address) return encode_registered(identity);
    change = cluster::DescribeMember{known->id, question.name, question.address};
  }
  return JoinRequest{
      change, [identity](const group::Outcome& outcome) {
        const auto* done = std::get_if<group::Done>(&outcome);
        if (done == nullptr) return encode_error(text_of(outcome));
        return encode_registered({raft::MemberId{done->id}, identity.cluster, identity.name});
      }};
}

JoinAnswer answer_admit(const Admit& question, const cluster::ClusterMap& map,
                        const raft::Configuration& configuration) {
  if (configuration.contains(question.id)) return encode_admitted();
  if (!map.members.contains(question.id)) {
    return encode_error("there is no member " + std::to_string(raft::number(question.id)) +
                        ": it was removed; empty its data_dir to join again");
  }
  const raft::Change change{raft::AddLearner{question.id, question.address, question.joining}};
  return JoinRequest{change, [](const group::Outcome& outcome) {
                       const bool done = std::holds_alternative<group::Done>(outcome);
                       return done ? encode_admitted() : encode_error(text_of(outcome));
                     }};
}

}  // namespace quorate::member
