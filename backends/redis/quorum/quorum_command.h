// QuorumCommand: a client's command in a quorum pool. It can be queued, forwarded to the slot's
// owner, and turned into requests to the acceptors. A command of several keys goes to the pool's
// transaction coordinator instead, which turns it into steps of one key each (step.h).
//
//   assign()                     classifies and copies the command, or refuses it
//   read_form(), finish_read()   give the request and the reply of a read
//   plan(), finish_write()       give the proposal and the reply of a write
//
// The class does no I/O. The caller passes the cluster's time, and plan() makes a relative expiry
// absolute, once. A command is self-contained, so every proxy derives the same plan from it.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/lock_mark.h"
#include "backends/redis/quorum/step.h"
#include "backends/redis/quorum/watched.h"
#include "backends/wire/command_traits.h"
#include "backends/wire/resp_downgrade.h"
#include "consensus/cluster/consistency.h"

namespace quorate::redis {

using wire::QuorumClass;

/// Returns the class in the command's traits, or kUnsupported for a learnt command.
inline QuorumClass class_of(const wire::CommandSpec& spec) {
  return wire::traits_of(spec.id).quorum_class;
}

/// Returns true if a command that a transaction has queued changes nothing.
bool only_reads(wire::RedisCommand id);
/// Returns true for the commands of one key whose result a proxy can compute from the key's string.
bool is_string_command(wire::RedisCommand id);
/// Returns true for MSET, MSETNX, RENAME, RENAMENX, COPY, SMOVE, LMOVE, RPOPLPUSH, and the last two
/// in their blocking forms.
bool moves_between_keys(wire::RedisCommand id);

/// Returns the way in which the command's reply leaves the acceptor's Lua script.
acceptor::ReplyFrom reply_from(wire::RedisCommand id);

/// Returns the error, without '-': "ERR 'sort' is not supported in pool 'x', whose consistency …".
std::string refusal_text(const wire::CommandSpec& spec, QuorumClass quorum_class,
                         std::string_view pool);

/// Returns refusal_text() for a command that Redis has added since 7.0, and nullopt for any other
/// name. No server is asked, because the servers of a pool may run different releases.
std::optional<std::string> refusal_of_newer(std::string_view name, std::string_view pool);

/// The bounds of a command of several keys, and of a value that it moves.
inline constexpr size_t kMaxKeys = 1024;
inline constexpr size_t kLargestTransaction = size_t{8} << 20;

/// The newest state of a key that its owner knows.
struct BaseState {
  base::Version version;  ///< zero: never written
  acceptor::Type type = acceptor::Type::kNone;
  int64_t expires_at_ms = 0;
  base::Version gc_watermark{};  ///< if `version` is zero: a tombstone up to here may be forgotten
  bool stayed_absent = false;    ///< the owner knows that the key was not created since WATCH
  std::optional<Mark> mark{};

  bool present() const { return type != acceptor::Type::kNone; }
  /// Returns the transaction that has locked the key, or nullptr.
  const TransactionId* holder() const { return mark && mark->is_lock() ? &mark->holder : nullptr; }
  /// Returns the version of the last change of the value. For an absent key it is an upper bound.
  base::Version value_version() const {
    return mark ? mark->value : version.is_zero() ? gc_watermark : version;
  }
  bool has_changed_since(const Watched& seen) const {
    if (present() == seen.was_absent) return true;
    if (present()) return value_version() != seen.version;
    return value_version() > seen.version && !stayed_absent;
  }
};

/// Appends the state in the reply of a read step or a lock: the value's version, the type, the
/// expiry.
void append_state(const acceptor::Meta& meta, std::string& out);
/// Returns nullopt unless `reply` begins with a state. Otherwise removes the state from `reply`.
std::optional<BaseState> take_state(std::string_view& reply);

/// The next step of a write on a base state. plan() overwrites a Plan and reuses its strings.
struct Plan {
  enum class Kind : uint8_t {
    kReply,  ///< write nothing, and send `reply`
    kRead,   ///< run the read `arguments` on the base version, then plan again with its reply
    kFull,   ///< propose a whole state, and send `reply` once it is chosen
    kDelta,  ///< propose a delta to all replicas; `shape` selects the client's reply
    kState,  ///< run the delta on one replica, then copy its state (DumpAt) to the others
  };
  /// The source of the client's reply to a delta.
  enum class Shape : uint8_t {
    kAsIs,
    kFixed,  ///< `reply`, if the delta succeeds
  };
  Kind kind = Kind::kReply;
  Shape shape = Shape::kAsIs;
  // kRead, kDelta, kState
  acceptor::Body body = acceptor::Body::kCommand;
  acceptor::ReplyFrom reply_from = acceptor::ReplyFrom::kCommand;
  std::string arguments;
  uint32_t argument_count = 0;
  uint32_t shown_keys = 0;  ///< Body::kScript
  // kFull, kDelta, kState
  int64_t expires_at_ms = 0;
  // kFull
  acceptor::Form form = acceptor::Form::kDeleted;
  acceptor::Type type = acceptor::Type::kNone;
  std::string payload;
  std::string mark;  ///< Body::kNothing: the mark to record, or empty
  /// The client's reply in RESP3, for kReply, kFull and Shape::kFixed.
  std::string reply;
  /// The messages to publish once the plan has succeeded (script_effects.h).
  std::string messages;
  /// The key may exist in the middle of the change, even if it does not at the end.
  bool may_make_key = false;
};

class QuorumCommand {
 public:
  enum class Kind : uint8_t { kCommand, kTransaction, kScript, kStep };

