// AdminPorts: the proxies that `--admin` names, asked as one. A request goes to the proxy that
// answered last, and to the others if that one fails. Any thread may call it.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"
#include "proxy/drill/api/drill_request.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

/// Why a drill's command cannot go on.
struct DrillProblem {
  int exit_code = kExitFailed;
  std::string text;
  bool may_have_acted = false;  ///< the request may have taken effect
};

template <typename T>
using DrillResult = base::Result<T, DrillProblem>;

/// Enough for a proxy that is busy, and short enough to go on to the next one.
inline constexpr base::Duration kShortTimeout = std::chrono::seconds(3);
inline constexpr base::Duration kLongTimeout = std::chrono::seconds(15);
/// How long a command waits for the cluster to have a leader again.
inline constexpr base::Duration kElectionTimeout = std::chrono::seconds(5);

class AdminPorts {
 public:
  explicit AdminPorts(std::vector<std::string> addresses) : addresses_(std::move(addresses)) {}

  const std::vector<std::string>& addresses() const { return addresses_; }

  /// Both return the JSON object of an answer with status 200, in one line.
  DrillResult<std::string> get(const std::string& path, base::Duration timeout = kLongTimeout);
  DrillResult<std::string> post(const std::string& path, const std::string& body,
                                base::Duration timeout = kLongTimeout);
  /// Like get(). The answer names keys and clients if this user has the proxy's token.
  DrillResult<std::string> get_with_client_data(const std::string& path);
  /// Sends a request to POST /api/v1/drill. Repeats it for a few seconds while the cluster has no
  /// leader.
  DrillResult<std::string> post_drill(const drill::DrillRequest& request);

 private:
  using Request = std::function<AdminAnswer(const std::string& admin)>;

  DrillResult<std::string> ask(const Request& request);

  const std::vector<std::string> addresses_;
  std::atomic<size_t> preferred_ = 0;
};

}  // namespace quorate::cli
