// ClientOperations: the clients' commands in quorum pools, from their submission to a
// coordinator until their reply.
//
// Invariants: a session's commands are submitted in order, and each operation delivers one reply. A
// command of several keys runs alone: no other command of its session is in flight.
// OperationBudget bounds the number and the size of the operations.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/latched_script.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/wire/resp_downgrade.h"
#include "consensus/base/slab.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/operation_budget.h"
#include "proxy/redis/quorum/quorum_pools.h"
#include "proxy/redis/quorum/tracked_commands.h"

namespace quorate::redis {

class ClientOperations {
 public:
  /// Receives the result of try_to_pop().
  using OnTried = std::function<void(Session& session, bool got_nothing, std::string_view reply)>;
  /// Receives the reply of check_key().
  using OnChecked = std::function<void(base::SlabId check, std::string_view reply,
                                       const std::optional<quorum::FoundState>& found)>;
  /// Receives the reply of read_for_listing().
  using OnListed = std::function<void(base::SlabId listing, uint32_t tag, std::string_view reply)>;

  ClientOperations(Core& relay, QuorumPools& pools, KeyWaiters& key_waiters,
                   TrackedCommands& tracked, OnTried on_tried, OnChecked on_checked,
                   OnListed on_listed)
      : relay_(relay),
        pools_(pools),
        key_waiters_(key_waiters),
        tracked_(tracked),
        on_tried_(std::move(on_tried)),
        on_checked_(std::move(on_checked)),
        on_listed_(std::move(on_listed)) {}

  OperationBudget& room() { return room_; }
  size_t weight_of(const Session& session, const QuorumCommand& command) const {
    const size_t steps = command.has_several_keys() ? weight_of_steps(command) : 0;
    return room_.weight_of(session, command.size() + steps, command.is_read());
  }
  /// Returns true if the session may submit an operation of this weight (operation_budget.h).
  /// Otherwise queues the session for wake_waiters().
  bool has_room(Session& session, size_t weight);
  /// Queues the session for wake_waiters().
  void wait_for_room(Session& session) { room_.wait(session, 0); }
  size_t size() const { return operations_.size(); }
  size_t running_parts() const { return running_parts_; }

  /// Returns Wait::kBackend if there is no room, and Wait::kAnswered if the command must run alone.
  /// The reply fills the session's next slot.
  DispatchResult submit(Session& session, const QuorumCommand& command);
  /// Like the other submit(). The session's next command waits until the script has ended.
  DispatchResult submit(Session& session, std::unique_ptr<LatchedScript> script);
  /// Returns false if there is no room; the session does not wait. The result goes to OnTried.
  bool try_to_pop(Session& session, const QuorumCommand& command);
  /// Returns false if half of the room is in use. The reply to `read` goes to OnChecked.
  bool check_key(cluster::PoolId pool, base::SlabId check, const QuorumCommand& read);
  /// Returns false if there is no room. The reply to `read`, which is a DEL for a flush, goes to
  /// OnListed.
  bool read_for_listing(cluster::PoolId pool, base::SlabId listing, uint32_t tag,
                        const QuorumCommand& read);
  /// Submits a command whose reply is the fragment `part` of `join`. REQUIRES: there is room.
  void submit_part(cluster::PoolId pool, base::SlabId client, size_t weight, base::SlabId join,
                   uint32_t part, bool resp3, const std::optional<TrackedCommands::Origin>& tracked,
                   const QuorumCommand& command);

  /// Delivers the coordinator's reply, which is in RESP3.
  void finish(base::SlabId id, quorum::End end, std::string_view reply,
              const std::optional<quorum::FoundState>& found);
  /// Submits the next command of each LatchedScript whose previous command has ended.
  void submit_next_steps();
  /// Resumes as many waiting sessions as there is room for.
  void wake_waiters() { room_.wake(operations_.size()); }
  bool has_any_in(cluster::PoolId pool);

 private:
  /// The destination of an operation's reply.
  enum class Kind : uint8_t {
    kCommand,  ///< a reply slot
    kPop,      ///< OnTried
    kCheck,    ///< OnChecked
    kListed,   ///< OnListed
    kPart,     ///< a fragment of a join
  };
  struct ClientOperation {
    ClientOperation(base::SlabId operation, cluster::PoolId pool_id, Kind destination)
        : id(operation), pool(pool_id), kind(destination) {}

    const base::SlabId id;
    const cluster::PoolId pool;
    const Kind kind;
    bool is_silent = false;
    bool resp3 = false;
    bool is_write = false;
    base::SlabId owner{};   ///< the session, the join, the check or the listing
    uint32_t slot = 0;      ///< the reply slot, the fragment's number or the listing's tag
    base::SlabId client{};  ///< the session, if it has sent the command
    size_t weight = 0;
    wire::ReplyShape shape{};
    std::vector<wire::ReplyShape> queued_shapes{};  ///< one per command of a transaction
    std::vector<std::string> wakes{};               ///< the written keys that a session waits for
    std::unique_ptr<LatchedScript> latched{};
    std::vector<TrackedCommands::Running> tracked{};
  };

  /// Returns the weight of a command of several keys, beside that of its arguments.
  static size_t weight_of_steps(const QuorumCommand& command);
  ClientOperation& open(Session& session, Kind kind, size_t weight);
  void track(const Session& session, ClientOperation& operation, const QuorumCommand& command);
  /// See Coordinator::submit() for the result and for `may_pass`.
  bool begin(ClientOperation& operation, const QuorumCommand& command, bool may_pass = false);
  /// Returns false if there is no room. Otherwise begins a read of the proxy's own.
  bool begin_read(cluster::PoolId pool, Kind kind, base::SlabId owner, uint32_t tag,
                  const QuorumCommand& read);
  /// Notes the keys that the command may write, if a blocked command waits for them.
  void note_waited_keys(ClientOperation& operation, const QuorumCommand& command);

  Core& relay_;
  QuorumPools& pools_;
  KeyWaiters& key_waiters_;
  TrackedCommands& tracked_;
  const OnTried on_tried_;
  const OnChecked on_checked_;
  const OnListed on_listed_;
  base::Slab<ClientOperation> operations_;
  size_t running_parts_ = 0;
  OperationBudget room_{relay_};
  std::vector<base::SlabId> next_steps_;  // operations whose LatchedScript has a next command
  std::string reply_;
};

}  // namespace quorate::redis
