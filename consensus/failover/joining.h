// Joining: makes the idle servers of a shard its followers, one at a time.
//
//   admitted ─► SetShard: joining ─► Invite at the primary ─► Follow ─► link up ─► Lock (upkeep.h)
//            ─► five quick echoes ─► SetShard: awaited, in a new view ─► (Retinue lets it count)
//
// A join overwrites the server. So a server with the shard's data must refuse writes first, and
// writes that it has taken outside the shard are recorded and read back.
//
// The password is new for each attempt and lives only here, so a new leader begins again at Invite.
// A follower whose link has broken comes this way, too; Redis then resumes from its backlog.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "consensus/failover/desk.h"

namespace quorate::failover {

class Joining {
 public:
  void step(Desk& desk);
  /// Returns the obstacle of a server, and its failed attempts.
  ServerReport report_of(cluster::BackendSerial backend) const;

 private:
  struct Record {
    std::string run_id;  // another process begins with a clean record
    std::string objection;
    std::string failure;
    uint32_t failures = 0;
    base::Instant next_attempt{};
  };
  struct Attempt {
    cluster::ShardServer server;
    cluster::Nonce password;
    base::Instant began_at{};
    base::Instant progress_at{};
    Moment invited = 0;
    Moment followed = 0;
    Moment detached = 0;  // only for a server that has diverged
    bool has_synced = false;
    bool is_loading = false;  // at the last look
    uint32_t loads = 0;       // since `followed`
    base::Instant linked_at = base::kNever;
    uint32_t echoes = 0;
    Moment round = 0;                // the next echo is of a look at the primary after this moment
    std::optional<uint64_t> mark{};  // the primary's offset at that look
    base::Instant marked_at{};
    bool is_late = false;  // a look at the follower has missed the mark
  };

  void admit(Desk& desk, bool may_begin);
  void pursue(Desk& desk, const cluster::Follower& follower, Attempt& attempt);
  void connect(Desk& desk, Attempt& attempt, const Sighting& seen);
  void await_link(Desk& desk, Attempt& attempt, const Sighting& seen);
  void count_echoes(Desk& desk, Attempt& attempt, const Sighting& seen);
  void fail(Desk& desk, const Attempt& attempt, const std::string& why);

  std::map<cluster::BackendSerial, Record> records_;
  std::optional<Attempt> attempt_;
};

}  // namespace quorate::failover
