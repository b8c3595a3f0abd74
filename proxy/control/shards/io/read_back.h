// Reads back the writes that a former primary has not shipped, as a replica would ask for them:
//
//   wait for min-replicas-to-write 99 ─► INFO ─► PSYNC ─► StreamTail ─► LostFile
//
// The setting ends the stream: proxies with an old map, and commands that still lie in the server's
// sockets, get -NOREPLICAS from then on. Failover makes it, and keeps it until the record is final.
// This function changes nothing at the server, so it does no harm at a former leader.
//
// The function waits for the server and the disk, so it runs on a thread of its own.
#pragma once

#include <cstdint>
#include <filesystem>
#include <stop_token>
#include <string>
#include <vector>

#include "backends/redis/command_names.h"
#include "backends/redis/stream_tail.h"
#include "consensus/cluster/loss.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

struct ReadBack {
  enum class End : uint8_t {
    kRead,
    kImpossible,   ///< another attempt would end in the same way
    kInterrupted,  ///< another attempt may succeed
  };
  End end = End::kInterrupted;
  std::string problem;  ///< with kRead: why the file is missing or incomplete, or empty
  redis::StreamTail::Count found{};
  bool has_file = false;
  std::vector<std::string> keys{};  ///< the first keys that the tail writes; printable
};

/// `loss.findings` names the stream and the offset. A tail without writes leaves no file.
ReadBack read_back(const relay::BackendPlan& server, const redis::CommandNames& names,
                   const cluster::Loss& loss, const std::filesystem::path& file,
                   const std::stop_token& stop);

}  // namespace quorate::control
