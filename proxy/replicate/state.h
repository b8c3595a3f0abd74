// Coordinator::State: everything a coordinator remembers, and its steps, by file:
//
//   coordinator.cpp  operations: made, queued by key, ended; time
//   reading.cpp      direct reads
//   routing.cpp      who owns the slot; forwards
//   owning.cpp       owner: slots and their terms
//   patrolling.cpp   owner: fences and the group's record, while nobody writes
//   screening.cpp    answers that cannot be true
//   touching.cpp     owner: majority reads, settling
//   proposing.cpp    owner: writes
//   copying.cpp      owner: large states, to members that lag
//   filling.cpp      owner: members of other versions; copies that fail
//   salvaging.cpp    owner: keys of which a server has lost a half
//   sweeping.cpp     owner: passes over all keys of its slots
//   forgetting.cpp   owner: their floors
//
// Only these files include this one.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "consensus/base/assert.h"
#include "consensus/base/random.h"
#include "consensus/base/ring_buffer.h"
#include "proxy/replicate/absent_keys.h"
#include "proxy/replicate/coordinator.h"
#include "proxy/replicate/key_table.h"
#include "proxy/replicate/limits.h"
#include "proxy/replicate/operation.h"
#include "proxy/replicate/patrol.h"
#include "proxy/replicate/suspects.h"
#include "proxy/replicate/sweep.h"

namespace quorate::replicate {

namespace acceptor = redis::acceptor;

class Coordinator::State {
 public:
  explicit State(const Options& options);

  void adopt(std::shared_ptr<const cluster::ReplicaTable> table, cluster::SessionId self);
  bool has_room() const { return clients_ < limits::kOperations; }
  void submit(OperationId id, const redis::ReplicatedCommand& command);
  void on_forward(GuestId id, const redis::ReplicatedCommand& command, base::Term seen);
  void on_forward_reply(ForwardId id, End end, std::string_view reply);
  void on_peer_lost(cluster::SessionId session);
  void on_peer_absent(cluster::SessionId session);
  void note_release(cluster::BackendSerial backend, uint32_t release) {
    releases_[backend] = release;
  }
  void on_answer(RequestId id, const acceptor::Answer& answer);
  void on_request_lost(RequestId id, bool certainly_not_sent);
  void note_in_touch(bool is_in_touch) { is_in_touch_ = is_in_touch; }
  void on_time();
  base::Instant next_deadline() const;
  void hand_over();
  bool is_idle() const;
  void carried_out();
  uint32_t owned_slots() const;
  Alarms alarms() const { return {unowned_slots(), suspects_.damage(now_.instant)}; }
  SweepProgress sweep_progress() const;

  /// REQUIRES: what the last event led to has been carried out, or its views may be of anything.
  void begin_event(Now now) {
    ASSERT(output.empty());
    now_ = now;
  }
  /// Looks at the keys that the last event touched. After every event.
  void settle_down();

  Output output;
  Counters counters;

 private:
  struct Slot {
    enum class Stage : uint8_t { kNotOurs, kInstalling, kOwned };
    Stage stage = Stage::kNotOurs;
    uint8_t attempts = 0;     // installations in a row without success
    PlaceMask installed = 0;  // places of the table's set
    PlaceMask asked = 0;
    uint32_t operations = 0;     // that this worker carries out as the owner
    base::Term term;             // the last one that was ours; never used again once it is over
    base::Term seen;             // the highest that any fence was said to hold
    cluster::SessionId owner{};  // who is believed to have it
    base::Instant retry_at{};
    base::Instant installing_since{};
    base::Instant kept_until{};  // though its servers do not answer: see wish_away()
    uint8_t wished_away = 0;     // so often in vain
    std::vector<OperationRef> waiting;
    SlotSweep sweep;
  };
  /// What a request was about.
  struct Question {
    enum class About : uint8_t {
      kFree,
      kVote,
      kFetch,
      kLazyInstall,
      kInstall,
      kScan,
      kFloor,
      kForget,
      kPurge,
      kPart,   ///< of a copy
      kStage,  ///< the same
      kFence,  ///< an install before something that says itself whether it had to be
    };
    About about = About::kFree;
    uint8_t place = 0;
    bool is_proposal = false;      ///< kVote: an answer that comes too late still says who lags
    bool is_copy = false;          ///< it carries a state, or a part of one
    bool is_before_floor = false;  ///< kFence: a floor follows, and fails if this does
    uint16_t slot = 0;
    uint32_t generation = 0;
    uint32_t step = 0;
    OperationRef operation;
    base::Term term;
    cluster::BackendSerial backend{};
  };
  struct Timer {
    base::Instant at{};
    OperationRef operation;
    uint32_t step = 0;
  };
  struct Unreachable {
    cluster::SessionId session{};
    base::Instant until{};
  };

