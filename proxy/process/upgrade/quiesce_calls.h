// QuiesceCalls: the question "have you applied the map at this index, and has your work ended where
// that map takes it from you?" between members, and its answer, which is only ever "yes".
//
// The question is a forward for no pool: ForwardHeader::id is the index, and `slot` is the
// quorum::OwnerWork. A release that does not know the question answers at once, as for a wrong
// owner. One question is kept for each connection.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "consensus/base/time.h"
#include "proxy/member/membership.h"
#include "proxy/process/upgrade/worker_quiescence.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::process {

/// Returns the members, other than the one with `own` session, whose sessions may own slots.
std::set<raft::MemberId> other_owners(const cluster::ClusterMap& map, cluster::SessionId own);

class QuiesceCalls {
 public:
  QuiesceCalls(member::Membership& membership, const control::Workers& workers)
      : membership_(membership), workers_(workers) {}

  /// Asks these members about the current map, and forgets the previous question.
  void ask(std::set<raft::MemberId> members, quorum::OwnerWork work);
  /// Returns the asked members that have neither answered nor lost their connection.
  const std::set<raft::MemberId>& awaited() const { return awaited_; }
  void on_answer(raft::MemberId from, const relay::ForwardHeader& header);
  void on_member_lost(raft::MemberId member) { awaited_.erase(member); }

  /// Takes a question, which is dropped if it has no answer by `deadline`.
  void on_question(uint64_t reply_to, const relay::ForwardHeader& header, base::Instant deadline);
  bool has_questions() const { return !questions_.empty(); }

  /// Sends the questions and answers that can be sent now.
  void step(base::Instant now);

 private:
  struct Question {
    relay::ForwardHeader header;
    base::Instant deadline{};
    std::optional<WorkerQuiescence> rest{};  ///< set once the map has the question's index
  };

  void send_questions();
  bool can_answer(Question& question) const;

  member::Membership& membership_;
  const control::Workers& workers_;
  relay::ForwardHeader asked_;
  std::set<raft::MemberId> awaited_;
  std::set<raft::MemberId> unasked_;
  std::map<uint64_t, Question> questions_;  ///< by reply_to
};

}  // namespace quorate::process
