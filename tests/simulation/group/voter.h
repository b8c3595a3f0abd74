// A simulated voter: a Group with a slow disk, probes of the simulated backends, and connections to
// members and observers. Synced data survives a restart.
#pragma once

#include <deque>
#include <map>
#include <memory>

#include "consensus/group/group.h"
#include "tests/simulation/group/backends.h"
#include "tests/simulation/group/lines.h"
#include "tests/simulation/group/oracle.h"
#include "tests/simulation/group/process.h"

namespace quorate::group_simulation {

class Voter : public Process {
 public:
  struct Outside {
    std::function<void(MemberId from, MemberId to, const std::string& bytes)> send;
    std::function<void(MemberId at, const group::RequestEnd& end)> ended;
    std::function<void(MemberId at)> died;
    std::function<void(const std::string& who, const ClusterMap& map)> published;
    std::function<void(const Voter& leader, cluster::ClusterVersion cluster_version)> raises;
  };

  Voter(World& world, const Setting& setting, Oracle& oracle, Backends& backends, Lines& lines,
        Outside outside, MemberId id, std::optional<raft::Configuration> founds);

  MemberId id() const { return id_; }
  std::string address() const { return "member-" + std::to_string(raft::number(id_)); }
  const group::Group& group() const { return *group_; }
  bool leads() const { return running() && group_->status().leads; }
  /// Returns false if the handshake with that peer would fail.
  bool accepts(MemberId peer, const cluster::Program& its_program) const;
  /// Returns true if the last message from `peer` came from another program than `its_program`.
  bool has_missed_change(MemberId peer, const cluster::Program& its_program) const {
    const auto heard = heard_.find(peer);
    return heard != heard_.end() && heard->second != its_program;
  }
  /// Returns true if an observer without `cluster_version` has been subscribed here since `since`.
  bool feeds_older_than(cluster::ClusterVersion cluster_version, Instant since) const;

  void start();
  /// Ends the process; unsynced orders may be lost. With `silently` the machine dies too, so the
  /// peers are not notified.
  void stop(bool silently);
  void receive(MemberId from, const cluster::Program& sender, const std::string& bytes);
  void connection_lost(MemberId peer);
  void request(group::RequestId id, group::Request what);
  void traffic(BackendSerial backend);

  LineEnd line_end(const cluster::Program& observer);

 private:
  void pump();
  void carry_out(group::Output& output);
  void watch_proposals(const raft::Persist& order);
  void watch_applied();
  void write();
  void finish_write();
  void sync(const raft::Persist& order);
  void order_probe(const group::ProbeOrder& order);

  const Setting& setting_;
  Oracle& oracle_;
  Backends& backends_;
  Lines& lines_;
  Outside outside_;
  MemberId id_;
  std::optional<raft::Configuration> founds_;

  // The disk.
  raft::Durable durable_;
  bool empty_ = true;

  // State that a restart resets.
  std::unique_ptr<group::Group> group_;
  std::deque<raft::Persist> unsynced_;
  size_t being_written_ = 0;
  std::shared_ptr<const ClusterMap> shown_;
  /// the committed entries, applied separately for the oracle
  ClusterMap followed_;
  std::map<Index, raft::EntryRef> log_;  ///< the entries of all write orders
  Index proposed_ = 0;
  Index checked_ = 0;
  std::map<MemberId, cluster::Program> heard_;  ///< the sender of each member's last message
  struct Fed {
    cluster::ClusterVersion cluster_version = 0;
    Instant subscribed = base::kNever;
  };
  std::map<ConnectionId, Fed> observers_;
};

}  // namespace quorate::group_simulation
