// Session: the state of one client connection between two events. A session does no I/O; the relay
// frames and dispatches its bytes.
//
// An idle client costs one Session and one socket handle, so the struct is kept small: rarely used
// state is behind pointers.
#pragma once

#include <bit>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "backends/link/channel.h"
#include "backends/link/link.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/script_call.h"
#include "backends/wire/acl.h"
#include "backends/wire/memcached/memcached_text.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/byte_chain.h"
#include "consensus/base/reservation.h"
#include "consensus/base/slab.h"
#include "consensus/base/time.h"
#include "consensus/cluster/consistency.h"
#include "proxy/session/blocked_command.h"
#include "proxy/session/byte_counts.h"
#include "proxy/session/client_filter.h"
#include "proxy/session/client_routing.h"
#include "proxy/session/command_traces.h"
#include "proxy/session/pacing.h"
#include "proxy/session/postponed_reads.h"
#include "proxy/session/reply_hooks.h"
#include "proxy/session/reply_slots.h"
#include "proxy/session/subscriber.h"
#include "proxy/session/timing.h"
#include "proxy/session/tracking.h"
#include "proxy/session/watched_keys.h"

namespace quorate::session {

/// The reason why a session's next command waits. The command stays in the carry or the backlog,
/// and is dispatched again.
enum class Wait : uint8_t {
  kNone,
  kAnswered,  ///< until all commands in flight are answered
  kPipeline,  ///< until half of the window is answered
  kOutput,    ///< until the unsent replies are at the low water mark (pacing.h)
  kSideLink,  ///< until a side connection is free
  kBackend,   ///< until a backend connection has sent its queued requests
  kPrimary,   ///< until a failover, a migration's pause or an injected fault is over
  kPaused,    ///< until CLIENT PAUSE is over
  kLogin,     ///< until the delay for wrong passwords is over (relay/clients/logins.h)
  kQuestion,  ///< until a backend answers a request that the proxy made for this command
  kMemory,    ///< until the worker has measured the process' memory (relay/memory.h)
  kBlocked,   ///< until the previous, blocking command is answered; the client is still read
  kTransfer,  ///< until an upgrade moves the client (relay/clients/session_transfer.h)
};

/// The proxy's share of the state of MULTI and WATCH. The backend has the rest.
struct Transaction {
  bool open = false;              ///< the client has sent MULTI
  std::string multi;              ///< MULTI in the client's spelling, which MONITOR shows
  bool aborted = false;           ///< a command was refused, so EXEC will fail
  bool begun = false;             ///< MULTI was sent to the backend
  bool writes = false;            ///< a queued command is subject to CLIENT PAUSE WRITE
  bool runs_script = false;       ///< a queued command is a script
  bool needs_acks = false;        ///< a command or watched key is not exempt from replica acks
  bool watching = false;          ///< keys are watched on the pinned connection
  bool watch_lost = false;        ///< the state at WATCH is lost, which counts as a changed key
  bool keys_moved = false;        ///< a migration may have given the keys of `queued` other owners
  bool has_old_policies = false;  ///< the key policies have changed since MULTI
  std::unique_ptr<redis::TransactionBuilder> quorum_queue;  ///< a quorum pool's queued commands
  WatchedKeys watched;                                      ///< only in a quorum pool
  /// An element of EXEC's reply that the proxy makes itself, or changes.
  struct Own {
    enum class Kind : uint8_t {
      kCommand,   ///< the proxy answers `command`
      kSettings,  ///< the backend's reply to CONFIG GET, whose passwords are masked
      kCounts,    ///< the backend's reply to WAIT or WAITAOF, whose counts become 0
    };

