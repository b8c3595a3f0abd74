// Voter: a member with a Raft log, either voter or learner. Does the I/O for group::Group: sends
// writes to the disk thread, messages to the peer port, and maps to the process.
//
//   sockets, disk, probes, requests ── on_…() ──► Group ── take_output() ──► pump()
//
// A timer does the setup. The Joiner brings this member into the group. The leader of a new group
// founds the cluster. Every member announces its name and address, and proposes its pools that the
// map lacks.
//
// The member stops if the disk fails. A stopped member closes its connections, acknowledges nothing
// more, and notifies the process. LocalMember tells what happens then.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/disk_stall_detector.h"
#include "consensus/group/group.h"
#include "proxy/member/cluster_member.h"
#include "proxy/member/disk_thread.h"
#include "proxy/member/join/joiner.h"
#include "proxy/member/peers/member_addresses.h"
#include "proxy/member/peers/member_names.h"

namespace quorate::member {

class Voter final : public ClusterMember {
 public:
  Voter(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
        const config::ClusterSettings& settings, const peer::Keyring& keyring,
        std::vector<cluster::DefinePool> seeds, DataDir found, Upcalls upcalls);
  /// Returns an error message for the operator, and closes the member; or returns nullopt.
  /// `descriptor` must be bound to the peer port.
  std::optional<std::string> start(int descriptor);

  void define(const std::vector<cluster::DefinePool>& seeds) override { seeds_ = seeds; }
  /// Also ends the sessions of the observers that this closes, and of removed credentials.
  void renew_keyring(const peer::Keyring& keyring) override;
  void request(group::Request request, Answer answer) override;
  void found_despite_marks() override { joiner_.ignore_marks(); }
  void on_probe(const group::ProbeResult& result) override;
  bool orders_probes() const override;
  void on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) override;
  void set_health(const group::HealthSummary& health) override;
  std::shared_ptr<const group::Connectivity> connectivity() const override;
  cluster::SessionId session() const override;
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override;
  const char* refusal_for_forward(uint64_t reply_to, const std::string& pool) override;
  MemberStatus member_status() const override;
  std::map<std::string, std::string> unreached_members() const override;
  void list_members(std::function<void(MemberTable)> answer) override;
  void close() override;

  /// Returns true if the destructor of this closed member would wait for the disk.
  bool is_writing() const { return disk_ && !disk_->has_ended(); }
  /// Returns the voter that can become the leader soonest, or nullopt unless this member leads.
  std::optional<raft::MemberId> transfer_target() const;
  /// Returns true if all observers that subscribe to this member have applied the entry at `index`.
  bool has_told_observers(raft::Index index) const;

 private:
  PeerPort::Upcalls port_upcalls();
  Joiner::Upcalls joiner_upcalls();
  void start_group(Identity identity);
  bool runs() const { return group_ && stopped_.empty(); }
  /// Returns nullptr until this member has a log.
  const raft::Configuration* configuration() const {
    return group_ ? &group_->configuration() : nullptr;
  }
  void pump();
  bool carry_out(group::Output& output);
  bool adopt_cluster();
  void stop_member(const base::Error& why);

  // The setup timer.
  void tick();
  void watch_disk();
  void propose_setup();
  void propose(const std::string& what, const cluster::Change& change);
  void warn_once(const std::string& why);
  void find_moved_members();

  // Peers.
  void restrict_observer(group::ConnectionId connection);
  void answer_question(uint64_t link, const std::string& text,
                       std::function<void(std::string)> answer);
  std::optional<std::string> refusal_for(const peer::Hello& remote) const;
  std::optional<std::string> refusal_for_release(const peer::Hello& remote) const;
  void on_refused(raft::MemberId by, const std::string& why);
  std::string member_name(raft::MemberId id) const;

  common::Mailbox& mailbox_;
  std::vector<cluster::DefinePool> seeds_;
  const std::string own_address_;
  std::optional<DataDir> waiting_;  ///< held until the member number is known
  storage::Directory& directory_;
  std::optional<DiskThread> disk_;
  group::DiskStallDetector disk_stall_;
  std::string stored_indexes_;  ///< as last given to the disk
  base::Instant next_save_{};
  std::optional<group::Group> group_;
  Identity identity_;
  Joiner joiner_;
  MemberNames names_;
  MemberAddresses addresses_;
  std::set<std::string> proposing_;  ///< proposals of propose_setup() in progress
  std::string last_warning_;
  std::string stopped_;
  common::Timer setup_timer_;
  std::optional<base::Instant> tick_due_;
};

}  // namespace quorate::member
