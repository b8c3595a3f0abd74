#include "proxy/quorum/ownership/slots.h"

#include <utility>

#include "backends/wire/resp_cursor.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

namespace {

bool same_places(const ReplicaSet& a, const ReplicaSet& b) {
  if (a.configuration != b.configuration || a.count != b.count || a.members != b.members ||
      a.next != b.next || a.needed != b.needed || a.needed_next != b.needed_next) {
    return false;
  }
  for (uint8_t i = 0; i < a.count; ++i) {
    if (a.places[i].serial != b.places[i].serial ||
        a.places[i].incarnation != b.places[i].incarnation) {
      return false;
    }
  }
  return true;
}

/// Like operator==, but skips the unused places. Each new table is compared slot by slot.
bool is_same_view(const cluster::SlotView& a, const cluster::SlotView& b) {
  return a.configuration == b.configuration && a.phase == b.phase && a.owner == b.owner &&
         std::ranges::equal(a.members.all(), b.members.all()) &&
         std::ranges::equal(a.next.all(), b.next.all());
}

/// A fence of any other session names no owner: that session has ended, or has broken links.
bool may_own(const cluster::ReplicaTable& table, cluster::SessionId id) {
  const cluster::ReplicaSession* session = table.find_session(id);
  return session != nullptr && session->coordinator;
}

}  // namespace

Slots::Slots(const Context& context, Output& output, Counters& counters, Requests& requests,
             Listener& listener)
    : context_(context),
      output_(output),
      counters_(counters),
      requests_(requests),
      listener_(listener),
      slots_(cluster::kSlots),
      random_(context.options().seed) {}

void Slots::adopt(const cluster::ReplicaTable* before, bool is_new_session) {
  if (before == nullptr || is_new_session ||
      !std::ranges::equal(before->sessions(), context_.table().sessions())) {
    patrol_.hurry(context_.now());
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
      patrol_.hurry(context_.now());
      state.owner = view.owner;
      const bool keeps = view.owner == context_.self() && context_.has_session();
      if (state.stage == Slot::Stage::kOwned && same_backends && goes_to_newcomer(slot, *before)) {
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
      const bool is_other_set = !same_places(old_set, new_set);
      if (is_other_set && mutated(Mutation::kSkipInstallOfNewMembers)) continue;
      if (is_late || is_other_set) begin_install(slot);
    }
    const bool wanted = state.owner == context_.self() && context_.has_session() &&
                        context_.is_for_this_worker(slot);
    if (wanted && state.stage == Slot::Stage::kNotOurs && new_set.count > 0 &&
        !context_.is_leaving()) {
      install_soon(slot);
    }
    if (new_set.count > 0 && is_vacant(slot)) patrol_.add_vacancy(slot, context_.now());
  }
}

bool Slots::goes_to_newcomer(uint16_t slot, const cluster::ReplicaTable& before) const {
  const cluster::SlotView& view = context_.table().slot(slot);
  return view.configuration == before.slot(slot).configuration && view.owner != context_.self() &&
         view.owner != cluster::SessionId{} && !may_own(before, view.owner);
}

cluster::SessionId Slots::owner_of(uint16_t slot) const {
  const cluster::SessionId believed = slots_[slot].owner;
  if (believed != cluster::SessionId{} && may_own(context_.table(), believed)) {
    return believed;
  }
  return context_.table().slot(slot).owner;
}

bool Slots::is_left_to_us(uint16_t slot) const {
  return context_.has_session() && !context_.is_leaving() && context_.is_for_this_worker(slot) &&
         slots_[slot].stage == Slot::Stage::kNotOurs && owner_of(slot) == context_.self();
}

bool Slots::is_term_over(const Operation& operation) const {
  const Slot& state = slots_[operation.key->slot];
  return state.stage != Slot::Stage::kOwned || state.term != operation.attempt.term;
}

uint32_t Slots::count_owned() const {
  return static_cast<uint32_t>(std::ranges::count_if(
      slots_, [](const Slot& slot) { return slot.stage == Slot::Stage::kOwned; }));
}

uint32_t Slots::count_unowned() const {
  if (!context_.has_table()) return 0;
  uint32_t unowned = 0;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const cluster::SessionId recorded = context_.table().slot(slot).owner;
    const bool is_due = context_.is_for_this_worker(slot) &&
                        (recorded == context_.self() || recorded == cluster::SessionId{});
    if (is_due && !is_owned(slot)) ++unowned;
  }
  return unowned;
}