    size_t place;  ///< the number of commands that were queued before it
    Kind kind;
    std::string command;
  };
  std::vector<Own> own;
  size_t queue_length = 0;
  size_t read_commands = 0;  ///< only in a quorum pool
  size_t reads = 0;      ///< the reads at the start of `queued` (connection/read_transactions.h)
  std::string read_key;  ///< the first key of these reads
  std::optional<std::string> shard_key;  ///< the first key of `queued`, in a pool with replicas
  std::vector<std::string> queued;  ///< commands without keys, before a key has chosen the backend
  std::set<std::string> scripts;    ///< names of the scripts that `queued` calls
  std::vector<redis::ScriptCall> script_calls;  ///< if the pool fails over; some of many
  size_t held_bytes = 0;                        ///< size of `own` and `queued`
  struct Audited {
    std::string detail;  ///< see relay::add_details()
    uint64_t count = 0;
  };
  std::map<std::string_view, Audited> audited;  ///< the queued commands for the audit log, by name
  uint32_t first_watch = 0;                     ///< the slot of the first WATCH
  uint32_t watches = 0;           ///< WATCH commands that have not been refused so far
  size_t watched_keys = 0;        ///< the keys that these commands have named
  uint32_t first_slot = 0;        ///< the slot of MULTI
  base::Reservation reservation;  ///< for the copies that EXEC makes of the queued commands
  std::optional<uint32_t> pool;   ///< with Session::routes_keys: the pool of its first command
  bool has_refusal = false;       ///< relay::Meter counts only the first
  FirstKey first_key;
  std::string_view abort_reason;  ///< a constant; set if the proxy has dropped the commands

  /// Returns the size of the commands that are queued in the proxy.
  size_t size() const {
    return held_bytes + (quorum_queue != nullptr ? quorum_queue->command().size() : 0);
  }
};

/// The values set by CLIENT SETNAME and similar commands.
struct ClientDetails {
  std::string name;
  std::string library_name;
  std::string library_version;
  std::string user = "default";
  link::Selection confirmed_modes = 0;  ///< the modes that a backend has accepted for this client
  size_t question_bytes = 0;            ///< its CLIENT LIST or KILL, while others come first
  bool no_evict = false;                ///< CLIENT NO-EVICT, which only CLIENT LIST shows
  bool follows_redirects = false;       ///< CLIENT CAPA redirect, which only CLIENT LIST shows
  bool has_sentinel_login = false;      ///< the client may use the commands of a Sentinel
  ClientRouting routing;                ///< only in a pool that shows its owners to cluster clients
};

/// The remaining length of a refused or streaming memcached request.
struct CountedBytes {
  int64_t left;
};

/// A command that is larger than one read, and the destination of its bytes.
struct LargeInput {
  enum class Sink : uint8_t {
    kLink,     ///< the bytes stream to a backend connection
    kHold,     ///< the bytes collect in `held`: the command is split, or has its keys at the end
    kGather,   ///< the bytes collect in `held`, and then go to a main link as they are
    kNowhere,  ///< the command was refused, and its remaining bytes are dropped
  };
  using Scanner =
      std::variant<wire::RequestScanner, wire::TextDataScanner, wire::TextKeyScanner, CountedBytes>;

  LargeInput(const Scanner& first, Sink to) : scanner(first), sink(to) {}

  Scanner scanner;
  Sink sink;
  link::Link* link = nullptr;      ///< kLink; cleared when the link is lost
  uint64_t begin = 0;              ///< kLink: the command's offset in the link's requests
  bool answered = false;           ///< kLink: the server replied before the upload ended
  uint64_t received = 0;           ///< bytes behind the command's first read
  bool complete = false;           ///< kHold, kGather: the command is complete and awaits dispatch
  bool may_stream = false;         ///< kHold: the command is held only while it stays moderate
  bool is_kept = false;            ///< kLink: the link keeps the sent bytes, for another server
  bool echoes = false;             ///< kNowhere, memcached text: every line is answered ERROR
  std::string held;                ///< kHold, kGather
  std::vector<uint8_t> key_sizes;  ///< kHold, memcached text: the size of each key in `held`
  std::string head;                ///< kHold, memcached text: the line up to its keys

  uint32_t backend = 0;     ///< kGather
  link::Pending request{};  ///< kGather: the traits of the request

  /// kHold: the memory that the dispatch will need, besides `held`.
  struct Cost {
    uint32_t per_byte = 0;
    uint32_t per_argument = 0;
  };
  Cost cost;
  size_t arguments = 0;           ///< kHold: arguments that have arrived
  base::Reservation reservation;  ///< kHold: the cost so far

  /// Returns true if the command was answered before its end.
  bool has_reply() const { return answered || sink == Sink::kNowhere; }
  /// Returns the size that max_split limits.
  size_t held_bytes() const { return held.size() + key_sizes.size() * kBytesOfKey; }
  size_t cost_bytes() const { return held.size() * cost.per_byte + arguments * cost.per_argument; }

