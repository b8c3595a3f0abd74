// AuditLog: writes each operator's change and the clients' AuditedCommands to the log and the
// timeline, and tells the other members, which do the same. A record travels as a note of
// CopyAlarms does: in a forward with an empty header. It may be lost, so only the log of the proxy
// that was asked is complete.
//
// Runs on the control loop. A component of Process.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>

#include "proxy/admin/audit.h"
#include "proxy/control/io/component.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::process {

class AuditLog final : public control::Component {
 public:
  /// The references must outlive this object.
  AuditLog(const config::Settings& settings, relay::ProcessFacts& facts,
           const control::Topology& topology, control::Timeline& timeline)
      : settings_(settings), facts_(facts), topology_(topology), timeline_(timeline) {}

  void add(const admin::AuditRecord& record);
  void add_signal(const std::string& what, bool has_succeeded);
  /// Returns false if the forward is no record. REQUIRES: its sender may change the cluster.
  bool take_note(std::string_view bytes);
  void on_tick(const control::Tick& tick) override;
  void close() override { add_commands(base::kNever); }

 private:
  /// So many records wait for members that have no connection. The oldest leave first, and those
  /// of clients before any operator's.
  static constexpr size_t kMaxUnsent = 256;

  struct Unsent {
    std::string note;
    std::set<raft::MemberId> members;
    bool is_of_client;
  };

  /// Writes the clients' commands that are due.
  void add_commands(base::Instant now);
  /// Tells the other members, if the cluster has at least this version.
  void share(const std::string& json, cluster::ClusterVersion version);
  void write(std::string_view json, bool enters_timeline);

  const config::Settings& settings_;
  relay::ProcessFacts& facts_;
  const control::Topology& topology_;
  control::Timeline& timeline_;
  std::deque<Unsent> unsent_;
};

}  // namespace quorate::process
