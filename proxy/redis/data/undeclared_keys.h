// UndeclaredKeys: counts the calls of scripts that may use keys of another backend, for the
// metrics. It refuses nothing; ScriptKeyFilter makes such calls fail.
//
// A script runs on the backend of its KEYS, and that server cannot tell its own keys from others.
// The proxy sees two signs without changing the script: a call that names no key, and a key in the
// script's text (script_keys.h) that is neither in KEYS nor tied to them by a hash tag.
#pragma once

#include <string>

#include "proxy/redis/workload/workload_recorder.h"

namespace quorate::redis {

class UndeclaredKeys {
 public:
  UndeclaredKeys(Core& relay, WorkloadRecorder& workload) : relay_(relay), workload_(workload) {}

  /// Examines EVAL, EVALSHA, FCALL and their read-only forms, and ignores other commands.
  void count(const Command& command);

 private:
  Core& relay_;
  WorkloadRecorder& workload_;
  std::string key_;  // scratch buffer
};

}  // namespace quorate::redis
