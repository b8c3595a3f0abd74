// ExecReplies: the reply of an EXEC whose transaction has commands that only the proxy can answer:
// CLIENT, ROLE, ACL, PUBSUB, CLUSTER. The proxy holds the backend's reply, runs these commands, and
// inserts their replies. They do not run if the backend executed nothing. A reply with a CONFIG GET
// is held too, so that its passwords can be masked.
//
//   EXEC          await(): a silent join; the session waits
//   *2 …          keep()
//   EXEC, again   send_kept(): *3, the first reply, the reply of CLIENT ID, the second reply
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/resp_request.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/local_commands.h"

namespace quorate::redis {

class ExecReplies {
 public:
  ExecReplies(Core& relay, LocalCommands& local) : relay_(relay), local_(local) {}

  /// Returns true if the proxy answers this command of a transaction.
  static bool is_own(const Command& command);
  /// Returns the error if the transaction has no room for one more element that the proxy makes or
  /// changes.
  static std::optional<std::string_view> error_of_one_more(const Command& command);
  /// Returns the join that takes the reply of EXEC. Keeps the queued commands that the proxy
  /// answers.
  Join& await(Session& session);
  /// Sends EXEC on the session's pinned link, for the join of await().
  void forward(const Command& command);
  /// Stores the backend's reply until EXEC is dispatched again.
  void keep(const Session& session, const Join& join);
  /// Returns true from await() until send_kept().
  bool has(const Session& session) { return execs_.find(session) != nullptr; }
  /// Returns false if no reply is stored for the session. Otherwise sends the completed reply.
  bool send_kept(Session& session);
  /// Runs the commands `own`, and sends the backend's `reply` with their replies inserted.
  void send(Session& session, std::string_view reply,
            const std::vector<session::Transaction::Own>& own);

  void end_command(const Session& session) { execs_.erase(session); }

 private:
  struct Exec {
    std::vector<session::Transaction::Own> own;
    std::string reply{};  // empty until the backend has replied
  };

  void run_own(Session& session, std::string_view raw);

  Core& relay_;
  LocalCommands& local_;
  PerCommand<Exec> execs_;
  wire::Request framed_;
};

}  // namespace quorate::redis