  // ---- Operations (coordinator.cpp).
  Operation& make(Origin origin, uint64_t external, const redis::ReplicatedCommand& command);
  Operation* find(OperationRef ref);
  void enqueue(Operation& operation);
  /// Tells whoever asked; `reply` is the operation's unless another is given.
  void answer(Operation& operation, End end, std::string_view reply);
  void succeed(Operation& operation);
  void fail(Operation& operation, std::string_view why);
  /// It is over: leaves its key's queue now, or at its turn.
  void finish(Operation& operation);
  void pump(Key& key);
  void pop_front(Key& key);
  void drop_unstarted(Key& key);
  void end(Operation& operation);
  void look_at(Key& key);
  void begin_step(Operation& operation, Stage stage);
  void arm(base::RingBuffer<Timer>& timers, Operation& operation, base::Duration delay);
  void retry_later(Operation& operation);
  void on_deadline(Operation& operation);
  void on_hedge(Operation& operation);
  void on_retry(Operation& operation);
  template <class Visit>
  void run_timers(base::RingBuffer<Timer>& timers, bool by_step, Visit visit);
  base::Instant first_of(const base::RingBuffer<Timer>& timers) const;
  int64_t now_ms() const { return now_.wall.count() / 1000; }
  Slot& slot_of(const Operation& operation) { return slots_[operation.key->slot]; }
  bool expired(int64_t expires_at_ms) const {
    return expires_at_ms != 0 && expires_at_ms <= now_ms();
  }

  // ---- Requests.
  RequestId add(const Question& question);
  bool take(RequestId id, Question& question);
  void use_answer(const Question& question, const acceptor::Answer& answer);
  void on_no_answer(const Question& question, bool certainly_not_sent);
  template <class What>
  void ask(Operation& operation, uint8_t place, What&& what,
           Question::About about = Question::About::kVote);
  bool is_avoided(const ReplicaSet::Place& place) const;
  int runner_of(const Operation& operation);
  /// So many of the slot's members have not answered what they were asked last that a write would
  /// end unknown.
  bool seems_lost(uint16_t slot) const;
  PlaceMask votes_of(const Operation& operation, Vote::Kind kind) const;
  PlaceMask outstanding_of(const Operation& operation) const;

  // ---- Direct reads (reading.cpp).
  bool is_direct(const Operation& operation) const;
  void start_direct(Operation& operation);
  void ask_direct(Operation& operation, uint8_t place, bool full);
  void on_direct_answer(Operation& operation, uint8_t place, const acceptor::Answer* answer);
  void judge_direct(Operation& operation);
  void conclude_direct(Operation& operation, uint8_t place, PlaceMask agreeing);
  void not_conclusive(Operation& operation);
  /// The places that agree with `place`, pairwise.
  static PlaceMask agreeing_with(const Operation& operation, uint8_t place, bool exactly);
  /// What a majority says, if it says the same: one of the places that do.
  static bool find_agreement(const Operation& operation, bool exactly, uint8_t& place,
                             PlaceMask& agreeing);
  static void record_read(Operation& operation, uint8_t place, const acceptor::Answer& answer);
  /// Those `agreeing` are a majority, but the value is not here. False: nobody can tell it, so that
  /// everything has to be asked anew.
  bool waits_for_value(Operation& operation, PlaceMask agreeing);
  void look_again(Operation& operation);

