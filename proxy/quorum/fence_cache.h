// FenceCache: what one worker knows about the fence of one server, so that a batch can name one
// generation in place of many terms (docs/internals/quorum.md, "Batches and the generation").
//
// ReplicaRequests shows it each request in the order of sending, and each answer to a batch. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "backends/redis/quorum/batches.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::quorum {

namespace acceptor = redis::acceptor;

class FenceCache {
 public:
  // ---- Requests.

  /// Gives the batch a generation and its known terms, if the server need not check its versions.
  void prepare(acceptor::WriteList& list);
  /// Gives the reads their known terms.
  void prepare(acceptor::Reads& reads);
  /// Notes a write outside of a batch. `counter` is the worker's latest.
  void note_lone_write(const acceptor::Request& request, uint64_t counter);

  // ---- Connections. A batch with a generation must never run after a later write.

  /// Returns false if the generation must be raised first.
  bool may_write(uint64_t connection) const;
  /// REQUIRES: may_write(connection).
  void note_sent(const acceptor::WriteList& list, uint64_t connection);
  bool is_raising() const { return is_raising_; }
  /// Returns the incarnation whose generation the caller must now raise.
  cluster::Nonce begin_raise();
  /// Returns false if the generation may be unchanged. A lost answer counts as kBroken.
  bool end_raise(const acceptor::Answer& answer);

  // ---- Answers. The answers of a batch follow its call of note_reply().

  void note_reply(const acceptor::WriteList& list, const acceptor::WriteAnswers& answers,
                  uint64_t connection);
  void note_answer(const cluster::ReplicaTable& table, const acceptor::BatchedWrite& write,
                   const acceptor::Answer& answer);
  void note_reply(const acceptor::ReadList& list, const acceptor::ReadAnswers& answers);
  void note_answer(const cluster::ReplicaTable& table, const acceptor::BatchedRead& read,
                   const std::optional<acceptor::Answer>& answer);

 private:
  void note_generation(const cluster::Nonce& incarnation, std::optional<acceptor::Generation> seen);
  void note_term(const cluster::ReplicaTable& table, uint16_t slot, base::Term term);
  /// Returns zero if the term is not known.
  base::Term term_of(uint16_t slot) const { return terms_[term_indexes_[slot]]; }
  uint64_t& highest_in(uint16_t slot);

  cluster::Nonce incarnation_;  // none: no generation is known, and the next two are empty
  acceptor::Generation generation_ = 0;
  std::vector<base::Term> terms_;      // the first is zero
  std::vector<uint8_t> term_indexes_;  // by slot
  bool is_reply_dated_ = false;        // the present answers were given at `generation_`
  uint32_t reads_after_blank_ = 0;     // so many further reads expect a blank key

  std::vector<uint64_t> highest_;  // the highest counter that was sent, for groups of slots
  uint64_t highest_anywhere_ = 0;  // the same for requests that may concern any slot

  uint64_t unanswered_ = 0;  // batches with a generation, all on `connection_`
  uint64_t connection_ = 0;
  cluster::Nonce unanswered_incarnation_;
  bool is_raising_ = false;
};

}  // namespace quorate::quorum
