#include "proxy/member/cluster_member.h"

#include <algorithm>

#include "consensus/base/error.h"
#include "proxy/version.h"

namespace quorate::member {

cluster::Program own_program(const config::ClusterSettings& settings) {
  if (settings.max_cluster_version == 0) return {cluster::kNewestClusterVersion, kVersion};
  const auto limit =
      std::clamp<uint32_t>(settings.max_cluster_version, cluster::kOldestSupportedVersion,
                           cluster::kNewestClusterVersion);
  return {static_cast<cluster::ClusterVersion>(limit), kVersion};
}

peer::Local local_of(const config::ClusterSettings& settings, const peer::Keyring& keyring) {
  peer::Local local;
  local.hello.cluster = settings.name;
  local.hello.name = settings.member;
  local.hello.program = own_program(settings);
  local.hello.flags = peer::kRotationFlag;
  local.keyring = keyring;
  return local;
}

group::RequestId ClusterMember::add_request(Answer answer) {
  const group::RequestId id{++last_request_};
  requests_[id] = std::move(answer);
  return id;
}

void ClusterMember::end_requests(const std::vector<group::RequestEnd>& ended) {
  for (const group::RequestEnd& end : ended) {
    auto node = requests_.extract(end.id);
    if (!node.empty()) node.mapped()(end.outcome);
  }
}

void ClusterMember::note_refusal(std::string_view problem) {
  const auto why = base::detail_of(problem, base::ErrorKind::kRefusedByPeer);
  if (why && base::tells_of(*why, base::ErrorKind::kTooOld)) refused_ = *why;
}

void ClusterMember::check_login(const std::string& address, const NewServer& server,
                                OnRefusal answer) {
  port_->ask(
      address, encode(Question(server)),
      [answer](const std::string& text, const std::string&) { answer(decode_refusal(text)); });
}

void ClusterMember::ask_for_table(std::vector<std::string> addresses,
                                  std::function<void(MemberTable)> answer) {
  if (addresses.empty()) return answer({});
  const std::string address = addresses.back();
  addresses.pop_back();
  port_->ask(address, encode(Question(ListMembers{})),
             [this, addresses, answer](const std::string& text, const std::string& problem) {
               const auto table = decode_table(problem.empty() ? text : encode_error(problem));
               if (table) return answer(table.value());
               ask_for_table(addresses, answer);
             });
}

MemberStatus ClusterMember::status_as(Role role) const {
  MemberStatus status;
  status.role = role;
  status.member = settings_.member;
  status.cluster = settings_.name;
  status.known_cluster_version = own_program(settings_).cluster_version;
  return status;
}

void ClusterMember::close() {
  upcalls_ = {};
  requests_.clear();
  until_close_.reset();
  port_->close();
  timer_.close();
}

}  // namespace quorate::member
