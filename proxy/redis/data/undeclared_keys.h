// UndeclaredKeys: counts the calls of scripts that may use keys of another backend, for the
// metrics. It refuses nothing; ScriptKeyFilter makes such calls fail.
//
// A script runs on the backend of its KEYS, and that server cannot tell its own keys from others.
// The proxy sees two signs without changing the script: a call that names no key, and a key in the
// script's text (script_keys.h) that is neither in KEYS nor tied to them by a hash tag.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "backends/redis/script_keys.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class UndeclaredKeys {
 public:
  explicit UndeclaredKeys(Core& relay) : relay_(relay) {}

  /// Examines EVAL, EVALSHA, FCALL and their read-only forms, and ignores other commands.
  void count(const Command& command);

 private:
  struct Script {
    std::vector<ScriptKey> keys;
    std::optional<uint64_t> missed_at;  ///< ScriptCache::puts() when the cache lacked the script
  };

  const std::vector<ScriptKey>& keys_of(const Command& command);

  Core& relay_;
  std::unordered_map<uint64_t, Script> scripts_;  // by a hash of the text or name; kMaxExamined
  std::string key_;                               // scratch buffer
};

}  // namespace quorate::redis
