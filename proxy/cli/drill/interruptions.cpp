#include "proxy/cli/drill/interruptions.h"

#include <atomic>

namespace quorate::cli {

namespace {

std::atomic<int> interruption_count = 0;
std::atomic<int> last_interruption = 0;

void count_interruption(int number) {
  last_interruption = number;
  if (++interruption_count < 3 || number != SIGINT) return;
  static_cast<void>(std::signal(number, SIG_DFL));
  static_cast<void>(std::raise(number));
}

}  // namespace

Interruptions::Interruptions() {
  interruption_count = 0;
  for (size_t index = 0; index < kSignals.size(); ++index) {
    const int number = kSignals[index];
    ::sigaction(number, nullptr, &earlier_[index]);
    if (number == SIGHUP && earlier_[index].sa_handler == SIG_IGN) continue;  // under nohup
    struct sigaction action{};
    // If the parent has left SIGCHLD ignored, no exit code of a command could be read.
    action.sa_handler = number == SIGPIPE || number == SIGTSTP ? SIG_IGN
                        : number == SIGCHLD                    ? SIG_DFL
                                                               : count_interruption;
    action.sa_flags = SA_RESTART;
    ::sigaction(number, &action, nullptr);
  }
}

Interruptions::~Interruptions() {
  for (size_t index = 0; index < kSignals.size(); ++index) {
    ::sigaction(kSignals[index], &earlier_[index], nullptr);
  }
}

int Interruptions::count() const { return interruption_count; }

std::string Interruptions::last() const {
  const int number = last_interruption;
  return number == SIGINT ? "Ctrl-C" : number == SIGTERM ? "SIGTERM" : "SIGHUP";
}

}  // namespace quorate::cli
