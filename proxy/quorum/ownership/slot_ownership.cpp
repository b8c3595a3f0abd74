#include "proxy/quorum/ownership/slot_ownership.h"

#include <utility>

#include "backends/wire/resp_cursor.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

namespace {

bool same_replicas(const ReplicaSet& a, const ReplicaSet& b) {
  const auto differs = [&](uint8_t i) {
    return a.replicas[i].serial != b.replicas[i].serial ||
           a.replicas[i].incarnation != b.replicas[i].incarnation;
  };
  return a.configuration == b.configuration && a.count == b.count && a.current == b.current &&
         a.next == b.next && a.needed == b.needed && a.needed_next == b.needed_next &&
         a.where(differs) == 0;
}

/// Like operator==, but skips the unused entries. Each new table is compared slot by slot.
bool is_same_view(const cluster::SlotView& a, const cluster::SlotView& b) {
  return a.configuration == b.configuration && a.phase == b.phase && a.owner == b.owner &&
         std::ranges::equal(a.replica_set.all(), b.replica_set.all()) &&
         std::ranges::equal(a.next.all(), b.next.all());
}

/// A fence of any other session names no owner: that session has ended, or has broken links.
bool may_own(const cluster::ReplicaTable& table, cluster::SessionId id) {
  const cluster::ReplicaSession* session = table.find_session(id);
  return session != nullptr && session->coordinator;
}

}  // namespace

SlotOwnership::SlotOwnership(const SlotOwnershipDependencies& dependencies)
    : SlotOwnershipDependencies(dependencies),
      slots_(cluster::kSlots),
      random_(context_.options().seed) {}

void SlotOwnership::adopt(const cluster::ReplicaTable* before, bool is_new_session) {
  if (before == nullptr || is_new_session ||
      !std::ranges::equal(before->sessions(), context_.table().sessions())) {
    ownership_check_.hurry(context_.now());
  }
  ReplicaSet old_set;
  ReplicaSet new_set;
  const bool same_backends =
      before != nullptr && std::ranges::equal(before->backends(), context_.table().backends());
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    Slot& state = slots_[slot];
    const cluster::SlotView& view = context_.table().slot(slot);
    if (same_backends && !is_new_session && is_same_view(before->slot(slot), view)) continue;
    if (state.is_released) lose(slot);
    if (is_new_session && state.stage != Slot::Stage::kNotOurs) {
      state.owner = {};
      lose(slot);
    }
    // A process may learn its session after its slots, and has then met the former owners' fences.
    if (is_new_session && view.owner == context_.self()) state.owner = view.owner;
    bool is_late = false;
    if (before == nullptr || before->slot(slot).owner != view.owner) {
      ownership_check_.hurry(context_.now());
      state.owner = view.owner;
      const bool keeps = view.owner == context_.self() && context_.has_session();
      if (state.stage == Slot::Stage::kOwned && same_backends &&
          goes_to_new_session(slot, *before)) {
        state.is_released = true;
        released_.push_back(slot);
        continue;
      }
      if (!keeps && state.stage != Slot::Stage::kNotOurs) lose(slot);
      // This worker took the slot before the group recorded it. Another proxy may have owned the
      // slot in between, so a new term is needed.
      is_late = keeps && state.stage == Slot::Stage::kOwned;
    }
    const bool may_be_ours = state.owner == context_.self() || view.owner == context_.self();
    if (state.stage == Slot::Stage::kNotOurs && !may_be_ours) continue;
    new_set.assign(context_.table(), slot);
    if (state.stage != Slot::Stage::kNotOurs && before != nullptr) {
      old_set.assign(*before, slot);
      const bool is_other_set = !same_replicas(old_set, new_set);
      if (is_other_set && mutated(Mutation::kSkipInstallOfNewReplicas)) continue;
      if (is_late || is_other_set) install_again(slot);
    }
    const bool wanted = state.owner == context_.self() && context_.has_session() &&
                        context_.is_for_this_worker(slot);
    if (wanted && state.stage == Slot::Stage::kNotOurs && new_set.count > 0 &&
        !context_.is_leaving()) {
      install_soon(slot);
    }
    if (new_set.count > 0 && is_unheld(slot)) ownership_check_.add_unheld(slot, context_.now());
  }
}

