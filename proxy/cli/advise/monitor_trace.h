// MonitorTrace: turns the output of `redis-cli MONITOR` into a Workload. Unlike a proxy, a trace
// also shows the commands that scripts run. Does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/workload/command_needs.h"

namespace quorate::cli {

class MonitorTrace {
 public:
  /// A longer line should be cut by the caller.
  static constexpr size_t kMaxLineBytes = size_t{16} << 20;

  explicit MonitorTrace(std::string hash_tag) : hash_tag_(std::move(hash_tag)) {}

  /// Returns false unless the line shows a command. `line` has no line feed, and may be hostile.
  bool add_line(std::string_view line);
  const relay::Workload& finish();
  /// Returns the time of the last command.
  uint64_t now_ms() const { return now_ms_; }
  /// Returns some of the commands that the built-in table lacks.
  const std::set<std::string>& guessed_commands() const { return guessed_; }

 private:
  struct Transaction {
    session::FirstKey first_key;
    bool is_open = false;
  };

  void add_of_client(const std::string& client, redis::Arguments words);
  /// Describes a command that the built-in table lacks. The result is valid until the next call.
  wire::CommandSpec guess_spec(const wire::CommandLookup& lookup, redis::Arguments words);
  const redis::ScriptFacts* script_of(const wire::CommandSpec& spec, redis::Arguments words);

  const std::string hash_tag_;
  relay::Workload recent_;  // since `merged_ms_`
  relay::Workload sum_;
  // The clients whose last command was MGET, or GET of a key with this fingerprint.
  std::map<std::string, std::optional<uint16_t>> readers_;
  std::set<std::string> guessed_;
  std::string guessed_name_;
  uint64_t first_ms_ = 0;
  uint64_t merged_ms_ = 0;
  uint64_t now_ms_ = 0;
  std::map<std::string, Transaction> transactions_;    // by the client's address
  std::map<std::string, redis::ScriptFacts> scripts_;  // by SHA1
  std::vector<std::string> script_call_;               // the last one
  const redis::ScriptFacts* script_ = nullptr;         // of that call
  std::vector<std::string_view> script_words_;         // views of `script_call_`
};

}  // namespace quorate::cli
