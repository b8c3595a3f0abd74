// LocalMember: the membership of a proxy that has a Raft log. Nearly always it is just its Voter.
// During an upgrade two processes bear the member's name, and only the process that has locked the
// data directory is the Voter. The other one is an Observer without a session.
//
//   old process   Voter ─subscribe()─► both ─close_log()─► Observer
//   new process   subscribe(): Observer ─open_log()─► both ─unsubscribe()─► Voter
//
// A member whose disk has failed, or whose data_dir was set back, is an Observer too. Its peer port
// tells the reason to the other proxies.
//
//   Voter ─demote()─► Observer ─reopen_log(), once the disk takes writes─► both ─► Voter
//
// With both parts the newer map counts, and ForwardRouter chooses the part for each forward.
// This class decides nothing about the order of these steps: process::Handover does.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/common/mailbox.h"
#include "proxy/member/forward_router.h"
#include "proxy/member/log_opener.h"

namespace quorate::member {

class Voter;

class LocalMember final : public Membership {
 public:
  /// `peer_socket` returns a new descriptor of the bound peer port, for each new Voter.
  LocalMember(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
              config::ClusterSettings settings, peer::Keyring keyring,
              std::function<int()> peer_socket, Upcalls upcalls);

  /// Returns an error message for the operator, or nullopt. Starts as the Voter, or as the
  /// Observer if this process `succeeds` another one that has the log.
  std::optional<std::string> start(bool succeeds);
  /// Returns true if the Voter has started, false if another process has locked the data directory,
  /// or an error message for the operator. The Voter takes over as soon as it has a session.
  base::Result<bool, std::string> open_log() {
    return start_voter(log_.open(parts_.observer.runs()));
  }
  /// Ends the Voter, which frees the data directory after its last write. REQUIRES: subscribe() has
  /// been called.
  void close_log();
  /// Starts the Observer, unless it runs.
  void subscribe();
  /// Sends all later forwards through the Observer.
  void forward_as_observer() { router_.set_through_observer(true); }
  /// REQUIRES: the Voter runs.
  void unsubscribe();

  /// Returns true if the Voter has stopped for a reason that an Observer does not share.
  bool must_demote() const { return parts_.voter.runs() && must_demote_; }
  /// Replaces the Voter by the Observer. REQUIRES: must_demote().
  void demote();
  /// Returns why this member has given up its vote, or nullopt.
  const std::optional<base::Error>& stopped() const { return log_.stopped(); }
  /// Like open_log(), but for a process that serves clients: see LogOpener::reopen().
  base::Result<bool, std::string> reopen_log(base::Instant now);

  bool has_log() const { return parts_.voter.runs(); }
  /// Returns why the Voter has stopped, or nullopt. REQUIRES: has_log().
  std::optional<std::string> voter_problem() const;
  /// Returns true if the Observer has the cluster's current map.
  bool is_subscribed() const;
  // See the methods of Voter with these names.
  std::optional<raft::MemberId> transfer_target() const;
  bool has_told_observers(raft::Index index) const;

  void define(const std::vector<cluster::DefinePool>& seeds) override;
  void renew_tls(const tls::Choice& choice) override;
  void renew_keyring(const peer::Keyring& keyring) override;
  void request(group::Request request, Answer answer) override;
  void found_despite_marks() override { front().found_despite_marks(); }
  void on_probe(const group::ProbeResult& result) override;
  bool orders_probes() const override {
    return parts_.voter.runs() && parts_.voter.member->orders_probes();
  }
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override {
    front().on_traffic(backend, failures_in_a_row);
  }
  void set_health(const group::HealthSummary& health) override { front().set_health(health); }
  std::shared_ptr<const group::Connectivity> connectivity() const override {
    return front().connectivity();
  }
  cluster::SessionId session() const override;
  ForwardRouter& forwarder() override { return router_; }
  PeerPort* peer_port() override { return parts_.front().runs() ? front().peer_port() : nullptr; }
  void inject(PeerFaults faults) override;
  std::shared_ptr<const cluster::ClusterMap> map() const override { return map_; }
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override {
    return front().unreached_members();
  }
  void check_login(const std::string& address, const NewServer& server, OnRefusal answer) override;
  void list_members(std::function<void(MemberTable)> answer) override;
  void close() override;

 private:
  ClusterMember& front() const { return *parts_.front().member; }
  const Voter& voter() const;
  base::Result<bool, std::string> start_voter(LogOpener::Opened found);
  Upcalls upcalls_for(Part& part);
  void on_map(std::shared_ptr<const cluster::ClusterMap> map);
  template <class Callback, class Value>
  Callback keep_open(Callback answer, Value if_ended);
  static void end(Part& part);
  void refuse_peers();

  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  common::Mailbox& mailbox_;
  config::ClusterSettings settings_;
  peer::Keyring keyring_;
  const std::function<int()> peer_socket_;
  const Upcalls upcalls_;
  std::vector<cluster::DefinePool> seeds_;
  Parts parts_;
  ForwardRouter router_{parts_};
  LogOpener log_{settings_};
  std::shared_ptr<const cluster::ClusterMap> map_;
  PeerFaults faults_;
  bool must_demote_ = false;
  std::unique_ptr<PeerPort> refusing_port_;  ///< stays after its close(), like a Part
  /// Earlier Voters whose last write has not ended: one for each stalled disk that was replaced.
  std::vector<std::unique_ptr<Membership>> stalled_voters_;
  uint64_t last_request_ = 0;
};

}  // namespace quorate::member
