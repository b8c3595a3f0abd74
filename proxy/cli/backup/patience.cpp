#include "proxy/cli/backup/patience.h"

#include <chrono>
#include <optional>
#include <string>
#include <thread>

#include "proxy/cli/backup/trouble.h"
#include "proxy/common/clock.h"

namespace quorate::backup {

void Patience::run(const std::function<void()>& step) {
  constexpr std::chrono::milliseconds kPause{200};
  std::optional<base::Instant> deadline;
  for (int failures = 0;; ++failures) {
    check();
    try {
      return step();
    } catch (const PassingTrouble& trouble) {
      if (deadline && common::monotonic_now() >= *deadline) {
        throw Trouble(trouble.what(), trouble.exit_code());
      }
      if (!deadline) deadline = common::monotonic_now() + length_;
      if (failures == 1) progress_.note(std::string(trouble.what()) + "; trying again");
    }
    has_repeated_ = true;
    std::this_thread::sleep_for(kPause);
  }
}

void Patience::check() const {
  if (signals_.count() > tolerated_) throw Trouble("stopped by " + signals_.last());
}

}  // namespace quorate::backup
