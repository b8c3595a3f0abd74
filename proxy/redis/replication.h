// Replication: what one worker does for pools that keep replicas: between its dialect, the pools'
// coordinators (proxy/replicate) and its links.
//
//   session ─► submit() ─► Coordinator ─► acceptor requests ─► the worker's one link to a backend
//   slot    ◄─ reply    ◄─ Coordinator ◄─ acceptor answers  ◄─ its replies, in order
//                              └─► forwards to other workers and proxies (forward.h) and back
//
// Decides nothing about replicas: it carries. What it does decide is whether a request that will
// not be answered certainly was not sent, which only the link knows.
//
// Invariants: a session's commands are submitted in the order they came; every operation fills its
// slot (or its part of a join) once; a request is answered or lost once.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/link/greeting.h"
#include "backends/link/link.h"
#include "backends/redis/acceptor.h"
#include "backends/redis/latched_script.h"
#include "backends/redis/replicated_command.h"
#include "backends/wire/resp_downgrade.h"
#include "consensus/base/slab.h"
#include "proxy/relay/core.h"
#include "proxy/relay/forward.h"
#include "proxy/relay/serving_plan.h"
#include "proxy/replicate/coordinator.h"
#include "proxy/replicate/listing.h"
#include "proxy/session/session.h"

namespace quorate::relay {

class Replication final : public Receiver {
 public:
  /// Takes the result of try_to_pop().
  using OnTried = std::function<void(Session& session, bool got_nothing, std::string_view reply)>;

  Replication(Core& relay, OnTried on_tried);
  ~Replication() override;

  void on_plan() override;
  void on_time() override;
  /// Its `wall` is the cluster's time, by which keys expire.
  replicate::Now now() const;

  /// Whether the session may submit an operation; if not, it waits (session.wait).
  bool has_room(session::Session& session);
  /// Ends in the next slot of the session. False: it has to wait (session.wait).
  bool submit(session::Session& session, const redis::ReplicatedCommand& command);
  /// The same. The session's next command waits until the script has ended.
  bool submit(session::Session& session, std::unique_ptr<redis::LatchedScript> script);
  /// WATCH: what it sees of the key goes to the session's transaction, "+OK" to its next slot.
  bool watch(session::Session& session, const redis::ReplicatedCommand& command);
  /// Ends in RedisDialect::on_tried(). False: there is no room for it now.
  bool try_to_pop(session::Session& session, const redis::ReplicatedCommand& command);
  /// The session's blocked command goes on then, or when this worker has written to the key.
  void sleep(base::SlabId session, std::string_view key, base::Instant until);
  /// Whether a command of so many keys may begin. False: it has to wait (session.wait).
  bool has_room_for_parts(session::Session& session, size_t keys);
  /// The same of each key, as many at a time as there is room for; `spec` takes one. Ends in the
  /// parts of a join of the session's, which waits until all are submitted (session.wait).
  void submit_each(session::Session& session, base::SlabId join, const wire::CommandSpec& spec,
                   std::span<const std::string_view> keys);

  /// The keys of the session's pool, in the session's next slot. False: it has to wait.
  bool list(session::Session& session, replicate::Listing::Wanted wanted);

  // Links.
  static link::Greeting greeting(const link::Credentials& credentials);
  link::GreetingVerdict judge_greeting(const BackendPlan& backend, const link::Link& link,
                                       std::string_view reply);
  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd end) override {
    on_lost(pending.owner, end == RequestEnd::kNotExecuted);
  }

  // Other workers and proxies.
  void on_forward(const Forward& forward);
  void on_peer_lost(cluster::SessionId session);
  void on_peer_absent(cluster::SessionId session);
  /// What a forward is answered that could not be delivered,
  static std::string not_delivered();
  /// that could not be for now, though somebody is there,
  static std::string no_room();
  /// and whose own answer, of a command that is done, is too long for the way back.
  static std::string too_long();

  /// The process is about to stop: its slots are given to others.
  void hand_over();
  bool owns_slots() const;
  /// Of a pool that keeps no replicas: nothing.
  replicate::Counters counters(cluster::PoolId pool) const;
  replicate::Alarms alarms(cluster::PoolId pool) const;
  uint32_t owned_slots(cluster::PoolId pool) const;
  replicate::SweepProgress sweep_progress(cluster::PoolId pool) const;

  /// Something is left to be carried out by pump(): once a turn of the loop, so that what goes to
  /// one server in it can go together.
  bool has_output() const { return has_output_; }
  void pump();

