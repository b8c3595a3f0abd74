// OwnWritesReporter: tells the cluster whether a shard that has gone on from a file lacks a write
// of this proxy (own_writes.h). A session sends one note for all open proofs. A component of
// Process.
//
// A member that stops cleanly leaves the positions of its last writes in the file `last-writes` of
// its data directory. The next process deletes the file before it serves, so a crash leaves none.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "proxy/config/settings.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/own_writes.h"

namespace quorate::control {

/// The references must outlive the OwnWritesReporter.
struct OwnWritesReporterDependencies {
  const config::Settings& settings_;
  const Topology& topology_;
  const Workers& workers_;
  WorkerQueries& queries_;
  const std::function<bool()> owns_data_dir_;  ///< in an upgrade, true for only one process
};

class OwnWritesReporter final : public Component, OwnWritesReporterDependencies {
 public:
  explicit OwnWritesReporter(const OwnWritesReporterDependencies& dependencies)
      : OwnWritesReporterDependencies(dependencies) {}

  void set_membership(member::Membership& membership) override;
  void on_map() override;
  void on_plan() override { own_.on_plan(topology_.map(), topology_.plan()); }
  void on_tick(const Tick& tick) override;
  /// REQUIRES: the workers have ended, and the membership still locks the data directory.
  void close() override;

 private:
  std::string path() const { return settings_.cluster.data_dir + "/last-writes"; }
  /// `counts_present` also counts the observers that are still connected, and may get a session.
  void add_observers_without_session(const member::MemberStatus& status, bool counts_present);
  void send_note(cluster::SessionId session, OwnWrites::Writes writes);

  member::Membership* membership_ = nullptr;
  OwnWrites own_;
  bool is_member_ = false;
  bool knows_predecessor_ = false;
  uint64_t observers_left_ = 0;
  base::Instant next_note_{};  // kNever while a note is under way
};

}  // namespace quorate::control