  /// Returns the client's error, without '-', if the command is refused; the object is then empty.
  /// Otherwise stores the command. REQUIRES: look_up_quorum_command(args) found `spec` without an
  /// error.
  std::optional<std::string> assign(const wire::CommandSpec& spec,
                                    std::span<const std::string_view> args, std::string_view pool);
  /// Starts MULTI … EXEC. The caller then calls add_to_transaction() for each command.
  void begin_transaction();
  /// Returns the state in a reply that finish_read() made for WATCH, or nullopt for an error.
  static std::optional<Watched> watched_version(std::string_view reply);
  std::optional<std::string> add_to_transaction(const wire::CommandSpec& spec,
                                                std::span<const std::string_view> args,
                                                std::string_view pool);
  /// Ends the transaction, and may be called again. Returns the error if it is too large. It
  /// becomes a read if it watches nothing and only reads. On one key, at most one of its commands
  /// may then need the value (MULTI, PTTL k, GET k, EXEC). Any other transaction is a write.
  std::optional<std::string> end_transaction(std::span<const WatchedKey> watched,
                                             std::string_view pool);
  /// Works like assign(), for EVAL on one key (key_of_script()). The caller resolves EVALSHA.
  std::optional<std::string> assign_script(std::string_view body,
                                           std::span<const std::string_view> keys,
                                           std::span<const std::string_view> args, bool read_only,
                                           std::string_view pool);
  /// REQUIRES: a script with ARGV.
  void replace_last_argument(std::string_view argument);

  /// Appends the command in the form in which it is forwarded to another proxy.
  void encode(std::string& out) const;
  /// Returns false if `bytes` are not an encoded command.
  bool decode(std::string_view bytes);
  /// Returns false if no client could have made this command. Commands from untrusted senders need
  /// this check, because decode() checks only the form. REQUIRES: decode() has returned true.
  bool is_allowed_to_clients() const;

  void clear();
  bool empty() const { return bytes_.empty() && !watched_ && !has_several_keys_; }
  /// Returns true for a transaction that is empty, or only publishes.
  bool touches_no_key() const { return kind_ == Kind::kTransaction && key_part_ == 0; }
  Kind kind() const { return kind_; }
  QuorumClass quorum_class() const { return class_; }
  bool is_read() const { return class_ == QuorumClass::kRead || reading_.is_read; }
  wire::RedisCommand id() const { return id_; }
  /// Returns the key. If has_several_keys(), returns a name in cluster::kTransactionSlot.
  std::string_view key() const;
  std::optional<Watched> watched() const { return watched_; }
  /// Returns the size of the arguments in bytes, for the limits of queues.
  size_t size() const { return bytes_.size(); }

  bool can_run_in_proxy() const {
    return kind_ == Kind::kCommand && !is_coordinated() && is_string_command(id_);
  }
  /// From now on no server runs the command: a read takes the whole string, and a write proposes a
  /// whole state. The encoded form lacks this choice. REQUIRES: can_run_in_proxy().
  void run_in_proxy() { runs_in_proxy_ = true; }
  bool runs_in_proxy() const { return runs_in_proxy_; }

  // ---- Arguments.

  /// Returns the arguments as bulk strings, the form that acceptor::Read takes.
  std::string_view arguments() const { return bytes_; }
  uint32_t argument_count() const { return static_cast<uint32_t>(parts_.size()); }
  /// Returns the number of KEYS that follow the body of a script.
  uint32_t shown_keys() const { return shown_keys_; }
  /// Returns one argument. A transaction has a head before each command (acceptor::Delta).
  std::string_view part(size_t index) const {
    return std::string_view(bytes_).substr(parts_[index].begin, parts_[index].size);
  }

  /// Returns all arguments.
  std::vector<std::string_view> words() const;

  /// One command of a transaction.
  struct Queued {
    wire::RedisCommand id = wire::RedisCommand::kUnknown;
    acceptor::ReplyFrom reply_from = acceptor::ReplyFrom::kCommand;
    bool names_its_key = false;
    std::vector<std::string_view> arguments;
  };
  /// Returns the command whose head is part(at), and moves `at` to the next head.
  Queued next_queued(size_t& at) const;

  // ---- Several keys (quorum_command_keys.cpp).