  // ---- Routes (routing.cpp).
  void route(Operation& operation);
  void forward(Operation& operation, cluster::SessionId to);
  bool is_ours(uint16_t slot) const { return slot % options_.workers == options_.worker; }
  bool is_reachable(cluster::SessionId session) const;
  void mark_unreachable(cluster::SessionId session);
  /// Whether another command is to find out first if there is room on the way there.
  base::Duration guest_timeout() const;
  bool waits_for_room(const Operation& operation, cluster::SessionId to);
  cluster::SessionId owner_of(uint16_t slot) const;
  /// Who is to take the slot if `lost` cannot be reached.
  cluster::SessionId candidate_of(uint16_t slot, cluster::SessionId lost);
  void note_seen(uint16_t slot, base::Term term);
  void note_seen_by_peer(uint16_t slot, base::Term term);

  // ---- Slots (owning.cpp).
  void own(Operation& operation);
  bool begin_install(uint16_t slot);
  void send_installs(uint16_t slot);
  void on_install_answer(const Question& question, const acceptor::Answer* answer);
  void activate(uint16_t slot);
  void lose(uint16_t slot);
  /// Nobody has it, and the group has recorded this process as its owner.
  bool is_left_to_us(uint16_t slot) const;
  void release_waiting(uint16_t slot);
  void retry_installs();
  void self_bump(uint16_t slot);
  bool is_over(const Operation& operation);
  void count(Operation& operation, bool owned);
  /// A fence said STALE to `place`. True: it is older than ours and is being raised, then asked
  /// again.
  bool on_stale(Operation& operation, uint8_t place, base::Term floor);
  void wish_give_away();
  void wish_away(uint16_t slot);
  void wish_record(uint16_t slot);
  void repeat_wishes();

  // ---- Fences and the group's record (patrolling.cpp).
  /// Returns true if the group has recorded this worker, which neither holds nor takes the slot.
  bool is_vacant(uint16_t slot) const;
  uint32_t unowned_slots() const;
  void patrol();
  void check_fences(uint16_t slot);

  // ---- Answers that cannot be true (screening.cpp). Each is_credible…() also names the server.
  bool is_credible(const Question& question, const acceptor::Answer& answer);
  bool is_credible_fence(const Question& question, base::Term fence);
  bool is_credible_floor(const Question& question, const base::Version& floor, base::Term fence);
  bool is_credible_read(const Question& question, const acceptor::Answer& answer);
  bool is_possible(uint16_t slot, const base::Version& version, base::Term fence) const;
  void check_installed(const Question& question, const acceptor::Answer& answer);
  void on_confirmed_fence(uint16_t slot, base::Term fence);
  void accuse(const Question& question, std::string_view what);

  // ---- Owner: state (touching.cpp).
  void advance(Operation& operation);
  void touch(Operation& operation, int preferred);
  void ask_touch(Operation& operation, uint8_t place);
  void on_touch_answer(Operation& operation, uint8_t place, const acceptor::Answer* answer);
  void judge_touch(Operation& operation);
  void conclude_touch(Operation& operation, uint8_t place, PlaceMask agreeing);
  /// Returns true if members dispute a value, and one that can decide is expected to answer.
  bool awaits_witness(const Operation& operation) const;
  void settle(Operation& operation);
  void make_plan(Operation& operation);

  // ---- Owner: proposals (proposing.cpp).
  void propose_deleted(Operation& operation, Purpose purpose);
  void propose_full(Operation& operation, Purpose purpose);
  void propose_renewal(Operation& operation, const base::Version& base, PlaceMask behind,
                       Purpose purpose);
  void propose_delta(Operation& operation);
  void begin_proposal(Operation& operation, Purpose purpose);
  static bool runs_on_one(const Operation& operation);
  void send_proposal(Operation& operation, uint8_t place);
  void on_proposal_answer(Operation& operation, uint8_t place, const acceptor::Answer* answer,
                          bool certainly_not_sent);
  void accepted(Operation& operation, uint8_t place, const acceptor::Answer& answer);
  void judge_proposal(Operation& operation);
  bool run_elsewhere(Operation& operation);
  void fetch(Operation& operation, PlaceMask from);
  void on_fetch_answer(Operation& operation, uint8_t place, const acceptor::Answer* answer);
  void propose_again(Operation& operation);
  void propose_state(Operation& operation, Purpose purpose);
  void retry_proposal(Operation& operation);
  void chosen(Operation& operation);
  void begin_repair(Operation& operation, PlaceMask lagging);
  void judge_repair(Operation& operation);
  void end_repair(Operation& operation);
  void give_up(Operation& operation);
  void restart(Operation& operation);
  static bool certainly_nowhere(const Operation& operation);
  void tell_unknown(Operation& operation);
  void tell_no_quorum(Operation& operation);

