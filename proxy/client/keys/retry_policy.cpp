#include "proxy/client/keys/retry_policy.h"

#include <chrono>
#include <optional>
#include <string>
#include <thread>

#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"

namespace quorate::keys {

void RetryPolicy::run(const std::function<void()>& step) {
  constexpr std::chrono::milliseconds kPause{200};
  std::optional<base::Instant> deadline;
  for (int failures = 0;; ++failures) {
    check();
    try {
      return step();
    } catch (const TransientError& error) {
      if (!length_) throw;
      if (deadline && common::monotonic_now() >= *deadline) {
        throw RepeatedError(error);
      }
      if (!deadline) deadline = common::monotonic_now() + *length_;
      if (failures == 1) callbacks_.note(std::string(error.what()) + "; trying again");
    }
    has_repeated_ = true;
    std::this_thread::sleep_for(kPause);
  }
}

void RetryPolicy::check() const {
  if (const auto why = callbacks_.interruption()) throw Error(*why);
}

}  // namespace quorate::keys
