// What a member answers to a newcomer (joining.h). Pure. Called by Voter.
#pragma once

#include <functional>
#include <string>
#include <variant>

#include "proxy/member/join/joining.h"

namespace quorate::member {

/// The answer comes when the group has decided on the request.
struct JoinRequest {
  group::Request request;
  std::function<std::string(const group::Outcome&)> answer;
};
/// The encoded answer, or the request that must come first.
using JoinAnswer = std::variant<std::string, JoinRequest>;

/// `is_connected` returns true for this member and for each that has dialed it. `release` is this
/// member's.
JoinAnswer answer_register(const Register& question, const cluster::ClusterMap& map,
                           const std::function<bool(raft::MemberId)>& is_connected,
                           const std::string& release);
JoinAnswer answer_admit(const Admit& question, const cluster::ClusterMap& map,
                        const raft::Configuration& configuration);

}  // namespace quorate::member
