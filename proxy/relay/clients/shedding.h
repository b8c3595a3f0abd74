// Shedding: takes memory back from the clients that hold most, while the process' budget is tight
// (memory_budget.h). A client loses as little as possible: an unfinished command, a transaction or
// a split reply gets an error. A client whose memory cannot be freed in this way is closed.
//
// Invariants:
// - A client that holds no more than its fair share is never shed. All fair shares together are an
//   eighth of max_memory.
// - A client is not shed while any worker has a client of more than twice its rank. Workers compare
//   their highest ranks through MemoryBudget::surveys. If the budget is full, a worker stands still
//   while the other worker sheds. It goes ahead only if that takes too long.
// - Clients of a low rank are not shed if they hold little even together. The memory is elsewhere
//   then, and closing them would not help.
//
// The *rank* is what a client holds (session/client_memory.h). An ordinary client with large values
// may hold more for a moment than each of a thousand abusive clients. So commands and replies of a
// size that the client has used before count less.
#pragma once

#include <cstddef>
#include <vector>

#include "proxy/relay/core.h"
#include "proxy/session/client_memory.h"

namespace quorate::relay {

class Shedding {
 public:
  explicit Shedding(Core& core) : core_(core), budget_(core.facts.memory) {}

  /// Returns true if a client was shed. REQUIRES: the resident memory has just been measured.
  bool run();

 private:
  struct Candidate {
    size_t rank;
    size_t bytes;
    Session* session;

    bool operator<(const Candidate& other) const { return rank < other.rank; }
  };
  /// The surveys of the other workers, taken together.
  struct Others {
    size_t highest_rank = 0;
    size_t clients = 0;
    bool are_recent = true;
  };

  Others read_other_surveys() const;
  /// Returns the sessions that hold more than `fair_share` bytes, as a heap.
  std::vector<Candidate> find_candidates(size_t fair_share);
  size_t rank_of(const Session& session, const session::ClientMemory& client_memory) const;
  /// Returns false if the other workers have had their time. Otherwise makes this worker wait.
  bool waits_for_others();
  void publish_survey(const std::vector<Candidate>& candidates);
  /// Returns the bytes that were freed, or will be when the client's socket is closed.
  size_t shed(Session& session);
  void close(Session& session);

  Core& core_;
  MemoryBudget& budget_;
  base::Instant next_call_to_others_{};
  base::Instant waiting_since_ = base::kNever;
};

}  // namespace quorate::relay
