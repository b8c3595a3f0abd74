// The program's exit codes, which all commands share.
#pragma once

namespace quorate {

enum ExitCode : int {
  kExitOk = 0,
  kExitFailed = 1,
  kExitUsage = 2,
  kExitConfiguration = 3,
  kExitUnreachable = 4,
  kExitNoLeader = 5,
  kExitDeviated = 6,  ///< a drill's hypothesis did not hold
};

}  // namespace quorate
