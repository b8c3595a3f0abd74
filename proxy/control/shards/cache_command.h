// CacheCommand: the requests that the Raft leader sends to one memcached server, as one pipeline.
// Every command may be repeated, and a command that arrives late costs only hits. marks.h explains
// the marks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "consensus/base/result.h"
#include "consensus/cluster/data_mark.h"

namespace quorate::control {

struct CacheCommand {
  cluster::BackendSerial server{};
  bool flushes = false;
  uint32_t term_mark = 0;                         ///< the term mark to write; 0 deletes it
  uint32_t view = 0;                              ///< the view to write, or 0
  std::vector<cluster::BackendSerial> reports{};  ///< the replicas whose reports are read
  std::string mark{};                             ///< the cluster::DataMark to write, or empty
};

/// The result of a command.
struct CacheResult {
  std::string failure{};  ///< empty if the whole command was carried out
  std::string run_id{};
  std::vector<std::string> reports{};  ///< parallel to CacheCommand::reports; "" if there is none
  cluster::DataMark foreign{};  ///< the mark of a server that has got no command because of it
};

/// What a server says about its data. No command may go to a server that is foreign.
struct CacheData {
  cluster::DataMark mark;
  uint64_t items = 0;
};
/// Returns the number of requests, which are appended to `out`.
size_t append_data_question(std::string& out, memcached::CommandSet command_set);
CacheData read_data(std::span<const std::string> replies);
/// Returns the command with the mark that the server needs, or the result for a foreign server.
base::Result<CacheCommand, CacheResult> command_for(const cluster::ClusterMap& map,
                                                    const cluster::Backend& backend,
                                                    const CacheData& data, CacheCommand command);

/// Returns the number of requests, which are appended to `out`.
size_t append_command(std::string& out, memcached::CommandSet command_set,
                      const CacheCommand& command);
/// REQUIRES: `replies` has one reply for each request of the command.
CacheResult read_result(const CacheCommand& command, std::span<const std::string> replies);

}  // namespace quorate::control
