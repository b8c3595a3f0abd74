// Oracle: judges the replies of `all`, and each full resync.
//
// Each reply shows the whole set of the server that made it. The replies are linearizable if they
// form one chain of growing sets, and each one has all that was shown before its command began.
//
// Below min_copies, a read may also show writes that are lost later, and may be old if its proxy's
// map has a former primary term.
//
// The guarantee holds while the map's primary, or a replica that is in sync or eligible, is the
// living process that the map names. After a moment without such a server it holds again from the
// next primary term on. No write is ever applied twice.
//
// In `async` and `all`, and whatever map its proxy had: each acknowledged write is at the primary
// in the end, or the record of a loss admits that it may be lost. A record admits what the new
// primary lacked, and what the former primary took until it was read back. docs/internals/shards.md
// lists all that the checks excuse.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "tests/simulation/shards/server.h"

namespace quorate::shard_simulation {

class Oracle {
 public:
  explicit Oracle(Scheduler& scheduler) : scheduler_(scheduler) { shown_.set(kOriginalKeys); }

  /// Returns what a command that begins now must find.
  const Elements& shown() const { return shown_; }
  /// A write that was lost after a command began may be sent again, and run after that command.
  Elements without_later_losses(Elements before, Instant began) const;
  /// `since` names the primary term under which the command was sent.
  void judge_reply(uint32_t since, const Elements& before, const Elements& reply);
  /// The same for a read below min_copies, in the present primary term.
  void judge_early_read(uint32_t since, const Elements& before, const Elements& reply);
  void judge_emptying(const Server& server, const Server& source);
  void judge_primary(const Server& primary);

  void note_written(const Server& server, size_t element);
  void note_resent(size_t element) { resent_.set(element); }
  /// `none` may lose any write without a record. The promise begins again for what the primary has
  /// when the map names its process.
  void promise_nothing() { unrecorded_ |= written_; }
  void note_recorded(const Server& primary) { unrecorded_ &= ~primary.elements(); }
  const Elements& acknowledged() const { return acknowledged_; }
  void note_acknowledged(size_t element) { acknowledged_.set(element); }
  /// Takes the records of a new map, whose primary is `primary`.
  void note_losses(const cluster::Losses& before, const cluster::Losses& after,
                   const Server& primary);
  /// The write may be lost, for a reason that the caller names.
  void excuse(size_t element) { admitted_.set(element); }
  /// An operator deletes what this process has taken.
  void note_given_up(const Server& server) { admitted_ |= written_at_[server.run_id()]; }
  bool is_admitted(size_t element) const { return admitted_[element]; }
  void judge_acknowledged(const Server& primary);

  /// Takes the state after each change of the map, and after each fault.
  void note_cover(bool is_covered, uint32_t since, const Server& primary);
  bool has_guarantee() const { return has_guarantee_; }
  /// The server holds keys that the group must never delete.
  void protect(const Server* server) { protected_ = server; }
  /// An operator has made the data of the primary the truth, whatever it is.
  void forget_original() { guards_original_ = false; }

 private:
  Scheduler& scheduler_;
  Elements shown_;
  Elements written_;
  Elements acknowledged_;
  Elements unrecorded_;
  Elements admitted_;
  Elements resent_;
  std::map<std::string, Elements> written_at_;        // by run_id
  std::vector<std::pair<Instant, Elements>> losses_;  // at each return of the guarantee
  bool has_guarantee_ = true;
  uint32_t broken_in_ = 0;    // the last primary term without the guarantee
  uint32_t judged_from_ = 0;  // the first primary term after it
  const Server* protected_ = nullptr;
  bool guards_original_ = true;
};

}  // namespace quorate::shard_simulation
