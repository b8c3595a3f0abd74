// PolicyReporter: records in the map which encryption keys this process has, which stages its file
// asks for, and which rollouts its workers have adopted. It also tells the workers when the map was
// last up to date. A cluster without keys and rollouts gets no entry from it. A component of
// Process.
#pragma once

#include <cstdint>
#include <tuple>
#include <vector>

#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class PolicyReporter final : public Component {
 public:
  /// The references must outlive this object.
  PolicyReporter(const config::Settings& settings, const Topology& topology, WorkerQueries& queries,
                 relay::ProcessFacts& facts)
      : settings_(settings), topology_(topology), queries_(queries), facts_(facts) {}

  void on_map() override;
  void on_plan() override;
  void on_tick(const Tick& tick) override;

 private:
  static constexpr base::Duration kBetweenEqualNotes = std::chrono::seconds(5);
  using Noted = std::tuple<cluster::SessionId, uint64_t, std::vector<cluster::PoolKeys>>;

  void note_up_to_date(const member::MemberStatus& status, base::Instant now);
  void ask_workers(uint64_t epoch);

  const config::Settings& settings_;
  const Topology& topology_;
  WorkerQueries& queries_;
  relay::ProcessFacts& facts_;
  std::vector<cluster::PoolKeys> keys_;
  uint64_t adopted_epoch_ = 0;       // by all workers
  bool has_any_named_keys_ = false;  // any session of the map
  bool is_asking_ = false;
  bool is_requesting_ = false;
  Noted noted_;  // the last note
  base::Instant repeat_at_{};
  base::Instant last_tick_ = base::kNever;
  base::Instant trusts_status_from_{};
};

}  // namespace quorate::control
