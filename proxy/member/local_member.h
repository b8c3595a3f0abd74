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
// With both parts the newer map counts, and each forward gets its reply from the part that sent it.
// This class decides nothing about the order of these steps: process::Handover does.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backends/io/stream.h"
#include "consensus/base/error.h"
#include "consensus/base/result.h"
#include "proxy/common/mailbox.h"
#include "proxy/config/settings.h"
#include "proxy/member/data_dir.h"
#include "proxy/member/membership.h"

namespace quorate::member {

class PeerPort;
class Voter;

class LocalMember final : public Membership {
 public:
  /// `peer_socket` returns a new descriptor of the bound peer port, for each new Voter.
  LocalMember(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
              config::ClusterSettings settings, std::function<int()> peer_socket, Upcalls upcalls);
  ~LocalMember() override;

  /// Returns an error message for the operator, or nullopt. Starts as the Voter, or as the
  /// Observer if this process `succeeds` another one that has the log.
  std::optional<std::string> start(bool succeeds);
  /// Returns true if the Voter has started, false if another process has locked the data directory,
  /// or an error message for the operator. The Voter takes over as soon as it has a session.
  base::Result<bool, std::string> open_log();
  /// Ends the Voter, which frees the data directory after its last write. REQUIRES: subscribe() has
  /// been called.
  void close_log();
  /// Starts the Observer, unless it runs.
  void subscribe();
  /// Sends all later forwards through the Observer.
  void forward_as_observer() { forwards_as_observer_ = true; }
  /// REQUIRES: the Voter runs.
  void unsubscribe();

  /// Returns true if the Voter has stopped for a reason that an Observer does not share.
  bool must_demote() const { return voter_.runs() && must_demote_; }
  /// Replaces the Voter by the Observer. REQUIRES: must_demote().
  void demote();
  /// Returns why this member has given up its vote, or nullopt.
  const std::optional<base::Error>& stopped() const { return stopped_; }
  bool is_set_back() const;
  /// Like open_log(), but for a process that serves clients: a thread tests the disk and reads the
  /// log. Returns false until a later call finds that done. A failure or a long wait sets
  /// stopped().
  base::Result<bool, std::string> reopen_log(base::Instant now);

  bool has_log() const { return voter_.runs(); }
  /// Returns why the Voter has stopped, or nullopt. REQUIRES: has_log().
  std::optional<std::string> voter_problem() const;
  /// Returns true if the Observer has the cluster's current map.
  bool is_subscribed() const;
  /// Returns true if the Voter has answered every forward, and awaits no reply.
  bool is_voter_idle() const { return voter_.forwards <= 0 && received_forwards_ <= 0; }
  bool is_observer_idle() const { return observer_.forwards <= 0; }
  // See the methods of Voter with these names.
  std::optional<raft::MemberId> transfer_target() const;
  bool has_told_observers(raft::Index index) const;

  void define(const std::vector<cluster::DefinePool>& seeds) override;
  void renew_tls(const tls::Choice& choice) override;
  void request(group::Request request, Answer answer) override;
  void found_despite_marks() override { front().membership->found_despite_marks(); }
  void on_probe(const group::ProbeResult& result) override;
  bool orders_probes() const override {
    return voter_.runs() && voter_.membership->orders_probes();
  }
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override;
  void set_health(const group::HealthSummary& health) override;
  std::shared_ptr<const group::Connectivity> connectivity() const override;
  cluster::SessionId session() const override;
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override;
  bool reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) override;
  bool takes_replies(uint64_t reply_to) const override;
  bool is_restricted(uint64_t reply_to) const override;
  void flush_forwards() override;
  std::map<std::string_view, uint64_t> refusals() const override;
  std::vector<StatsPeer> stats_peers() const override {
    return front().runs() ? front().membership->stats_peers() : std::vector<StatsPeer>();
  }
  void send_stats(uint64_t link, std::string_view bytes) override {
    front().membership->send_stats(link, bytes);
  }
  void keep_drill_links(std::set<std::string> addresses) override;
  void send_drill_message(DrillMessage note) override;
  void inject(PeerFaults faults) override;
  std::shared_ptr<const cluster::ClusterMap> map() const override { return map_; }
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override;
  void check_login(const std::string& address, const NewServer& server, OnRefusal answer) override;
  void list_members(std::function<void(MemberTable)> answer) override;
  void close() override;

 private:
  struct Part {
    /// A closed membership stays until the next one starts, because its handles close later.
    std::unique_ptr<Membership> membership;
    bool is_closed = false;
    int64_t forwards = 0;  ///< forwards without a reply; too high after a lost connection
    /// For each open request, the call that ends it if the part closes first.
    std::map<uint64_t, std::function<void()>> open;

    bool runs() const { return membership != nullptr && !is_closed; }
  };

  /// Returns true if the Voter speaks for this process.
  bool votes() const;
  Part& front() { return votes() ? voter_ : observer_; }
  const Part& front() const { return votes() ? voter_ : observer_; }
  const Voter& voter() const;
  base::Result<bool, std::string> start_voter(DataDir found);
  Upcalls upcalls_for(Part& part);
  void on_map(std::shared_ptr<const cluster::ClusterMap> map);
  /// Returns the Voter's id of the connection, or 0 if an earlier Voter had the connection.
  uint64_t link_of(uint64_t reply_to) const;
  static void end(Part& part);
  void refuse_peers();

  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  common::Mailbox& mailbox_;
  config::ClusterSettings settings_;
  const std::function<int()> peer_socket_;
  const Upcalls upcalls_;
  std::vector<cluster::DefinePool> seeds_;
  Part voter_;
  Part observer_;
  std::shared_ptr<const cluster::ClusterMap> map_;
  PeerFaults faults_;
  std::optional<base::Error> stopped_;  ///< lasts until a new Voter has a session
  bool must_demote_ = false;
  std::unique_ptr<PeerPort> refusing_port_;  ///< stays after its close(), like a Part
  /// The result is nullopt if the data directory is locked.
  std::future<std::optional<base::Result<DataDir, base::Error>>> reopened_;
  std::optional<base::Instant> reopening_since_;
  /// Earlier Voters whose last write has not ended: one for each stalled disk that was replaced.
  std::vector<std::unique_ptr<Membership>> stalled_voters_;
  uint16_t voters_started_ = 0;  ///< the high bits of each `reply_to`
  bool has_caught_up_ = false;   ///< the Voter has been alone, or has had a session
  bool forwards_as_observer_ = false;
  int64_t received_forwards_ = 0;  ///< received forwards without a reply
  uint64_t last_request_ = 0;
};

}  // namespace quorate::member