bool SlotOwnership::goes_to_new_session(uint16_t slot, const cluster::ReplicaTable& before) const {
  const cluster::SlotView& view = context_.table().slot(slot);
  return view.configuration == before.slot(slot).configuration && view.owner != context_.self() &&
         view.owner != cluster::SessionId{} && !may_own(before, view.owner);
}

cluster::SessionId SlotOwnership::owner_of(uint16_t slot) const {
  const cluster::SessionId believed = slots_[slot].owner;
  if (believed != cluster::SessionId{} && may_own(context_.table(), believed)) {
    return believed;
  }
  return context_.table().slot(slot).owner;
}

bool SlotOwnership::is_left_to_us(uint16_t slot) const {
  return context_.has_session() && !context_.is_leaving() && context_.is_for_this_worker(slot) &&
         slots_[slot].stage == Slot::Stage::kNotOurs && owner_of(slot) == context_.self();
}

bool SlotOwnership::is_term_over(const Operation& operation) const {
  const Slot& state = slots_[operation.key->slot];
  return state.stage != Slot::Stage::kOwned || state.term != operation.attempt.term;
}

uint32_t SlotOwnership::count_owned() const {
  return static_cast<uint32_t>(std::ranges::count(slots_, Slot::Stage::kOwned, &Slot::stage));
}

uint32_t SlotOwnership::count_unowned() const {
  if (!context_.has_table()) return 0;
  uint32_t unowned = 0;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const cluster::SessionId recorded = context_.table().slot(slot).owner;
    const bool is_due = context_.is_for_this_worker(slot) &&
                        (recorded == context_.self() || recorded == cluster::SessionId{});
    if (is_due && !is_owned(slot) && !slots_[slot].is_deferred) ++unowned;
  }
  return unowned;
}

bool SlotOwnership::begin_install(uint16_t slot, base::Term above) {
  if (!choose_term(slot, above)) return false;
  slots_[slot].is_deferred ? hurry_install(slot) : send_installs(slot);
  return true;
}

void SlotOwnership::install_again(uint16_t slot) {
  if (!choose_term(slot)) return;
  if (!slots_[slot].is_deferred) return send_installs(slot);  // a command may be waiting
  if (!waits_for_turn(slot)) hurry_install(slot);
}

void SlotOwnership::hurry_install(uint16_t slot) {
  if (!std::exchange(slots_[slot].is_deferred, false)) return;
  installing_.push_back(slot);
  slots_[slot].installing_since = context_.now();
  send_installs(slot);
}

bool SlotOwnership::choose_term(uint16_t slot, base::Term above) {
  Slot& state = slots_[slot];
  if (!context_.has_session() || state.is_released) return false;
  if (slot == cluster::kTransactionSlot && state.stage == Slot::Stage::kNotOurs &&
      !context_.may_coordinate()) {
    return false;
  }
  const uint32_t configuration = context_.table().slot(slot).configuration;
  const base::Term highest = std::max({state.seen, state.term, above});
  if (highest.configuration() > configuration) return false;  // the table is old
  uint16_t bump = 0;
  if (highest.configuration() == configuration) {
    if (highest.bump() >= limits::kBumpsUsedUp) {
      output_.slot_requests.push_back({Output::SlotRequest::Kind::kRaiseConfiguration, slot, {}});
    }
    if (highest.bump() == UINT16_MAX) return false;
    bump = static_cast<uint16_t>(highest.bump() + 1);
  }
  state.term = base::Term::of(configuration, bump, cluster::number(context_.self()));
  if (mutated(Mutation::kBumpWithoutTerm) && state.stage == Slot::Stage::kOwned) {
    state.term = highest;
  }
  if (state.stage != Slot::Stage::kInstalling) {
    state.is_deferred = true;
    state.installing_since = context_.now();
  }
  state.stage = Slot::Stage::kInstalling;
  state.installed = state.asked = 0;
  return true;
}