  /// Returns true if the pool's transaction coordinator runs the command.
  bool has_several_keys() const { return has_several_keys_; }
  /// Returns each key once, without the keys that are only watched.
  std::vector<std::string_view> keys() const;
  /// Returns the watched keys if has_several_keys(); see also watched().
  std::span<const WatchedKey> watched_keys() const { return watched_keys_; }

  const Step& step() const { return step_; }
  /// Returns true for a command of several keys, and for a step.
  bool is_coordinated() const { return has_several_keys_ || step_.kind != Step::Kind::kNone; }
  /// Returns a step that needs no Redis command. The first argument is the key.
  static QuorumCommand make_step(const Step& step,
                                 std::initializer_list<std::string_view> arguments,
                                 std::optional<Watched> watched = std::nullopt);
  /// Returns a read step or a confirm that runs `words`, which are not checked. REQUIRES: `words`
  /// are a known command of one key, and deterministic if they write.
  static QuorumCommand make_step(Step::Kind kind, std::span<const std::string_view> words);
  /// Adds a command of another transaction to this one, which is a confirm from then on.
  void add_to_confirm(const Queued& queued);
  void set_transaction(const TransactionId& id, uint64_t time_us = 0) {
    step_ = {step_.kind, id, time_us};
  }

  // ---- Reads.

  acceptor::ReadForm read_form() const;
  /// Sets the command that a replica runs for ReadForm::kCommand.
  void set_command_of(acceptor::Read& read) const;
  /// Appends the client's reply, in RESP3. `meta` belongs to the version that a majority agrees on;
  /// its type is kNone if the key is absent. `reply` is the read's Answer::reply. With
  /// ReadForm::kCommand it is needed for an absent key too.
  void finish_read(const acceptor::Meta& meta, std::string_view reply, int64_t now_ms,
                   std::string& out) const;

  // ---- Writes, by the slot's owner.

  /// Returns true if the plan depends on the base state, and false for a blind write.
  bool needs_base() const;
  /// Plans the write. `read_reply` is the reply to the previous plan if that was a kRead, else
  /// empty. The caller must first delete an expired base, with a separate version.
  /// REQUIRES: !is_read().
  void plan(const BaseState& base, std::string_view read_reply, int64_t now_ms, Plan& out) const;

  /// Returns false if the answer holds no reply: the replica did not run the command now, and the
  /// reply was too long to be recorded. Otherwise appends the client's reply, in RESP3. `answer` is
  /// a kOk or kDuplicate for the proposal of `plan`. A malformed answer gives a malformed reply, so
  /// the caller checks the framing.
  bool finish_write(const Plan& plan, const acceptor::Answer& answer, std::string& out) const;

  /// Returns the rules for converting the reply to RESP2.
  wire::ReplyShape reply_shape() const;
  /// Returns the reply shape of each command of a transaction.
  std::vector<wire::ReplyShape> queued_shapes() const;

 private:
  /// The head letter of a queued BLPOP that runs as LPOP. acceptor::letter_of() has the others.
  static constexpr char kNamesItsKey = 'K';

  struct Format;
  struct Part {
    uint32_t begin;  // the argument's offset in bytes_
    uint32_t size;
  };

  /// The way to read a transaction. The encoded form lacks it: to an owner of release 0.1.0, every
  /// transaction is a write.
  struct Reading {
    bool is_read = false;
    acceptor::ReadForm form = acceptor::ReadForm::kMeta;
    uint32_t first_part = 0;  // the command that needs the value
    uint32_t part_count = 0;
  };

  void finish_queued_reads(const acceptor::Meta& meta, std::string_view reply, int64_t now_ms,
                           std::string& out) const;
  void classify_reading();
  /// Returns the error if the call is wrong. REQUIRES: moves_between_keys(spec.id).
  std::optional<std::string> assign_move(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool);
  std::optional<std::string> check_bounds(std::string_view pool) const;
  bool is_valid_step() const;
  bool is_allowed_with_several_keys() const;
  bool is_allowed_command() const;
  bool is_allowed_transaction() const;
  void unwrap(std::string_view replies, std::string& out) const;
  void add_part(std::string_view bytes);
  std::optional<std::string> add_command(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool, QuorumClass& quorum_class,
                                         bool in_transaction);

  Kind kind_ = Kind::kCommand;
  QuorumClass class_ = QuorumClass::kUnsupported;
  wire::RedisCommand id_ = wire::RedisCommand::kUnknown;
  bool has_several_keys_ = false;
  bool runs_in_proxy_ = false;
  uint32_t key_part_ = 0;
  uint32_t shown_keys_ = 0;  // kScript: the number of KEYS after the body
  std::string script_key_;   // the key of a script, or of a transaction that touches_no_key()
  std::optional<Watched> watched_;
  std::vector<WatchedKey> watched_keys_;
  Step step_;
  Reading reading_;
  std::string bytes_;        // the arguments, as bulk strings
  std::vector<Part> parts_;  // one per argument
};

}  // namespace quorate::redis