 private:
  /// A pool of this worker.
  struct PoolReplicas;
  /// A client's command, until it has ended.
  struct Operation {
    Operation(base::SlabId operation, cluster::PoolId pool_id) : id(operation), pool(pool_id) {}
    const base::SlabId id;
    const cluster::PoolId pool;
    base::SlabId owner{};  ///< a session, or a join
    uint32_t slot = 0;     ///< of the session; of a join, the part's number
    bool is_part = false;
    bool is_silent = false;
    bool is_watch = false;
    bool is_try = false;
    bool resp3 = false;
    wire::ReplyShape shape{};
    std::vector<wire::ReplyShape> queued_shapes{};  ///< of a transaction
    std::string wakes{};                            ///< the key, if somebody waits for it
    std::unique_ptr<redis::LatchedScript> latched{};
  };
  /// A command of many keys, until each of them is submitted.
  struct Parts {
    base::SlabId session{};
    base::SlabId join{};
    cluster::PoolId pool{};
    bool resp3 = false;
    const wire::CommandSpec* spec = nullptr;  ///< of one key
    uint32_t next = 0;                        ///< the part that is submitted next
    std::deque<std::string> keys{};           ///< of that and those behind it
  };
  /// What a backend has been asked, until it has answered.
  struct Question {
    Question(base::SlabId question, cluster::PoolId pool_id) : id(question), pool(pool_id) {}
    const base::SlabId id;
    const cluster::PoolId pool;
    replicate::RequestId request{};
    std::vector<replicate::RequestId> puts{};  ///< instead, if these travel together
    base::SlabId listing{};                    ///< whose it is, unless it is the coordinator's
    uint32_t tag = 0;
    redis::acceptor::Expected expected;
    uint8_t replies_left = 1;
    std::string replies;  ///< those of them that are here, unless one that is whole is all
  };
  /// What one server is to be asked in this turn of the loop.
  struct Parcel {
    struct Letter {
      base::SlabId question{};
      uint32_t replies = 1;
      size_t size = 0;
      bool is_alone = false;  ///< has fences of its own: a wrong reply fails no other letter
    };
    cluster::BackendSerial backend{};
    std::optional<bool> has_room;  ///< in this turn, before the first of these
    std::vector<Letter> letters;
    std::string bytes;                               ///< of these, one behind the other
    redis::acceptor::Puts puts;                      ///< strings that follow them
    std::vector<replicate::RequestId> put_requests;  ///< whose they are
  };
  /// A client's SCAN, KEYS, …, until it has ended.
  struct ListingUnderWay {
    ListingUnderWay(base::SlabId listing, cluster::PoolId pool_id,
                    std::unique_ptr<replicate::Listing> list)
        : id(listing), pool(pool_id), keys(std::move(list)) {}
    const base::SlabId id;
    const cluster::PoolId pool;
    const std::unique_ptr<replicate::Listing> keys;
    base::SlabId session{};
    uint32_t slot = 0;
    bool is_silent = false;
    bool resp3 = false;
  };
  /// Of somebody else, that this worker carries out.
  struct Guest {
    Guest(base::SlabId guest, const Forward& forward)
        : id(guest),
          header(forward.header),
          way_back(forward.way_back),
          is_local(forward.is_local) {}
    const base::SlabId id;
    const ForwardHeader header;
    const uint64_t way_back;
    const bool is_local;
  };

  void begin(Operation& operation, const redis::ReplicatedCommand& command);
  bool is_full(cluster::PoolId pool) const;
  void submit_part(Parts& parts, std::string_view key);
  bool submit_some_parts(size_t count);
  size_t room_for_parts() const;
  void submit_waiting_parts();
  void submit_next_steps();
  void wake_some(std::deque<base::SlabId>& waiters, size_t count);
  void finish(base::SlabId operation, std::string_view reply);
  void wake(std::string_view key);
  void wake_sleepers();
  std::string_view watched(const Operation& operation, std::string_view reply);
  void answer_guest(base::SlabId guest, replicate::End end, std::string_view reply);
  void go_on(base::SlabId listing);
  void carry_out(PoolReplicas& pool);
  replicate::Coordinator& coordinator_of(PoolReplicas& pool);
  static Parcel& parcel_to(PoolReplicas& pool, cluster::BackendSerial backend);
  /// nullptr: none is open.
  link::Link* link_to(PoolReplicas& pool, cluster::BackendSerial backend);
  void ask(PoolReplicas& pool, cluster::BackendSerial backend,
           const redis::acceptor::Request& request, replicate::RequestId id, base::SlabId listing,
           uint32_t tag);
  void close_puts(PoolReplicas& pool, Parcel& parcel);
  void send(PoolReplicas& pool);
  void on_puts_answered(link::Link& link, Question& question, std::string_view reply);
  void tell(PoolReplicas& pool, replicate::RequestId request,
            const redis::acceptor::Answer& answer);
  std::vector<replicate::RequestId> take_list();
  void give_back(std::vector<replicate::RequestId> list);
  void forward(PoolReplicas& pool, const replicate::Output::Forwarded& forwarded);
  void touched(PoolReplicas& pool);

  void on_lost(base::SlabId question, bool certainly_not_sent);
  void wake_blocked(base::SlabId id, bool at_once);

  Core& relay_;
  const OnTried on_tried_;
  bool has_output_ = false;
  std::vector<std::unique_ptr<PoolReplicas>> pools_;  // by PoolId
  base::Slab<Operation> operations_;
  base::Slab<Question> questions_;
  base::Slab<Guest> guests_;
  base::Slab<ListingUnderWay> listings_;
  std::vector<base::SlabId> lost_;                              // questions that could not leave
  std::vector<std::vector<replicate::RequestId>> spare_lists_;  // warm
  /// Links, by backend and opening, to be dropped before anything else is asked there.
  std::vector<std::pair<cluster::BackendId, uint64_t>> broken_;
  redis::ReplicatedCommand command_;       // of a forward, or a part
  std::deque<base::SlabId> waiters_;       // sessions that wait until there is room
  std::deque<base::SlabId> long_waiters_;  // sessions whose long command may not begin yet
  std::deque<Parts> waiting_parts_;        // of a session each
  std::vector<base::SlabId> next_steps_;   // operations whose LatchedScript has a next command
  size_t parts_under_way_ = 0;
  // Sessions whose blocked command goes on later: by time, and by each key they wait for; each of
  // them once for a key.
  using Sleepers = std::multimap<base::Instant, std::pair<base::SlabId, std::string>>;
  Sleepers sleepers_;
  std::map<std::string, std::vector<Sleepers::iterator>, std::less<>> sleepers_of_;
  std::string reply_;
};

}  // namespace quorate::relay
