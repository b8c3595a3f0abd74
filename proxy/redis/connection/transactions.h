// Transactions: MULTI, EXEC, DISCARD, WATCH and UNWATCH. A transaction runs on one pinned link. Its
// first key chooses the backend, and a key of another backend is refused.
//
//   MULTI          The proxy answers, because no backend is chosen yet.
//   PING, …        The proxy answers QUEUED and holds a command without keys until a backend is
//                  chosen. In a pool with one backend, the command is sent at once.
//   SET k v        The key's backend gets MULTI and the held commands, and replies from now on.
//   CLIENT ID, …   The proxy answers QUEUED, and runs the command at EXEC (exec_replies.h).
//   EXEC           The backend replies, and the link is given back.
//
// In a Redis Cluster, the proxy also holds the reads of a tracking client (read_transactions.h).
//
// In a pool with replicas, the proxy holds all commands until EXEC, and then sends them as one
// request. So a transaction outlasts a change of the primary (proxy/redis/shard_retries.h).
// The same holds during a migration, so that a transaction outlasts the pause.
//
// WATCH pins the link too. If the link is lost, the watched keys count as changed and EXEC replies
// nil. If the link is lost after the backend got MULTI, EXEC is refused. Neither case executes
// anything.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/exec_replies.h"
#include "proxy/redis/connection/local_commands.h"
#include "proxy/redis/connection/read_transactions.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/migration/rerouter.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

struct TransactionsDependencies {
  Core& relay_;
  Invalidations& invalidations_;
  ReadTransactions& reads_;
  OwnReplies& replies_;
  PoolServer& server_;
  Forwarder& forwarder_;
  Scripts& scripts_;
  PausedWrites& paused_writes_;
  LocalCommands& local_;
  ExecReplies& exec_replies_;
  ScriptGate& gate_;
  Rerouter& rerouter_;
};

class Transactions : TransactionsDependencies {
 public:
  explicit Transactions(const TransactionsDependencies& dependencies)
      : TransactionsDependencies(dependencies) {}

  /// The Pending::opcode of WATCH, and of a command that a server queues.
  static constexpr uint16_t kWatching = 1;
  static constexpr uint16_t kQueued = 2;
  /// For a transaction that is one request: the replies before that of EXEC, and an EXEC that
  /// follows WATCH.
  static constexpr uint16_t kBeforeExec = 3;
  static constexpr uint16_t kWatchedExec = 4;

  /// Runs one of the five commands, or any command inside MULTI.
  DispatchResult run(const Command& command);
  /// Aborts the transaction after a refused command, or discards the transaction after a refused
  /// EXEC. `spec` is nullptr for an unknown command.
  void on_refused(Session& session, const wire::CommandSpec* spec);

  /// Returns false if the transaction still watches other keys. Handles an error in the reply
  /// `slot` of a WATCH.
  bool on_watch_refused(Session& session, uint32_t slot);
  /// Handles keys that have moved to another cluster node. Watched keys count as changed, and the
  /// link is given back. After MULTI, the server itself refuses the EXEC.
  void on_pin_moved(Session& session);
  /// Makes EXEC fail, because the transaction's state on the server is lost.
  static void on_pin_lost(Session& session);
  /// Returns the reply to WATCH, or to the EXEC behind it, if the server has not executed that
  /// request. The watched keys count as changed. Returns an empty view for other requests.
  static std::string_view substitute_reply(const Session& session, const link::Pending& pending);
  /// Expects `count` replies that nobody gets. The bytes of the whole transaction must follow.
  static void expect_before_exec(Core& relay, link::Link& link, link::Selection selection,
                                 size_t count);

 private:
  DispatchResult watch(const Command& command);
  DispatchResult unwatch(Session& session);
  DispatchResult discard(Session& session);
  /// Ends the transaction with a command of one word, whose reply the client gets.
  DispatchResult end_with(Session& session, std::string_view command);
  DispatchResult exec(const Command& command);
  /// Sends the held commands from MULTI to EXEC as one request.
  DispatchResult exec_whole(const Command& command);
  /// Returns true if the session's transaction is held until EXEC.
  bool is_sent_whole(const Session& session) const;
  /// Returns the backend that the held commands have chosen, or nullptr.
  link::Backend* chosen_backend(const Session& session);
  /// Sends an empty MULTI and EXEC for an aborted transaction that reached no server, so that
  /// MONITOR shows the transaction as a server would.
  void show_as_empty(Session& session, std::string_view exec);

  /// Queues a command. REQUIRES: in_multi(command.session).
  DispatchResult enqueue(const Command& command);
  /// Returns nothing unless the script is refused.
  Stop note_script(const Command& command);
  /// Returns the error if the command cannot be part of a transaction.
  std::optional<std::string> queueing_error(const Command& command);
  /// Refuses MULTI or WATCH inside MULTI. `error` is the text of Redis.
  DispatchResult refuse_nested(const Command& command, std::string_view error);
  /// Returns the server's error for a command with the flag "no_multi".
  std::string not_in_multi(const Command& command) const;
  /// Returns nothing if the client gets the backend's reply to a queued command unchanged.
  std::optional<session::Transaction::Own::Kind> change_of_reply(const Command& command) const;
  /// Answers QUEUED, and holds the command until EXEC or until a key chooses the backend. A
  /// transaction that will not run holds nothing.
  DispatchResult hold(const Command& command);
  /// Returns nothing if the command was sent to `backend`. Otherwise the command waits, or is
  /// refused.
  Stop queue_on(const Command& command, link::Backend& backend);

  /// Returns true if the link of an ended transaction still awaits replies from another backend.
  static bool waits_for_pin(const Session& session, const link::Backend& backend);
  /// Returns nothing if the session has a pinned link to `backend` with room. Inside MULTI, the
  /// first call sends MULTI and the held commands.
  Stop begin_on(Session& session, link::Backend& backend);
  /// Ends the transaction and its WATCH on the server too. The client gets no reply.
  void drop(Session& session);
  void end(Session& session);

  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
