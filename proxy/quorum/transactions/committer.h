// Committer: the second phase of an attempt. It also finishes the transactions whose records an
// earlier transaction coordinator has left.
//
//   commit    writes the record, under the transaction's term or not at all
//   confirm   each locked key gets its change and loses its lock; repeated until all have succeeded
//   release   deletes the record of an idle record key; otherwise the next commit replaces it
//
// The client gets its reply after the commit, or after the confirms if the reply needs theirs. When
// the term ends, the rest is left to the next transaction coordinator.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/problem.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/transactions/attempt.h"
#include "proxy/quorum/transactions/record_key_table.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

struct CommitterDependencies {
  const Context& context_;
  Output& output_;
  Counters& counters_;
  Operations& operations_;
  Steps& steps_;
  RecordKeyTable& record_keys_;
  AttemptListener& listener_;
};

class Committer : CommitterDependencies {
 public:
  explicit Committer(const CommitterDependencies& dependencies)
      : CommitterDependencies(dependencies) {}

  void commit(Prepared prepared);
  void on_result(const StepResult& result);
  /// Starts the releases that are due.
  void release_records();
  /// Repeats the steps that have failed.
  void on_tick();
  bool is_idle() const { return open_.empty() && !record_keys_.has_spent_records(); }
  /// Returns Alarms::locked_key.
  base::Problem locked_key() const;

 private:
  /// A transaction, or a release if it has no confirms.
  struct Open {
    RecordKey record_key;
    std::vector<redis::QuorumCommand> confirms{};  ///< the plan's changes, then the unlocks
    Prepared prepared{};                           ///< empty for a recovered transaction
    std::vector<std::string> results{};            ///< of the changes, if the reply needs them
    std::vector<uint32_t> due{};                   ///< the confirms that are not running
    size_t outstanding = 0;
    base::Instant failing_since = base::kNever;
    base::Problem failure{};  ///< of the last confirm that has failed
  };

  void on_commit(uint64_t number, const StepResult& result);
  void on_confirm(uint64_t number, uint32_t item, const StepResult& result);
  void on_release(uint64_t number, const StepResult& result);
  void on_recover(const StepResult& result);
  void begin_confirms(uint64_t number);
  /// Starts the steps that are due, or else frees the record key. REQUIRES: no step is running.
  void advance(uint64_t number);
  /// Replies to the client if it still waits. An empty `reply` means that the results are lost.
  void answer(const Open& open, std::string_view reply);

  std::map<uint64_t, Open> open_;
};

}  // namespace quorate::quorum
