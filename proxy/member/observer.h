// Observer: a proxy without a vote. Does the I/O for group::ObserverCore, which subscribes to one
// voter at a time. An observer owns no slots. So if there is a quorum pool, the observer also
// connects to every voter, to forward the commands that only a slot's owner can run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "consensus/group/observer_core.h"
#include "proxy/member/cluster_member.h"

namespace quorate::member {

class Observer final : public ClusterMember {
 public:
  Observer(uv_loop_t* loop, io::ReadBuffer& buffer, const config::ClusterSettings& settings,
           const peer::Keyring& keyring, Upcalls upcalls);

  void request(group::Request request, Answer answer) override;
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override;
  void set_health(const group::HealthSummary& health) override;
  void set_idle(bool is_idle) override;
  std::shared_ptr<const group::Connectivity> connectivity() const override;
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override;
  void list_members(std::function<void(MemberTable)> answer) override;

 private:
  void pump();
  void connect_to_owners();

  std::optional<group::ObserverCore> core_;
  std::string problem_;                                ///< MemberStatus::problem
  std::map<std::string, std::string> voter_problems_;  ///< see MemberStatus
};

}  // namespace quorate::member
