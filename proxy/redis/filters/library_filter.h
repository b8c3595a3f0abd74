// LibraryFilter: keeps a function from using keys of other backends. FUNCTION LOAD stores the
// library with a guard (backends/redis/placement_guard.h), and FUNCTION LIST shows it without.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class LibraryFilter final : public Filter, private session::ReplyHandler {
 public:
  explicit LibraryFilter(const Core& relay) : relay_(relay) {}

  bool is_needed(const PoolPlan& pool) const override { return pool.guards_placement(); }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  std::string_view on_reply(Session&, std::string_view, std::string_view reply) override;
  std::string_view on_too_large(Session&, std::string_view, link::ClientLimit) override {
    return "-ERR the libraries are too large to be listed: use LIBRARYNAME\r\n";
  }
  void trim() override { base::release(reply_); }

  const Core& relay_;
  std::string reply_;
};

}  // namespace quorate::redis
