// RequestScheduler: decides when the admin port works on which GET request. Pure.
//
// Anybody may ask for a page, a page of 1,000 backends takes many milliseconds, and the same thread
// runs Raft. So the port rests after each page for as long as the page took. Readers thus get about
// half of the thread at most, and Raft runs between two pages.
//
// Paths take turns, so a flood of one page delays a request for another page only a little.
// The number of connections bounds the queue. Called by HttpServer.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::admin {

class RequestScheduler {
 public:
  /// Some pages wait for the workers or for other proxies. Such a page holds back the next request
  /// for its path at most this long. No rest is longer, either.
  static constexpr std::chrono::milliseconds kLongestHold{250};

  void add(uint64_t connection, std::string path);
  /// Does nothing if the connection does not wait.
  void remove(uint64_t connection);

  /// Returns the connection whose turn begins now, if there is one.
  std::optional<uint64_t> begin(base::Instant now);
  /// `cost` is the thread's time since the turn began. Also called if the client has gone.
  void end(uint64_t connection, base::Duration cost, base::Instant now);

  /// Returns when begin() has a result, or kNever if no request waits.
  base::Instant next_deadline() const;

 private:
  struct Waiting {
    uint64_t connection = 0;
    std::string path;
  };
  struct Hold {
    uint64_t connection = 0;
    base::Instant until{};
  };

  std::vector<Waiting> waiting_;
  std::map<std::string, Hold> holds_;  ///< by path
  base::Instant rests_until_{};
};

}  // namespace quorate::admin
