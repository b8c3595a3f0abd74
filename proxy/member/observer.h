// Observer: a proxy without a vote. Does the I/O for group::ObserverCore, which subscribes to one
// voter at a time. An observer owns no slots. So if there is a quorum pool, the observer also
// connects to every voter, to forward the commands that only a slot's owner can run.
#pragma once

#include <uv.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/group/observer_core.h"
#include "proxy/common/timer.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

class Observer final : public Membership {
 public:
  Observer(uv_loop_t* loop, io::ReadBuffer& buffer, const config::ClusterSettings& settings,
           Upcalls upcalls);
  ~Observer() override;

  void renew_tls(const tls::Choice& choice) override { port_->renew_tls(choice); }
  void request(group::Request request, Answer answer) override;
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override;
  void set_health(const group::HealthSummary& health) override;
  std::shared_ptr<const group::Connectivity> connectivity() const override;
  std::shared_ptr<const cluster::ClusterMap> map() const override { return map_; }
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override;
  void check_login(const std::string& address, const NewServer& server, OnRefusal answer) override;
  void list_members(std::function<void(MemberTable)> answer) override;
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override;
  void flush_forwards() override { port_->flush(); }
  std::map<std::string_view, uint64_t> refusals() const override {
    return port_->refusals().counts();
  }
  std::vector<StatsPeer> stats_peers() const override { return port_->stats_peers(); }
  void send_stats(uint64_t link, std::string_view bytes) override {
    port_->send_stats(link, bytes);
  }
  void keep_drill_links(std::set<std::string> addresses) override {
    port_->keep_drill_links(std::move(addresses));
  }
  void send_drill_message(DrillMessage note) override {
    port_->drill_links().send(std::move(note));
  }
  void inject(PeerFaults faults) override { port_->inject(std::move(faults)); }
  void close() override;

 private:
  void pump();
  void connect_to_owners();
  void ask_members(std::vector<std::string> addresses, std::function<void(MemberTable)> answer);

  const config::ClusterSettings settings_;
  Upcalls upcalls_;
  std::optional<PeerPort> port_;
  std::optional<group::ObserverCore> core_;
  std::shared_ptr<const cluster::ClusterMap> map_;
  std::map<group::RequestId, Answer> requests_;
  std::string problem_;                                ///< MemberStatus::problem
  std::map<std::string, std::string> voter_problems_;  ///< see MemberStatus
  std::string refused_;  ///< why a voter has refused this proxy as too old, or empty
  uint64_t last_request_ = 0;
  bool pumping_ = false;
  bool again_ = false;
  common::Timer timer_;
};

}  // namespace quorate::member