 private:
  /// The bookkeeping per key while a command is split and joined: position and backend.
  static constexpr size_t kBytesOfKey = 32;
};

/// The state of a memcached key listing ("lru_crawler metadump", "stats cachedump"). The
/// backends of the pool send their parts one after the other, and each part streams to the client.
/// The steps are in proxy/memcached/key_dumps.h.
struct Dump {
  std::string request;             ///< the request for every backend, with its line end
  std::vector<uint32_t> backends;  ///< in the order of the parts
  size_t next = 0;                 ///< index of the backend whose part is in flight or due
  uint32_t slot = 0;
  bool is_raw = false;     ///< keys are not URL-encoded and may contain line ends
  bool has_begun = false;  ///< the client has been sent some bytes
};

/// The conditions that keep a session's commands off the fast path. The fields fill eight bytes, so
/// one comparison checks them all.
struct SlowPathFlags {
  bool restricted = false;       ///< commands need extra checks: see restrict_commands()
  bool replies_off = false;      ///< CLIENT REPLY OFF
  bool skip_next_reply = false;  ///< CLIENT REPLY SKIP
  bool has_lent = false;         ///< connections are lent to the session
  uint8_t bulky = 0;             ///< > 0: recent replies were large; prefer a side connection
  bool keeps_order = false;      ///< keys have moved; the commands in flight must finish first
  uint16_t deferred = 0;         ///< requests that wait for a retry

  bool needs_slow_path() const { return std::bit_cast<uint64_t>(*this) != 0; }
};
static_assert(sizeof(SlowPathFlags) == sizeof(uint64_t));

struct Session : link::Channel, SlowPathFlags {
  Session(base::SlabId session_id, uint32_t pool_id, link::Flavor first_flavor, uint64_t client,
          base::Instant now, link::PoolCounters& counters)
      : id(session_id),
        client_id(client),
        created(now),
        listener_pool(pool_id),
        pool(pool_id),
        flavor(first_flavor),
        byte_counts(counters) {}

  const base::SlabId id;
  const uint64_t client_id;  ///< unique in the process; the reply to CLIENT ID
  base::Instant created;
  base::Instant last_input{};
  const uint32_t listener_pool;  ///< the pool whose address the client has connected to
  /// The pool that serves the current command: `listener_pool`, or the pool that a rule names for
  /// its keys.
  uint32_t pool;
  link::Flavor flavor;
  Wait wait = Wait::kNone;

  bool flavor_known = false;           ///< memcached: the first byte has selected text or binary
  bool authenticated = false;          ///< the client has logged in, or needs no password
  bool input_ended = false;            ///< no more input will come; close after the last reply
  bool has_left = false;               ///< the client ended its input, so its commands do not block
  bool counts_as_blocked = false;      ///< CLIENT LIST and INFO show the client as blocked
  bool closing = false;                ///< accepts no more commands; close after the last reply
  bool runnable = false;               ///< on the relay's list of sessions to resume
  cluster::Consistency consistency{};  ///< the pool's mode
  bool reads_replicas = false;         ///< redis: the pool sends read-only commands to replicas
  /// A rule of `listener_pool` names another pool, or did so earlier. memcached: or keys are
  /// reserved.
  bool routes_keys = false;
  bool has_policies = false;           ///< `listener_pool` has key policies
  bool is_raw = false;                 ///< redis: after QUORATE RAW, replies have the stored values
  bool hides_sets = false;             ///< redis: after QUORATE HIDE set; see OwnEventFilter
  bool hides_misses = false;           ///< redis: after QUORATE HIDE keymiss
  bool dead = false;                   ///< about to be closed; receives no more output
  bool is_canary = false;              ///< the connection belongs to a drill, and is no real client
  bool at_sentinel_port = false;       ///< such a client is never `authenticated`
  uint16_t last_command = UINT16_MAX;  ///< redis: for CLIENT LIST; see redis::note_command()
  link::Selection database = 0;        ///< redis: the SELECTed database, and the modes