void SlotOwnership::install_soon(uint16_t slot) {
  if (!waits_for_turn(slot)) begin_install(slot);
}

bool SlotOwnership::waits_for_turn(uint16_t slot) {
  // Every transaction needs kTransactionSlot.
  if (installing_.size() < context_.options().installs_at_once || slot == cluster::kTransactionSlot)
    return false;
  if (!std::exchange(slots_[slot].is_due, true)) {
    due_.push_back(slot);
    due_at_ = std::min(due_at_, context_.now() + limits::kInstallTimeout);
  }
  return true;
}

void SlotOwnership::install_due() {
  for (size_t begun = 0; begun < context_.options().installs_at_once && !due_.empty();
       due_.pop_back()) {
    const uint16_t slot = due_.back();
    slots_[slot].is_due = false;
    const bool is_wanted = is_left_to_us(slot) && ReplicaSet(context_.table(), slot).count > 0;
    if (slots_[slot].is_deferred || (is_wanted && begin_install(slot))) ++begun;
    hurry_install(slot);
  }
  due_at_ = due_.empty() ? base::kNever : context_.now() + limits::kInstallTimeout;
}

void SlotOwnership::on_install_answer(const AcceptorRequest& request,
                                      const acceptor::Answer* answer) {
  const uint16_t slot = request.slot;
  Slot& state = slots_[slot];
  note_if_stale(slot, answer);
  if (state.stage != Slot::Stage::kInstalling || state.term != request.term) return;
  const ReplicaSet set(context_.table(), slot);
  const ReplicaMask bit = set.mask_of(request.backend);
  if (bit == 0) return;
  state.asked = static_cast<ReplicaMask>(state.asked & ~bit);
  if (is_applied(answer)) {
    state.installed = static_cast<ReplicaMask>(state.installed | bit);
    note_locked_keys(slot, *answer);
    if (set.is_fence_quorum(state.installed)) activate(slot);
    return;
  }
  if (answer == nullptr || answer->kind != acceptor::AnswerKind::kStale) return;  // retried later
  const cluster::SessionId recorded = context_.table().slot(slot).owner;
  const bool is_wanted = recorded == context_.self() ||
                         cluster::SessionId{state.seen.session} == context_.self() ||
                         !may_own(context_.table(), cluster::SessionId{state.seen.session});
  if (!is_wanted) {
    state.owner = cluster::SessionId{state.seen.session};
    return lose(slot);
  }
  // The term was outbid. Only the first retry is immediate, or two proxies would compete for ever.
  if (state.attempts++ == 0) {
    begin_install(slot);
  } else {
    state.installed = 0;
    state.asked = set.all();  // retry_installs() chooses a new term
  }
}

void SlotOwnership::bump_term(uint16_t slot, base::Term above) {
  ++counters_.term_bumps;
  if (!begin_install(slot, above)) lose(slot);
}

void SlotOwnership::lose(uint16_t slot) {
  Slot& state = slots_[slot];
  const bool was_owned = state.stage == Slot::Stage::kOwned;
  if (was_owned) ++counters_.ownership_lost;
  if (state.stage == Slot::Stage::kInstalling) std::erase(installing_, slot);
  if (std::exchange(state.is_released, false)) std::erase(released_, slot);
  state.stage = Slot::Stage::kNotOurs;
  state.is_deferred = false;
  locked_keys_.forget_slot(slot);
  state.attempts = 0;
  const cluster::SessionId by{state.seen.session};
  if (state.seen > state.term && by != context_.self()) {
    if (may_own(context_.table(), by)) {
      state.owner = by;
    } else if (was_owned && slot == cluster::kTransactionSlot && is_unheld(slot)) {
      // A proxy that has lost its peers still reaches the servers. It would take this slot again
      // and again, and end all transactions each time. It cannot outbid a new configuration.
      output_.slot_requests.push_back({Output::SlotRequest::Kind::kRaiseConfiguration, slot, {}});
    }
  }
  if (is_unheld(slot)) ownership_check_.add_unheld(slot, context_.now());
  listener_.on_slot_lost(slot);
}

