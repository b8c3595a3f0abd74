// PoolServer: the one server that a pool appears to be, in HELLO and in the options of CLIENT.
//
// Every handshake brings a backend's name, version and modules, so a restarted server is known as
// soon as it is connected. A client must be able to use what it is told with every key. So the pool
// has the release of its oldest backend, and the modules and the zone that all backends share.
// A byzantine pool believes no backend, and always appears to be Redis 7.0 without modules.
#pragma once

#include <string_view>
#include <vector>

#include "backends/link/greeting.h"
#include "backends/redis/server_release.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class PoolServer final : public FailingQuestionReceiver {
 public:
  PoolServer(Core& relay, FailedQuestions& failed) : FailingQuestionReceiver(relay, failed) {}

  /// Returns Wait::kQuestion while the worker makes its first connection to the pool. Returns
  /// nothing if a backend is connected, or if none can be reached.
  Stop await_connection(Session& session);
  /// Asks the backends again if their descriptions are old, because modules and the zone can change
  /// while a server runs. The session does not wait for the answers.
  void refresh(const Session& session);

  /// Returns the backend with the oldest release, or nullptr if no backend has told its version.
  link::Backend* oldest(const Session& session) const;
  ServerRelease release(const Session& session) const;
  /// Returns the version for HELLO.
  std::string_view version(const Session& session) const;
  link::ServerDescription description(const Session& session) const;

 private:
  /// Returns the connected backends that have told their version. If there are none, returns the
  /// backends that have told it earlier.
  std::vector<link::Backend*> described(const Session& session) const;
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
};

}  // namespace quorate::redis
