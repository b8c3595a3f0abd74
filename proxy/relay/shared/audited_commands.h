// AuditedCommands: the clients' commands that delete all keys or change the servers, on their way
// from the workers to the audit log. Thread-safe.
//
// The rate of records has a bound. A *source* is a pool, a command, a user and a host. Its first
// command is due at once. Its later ones are counted, and are due after a pause that doubles up to
// a minute. Beyond kMaxSources, all further clients of one pool and command share one source. So a
// flood of one command hides no other command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::relay {

class AuditedCommands {
 public:
  static constexpr size_t kMaxSources = 16;

  /// `user`, `address` and `detail` are those of the last of `count` commands.
  struct Record {
    std::string pool{};
    std::string command{};
    std::string user{};
    std::string address{};
    std::string detail{};
    uint64_t count = 1;
  };

  void add(Record record, const std::string& host);
  /// Returns the records that are due. With base::kNever, it returns all.
  std::vector<Record> take(base::Instant now);

 private:
  struct Source {
    Record untold{.count = 0};
    base::Instant told_at{};
    base::Duration pause{};
  };

  std::mutex mutex_;
  std::map<std::tuple<std::string, std::string, std::string, std::string>, Source> sources_;
};

}  // namespace quorate::relay