  // ---- Owner: states that go in parts (copying.cpp).
  void send_parts(Operation& operation, uint8_t place);
  void ask_adopt(Operation& operation, uint8_t place);
  Operation* copied();
  bool is_copying() const { return copy_.number != 0; }
  /// The next one, if none is under way. After every event.
  void begin_copy();
  void ask_part(Operation& operation);
  void on_part_answer(const Question& question, const acceptor::Answer* answer);
  void on_stage_answer(const Question& question, const acceptor::Answer* answer);
  void leave_copy(Operation& operation, PlaceMask members, const acceptor::Answer* answer);
  void abandon_copy();
  void drop_staged(PlaceMask members);
  void end_copy();

  // ---- Owner: members of other versions; copies that fail (filling.cpp).
  /// Returns UINT32_MAX if it is not known.
  uint32_t release_of(const ReplicaSet::Place& place) const;
  /// Returns the place with the oldest server. REQUIRES: `places` is not empty.
  uint8_t oldest_of(const ReplicaSet& set, PlaceMask places) const;
  uint8_t source_of(const Operation& operation, PlaceMask holders) const;
  /// Rewrites the dump that came from `source`, if a member is older.
  void fit_state_to_members(Operation& operation, uint8_t source) const;
  /// A server has answered `question` with `error`, perhaps late. Empty: its connection has ended.
  void note_error(const Question& question, std::string_view error);
  void forget_mended_failures();
  /// Returns the places that must have every key before the slot has moved.
  PlaceMask newcomers_of(const ReplicaSet& set) const;

  // ---- Owner: torn keys (salvaging.cpp).
  /// Returns true if every member is asked whether its value exists: by a sweep of a moving slot.
  static bool checks_values(const Operation& operation);
  void on_torn_read(Operation& operation, uint8_t place);
  void touch_torn(Operation& operation);
  /// Returns true if the key is to be settled on the votes, of which the torn ones are now blank.
  bool pass_over_torn(Operation& operation);
  void wait_for_whole_copy(Operation& operation, PlaceMask torn);
  void end_damage(Operation& operation);

  // ---- Sweeps (sweeping.cpp): the keys of slots that this worker owns, looked at one by one.
  /// A pass over all slots, some time after `at`.
  void want_pass(base::Instant at);
  /// A pass over slots that are urgent, at `at`.
  void hurry(base::Instant at);
  bool is_urgent(uint16_t slot) const;
  void sweep();
  void begin_pass();
  void expect_expiry(int64_t expires_at_ms);
  bool in_pass(uint16_t slot) const;
  void drain();
  void scan();
  void ask_scan(Sweep::Scan& scan);
  void on_scan_answer(const Question& question, const acceptor::Answer* answer);
  void on_scanned(const Sweep::Scan& scan, std::string_view key, const acceptor::Meta& meta);
  void purge(const Sweep::Scan& scan, uint16_t slot, std::string_view key);
  void on_purge_answer(const Question& question, const acceptor::Answer* answer);
  void look_at_found();
  void judge_look(Operation& operation);
  void conclude_look(Operation& operation, uint8_t newest, PlaceMask in_sync);
  void sweep_ended(const Operation& operation);
  PlaceMask place_bit(uint16_t slot, cluster::BackendSerial backend) const;
  /// A proposal did not reach this member: it lags until the next pass.
  void note_missed(uint16_t slot, PlaceMask places);
  /// Its key is looked at again once no copy is under way.
  void postpone(Operation& operation);