bool Slots::begin_install(uint16_t slot) {
  Slot& state = slots_[slot];
  if (!context_.has_session() || state.is_released) return false;
  if (slot == cluster::kHomeSlot && state.stage == Slot::Stage::kNotOurs &&
      !context_.may_be_home()) {
    return false;
  }
  const uint32_t configuration = context_.table().slot(slot).configuration;
  const base::Term highest = std::max(state.seen, state.term);
  if (highest.configuration() > configuration) return false;  // the table is old
  uint16_t bump = 0;
  if (highest.configuration() == configuration) {
    if (highest.bump() >= limits::kBumpsUsedUp) {
      output_.wishes.push_back({Output::Wish::Kind::kRaiseConfiguration, slot, {}});
    }
    if (highest.bump() == UINT16_MAX) return false;
    bump = static_cast<uint16_t>(highest.bump() + 1);
  }
  state.term = base::Term::of(configuration, bump, cluster::number(context_.self()));
  if (mutated(Mutation::kSelfBumpWithoutTerm) && state.stage == Slot::Stage::kOwned) {
    state.term = highest;
  }
  if (state.stage != Slot::Stage::kInstalling) {
    installing_.push_back(slot);
    state.installing_since = context_.now();
  }
  state.stage = Slot::Stage::kInstalling;
  state.installed = state.asked = 0;
  send_installs(slot);
  return true;
}

void Slots::install_soon(uint16_t slot) {
  // Every transaction needs the home.
  if (installing_.size() < limits::kInstallsAtOnce || slot == cluster::kHomeSlot) {
    begin_install(slot);
  } else if (!std::exchange(slots_[slot].is_due, true)) {
    due_.push_back(slot);
    due_at_ = std::min(due_at_, context_.now() + limits::kInstallPatience);
  }
}

void Slots::install_due() {
  for (size_t begun = 0; begun < limits::kInstallsAtOnce && !due_.empty(); due_.pop_back()) {
    const uint16_t slot = due_.back();
    slots_[slot].is_due = false;
    const bool is_wanted = is_left_to_us(slot) && ReplicaSet(context_.table(), slot).count > 0;
    if (is_wanted && begin_install(slot)) ++begun;
  }
  due_at_ = due_.empty() ? base::kNever : context_.now() + limits::kInstallPatience;
}

