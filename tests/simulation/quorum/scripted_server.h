// ScriptedServer: a simulated Redis server that takes wire bytes and runs the acceptor's real
// scripts in an embedded Lua 5.1. The simulator sends each request to this server and to
// AcceptorModel, and expects the same answer.
//
// The server knows the commands that the scripts and the coordinator use. An expiry can be set and
// read, but never happens. When memory is full, writes that need memory are refused unless the
// script has already written. A copy of the object is a server with the same data.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "tests/simulation/quorum/keyspace.h"

namespace quorate::test {

class ScriptedServer {
 public:
  /// Returns the concatenated RESP3 replies to the commands in `bytes`. REQUIRES: whole commands.
  std::string execute(std::string_view bytes);

  /// Deletes all data. The scripts are built in, so they are never lost.
  void flush() { *this = ScriptedServer(); }
  void remove(std::string_view key);
  void set_out_of_memory(bool is) { is_out_of_memory_ = is; }
  /// See AcceptorModel::refuse_in_effects(). `command` is in lower case.
  void refuse_in_effects(std::string command) { refused_in_effects_ = std::move(command); }

 private:
  class Script;
  using Arguments = std::span<const std::string_view>;

  std::string run(Arguments arguments);
  std::string run_script(Arguments arguments);
  std::string run_on_hash(std::string_view name, Arguments arguments);
  std::string run_on_strings(std::string_view name, Arguments arguments);
  std::string run_on_keys(std::string_view name, Arguments arguments);
  std::string scan(Arguments arguments);
  std::string scan_elements(Arguments arguments);

  Keyspace keys_;
  std::map<std::string, int64_t> expiries_;  ///< milliseconds since the epoch
  bool is_out_of_memory_ = false;
  std::string refused_in_effects_;
  bool is_replaying_ = false;
  bool may_write_ = false;  ///< the script has written, so further writes are not refused
};

}  // namespace quorate::test
