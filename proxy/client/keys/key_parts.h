// Reads a large Redis key in parts, as the commands that make it. No command and no part has more
// than about 1,000 elements or 256 KiB, unless one element is larger. Called by KeyReader.
//
// The parts are not the value of one moment. If the key changes meanwhile, they may make a value
// that it never had. So the caller must learn of changes in another way, and read the key again.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "proxy/client/keys/record.h"

namespace quorate::keys {

/// Above this size in a server's memory, one command for the whole key would block that server.
inline constexpr uint64_t kLargeKeyBytes = uint64_t{4} << 20;

/// Returns false for the type of a module.
bool has_parts(std::string_view type);

struct LargeKey {
  std::string key;
  std::string type;            ///< has_parts() is true for it
  bool skips_entries = false;  ///< of a stream; only Digest::groups is then valid
};

/// Unlike a whole record, a part must be written only once, and behind the earlier parts.
using PartSink = std::function<void(Record& part)>;
/// Returns the server's reply. It throws for an error, unless shows_change() is true for it.
using AskServer = std::function<RespTree(const Words& command)>;

/// Returns true for an error which says that a key, its type or one of its groups is gone.
bool shows_change(const RespTree& reply);

/// Passes the value to `sink`, without any expiry. Returns false if the key has noticeably changed.
bool read_parts(const LargeKey& large, const AskServer& ask, const PartSink& sink);

}  // namespace quorate::keys
