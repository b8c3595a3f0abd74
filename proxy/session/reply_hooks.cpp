#include "proxy/session/reply_hooks.h"

#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/release.h"
#include "proxy/session/open_writes.h"

namespace quorate::session {

namespace {

// An idle client keeps so much, so that its next commands allocate nothing.
constexpr size_t kKeptEntries = 128;
constexpr size_t kKeptNoteBytes = 512;

}  // namespace

ReplyHooks::ReplyHooks() = default;
ReplyHooks::~ReplyHooks() = default;

HookedSlot& ReplyHooks::entry_for(uint32_t slot) {
  if (entries_.empty()) entries_.resize(1);
  while (true) {
    HookedSlot& entry = entries_[slot & (entries_.size() - 1)];
    if (entry.hooks.empty() || entry.slot == slot) return entry;
    std::vector<HookedSlot> grown(entries_.size() * 2);
    for (HookedSlot& old : entries_) {
      if (!old.hooks.empty()) grown[old.slot & (grown.size() - 1)] = std::move(old);
    }
    entries_ = std::move(grown);
  }
}

void ReplyHooks::add(uint32_t slot, ReplyHandler& handler, std::string_view note) {
  HookedSlot& entry = entry_for(slot);
  if (entry.hooks.empty()) ++used_;
  entry.slot = slot;
  entry.hooks.push_back({&handler, entry.notes.size()});
  entry.notes.append(note);
  note_bytes_ += note.size();
}

void ReplyHooks::remove_last(uint32_t slot) {
  HookedSlot* entry = find(slot);
  if (entry == nullptr) return;
  if (entry->hooks.size() == 1) return remove(*entry);
  note_bytes_ -= entry->notes.size() - entry->hooks.back().note_begin;
  entry->notes.resize(entry->hooks.back().note_begin);
  entry->hooks.pop_back();
}

void ReplyHooks::remove(HookedSlot& hooked) {
  ASSERT(hooked.reply.empty());
  note_bytes_ -= hooked.notes.size();
  hooked.state = HookedSlot::State::kWaiting;
  hooked.exceeded.reset();
  hooked.hooks.clear();
  hooked.notes.clear();
  if (hooked.notes.capacity() > kKeptNoteBytes) base::release(hooked.notes);
  if (--used_ == 0 && entries_.size() > kKeptEntries) base::release(entries_);
}

void ReplyHooks::report_failure(uint32_t slot, link::Failure failure) {
  const HookedSlot* hooked = find(slot);
  if (hooked == nullptr || hooked->state == HookedSlot::State::kComplete) return;
  hooked->for_each_hook([failure](ReplyHandler& handler, std::string_view note) {
    handler.on_failure(note, failure);
  });
}

std::string& ReplyHooks::exec_note_of(ReplyHandler& handler) {
  for (ExecNote& one : exec_notes_) {
    if (one.handler == &handler) return one.note;
  }
  return exec_notes_.emplace_back(ExecNote{&handler, {}}).note;
}

size_t ReplyHooks::add_exec_notes(uint32_t slot) {
  size_t added = 0;
  for (const ExecNote& one : exec_notes_) {
    if (one.note.empty()) continue;
    add(slot, *one.handler, one.note);
    ++added;
  }
  return added;
}

void ReplyHooks::clear_exec_notes() {
  for (ExecNote& one : exec_notes_) {
    one.note.clear();
    if (one.note.capacity() > kKeptNoteBytes) base::release(one.note);
  }
}

size_t ReplyHooks::held_bytes() const {
  size_t bytes = entries_.size() * sizeof(HookedSlot) + note_bytes_;
  for (const ExecNote& one : exec_notes_) bytes += one.note.size();
  return bytes + (writes != nullptr ? writes->held_bytes() : 0);
}

}  // namespace quorate::session
