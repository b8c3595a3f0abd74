// Survey: looks at running servers for `quorate init`. It only reads, and it blocks.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/error.h"
#include "proxy/cli/init/proposal.h"
#include "proxy/client/blocking_client.h"

namespace quorate::cli {

class Survey {
 public:
  struct Options {
    tls::Choice tls{};
    redis::CommandNames names{};
    std::vector<std::string> passwords{};  ///< each server is offered these in turn
    /// Asks the operator, or returns nullopt if nobody can answer.
    std::function<std::optional<std::string>(const std::string& question)> ask_password{};
  };

  explicit Survey(Options options) : options_(std::move(options)) {}

  /// Returns why the server cannot be surveyed (kCannotConnect or kOther), or nullopt. A server is
  /// added only once, also if it has several addresses. The password of `login` is tried first.
  std::optional<base::Error> add(const std::string& address, const config::Login& login);
  /// Adds the primaries and the replicas of the servers. Returns a line for each that fails.
  std::vector<std::string> add_relatives();

  const std::vector<SurveyedServer>& servers() const { return servers_; }

 private:
  std::string look_at(SurveyedServer& server, client::BlockingClient& lines,
                      const config::Login& login);
  std::string log_in(client::BlockingClient& connection, bool is_required,
                     const config::Login& login, SurveyedServer& server);

  Options options_;
  std::vector<SurveyedServer> servers_;
};

}  // namespace quorate::cli
