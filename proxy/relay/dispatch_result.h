// DispatchResult: the result of dispatching one command. The command is done, or it must wait.
//
// A wait travels up as a return value, and ClientReader stores it in session.wait. A command that
// has started is done; if its session's later commands must wait, it calls hold_later_commands().
#pragma once

#include <cstddef>

#include "proxy/session/session.h"

namespace quorate::relay {

/// A command that is done was sent, answered or refused, and its bytes are consumed. A command that
/// waits is not consumed: the same bytes are dispatched again when the wait is over.
class [[nodiscard]] DispatchResult {
 public:
  /// Implicit, so that a function can `return Wait::kBackend`. Wait::kNone means done.
  constexpr DispatchResult(session::Wait wait) : wait_(wait) {}

  constexpr bool is_done() const { return wait_ == session::Wait::kNone; }
  constexpr session::Wait wait() const { return wait_; }

 private:
  session::Wait wait_;
};

inline constexpr DispatchResult kDone{session::Wait::kNone};

/// The result of reading from a client's bytes. If neither field is set, more bytes are needed.
struct [[nodiscard]] Consumed {
  /// Implicit, so that a function can return a number of bytes.
  constexpr Consumed(size_t count) : bytes(count) {}
  /// Consumes a command of `size` bytes, unless the command waits.
  constexpr Consumed(DispatchResult progress, size_t size)
      : bytes(progress.is_done() ? size : 0), wait(progress.wait()) {}

  size_t bytes;
  session::Wait wait = session::Wait::kNone;
};

/// A value of an enum that has kWait, with the reason for that wait. Both constructors are
/// implicit.
template <class Enum>
struct [[nodiscard]] OrWait {
  constexpr OrWait(Enum value) : result(value) {}
  constexpr OrWait(session::Wait reason) : result(Enum::kWait), wait(reason) {}

  Enum result;
  session::Wait wait = session::Wait::kNone;
};

}  // namespace quorate::relay
