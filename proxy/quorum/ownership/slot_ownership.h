// SlotOwnership: the owner and the term of every slot, as far as this worker knows them. A worker
// takes a slot by installing a term in a quorum of fences, and loses the slot to a higher term. A
// term is never used again after it has ended, so each term has exactly one owner.
//
//   kNotOurs ─ begin_install ─► kInstalling ── a quorum ──► kOwned
//      ▲  ▲                        │    ▲                     │ bump_term: a proposal is given up
//      │  └── outbid, not wanted ──┘    └─────────────────────┤
//      └────────────── lose: a higher term, another owner ◄───┘
//
// In the end the group's record decides who owns a slot. A fence with another proxy's later term
// proves only that the other proxy took the slot once: it may have given the slot up since, or
// died. So the recorded owner checks its fences regularly, and takes back lost slots
// (ownership_check.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/ownership/ownership_check.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/transactions/locked_keys.h"

namespace quorate::quorum {

struct Slot {
  enum class Stage : uint8_t { kNotOurs, kInstalling, kOwned };
  Stage stage = Stage::kNotOurs;
  /// The group has given this owned slot to a proxy that has just started. New commands go there,
  /// while the running ones end under this worker's term. SlotHandover then gives the slot up.
  bool is_released = false;
  bool is_due = false;         ///< the slot waits for its turn to be installed
  bool is_deferred = false;    ///< kInstalling: the requests wait for their turn, or for a command
  uint8_t attempts = 0;        ///< failed installs in a row
  ReplicaMask installed = 0;   ///< replicas whose fence holds `term`
  ReplicaMask asked = 0;       ///< replicas with an install in flight
  base::Term term;             ///< this worker's latest term
  base::Term seen;             ///< the highest term reported for any fence
  cluster::SessionId owner{};  ///< the presumed owner; may be newer than the group's record
  base::Instant retry_at{};
  base::Instant installing_since{};
};

class SlotOwnershipListener {
 public:
  /// Called for every new term, even if this worker owned the slot before.
  virtual void on_slot_owned(uint16_t slot) = 0;
  virtual void on_slot_lost(uint16_t slot) = 0;

 protected:
  ~SlotOwnershipListener() = default;
};

struct SlotOwnershipDependencies {
  const Context& context_;
  Output& output_;
  Counters& counters_;
  AcceptorRequests& requests_;
  SlotOwnershipListener& listener_;
};

class SlotOwnership : SlotOwnershipDependencies {
 public:
  explicit SlotOwnership(const SlotOwnershipDependencies& dependencies);

  /// Takes and gives up slots according to a new table. `before` is nullptr for the first table.
  void adopt(const cluster::ReplicaTable* before, bool is_new_session);

  const Slot& operator[](uint16_t slot) const { return slots_[slot]; }
  bool is_owned(uint16_t slot) const { return slots_[slot].stage == Slot::Stage::kOwned; }
  /// Returns the presumed owner if its session is alive, otherwise the recorded owner.
  cluster::SessionId owner_of(uint16_t slot) const;
  /// Returns true if this worker should own the slot, but neither holds nor installs a term.
  bool is_left_to_us(uint16_t slot) const;
  /// Returns true if this worker no longer owns the slot under the operation's term.
  bool is_term_over(const Operation& operation) const;
  /// Returns the slots with Slot::is_released.
  const std::vector<uint16_t>& released() const { return released_; }
  uint32_t count_owned() const;
  /// Returns the value for Alarms::unowned_slots.
  uint32_t count_unowned() const;

  /// Returns the counter of this worker's latest version. All its slots share one counter.
  uint64_t counter() const { return counter_; }
  uint64_t next_counter() { return ++counter_; }

  LockedKeys& locked_keys() { return locked_keys_; }

  /// Returns false if no new term is available. Otherwise begins to install the next term, which
  /// is also higher than `above`.
  bool begin_install(uint16_t slot, base::Term above = {});
  /// Begins to install the slot in its turn (limits::kInstallsAtOnce), if it is still left to us.
  void install_soon(uint16_t slot);
  /// Sends the requests of a deferred install. Does nothing for any other slot.
  void hurry_install(uint16_t slot);
  void on_install_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  /// Ends the current term by installing a higher term.
  void bump_term(uint16_t slot, base::Term above = {});
  void lose(uint16_t slot);

  void presume_owner(uint16_t slot, cluster::SessionId owner) { slots_[slot].owner = owner; }
  /// Records a term that a server has reported. A higher term ends this worker's term.
  void note_seen(uint16_t slot, base::Term term);
  /// The same for the term of a STALE. `answer` may be nullptr.
  void note_if_stale(uint16_t slot, const acceptor::Answer* answer) {
    if (answer != nullptr && answer->kind == acceptor::AnswerKind::kStale)
      note_seen(slot, answer->fence_term);
  }
  /// Records a term that a proxy has reported. A term of an unknown configuration only redirects
  /// commands: if such a term were stored and wrong, it would block the slot for ever.
  void note_seen_by_peer(uint16_t slot, base::Term term);
  /// Records an unexpected term that two servers have reported.
  void note_confirmed(uint16_t slot, base::Term fence);
  /// Handles STALE from a replica. Returns true if its fence only lags: the fence is then raised,
  /// and the request is repeated afterwards.
  bool on_stale(Operation& operation, uint8_t replica, base::Term fence_term);

  /// Installs the current term again on one replica. This raises the fence if it lags.
  void check_fence(uint16_t slot, cluster::BackendSerial backend);
  /// Installs the current term again. This raises lagging fences and leaves the others unchanged.
  void check_fences(uint16_t slot);
  void hurry_ownership_check() { ownership_check_.hurry(context_.now()); }
  void on_time();
  base::Instant next_deadline() const {
    return std::min({installs_at_, due_at_, ownership_check_.next_deadline()});
  }

 private:
  /// Returns true if the slot's only change is its new owner, which has just become able to own
  /// slots.
  bool goes_to_new_session(uint16_t slot, const cluster::ReplicaTable& before) const;
  /// Like begin_install(), but leaves the install deferred.
  bool choose_term(uint16_t slot, base::Term above = {});
  /// Ends the slot's term at once. The next one is installed in its turn, or for a command.
  void install_again(uint16_t slot);
  /// Returns true if the slot's install has to wait for its turn, and has been put into `due_`.
  bool waits_for_turn(uint16_t slot);
  void send_install(uint16_t slot, const ReplicaSet::Replica& replica);
  void send_installs(uint16_t slot);
  void install_due();
  void retry_installs();
  void note_locked_keys(uint16_t slot, const acceptor::Answer& installed);
  void activate(uint16_t slot);
  /// Returns true if the group has recorded this worker, which neither holds nor takes the slot.
  bool is_unheld(uint16_t slot) const;
  void check_ownership();

  std::vector<Slot> slots_;
  std::vector<uint16_t> installing_;  // without the deferred ones
  std::vector<uint16_t> released_;
  std::vector<uint16_t> due_;  // the slots with Slot::is_due
  base::Instant due_at_ = base::kNever;
  base::Instant installs_at_ = base::kNever;
  uint64_t counter_ = 0;
  base::Random random_;
  OwnershipCheck ownership_check_;
  LockedKeys locked_keys_;
};

}  // namespace quorate::quorum
