// MigrationInvalidator: keeps both owners of each migrating key free of old values, for one worker
// and one pool. docs/internals/migration-memcached.md has the protocol.
//
//   a write is sent      the key is deleted at its other owner
//   the write has ended  it is deleted again, and the client's reply waits for that. Before the
//                        cutover, a CacheWarmer then copies the new value to the target
//
// A target that has missed a delete may keep an old value. The worker then leaves a report at the
// source (marks.h), and owes the target that delete, also after the migration. It owes a flush_all
// only if there is no room for the keys, because a target may serve other keys.
//
// The class knows one server of each node. It does no I/O. Its owner empties out() and ended()
// after each call.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/memcached/shards/shard_invalidator.h"
#include "proxy/relay/shared/item_routes.h"

namespace quorate::memcached {

class MigrationInvalidator {
 public:
  /// Names a delete for which a reply waits. 0 names none.
  using Ticket = uint32_t;

  struct Config {
    std::shared_ptr<const relay::ItemRoutes> routes;  ///< nullptr if no migration runs
    std::vector<CacheServer> servers;                 ///< one for each node of the pool
    size_t max_bytes = 0;                             ///< for all keys and values
  };
  /// A delete or a flush that was answered, has failed, or is overdue. The replicas of `server`
  /// must now forget too, and the reply with this ticket may leave.
  struct Ended {
    Ticket ticket = 0;
    cluster::BackendId server{};
    Write write;
  };

  /// `seed` makes the reports differ from those of other workers, and the tags from those of an
  /// earlier object for this pool, whose replies may still arrive.
  explicit MigrationInvalidator(uint64_t seed)
      : last_number_(static_cast<uint32_t>(seed >> 33)), last_report_(seed) {}
  MigrationInvalidator(const MigrationInvalidator&) = delete;
  MigrationInvalidator& operator=(const MigrationInvalidator&) = delete;

  void adopt(const Config& config, base::Instant now);
  /// Returns false if the write needs neither on_sent() nor on_ended().
  bool concerns(const Write& write) const;
  /// Returns true if no migration runs, and nothing is left to do.
  bool is_idle() const;

  void on_sent(const Write& write, cluster::BackendId server);
  /// `server` has answered the write, or will never answer it.
  Ticket on_ended(const Write& write, cluster::BackendId server, base::Instant now);
  /// Takes a write that has not ended, before adopt() gets the routes `next`. If these no longer
  /// move its key, the write is followed by its delete now. The migration did not wait for it, if
  /// this proxy had lost its session.
  void on_still_open(const Write& write, cluster::BackendId server, const relay::ItemRoutes* next,
                     base::Instant now);
  /// Takes the end of a request from out(). `reply` is empty if the request got none.
  void on_reply(const Tag& tag, std::string_view reply, base::Instant now, base::WallTime wall);
  /// A new connection to `server` is ready. It may lead to a new process, with tokens of its own.
  void on_connected(cluster::BackendId server, base::Instant now);
  void on_time(base::Instant now);
  base::Instant next_deadline() const;

  Outbox& out() { return out_; }
  std::vector<Ended>& ended() { return ended_; }

 private:
  struct Server {
    CacheServer node;
    CopyQueue owed{};  ///< the keys whose delete it has missed
    bool is_owed_flush = false;
    bool is_silent = false;  ///< a delete is overdue, so no reply waits for the next ones
    bool needs_report = false;
  };
  struct Delete {
    cluster::BackendId server{};
    Write write;
    bool is_at_target = false;
    bool is_owed = false;  ///< it was missed before, and is reported already
  };

  Ticket send(Delete request, base::Instant now);
  void on_deleted(Ticket ticket, bool is_done, base::Instant now);
  void owe(Server& server, const Write& write);
  /// Sends at most `count` of the requests that the server is owed.
  void pay(Server& server, size_t count, base::Instant now);
  /// Makes the runner distrust the copies from this source.
  void doubt(cluster::BackendId source);
  void warm(const Write& write, cluster::BackendId source, cluster::BackendId target,
            base::Instant now);
  void do_maintenance(base::Instant now);

  Outbox out_;
  std::vector<Ended> ended_;
  std::shared_ptr<const relay::ItemRoutes> routes_;
  std::map<cluster::BackendId, Server> servers_;
  size_t max_bytes_ = 0;
  uint32_t last_number_;  // of tickets and of warmers
  uint64_t last_report_;

  std::map<Ticket, Delete> deletes_;  // in flight; the queues of the links bound them
  std::deque<std::pair<base::Instant, Ticket>> overdue_at_;
  bool has_maintenance_ = false;
  base::Instant next_maintenance_{};

  std::map<uint32_t, CacheWarmer> warmers_;  // by number
  std::map<std::pair<cluster::BackendId, cluster::BackendId>, CacheWarmer*> by_route_;
  base::Instant next_copy_ = base::kNever;  // no warmer has an earlier deadline
};

}  // namespace quorate::memcached
