// CommandTraces: the times and the first bytes of a session's unanswered commands, for the slow
// log. relay::Tracer explains the method.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "backends/link/counters.h"
#include "consensus/base/time.h"
#include "proxy/session/key_start.h"

namespace quorate::session {

struct CommandTrace {
  static constexpr size_t kBytes = 128;

  /// The trace is valid only for this client and slot, because other sessions have used its memory.
  uint64_t client_id = 0;
  uint32_t slot = 0;
  uint32_t backend = 0;  ///< only with `has_backend`
  base::Instant arrival{};
  base::Instant sent{};      ///< the start of the last attempt
  base::Instant answered{};  ///< only with `awaited_acks`: when the primary replied
  std::optional<link::Failure> failure;
  bool has_backend = false;
  bool awaited_acks = false;
  bool has_ended = true;
  uint8_t size = 0;                ///< 0 while the bytes are only on a link
  KeyStart key;                    ///< see Tracer::note_key()
  std::array<char, kBytes> bytes;  ///< `size` bytes; later commands may follow a short command
};

struct CommandTraces {
  /// By slot, modulo `capacity`. Most sessions have none.
  std::unique_ptr<CommandTrace[]> ring;
  base::Instant due{};      ///< no command is slow before this time
  uint32_t capacity = 0;    ///< 0 without a ring
  uint32_t first_slot = 0;  ///< the first slot that has used this ring
  uint32_t login_slot = 0;  ///< the commands before this slot had another user
  uint8_t order = 0;        ///< log2 of the capacity of this ring, or of the next

  CommandTrace& at(uint32_t slot) const { return ring[slot & (capacity - 1)]; }
  size_t held_bytes() const { return capacity * sizeof(CommandTrace); }
};

}  // namespace quorate::session
