// ServerProgress: how far a Redis server has come, in its replication stream and in its writes. The
// only source is INFO, whose bytes are not trusted. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

struct ServerProgress {
  std::string run_id;  ///< empty if the reply was an error
  bool is_primary = false;
  bool is_loading = false;
  std::string stream;   ///< master_replid
  uint64_t offset = 0;  ///< of the last byte that the server has written or applied
  /// The stream that the server copied before it became a primary, and the offset of the first byte
  /// that it did not get. Empty and 0 if there is none.
  std::string former_stream;
  uint64_t former_end = 0;
  uint64_t backlog_begin = 0;  ///< the oldest offset that PSYNC can ask for; 0 without a backlog
  uint64_t backlog_size = 0;
  uint64_t writes = 0;  ///< successful calls of commands that write, or that quorate does not know
  uint64_t rewrites = 0;  ///< successful calls of CONFIG REWRITE
  uint64_t keys = 0;      ///< in all databases
  uint64_t data_bytes = 0;
  /// The keys that the server has loaded from its disk; `keys` if the server does not tell.
  uint64_t loaded_keys = 0;
  bool appends = false;  ///< aof_enabled:1
  /// True while the files may lag by more than the settings say: a snapshot or a new append-only
  /// file is being written, or a write or a sync of that file has not succeeded yet.
  bool is_writing_files = false;
  uint64_t last_save = 0;  ///< changes with each snapshot that succeeds; by the server's clock
};

/// The two requests whose replies read_progress() needs. Redis 6.2 takes one section at a time.
inline const std::string kAskProgress =
    wire::encode_command({wire::own_spelling("INFO")}) +
    wire::encode_command({wire::own_spelling("INFO"), "commandstats"});

/// Parses one or more replies to INFO, in RESP2. No number of the result exceeds 2^56.
ServerProgress read_progress(std::string_view info);

}  // namespace quorate::redis