  // ---- Their ends (forgetting.cpp): floors, moves, tombstones.
  void judge_slots();
  void raise_floors();
  void on_floor_answer(const Question& question, const acceptor::Answer* answer);
  void wish_moves();
  void forget();
  void on_forget_answer(const Question& question, const acceptor::Answer* answer);
  void end_pass();

  const Options options_;
  Now now_;
  base::Random random_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
  cluster::SessionId self_{};
  bool is_leaving_ = false;
  bool is_in_touch_ = true;
  uint64_t counter_ = 0;
  uint32_t forward_stamp_ = 0;
  uint32_t rotation_ = 0;

  std::vector<Slot> slots_;
  std::vector<uint16_t> installing_;
  base::Instant installs_at_ = base::kNever;
  base::Instant wishes_at_ = base::kNever;
  Patrol patrol_;
  Suspects suspects_;

  std::vector<std::unique_ptr<Operation>> operations_;
  std::vector<uint32_t> free_operations_;
  std::vector<uint32_t> ended_operations_;
  uint32_t clients_ = 0;
  uint32_t guests_ = 0;
  uint32_t sweeps_ = 0;
  uint32_t& under_way(Origin origin) {
    return origin == Origin::kClient ? clients_ : origin == Origin::kGuest ? guests_ : sweeps_;
  }
  /// Of the one state that is on its way in parts.
  struct Copy {
    OperationRef operation;
    uint64_t number = 0;    // names it to the members; 0: there is none
    base::Version version;  // of the state
    uint8_t source = 0;
    uint16_t slot = 0;
    ReplicaSet set;
    PlaceMask members = 0;  // that it goes to
    PlaceMask awaited = 0;  // of these, who have not taken the part at hand
    std::string cursor;     // where the next part begins
    std::string elements;   // of the part at hand
    uint32_t element_count = 0;
    uint64_t offset = 0;  // elements of the parts before
  };
  Copy copy_;
  std::deque<OperationRef> copies_;  // that wait for their turn
  uint32_t copies_given_up_ = 0;     // since one has arrived
  Sweep sweep_;
  CopyProblems problems_;
  redis::ReplicatedCommand look_;  // at a key

  std::vector<Question> questions_;
  std::vector<uint32_t> free_questions_;

  KeyTable keys_{limits::kKnownKeys};
  std::vector<Key*> keys_to_look_at_;
  AbsentKeys absent_keys_;

  base::RingBuffer<Timer> client_deadlines_;
  base::RingBuffer<Timer> guest_deadlines_;
  base::RingBuffer<Timer> hedges_;
  base::RingBuffer<Timer> retries_;
  base::RingBuffer<Timer> pauses_;  // of what an owner that is there had no room for
  base::RingBuffer<Timer> looks_;

  std::vector<base::Instant> avoided_until_;                // by BackendIndex
  std::map<cluster::BackendSerial, base::Instant> silent_;  // all requests were lost since then
  std::map<cluster::BackendSerial, uint32_t> releases_;
  std::vector<Unreachable> unreachable_;
  std::vector<Unreachable> crowded_;  // large commands found no room on the way there
  std::vector<cluster::SessionId> candidates_;
  std::string scratch_;
};

template <class What>
void Coordinator::State::ask(Operation& operation, uint8_t place, What&& what,
                             Question::About about) {
  const ReplicaSet::Place& to = operation.set.places[place];
  Question question;
  question.about = about;
  question.place = place;
  question.slot = operation.key->slot;
  const bool is_of_copy = about == Question::About::kPart || about == Question::About::kStage;
  question.step = is_of_copy ? static_cast<uint32_t>(copy_.number) : operation.step;
  question.operation = operation.ref();
  question.backend = to.serial;
  question.is_copy = is_of_copy || std::is_same_v<std::decay_t<What>, acceptor::Full>;
  question.is_proposal = operation.stage == Stage::kProposing;
  const RequestId id = add(question);
  output.asked.push_back(
      {id,
       to.serial,
       {{options_.pool, operation.key->slot, to.incarnation, operation.key->name},
        std::forward<What>(what)}});
  if (about == Question::About::kFetch || is_of_copy) return;
  operation.votes[place].kind = Vote::Kind::kAsked;
  operation.votes[place].is_outstanding = true;
}

}  // namespace quorate::replicate
