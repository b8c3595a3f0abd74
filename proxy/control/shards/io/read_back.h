// Reads back the writes that a former primary has not shipped, as a replica would ask for them:
//
//   WATCH ~q:view ─► INFO ─► min-replicas-to-write 99 ─► INFO ─► PSYNC ─► StreamTail ─► LostFile
//
// The setting ends the stream: proxies with an old map, and commands that still lie in the server's
// sockets, get -NOREPLICAS from then on. The setting stays until the server is a replica, or is
// fenced (consensus/failover/fencing.h). It is made only at the process of the record, and only
// while the server's view is older than the failover. So a former leader cannot stop a server that
// is the primary again.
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