  ReplySlots slots;
  base::ByteChain output;
  Pacing pacing;
  ByteCounts byte_counts;
  Timing timing;
  CommandTraces traces;
  base::Instant side_deadline = base::kNever;  ///< end of the last wait for a side connection
  size_t joined_bytes = 0;    ///< bytes of replies that wait for other fragments, or for replicas
  size_t expected_reply = 0;  ///< quorum pools: the size of recent replies; 0 before the first
  uint32_t last_write_slot = 0;  ///< slot of the last command that may change data
  /// In a pool with `all` and `async` keys: the slot of the last `all` reply that had to wait.
  uint32_t last_waiting_slot = UINT32_MAX;
  bool has_written = false;
  bool has_sent_exec = false;  ///< quorum pools: `expected_reply` also stands for a transaction
  /// Since the last WAIT, a write has gone to another pool than `listener_pool`, or has had an
  /// unknown outcome in a quorum pool.
  bool has_uncounted_write = false;
  uint8_t failed_logins = 0;
  bool has_waited_to_log_in = false;  ///< since the last wrong password
  bool has_counted_no_copy = false;   ///< quorum pools: WAIT replies 0 until a write succeeds
  uint16_t last_read_key = 0;         ///< redis: see redis::fingerprint_of_key()
  uint32_t loss_number = 0;           ///< identifies the last link loss that left a write in doubt

  link::Link* side = nullptr;  ///< the current side connection; see set_side()
  link::Link* pin = nullptr;   ///< the current pinned connection; see set_pin()
  bool holds_pin = false;      ///< a transaction or WATCH is open: keep `pin` even when idle
  bool buffers_lent = false;   ///< lent connections are read even if the client does not read
  bool is_expected = false;    ///< the old process of an upgrade still reads and writes the socket
  PeerAddress peer;
  const std::string* listener = nullptr;  ///< the listening address; outlives the session
  std::unique_ptr<LargeInput> large;
  /// Commands that were read while the session waited, or nullptr. With a backlog, `carry` is
  /// empty.
  std::unique_ptr<base::ByteChain> backlog;
  std::unique_ptr<PostponedReads> postponed;  ///< nullptr if no read is postponed
  std::shared_ptr<const wire::AclUser> user;  ///< nullptr for the default user with default rights
  std::unique_ptr<ClientDetails> details;
  std::unique_ptr<Transaction> transaction;  ///< exists between MULTI or WATCH and their end
  std::unique_ptr<BlockedCommand> blocked;   ///< exists while a blocking command runs in steps
  std::unique_ptr<Subscriber> subscriber;    ///< exists once the client may receive pushes
  std::unique_ptr<Tracking> tracking;        ///< exists while CLIENT TRACKING is on or starting
  std::unique_ptr<Monitor> monitor;          ///< exists after MONITOR
  std::unique_ptr<Dump> dump;                ///< exists while a key listing streams
  std::unique_ptr<ReplyHooks> hooks;         ///< exists once a command has had a hook

  ReplyHooks& own_hooks() {
    if (hooks == nullptr) hooks = std::make_unique<ReplyHooks>();
    return *hooks;
  }

  ClientDetails& own_details() {
    if (details == nullptr) details = std::make_unique<ClientDetails>();
    return *details;
  }

  /// Returns false before the login, and for quorate's own clients: drills, backups and the like.
  bool is_application() const {
    return authenticated && !is_canary && !is_raw &&
           (details == nullptr || details->name != redis::kCommandLineName);
  }

  std::string_view user_name() const {
    return details != nullptr ? std::string_view(details->user) : "default";
  }
  /// Returns true if a login as `name` must wait for the replies. Each user has its own server
  /// connections, so the next commands could overtake these, and a retry would take the wrong one.
  bool has_commands_of_other_user(std::string_view name) const {
    return slots.in_flight() != 0 && name != user_name();
  }

  Subscriber& own_subscriber() {
    if (subscriber == nullptr) subscriber = std::make_unique<Subscriber>(id);
    return *subscriber;
  }

  size_t backlog_bytes() const { return backlog != nullptr ? backlog->size() : 0; }
  /// Returns the size of the held commands and replies, which max_client_output limits.
  size_t held_bytes() const { return backlog_bytes() + output.size() + slots.held_bytes(); }
  /// Returns true if the session may stall until its client reads, or sends more.
  bool is_output_full() const { return output.size() > pacing.low_water(); }
  bool has_write_after(uint32_t slot) const {
    return has_written && static_cast<int32_t>(last_write_slot - slot) > 0;
  }

