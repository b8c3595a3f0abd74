// ReplyHooks: lets a filter see or replace the reply to a command. A hook belongs to a reply slot.
//
// Every reply passes relay::Output, in every mode and after any split or retry, and so do the
// proxy's own errors. Output runs a slot's hooks with the whole reply, when the slot is the oldest
// and the client has room. So replies that grow in a hook wait in their smaller form.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/link/counters.h"

namespace quorate::session {

class OpenWrites;
struct Session;

class ReplyHandler {
 public:
  /// Returns the reply for the client: `reply`, or bytes that last until the next call. `reply` is
  /// empty if the client gets none. `note` is what the hook was added with.
  virtual std::string_view on_reply(Session& session, std::string_view note,
                                    std::string_view reply) = 0;
  /// Returns the client's error for a reply that `limit` did not allow to collect.
  virtual std::string_view on_too_large(Session& session, std::string_view note,
                                        link::ClientLimit limit) = 0;
  /// Returns false if a large reply that begins with `start` may stream past the hook.
  virtual bool needs_reply(std::string_view /*note*/, std::string_view /*start*/) { return true; }
  /// The command has failed, or its client is closed before the reply. The call comes at once, and
  /// also if the client wants no reply.
  virtual void on_failure(std::string_view /*note*/, link::Failure) {}
  /// Frees what a large reply has left. The bytes of the last call are no longer used.
  virtual void trim() {}

 protected:
  ~ReplyHandler() = default;
};

/// The hooks of one slot, and its reply so far.
struct HookedSlot {
  struct Hook {
    ReplyHandler* handler;
    size_t note_begin;
  };
  enum class State : uint8_t { kWaiting, kCollecting, kComplete };

  uint32_t slot = 0;
  State state = State::kWaiting;
  std::optional<link::ClientLimit> exceeded;  ///< the reply was dropped
  std::vector<Hook> hooks;                    ///< the last runs first; empty if the entry is free
  std::string notes;
  std::string reply;

  /// Visits the handlers with their notes, the last hook first.
  template <class Visit>
  void for_each_hook(Visit visit) const {
    std::string_view rest = notes;
    for (auto hook = hooks.rbegin(); hook != hooks.rend(); ++hook) {
      visit(*hook->handler, rest.substr(hook->note_begin));
      rest = rest.substr(0, hook->note_begin);
    }
  }
};

class ReplyHooks {
 public:
  ReplyHooks();
  ~ReplyHooks();

  /// Adds a hook to `slot`, which the next command will open.
  void add(uint32_t slot, ReplyHandler& handler, std::string_view note);
  /// Removes the last hook of `slot`, because its command was not dispatched.
  void remove_last(uint32_t slot);
  /// Removes all hooks of the slot. The entry must not be used afterwards.
  void remove(HookedSlot& hooked);
  /// Calls on_failure() of the slot's hooks, unless they have the slot's whole reply.
  void report_failure(uint32_t slot, link::Failure failure);

  HookedSlot* find(uint32_t slot) {
    if (used_ == 0) return nullptr;
    HookedSlot& entry = entries_[slot & (entries_.size() - 1)];
    return entry.slot == slot && !entry.hooks.empty() ? &entry : nullptr;
  }
  bool empty() const { return used_ == 0; }
  /// Returns the memory without the collected replies, which ReplySlots counts.
  size_t held_bytes() const;

  /// Redis: returns the handler's note for the reply of EXEC. It outlives the Transaction, since
  /// EXEC may wait.
  std::string& exec_note_of(ReplyHandler& handler);
  /// Returns the number of hooks that it has added: one for each note that is not empty.
  size_t add_exec_notes(uint32_t slot);
  void clear_exec_notes();

  std::unique_ptr<OpenWrites> writes;  ///< exists once a near cache had to hear of a write
  bool is_renaming = false;            ///< see Session::is_renaming()

 private:
  struct ExecNote {
    ReplyHandler* handler;
    std::string note;
  };

  HookedSlot& entry_for(uint32_t slot);

  std::vector<HookedSlot> entries_;  // by slot; the size is a power of two
  std::vector<ExecNote> exec_notes_;
  size_t used_ = 0;
  size_t note_bytes_ = 0;
};

}  // namespace quorate::session
