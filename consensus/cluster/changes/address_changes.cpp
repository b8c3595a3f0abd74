// The IP address of backends that are given by a DNS name. It changes when a majority of the voters
// vote for the same other address. So one stale resolver or one broken link moves nothing.
// control/discovery/address_choice.h decides what a voter votes for.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {
namespace {

bool may_be_ip_address(const std::string& text) {
  constexpr size_t kMaxIpBytes = 45;
  return text.size() <= kMaxIpBytes &&
         text.find_first_not_of("0123456789abcdef.:") == std::string::npos;
}

/// Returns 0 unless the session is alive, and is a voter's.
MemberId voter_of(const ClusterMap& map, SessionId session) {
  const auto found = map.sessions.find(session);
  if (found == map.sessions.end()) return {};
  const auto member = map.members.find(found->second.member);
  const bool votes = member != map.members.end() && member->second.role == MemberRole::kVoter;
  return votes ? member->first : MemberId{};
}

void count_vote(const ClusterMap& map, Resolution& resolution, const Resolution::Vote& vote) {
  std::erase_if(resolution.votes, [&](const Resolution::Vote& other) {
    const MemberId member = voter_of(map, other.voter);
    return member == MemberId{} || member == voter_of(map, vote.voter);
  });
  if (vote.ip.empty() || vote.ip == resolution.ip) return;
  resolution.votes.push_back(vote);
  const auto voters = std::ranges::count_if(
      map.members, [](const auto& one) { return one.second.role == MemberRole::kVoter; });
  if (2 * std::ranges::count(resolution.votes, vote.ip, &Resolution::Vote::ip) > voters)
    resolution = {.ip = vote.ip, .former_ip = resolution.ip};
}

}  // namespace

Verdict check(const ClusterMap& map, const VoteForAddresses& change) {
  if (!map.members.empty() && voter_of(map, change.voter) == MemberId{})
    return refuse(RefusalKind::kConflict, "only a running voter may vote for an address");
  const auto is_valid = [](const auto& vote) { return may_be_ip_address(vote.ip); };
  if (change.votes.size() > VoteForAddresses::kMaxVotes ||
      !std::ranges::all_of(change.votes, is_valid)) {
    return refuse(RefusalKind::kInvalid, "the votes for addresses are invalid");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const VoteForAddresses& change) {
  for (const VoteForAddresses::Vote& vote : change.votes) {
    const auto is_named = [&](const Backend& one) {
      return one.spec.address == vote.address && one.state != BackendState::kRemoved;
    };
    const auto known = std::ranges::find_if(map.backends, [&](const auto& one) {
      return is_named(one.second) && one.second.resolution != Resolution{};
    });
    Resolution resolution = known != map.backends.end() ? known->second.resolution : Resolution{};
    if (resolution.ip != vote.expected_ip) continue;
    count_vote(map, resolution, {change.voter, vote.ip});
    for (auto& [serial, backend] : map.backends) {
      if (is_named(backend)) backend.resolution = resolution;
    }
  }
  return {};
}

}  // namespace quorate::cluster::steps