  /// Returns true if an incomplete command of the session streams to `link`.
  bool uploads_to(const link::Link& link) const { return large != nullptr && large->link == &link; }
  /// Returns true if the current command visits several backends, or many topics, in steps.
  bool has_steps() const { return blocked != nullptr || dump != nullptr || has_topics_left(); }
  /// Returns true if the waiting command has begun (proxy/redis/codec/rename_filter.h).
  bool is_renaming() const { return hooks != nullptr && hooks->is_renaming; }
  bool has_topics_left() const { return subscriber != nullptr && subscriber->rest != nullptr; }
  /// Returns true if the current command blocks or may still block, also by CLIENT PAUSE.
  bool is_blocked() const { return wait == Wait::kBlocked || wait == Wait::kPaused; }
  /// Returns true if the client has ended its input but can still read replies. Returns false if
  /// the client is gone, or if the proxy ended the input to shut down.
  bool is_half_closed() const { return has_left && io != nullptr; }
  bool is_subscribed() const {
    return (subscriber != nullptr && subscriber->any()) || has_sentinel_topics();
  }
  bool has_sentinel_topics() const {
    return subscriber != nullptr && !subscriber->sentinel_topics.empty();
  }
  /// Returns true if the client may receive a push at any time.
  bool listens() const {
    return is_subscribed() || tracking != nullptr || monitor != nullptr ||
           (subscriber != nullptr && subscriber->is_redirect_target);
  }
  bool is_quorum() const { return cluster::is_quorum(consistency); }
  /// Returns true for a subscribed RESP2 client. Such a client may run few commands, because
  /// replies would look like messages.
  bool in_subscriber_mode() const { return is_subscribed() && flavor == link::Flavor::kResp2; }
  bool uses_other_pool() const { return pool != listener_pool; }
  /// Returns true if commands need extra checks, apart from prefix rules and key policies.
  bool needs_checks() const {
    return is_quorum() || !authenticated || user != nullptr || transaction != nullptr ||
           in_subscriber_mode() || reads_replicas || is_canary;
  }
  /// Recomputes `restricted`. Must be called whenever one of its inputs changes.
  void restrict_commands() {
    restricted = needs_checks() || routes_keys || has_policies || hides_misses;
  }
  /// Takes all access to data from a new client of sentinel_listen.
  void limit_to_sentinel() {
    at_sentinel_port = true;
    authenticated = false;
    restrict_commands();
  }
  void note_lent() {
    has_lent = side != nullptr || pin != nullptr || tracking != nullptr || monitor != nullptr;
    if (!has_lent) buffers_lent = false;
  }
  /// Visits the lent links that carry the session's commands.
  template <class Visit>
  void for_each_lent(Visit&& visit) const {
    if (side != nullptr) visit(*side);
    if (tracking != nullptr) {
      for (const Tracking::Source& source : tracking->sources) {
        if (source.resp2.link != nullptr) visit(*source.resp2.link);
        if (source.resp3.link != nullptr) visit(*source.resp3.link);
      }
    } else if (pin != nullptr) {
      visit(*pin);
    }
  }
  /// Makes the next commands wait for the reply to a command that has started.
  void hold_later_commands(Wait reason) { wait = reason; }
  void set_side(link::Link* link) {
    side = link;
    note_lent();
  }
  void set_pin(link::Link* link) {
    pin = link;
    note_lent();
  }
  Transaction& begin_transaction() {
    if (transaction == nullptr) transaction = std::make_unique<Transaction>();
    restrict_commands();
    return *transaction;
  }
  void end_transaction() {
    transaction.reset();
    restrict_commands();
  }

  const std::string& local_address() const {
    static const std::string unknown = "?:0";
    return listener != nullptr ? *listener : unknown;
  }

  bool must_close_now() const {
    return (closing || (input_ended && wait == Wait::kNone)) && slots.in_flight() == 0 &&
           !has_unsent();
  }
  bool has_unsent() const { return !output.empty() || is_flushing; }
};

}  // namespace quorate::session
