// Progress: the result of dispatching one command. The command is done, or it must wait.
#pragma once

#include "proxy/session/session.h"

namespace quorate::relay {

/// A command that is done was sent, answered or refused, and its bytes are consumed. A command that
/// waits is not consumed: the same bytes are dispatched again when the wait is over.
class [[nodiscard]] Progress {
 public:
  /// Implicit, so that a function can `return Wait::kBackend`. Wait::kNone means done.
  constexpr Progress(session::Wait wait) : wait_(wait) {}

  constexpr bool is_done() const { return wait_ == session::Wait::kNone; }
  constexpr session::Wait wait() const { return wait_; }

 private:
  session::Wait wait_;
};

inline constexpr Progress kDone{session::Wait::kNone};

}  // namespace quorate::relay
