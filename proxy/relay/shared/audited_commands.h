// AuditedCommands: the clients' commands that delete all keys or change the servers, on their way
// from the workers to the audit log. Thread-safe.
//
// The rate of records has a bound. A *source* is a pool, a command, a user and a host. Its first
// command is due at once. Its later ones are counted, and are due after a pause that doubles up to
// a minute. Beyond kMaxSources, all further hosts of one pool, command and user share one source;
// the file bounds the users. So a flood hides no other command and no other user.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::relay {

/// Adds those items of `more` that `details` lacks. Both are lists with ", " between their items.
/// A list that is full ends with the item "and more". Returns false if it is full.
bool add_details(std::string& details, std::string_view more);

class AuditedCommands {
 public:
  static constexpr size_t kMaxSources = 16;

  /// `address` is that of the last of `count` commands. `detail` has the details of all.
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