void Slots::on_install_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  const uint16_t slot = request.slot;
  Slot& state = slots_[slot];
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kStale) {
    note_seen(slot, answer->floor);
  }
  if (state.stage != Slot::Stage::kInstalling || state.term != request.term) return;
  const ReplicaSet set(context_.table(), slot);
  const PlaceMask bit = set.mask_of(request.backend);
  if (bit == 0) return;
  state.asked = static_cast<PlaceMask>(state.asked & ~bit);
  if (is_applied(answer)) {
    state.installed = static_cast<PlaceMask>(state.installed | bit);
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

void Slots::self_bump(uint16_t slot) {
  ++counters_.self_bumps;
  if (!begin_install(slot)) lose(slot);
}

void Slots::lose(uint16_t slot) {
  Slot& state = slots_[slot];
  const bool was_owned = state.stage == Slot::Stage::kOwned;
  if (was_owned) ++counters_.depositions;
  if (state.stage == Slot::Stage::kInstalling) std::erase(installing_, slot);
  if (std::exchange(state.is_released, false)) std::erase(released_, slot);
  state.stage = Slot::Stage::kNotOurs;
  locked_keys_.forget_slot(slot);
  state.attempts = 0;
  const cluster::SessionId by{state.seen.session};
  if (state.seen > state.term && by != context_.self()) {
    if (may_own(context_.table(), by)) {
      state.owner = by;
    } else if (was_owned && slot == cluster::kHomeSlot && is_vacant(slot)) {
      // A proxy that has lost its peers still reaches the servers. It would take the home again and
      // again, and end all transactions each time. It cannot outbid a new configuration.
      output_.wishes.push_back({Output::Wish::Kind::kRaiseConfiguration, slot, {}});
    }
  }
  if (is_vacant(slot)) patrol_.add_vacancy(slot, context_.now());
  listener_.on_slot_lost(slot);
}

void Slots::note_seen(uint16_t slot, base::Term term) {
  Slot& state = slots_[slot];
  const bool is_news = term > state.seen;
  if (is_news) state.seen = term;
  const cluster::SessionId session{term.session};
  if (session == context_.self() && context_.is_for_this_worker(slot)) {
    // A term that this worker has never used means a damaged fence. A higher term repairs it.
    if (term > state.term && state.stage == Slot::Stage::kOwned) self_bump(slot);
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

void Slots::note_seen_by_peer(uint16_t slot, base::Term term) {
  if (term.configuration() <= context_.table().slot(slot).configuration) {
    return note_seen(slot, term);
  }
  const cluster::SessionId session{term.session};
  const bool is_other = session != context_.self() && may_own(context_.table(), session);
  if (is_other && slots_[slot].stage == Slot::Stage::kNotOurs) slots_[slot].owner = session;
}

void Slots::note_confirmed(uint16_t slot, base::Term fence) {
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

bool Slots::on_stale(Operation& operation, uint8_t place, base::Term floor) {
  const uint16_t slot = operation.key->slot;
  if (floor < operation.attempt.term && !is_term_over(operation)) {
    requests_.ask_vote(
        operation, place,
        acceptor::Install{operation.attempt.term, operation.set.places[place].joined},
        About::kLazyInstall);
    return true;
  }
  note_seen(slot, floor);
  operation.votes[place].kind = Vote::Kind::kRefused;
  return false;
}

void Slots::on_time() {
  if (due_at_ <= context_.now()) install_due();
  retry_installs();
  patrol();
}

void Slots::send_install(uint16_t slot, const ReplicaSet::Place& place) {
  const base::Term term = slots_[slot].term;
  requests_.send({.about = About::kInstall, .slot = slot, .term = term, .backend = place.serial},
                 place.serial, {context_.options().pool, slot, place.incarnation, {}},
                 acceptor::Install{term, place.joined});
}

void Slots::send_installs(uint16_t slot) {
  Slot& state = slots_[slot];
  const ReplicaSet set(context_.table(), slot);
  for (uint8_t i = 0; i < set.count; ++i) {
    if (((state.installed | state.asked) & 1u << i) != 0) continue;
    state.asked |= bit_of(i);
    send_install(slot, set.places[i]);
  }
  const uint8_t shift = std::min<uint8_t>(state.attempts, limits::kLargestBackoffShift);
  state.retry_at = context_.now() + limits::kRetryDelay * (1 << shift) +
                   base::Duration(random_.below(uint64_t{1'000'000} << shift));
  installs_at_ = std::min(installs_at_, state.retry_at);
}

void Slots::retry_installs() {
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

void Slots::note_locked_keys(uint16_t slot, const acceptor::Answer& installed) {
  if (mutated(Mutation::kInstallIgnoresLockedNames)) return;
  wire::RespCursor names(installed.reply);
  for (wire::RespElement name; names.read(name);) locked_keys_.note(slot, name.text, true);
}

void Slots::activate(uint16_t slot) {
  Slot& state = slots_[slot];
  state.stage = Slot::Stage::kOwned;
  state.attempts = 0;
  state.owner = context_.self();
  ++counters_.takeovers;
  std::erase(installing_, slot);
  if (!due_.empty() && installing_.size() <= limits::kInstallsAtOnce / 2) install_due();
  listener_.on_slot_owned(slot);
}

bool Slots::is_vacant(uint16_t slot) const {
  return context_.has_session() && !context_.is_leaving() && context_.is_for_this_worker(slot) &&
         context_.table().slot(slot).owner == context_.self() &&
         slots_[slot].stage == Slot::Stage::kNotOurs;
}

void Slots::patrol() {
  while (const auto slot = patrol_.next_vacancy(context_.now())) {
    if (!is_vacant(*slot) || mutated(Mutation::kLeaveVacant)) continue;
    // Without the group the record may be old, and this proxy would disturb the real owner.
    if (context_.is_in_touch() && begin_install(*slot)) {
      slots_[*slot].owner = context_.self();
    } else {
      patrol_.add_vacancy(*slot, context_.now());
    }
  }
  uint32_t checked = 0;
  while (const auto slot = patrol_.next_slot(context_.now())) {
    if (!is_owned(*slot) || mutated(Mutation::kSkipPatrol)) continue;
    check_fences(*slot);
    if (++checked == Patrol::kSlotsAtOnce) return patrol_.rest(context_.now());
  }
}

void Slots::check_fences(uint16_t slot) {
  const ReplicaSet set(context_.table(), slot);
  for (uint8_t i = 0; i < set.count; ++i) send_install(slot, set.places[i]);
}

}  // namespace quorate::quorum
