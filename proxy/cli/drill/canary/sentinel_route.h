// SentinelRoute: the way to a primary that Sentinels name.
//
// It follows Redis' guidelines for Sentinel clients: ask a Sentinel for the address, confirm the
// role with ROLE, and ask again after a lost connection, a timeout or READONLY.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "backends/wire/resp_tree.h"
#include "proxy/cli/drill/canary/route.h"

namespace quorate::canaries {

class SentinelRoute final : public Route {
 public:
  /// `login` is for the servers. The Sentinels get it too, and may refuse it.
  SentinelRoute(std::vector<config::Address> sentinels, std::vector<HandshakeStep> login,
                base::Duration timeout);

  /// Finds the primary `name`, or the only primary if `name` is empty, and the other Sentinels.
  /// Returns why that failed, or nullopt. Must be called first.
  std::optional<std::string> discover(std::string name);

  Answer ask(const std::string& key, const std::vector<std::string>& commands) override;
  void rediscover() override;

 private:
  /// Returns the elements of the first array with which a Sentinel answers.
  base::Result<std::vector<wire::RespTree>, std::string> ask_sentinels(const std::string& command);
  base::Result<config::Address, std::string> primary();

  std::vector<config::Address> addresses_;
  std::string name_;
  Connections sentinels_;
  Connections servers_;
  std::mutex mutex_;
  std::optional<config::Address> primary_;
  size_t turn_ = 0;  ///< grows after each failure, because one Sentinel may be behind the others
};

}  // namespace quorate::canaries
