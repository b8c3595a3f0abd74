// PoolAssessment: finds what is wrong with one pool. Lives for one call of assess(). Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "proxy/control/incidents/causes.h"
#include "proxy/control/incidents/situation.h"

namespace quorate::control {

class PoolAssessment {
 public:
  PoolAssessment(const Situation& situation, const relay::PoolPlan& pool, KeyShares& shares,
                 std::vector<Finding>& findings);

  /// Appends the findings.
  void run();

 private:
  using Ids = std::set<cluster::BackendId>;

  bool is_served();
  void assess_members();
  bool can_fail_over(size_t node) const;
  void advise_of_shard(const std::set<size_t>& refusing, bool lacks_primary,
                       Incident& incident) const;
  void assess_shard_copies(const std::set<size_t>& refusing);
  /// Adds the shards that refuse writes because of min_copies to `refusing`.
  void assess_min_copies(std::set<size_t>& refusing);
  void assess_slots(const cluster::Pool& agreed);
  void refuse_slots(const cluster::Pool& agreed, uint32_t frozen, uint32_t lacking, const Ids& ids);
  void assess_owners(const cluster::Pool& agreed);
  void assess_owner_links(const cluster::Pool& agreed);
  void assess_write_errors();
  void assess_damage();
  /// Returns false if the pool has no faulty server.
  bool assess_faulty_servers(const cluster::Pool& agreed);
  void refuse_for_mac_key();
  void assess_gc();
  void assess_release();
  void assess_setup();
  void assess_marks();
  void assess_other_backends();
  void assess_failed_commands();
  void assess_unchecked_backends();

  bool is_unusable(cluster::BackendId id) const;
  bool is_copy(cluster::BackendSerial serial) const;
  bool is_overdue(cluster::BackendId id) const;
  Ids blockers_of(size_t node) const;
  /// Returns the servers of these shards that should be copies, and are none.
  Ids missing_copies_of(const std::set<std::string_view>& shards) const;
  std::string keys_text(const std::set<size_t>& nodes);
  Causes causes_of(const Ids& ids) const;
  /// Returns the new finding, which has the summary of its causes and their advice.
  Finding& add(IncidentKind kind, Severity severity, std::string what, const Ids& ids = {});
  Finding& add(IncidentKind kind, Severity severity, std::string what, const Causes& causes);
  /// Like add(), for a caller that sets only the incident.
  Incident& report(IncidentKind kind, Severity severity, std::string what, const Ids& ids = {});

  const Situation& situation_;
  const relay::PoolPlan& pool_;
  KeyShares& shares_;
  std::vector<Finding>& findings_;
  std::map<cluster::BackendId, const BackendCondition*> backends_;
  std::map<cluster::BackendSerial, cluster::BackendId> ids_;
  Ids explained_;  ///< the backends that a finding names already
};

}  // namespace quorate::control