void SlotOwnership::note_seen(uint16_t slot, base::Term term) {
  Slot& state = slots_[slot];
  const bool is_news = term > state.seen;
  if (is_news) state.seen = term;
  const cluster::SessionId session{term.session};
  if (session == context_.self() && context_.is_for_this_worker(slot)) {
    // A term that this worker has never used means a damaged fence. A higher term repairs it.
    if (term > state.term && state.stage == Slot::Stage::kOwned) bump_term(slot);
    return;
  }
  if (state.stage == Slot::Stage::kNotOurs) {
    // The group's record is newer than a fence of a session that has ended.
    // The fence of a slot that is due belongs to the former owner.
    if (is_news && may_own(context_.table(), session) && !state.is_due) state.owner = session;
  } else if (term > state.term && state.stage == Slot::Stage::kOwned) {
    lose(slot);  // even if the term was already seen during the install
    // A voter with broken links has raised its term just before it learned that its slots are gone.
    const cluster::ReplicaSession* rival = context_.table().find_session(session);
    if (rival != nullptr && !rival->coordinator && is_left_to_us(slot)) install_soon(slot);
  }
}

void SlotOwnership::note_seen_by_peer(uint16_t slot, base::Term term) {
  if (term.configuration() <= context_.table().slot(slot).configuration) {
    return note_seen(slot, term);
  }
  const cluster::SessionId session{term.session};
  const bool is_other = session != context_.self() && may_own(context_.table(), session);
  if (is_other && slots_[slot].stage == Slot::Stage::kNotOurs) slots_[slot].owner = session;
}

void SlotOwnership::note_confirmed(uint16_t slot, base::Term fence) {
  if (fence.configuration() <= context_.table().slot(slot).configuration) {
    return note_seen(slot, fence);
  }
  // This proxy's table is old, so the term only redirects commands. If the term were stored in
  // `seen` and both servers were wrong, it would block the slot for ever.
  Slot& state = slots_[slot];
  const cluster::SessionId session{fence.session};
  const bool is_other = session != context_.self() && may_own(context_.table(), session);
  if (is_other || state.stage == Slot::Stage::kOwned) lose(slot);
  if (is_other) state.owner = session;
}

bool SlotOwnership::on_stale(Operation& operation, uint8_t replica, base::Term fence_term) {
  const uint16_t slot = operation.key->slot;
  Vote& vote = operation.votes[replica];
  const bool is_repeated =
      std::exchange(vote.has_new_fence, false) && !context_.faults().waits_for_every_replica();
  if (fence_term < operation.attempt.term && !is_term_over(operation) && !is_repeated) {
    vote.has_new_fence = true;
    requests_.ask_vote(
        operation, replica,
        acceptor::Install{operation.attempt.term, operation.set.replicas[replica].joined},
        About::kLazyInstall);
    return true;
  }
  note_seen(slot, fence_term);
  vote.kind = Vote::Kind::kRefused;
  return false;
}

void SlotOwnership::on_time() {
  if (due_at_ <= context_.now()) install_due();
  retry_installs();
  check_ownership();
}

void SlotOwnership::send_install(uint16_t slot, const ReplicaSet::Replica& replica) {
  const base::Term term = slots_[slot].term;
  requests_.send({.about = About::kInstall, .slot = slot, .term = term, .backend = replica.serial},
                 replica.serial, {context_.options().pool, slot, replica.incarnation, {}},
                 acceptor::Install{term, replica.joined});
}

