// Voter: a member with a Raft log, either voter or learner. Does the I/O for group::Group: sends
// writes to the disk thread, messages to the peer port, and maps to the process.
//
//   sockets, disk, probes, requests ── on_…() ──► Group ── take_output() ──► pump()
//
// A timer does the setup. The leader of a new group founds the cluster. Every member announces its
// name and address, and proposes its pools that the map lacks. A newcomer joins (joining.h). A
// member with `bootstrap` and no data first finds out whether it is a founder or a newcomer
// (founding.h).
//
// The member stops if the disk fails. A stopped member closes its connections, acknowledges nothing
// more, and notifies the process. LocalMember tells what happens then.
#pragma once

#include <uv.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/result.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/group/disk_stall_detector.h"
#include "consensus/group/group.h"
#include "proxy/common/mailbox.h"
#include "proxy/common/timer.h"
#include "proxy/config/settings.h"
#include "proxy/member/data_dir.h"
#include "proxy/member/disk_thread.h"
#include "proxy/member/identity_file.h"
#include "proxy/member/joining.h"
#include "proxy/member/membership.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

class Voter final : public Membership {
 public:
  /// Returns the running member, or an error message for the operator. `descriptor` must be bound
  /// to the peer port.
  static base::Result<std::unique_ptr<Voter>, std::string> open(
      uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
      const config::ClusterSettings& settings, std::vector<cluster::DefinePool> seeds,
      DataDir found, int descriptor, Upcalls upcalls);
  ~Voter() override;

  void define(const std::vector<cluster::DefinePool>& seeds) override { seeds_ = seeds; }
  void renew_tls(const tls::Choice& choice) override { port_->renew_tls(choice); }
  void request(group::Request request, Answer answer) override;
  void found_despite_marks() override { founder_.ignores_marks = true; }
  void on_probe(const group::ProbeResult& result) override;
  bool orders_probes() const override;
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override;
  void set_health(const group::HealthSummary& health) override;
  std::shared_ptr<const group::Connectivity> connectivity() const override;
  cluster::SessionId session() const override;
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override;
  bool reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) override;
  bool takes_replies(uint64_t reply_to) const override;
  bool is_restricted(uint64_t reply_to) const override { return port_->is_restricted(reply_to); }
  void flush_forwards() override;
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
  std::shared_ptr<const cluster::ClusterMap> map() const override { return map_; }
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override;
  void check_login(const std::string& address, const NewServer& server, OnRefusal answer) override;
  void list_members(std::function<void(MemberTable)> answer) override;
  void close() override;

  /// Returns true if the destructor of this closed member would wait for the disk.
  bool is_writing() const { return disk_ && !disk_->has_ended(); }
  /// Returns the voter that can become the leader soonest, or nullopt unless this member leads.
  std::optional<raft::MemberId> transfer_target() const;
  /// Returns true if all observers that subscribe to this member have applied the entry at `index`.
  bool has_told_observers(raft::Index index) const;

 private:
  Voter(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
        const config::ClusterSettings& settings, std::vector<cluster::DefinePool> seeds,
        Upcalls upcalls);

  PeerPort::Upcalls port_upcalls();
  void begin(DataDir found);
  void start_group(const raft::Durable& durable);
  void pump();
  bool carry_out(group::Output& output);
  void measure_delay();
  void watch_disk();
  void stop_member(const base::Error& why);

  // Founding and joining (voter_setup.cpp).
  void tick();
  void propose_setup();
  bool adopt_cluster();
  void propose(const std::string& what, const cluster::Change& change);
  void ask_founders();
  void end_round();
  void search_marks();
  void join();
  void find_moved_members();
  void ask_next(const Question& question, std::function<void(std::string, std::string)> done);
  void warn_once(const std::string& why);

  // Requests from peers.
  void answer_question(uint64_t link, const std::string& text,
                       std::function<void(std::string)> answer);
  void answer_register(const Register& question, std::function<void(std::string)> answer);
  void replace_member(const cluster::Member& lost, std::function<void(std::string)> answer);
  void answer_admit(const Admit& question, std::function<void(std::string)> answer);
  std::string agreed_name(raft::MemberId id) const;
  std::optional<std::string> refusal_for(const peer::Hello& remote) const;
  std::optional<std::string> refusal_for_release(const peer::Hello& remote) const;
  void on_refused(raft::MemberId by, const std::string& why);

  // Status (voter_status.cpp).
  std::string member_name(raft::MemberId id) const;
  MemberTable table() const;

  common::Mailbox& mailbox_;
  const config::ClusterSettings settings_;
  std::vector<cluster::DefinePool> seeds_;
  Upcalls upcalls_;
  std::string own_address_;
  std::optional<PeerPort> port_;
  std::optional<DataDir> waiting_;  ///< held until the member number is known
  storage::Directory* directory_ = nullptr;
  std::optional<DiskThread> disk_;
  group::DiskStallDetector disk_stall_;
  std::string stored_indexes_;  ///< as last given to the disk
  base::Instant next_save_{};
  std::optional<group::Group> group_;
  Identity identity_;
  std::map<raft::MemberId, std::string> named_;  ///< names that were on disk at the start
  std::shared_ptr<const cluster::ClusterMap> map_;
  std::map<group::RequestId, Answer> requests_;
  uint64_t last_request_ = 0;
  std::set<std::string> proposing_;               ///< proposals of propose_setup() in progress
  std::map<raft::MemberId, std::string> dialed_;  ///< the peers, at their newest addresses
  std::map<raft::MemberId, std::string> heard_;   ///< the addresses in the members' own hellos
  base::Instant next_search_{};
  bool asking_ = false;
  std::vector<std::string> join_through_;
  size_t next_joined_ = 0;            ///< index of the next address in join_through_
  std::optional<Founding> founding_;  ///< set while a member with `bootstrap` has no id
  FounderState founder_;
  std::string founding_problem_;
  base::Instant next_mark_search_{};  ///< kNever during a search
  const std::shared_ptr<bool> is_closed_ = std::make_shared<bool>(false);
  std::string last_warning_;
  std::string refused_;  ///< why a member has refused this proxy as too old, or empty
  std::string stopped_;
  bool pumping_ = false;
  bool again_ = false;
  common::Timer timer_;  ///< the group's deadline
  common::Timer setup_timer_;
  std::optional<base::Instant> tick_due_;
};

}  // namespace quorate::member
