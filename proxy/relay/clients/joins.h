// Joins: the commands in flight whose reply is made from several fragments, such as an MGET over
// three backends. The class collects the fragments in a Join (join.h), and the dialect renders the
// reply.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct JoinsDependencies {
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
  Output& output_;
  Requests& requests_;
};

class Joins final : public Receiver, JoinsDependencies {
 public:
  /// A command up to this size needs no count_keys().
  static constexpr size_t kShortCommandBytes = 512;

  Joins(const JoinsDependencies& dependencies, Receivers& receivers)
      : Receiver(receivers), JoinsDependencies(dependencies) {}

  /// Opens a join and the reply slot that it will fill.
  Join& open(Session& session, JoinKind kind, uint32_t fragments, bool is_silent);
  /// Adds the keys of a long command to the session's holdings. One silent backend can keep them in
  /// memory, with a request of a few bytes.
  static void count_keys(Session& session, Join& join);
  /// Completes the bytes that were appended to `link` as the request for one fragment.
  void forward_fragment(Session& session, link::Link& link, Join& join, uint32_t fragment,
                        bool is_write, wire::ReplyTypes wrong_types = 0);
  /// Fills a fragment whose reply does not come from a link. Does nothing if the join is gone.
  void answer_fragment(base::SlabId id, uint32_t number, std::string_view reply);
  /// Ends the fragment of a held request with the last reply of its server.
  void end_fragment(const link::Pending& pending, std::string_view reply);
  /// Records that a fragment's request was sent again, to `backend`.
  void move_fragment(const link::Pending& pending, cluster::BackendId backend);
  /// Returns the requests for `parts` fragments that replace the held request `whole`, whose key i
  /// goes to part_of_key[i]. Opens a join of `kind` in its slot, unless it is a fragment already.
  std::vector<link::Pending> split(Session& session, link::Pending whole, JoinKind kind,
                                   const std::vector<uint16_t>& part_of_key, uint32_t parts);
  /// Frees the keys and replies that the session's joins hold, so that these commands get an error.
  void drop_replies(Session& session);
  /// Frees the spare room of the buffers that open joins have inherited. It counts for no client.
  void release_unused();

  /// Returns true if the request is a client's command, or a fragment of a command.
  bool is_command(const link::Pending& pending) const {
    return pending.kind == link::PendingKind::kClient || receives(pending);
  }
  /// Returns the live session that sent the command, or nullptr.
  Session* session_of(const link::Pending& pending);
  /// Returns the reply slot of the command; nothing if the request is no command.
  std::optional<uint32_t> slot_of(const link::Pending& pending);
  /// Returns the number of the session's earlier commands that are in flight; 0 if it is gone.
  uint32_t commands_before(const link::Pending& pending);
  /// Returns true if the command's session is dead, but not yet freed.
  bool is_abandoned(const link::Pending& pending);

  bool serves_clients() const override { return true; }
  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;
  /// Frees what the joins of ended sessions hold, once that is worth a search of all joins.
  void on_session_end(Session& session) override;

 private:
  static constexpr size_t kKeptJoinMemory = 256;
  /// The first few of the kept joins may keep large buffers. The sizes are per join.
  static constexpr size_t kKeptLargeJoins = 16;
  static constexpr size_t kKeptLargeBytes = 256 * limits::kKiB;
  static constexpr size_t kKeptSmallBytes = 16 * limits::kKiB;

  /// Adds bytes to a fragment, within max_split and max_memory. Nothing is kept without a session.
  void hold(Session* session, Join& join, Fragment& fragment, std::string_view bytes);
  void drop_replies(Session& session, Join& join);
  /// Frees the join's keys and replies, and leaves the session's count as it is.
  static void release(Join& join);
  void finish(Join& join);
  /// Keeps the join's buffers for a later join, unless they are large.
  void recycle(JoinMemory& memory);

  base::Slab<Join> open_;
  std::vector<JoinMemory> free_join_memory_;
  size_t orphaned_bytes_ = 0;  // what the joins of ended sessions may still hold
};

}  // namespace quorate::relay