void SlotOwnership::send_installs(uint16_t slot) {
  Slot& state = slots_[slot];
  const ReplicaSet set(context_.table(), slot);
  // If one STALE is not believed, the replicas that have accepted the term may have to confirm it.
  const unsigned done = context_.faults().waits_for_every_replica() ? state.installed : 0u;
  for (const uint8_t i : set.each(~(done | state.asked))) {
    state.asked |= bit_of(i);
    send_install(slot, set.replicas[i]);
  }
  const uint8_t shift = std::min<uint8_t>(state.attempts, limits::kLargestBackoffShift);
  state.retry_at = context_.now() + limits::kRetryDelay * (1 << shift) +
                   base::Duration(random_.below(uint64_t{1'000'000} << shift));
  installs_at_ = std::min(installs_at_, state.retry_at);
}

void SlotOwnership::retry_installs() {
  if (installs_at_ > context_.now()) return;
  installs_at_ = base::kNever;
  const std::vector<uint16_t> slots = installing_;
  for (const uint16_t slot : slots) {
    Slot& state = slots_[slot];
    if (state.stage != Slot::Stage::kInstalling) continue;
    if (state.retry_at > context_.now()) {
      installs_at_ = std::min(installs_at_, state.retry_at);
      continue;
    }
    if (state.seen > state.term) {
      if (!begin_install(slot)) lose(slot);
    } else {
      if (state.attempts < UINT8_MAX) ++state.attempts;
      send_installs(slot);
    }
  }
}

void SlotOwnership::note_locked_keys(uint16_t slot, const acceptor::Answer& installed) {
  if (mutated(Mutation::kInstallIgnoresLockedNames)) return;
  wire::RespCursor names(installed.reply);
  for (wire::RespElement name; names.read(name);) locked_keys_.note(slot, name.text, true);
}

void SlotOwnership::activate(uint16_t slot) {
  Slot& state = slots_[slot];
  state.stage = Slot::Stage::kOwned;
  state.is_deferred = false;  // a check of the fences may have installed the term
  state.attempts = 0;
  state.owner = context_.self();
  ++counters_.takeovers;
  std::erase(installing_, slot);
  if (!due_.empty() && installing_.size() <= context_.options().installs_at_once / 2) install_due();
  listener_.on_slot_owned(slot);
}

bool SlotOwnership::is_unheld(uint16_t slot) const {
  return context_.has_session() && !context_.is_leaving() && context_.is_for_this_worker(slot) &&
         context_.table().slot(slot).owner == context_.self() &&
         slots_[slot].stage == Slot::Stage::kNotOurs;
}

void SlotOwnership::check_ownership() {
  while (const auto slot = ownership_check_.next_unheld(context_.now())) {
    if (!is_unheld(*slot) || mutated(Mutation::kLeaveUnheld)) continue;
    // Without the group the record may be old, and this proxy would disturb the real owner.
    if (context_.has_leader() && begin_install(*slot)) {
      slots_[*slot].owner = context_.self();
    } else {
      ownership_check_.add_unheld(*slot, context_.now());
    }
  }
  uint32_t checked = 0;
  while (const auto slot = ownership_check_.next_slot(context_.now())) {
    if (!is_owned(*slot) || mutated(Mutation::kSkipOwnershipCheck)) continue;
    check_fences(*slot);
    if (++checked == OwnershipCheck::kSlotsAtOnce) return ownership_check_.rest(context_.now());
  }
}

void SlotOwnership::check_fence(uint16_t slot, cluster::BackendSerial backend) {
  const ReplicaSet set(context_.table(), slot);
  for (const uint8_t i : set.each(set.mask_of(backend))) send_install(slot, set.replicas[i]);
}

void SlotOwnership::check_fences(uint16_t slot) {
  const ReplicaSet set(context_.table(), slot);
  for (uint8_t i = 0; i < set.count; ++i) send_install(slot, set.replicas[i]);
}

}  // namespace quorate::quorum
