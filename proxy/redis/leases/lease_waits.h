// LeaseWaits: a GET of a key with leases, after its server has answered nil. The script takes the
// place of the GET in its reply slot, because every nil that reaches a client must be counted.
//
//   GET: nil ─► script ─┬─► nil (a lease) or the value ─► the client
//                 ▲     └─► "wait": the reader waits here, and is on no link
//                 └──────── the record is no longer busy, or lease_wait is over
//
// The readers of one key share one poll of its record. Later commands of their sessions go on. If
// one of these writes, the reader gets a lease at once, because it must not see that write.
//
// The script is sent by its SHA1, and again as text if the server does not know that. After a burst
// of misses, and during a failover, the readers wait in a backlog until their link has room.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/slab.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

class LeaseWaits final : public Receiver {
 public:
  LeaseWaits(Core& relay, Invalidations& invalidations)
      : Receiver(relay.receivers), relay_(relay), invalidations_(invalidations) {}

  /// Returns false if the client gets `reply`. The link's oldest request has the shape kLeasedGet.
  bool take_reply(Session& session, link::Link& link, std::string_view reply);
  /// Returns true if so many readers wait that no further GET must begin.
  bool is_full() const;
  /// Returns true if a GET of this client has missed the key, even if the server has lost the lease
  /// since. A later miss of any key can displace that knowledge.
  bool has_missed(const Session& session, std::string_view key) const;
  void forget_miss(const Session& session, std::string_view key);

  void on_reply(link::Link& link, link::Pending& poll, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& poll, RequestEnd end) override;
  void on_time() override;
  bool after_event() override;
  void on_plan() override;
  bool needs(uint32_t pool) override;

 private:
  struct Name {
    cluster::PoolId pool{};
    link::Selection database{};
    std::string key;

    auto operator<=>(const Name&) const = default;  // NOLINT(modernize-use-nullptr)
  };
  struct Reader {
    base::SlabId session;
    uint32_t slot;
    link::Flavor flavor;
    base::Instant deadline;
    bool needs_text = false;  ///< the server has not run its EVALSHA
  };
  /// A key for whose fill readers wait.
  struct Awaited {
    Awaited(base::SlabId own_id, const Name& own_name) : id(own_id), name(own_name) {}

    const base::SlabId id;
    const Name& name;  ///< the key in ids_
    std::vector<Reader> readers;
    base::Instant until{};  ///< the server's own end of the wait
    bool is_polled = false;
  };

  using Backlog = std::deque<std::pair<Name, Reader>>;

  /// Sends the script in the reader's slot, now or from the backlog.
  void ask(const Name& name, const Reader& reader);
  /// Returns false if the reader must stay in the backlog. With `is_due`, it may use a busy link.
  bool try_to_send(const Name& name, const Reader& reader, bool is_due);
  /// Sends while links have room. The first `due` readers of a backlog may use a busy link.
  void send_backlogs(size_t due);
  void arm_timer();
  void wait(const Name& name, const Reader& reader, base::Duration left);
  bool may_wait(const Reader& reader);
  /// Returns false if the key's server takes no poll now.
  bool poll(Awaited& awaited);
  /// Asks again for all readers, or for those that may wait no longer. May erase `awaited`.
  void wake(Awaited& awaited, bool all);
  static size_t bytes_of(const Name& name);

  Core& relay_;
  Invalidations& invalidations_;
  base::Slab<Awaited> awaited_;
  std::map<Name, base::SlabId> ids_;
  std::map<cluster::BackendId, Backlog> backlogs_;
  std::set<cluster::BackendId> refuses_evalsha_;  // until the next plan
  std::vector<size_t> misses_;  // hashes of client and key; empty before the first miss
  size_t bytes_ = 0;
  base::Instant next_poll_ = base::kNever;
  std::string request_;  // scratch buffer
};

}  // namespace quorate::redis
