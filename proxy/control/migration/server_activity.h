// ServerActivity: notices the commands that change a server's data without a word to CLIENT
// TRACKING, from the counters in the server's INFO. Pure; called by the copier.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "backends/redis/info.h"

namespace quorate::control {

class ServerActivity {
 public:
  struct Changes {
    /// What has made all earlier copies useless, as words that continue the server's name, or "".
    std::string reset{};
    bool has_evicted = false;
    bool groups = false;     ///< the state of existing consumer groups
    bool streams = false;    ///< anything about any stream
    bool functions = false;  ///< the function libraries
  };

  /// Returns what has happened since the last call. `info` has the sections stats and commandstats.
  /// The first call reports nothing.
  Changes look(const redis::Info& info);

 private:
  struct Counters {
    std::string resets;
    std::string groups;
    std::string streams;
    std::string functions;
    uint64_t commands = 0;
    uint64_t evictions = 0;
  };

  std::optional<Counters> last_;
};

}  // namespace quorate::control
