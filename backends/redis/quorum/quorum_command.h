// QuorumCommand: a client's command in a quorum pool, classified and copied. It can be queued and
// forwarded to the slot's owner, and it is self-contained, so every proxy derives the same plan
// from it. A command of several keys goes to the pool's transaction coordinator instead, which
// turns it into steps of one key each (step.h).
//
//   write_plan.h      gives the proposal of a write
//   command_reply.h   gives the client's reply
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/bulk_arguments.h"
#include "backends/redis/quorum/command_class.h"
#include "backends/redis/quorum/step.h"
#include "backends/redis/quorum/watched.h"

namespace quorate::redis {

/// The bounds of a command of several keys, and of a value that it moves.
inline constexpr size_t kMaxKeys = 1024;
inline constexpr size_t kLargestTransaction = size_t{8} << 20;

/// One command of a transaction. Among the transaction's arguments, a head precedes each command
/// (acceptor::Delta).
struct QueuedCommand {
  /// The head letter of a queued BLPOP that runs as LPOP. acceptor::letter_of() has the others.
  static constexpr char kNamesItsKey = 'K';

  wire::RedisCommand id = wire::RedisCommand::kUnknown;
  acceptor::ReplyFrom reply_from = acceptor::ReplyFrom::kCommand;
  bool names_its_key = false;
  std::vector<std::string_view> arguments;

  /// Returns the command whose head is `transaction[at]`, and moves `at` to the next head.
  static QueuedCommand next(const BulkArguments& transaction, size_t& at);
  bool publishes() const {
    return id == wire::RedisCommand::kPublish || id == wire::RedisCommand::kSpublish;
  }
  std::string head() const;
};

class QuorumCommand {
 public:
  enum class Kind : uint8_t { kCommand, kTransaction, kScript, kStep, kCommitGroup };

  /// Returns the client's error, without '-', if the command is refused; the object is then empty.
  /// Otherwise stores the command. REQUIRES: look_up_quorum_command(args) found `spec` without an
  /// error.
  std::optional<std::string> assign(const wire::CommandSpec& spec,
                                    std::span<const std::string_view> args, std::string_view pool);
  /// Stores a command that the proxy has made. REQUIRES: a quorum pool serves every such call.
  void assign_own(std::initializer_list<std::string_view> words);
  /// Works like assign(), for EVAL on one key (key_of_script()). The caller resolves EVALSHA.
  std::optional<std::string> assign_script(std::string_view body,
                                           std::span<const std::string_view> keys,
                                           std::span<const std::string_view> args, bool read_only,
                                           std::string_view pool);
  /// REQUIRES: a script with ARGV.
  void replace_last_argument(std::string_view argument);

  /// Returns a step that needs no Redis command. The first argument is the key.
  static QuorumCommand make_step(const Step& step,
                                 std::initializer_list<std::string_view> arguments,
                                 std::optional<Watched> watched = std::nullopt);
  /// Returns a read step or a confirm that runs `words`, which are not checked. REQUIRES: `words`
  /// are a known command of one key, and deterministic if they write.
  static QuorumCommand make_step(Step::Kind kind, std::span<const std::string_view> words);
  /// Adds a command of another transaction to this one, which is a confirm from then on.
  void add_to_confirm(const QueuedCommand& queued);
  void set_transaction(const TransactionId& id, uint64_t time_us = 0) {
    step_ = {step_.kind, id, time_us};
  }

  /// Returns false if the commit group has no room for `command`. Otherwise adds it, or its members
  /// if it is a group. An empty command becomes a group (commit_group.h). REQUIRES:
  /// may_join_group(command), and all members have one key.
  bool add_to_group(const QuorumCommand& command);
  bool is_commit_group() const { return kind_ == Kind::kCommitGroup; }
  /// Returns the number of clients' commands that this one stands for.
  uint32_t member_count() const { return is_commit_group() ? arguments_.count() : 1; }
  uint32_t write_count() const { return is_commit_group() ? group_.writes : is_read() ? 0 : 1; }
  /// No further member runs once the replies of a commit group are longer than this many bytes.
  void set_reply_room(uint32_t bytes) { group_.reply_room = bytes; }
  uint32_t reply_room() const { return group_.reply_room; }
  /// Stores the member of a commit group in `out`.
  void get_member(uint32_t index, QuorumCommand& out) const;

  /// Appends the command in the form in which it is forwarded to another proxy.
  void encode(std::string& out) const;
  /// Returns false if `bytes` are not an encoded command.
  bool decode(std::string_view bytes);

  void clear();
  bool empty() const { return size() == 0 && !watched_ && !has_several_keys_; }
  /// Returns true for a transaction that is empty, or only publishes.
  bool touches_no_key() const { return kind_ == Kind::kTransaction && key_index_ == 0; }
  Kind kind() const { return kind_; }
  QuorumClass quorum_class() const { return class_; }
  bool is_read() const { return class_ == QuorumClass::kRead || reading_.is_read; }
  /// Returns true for a read, and for a commit group of reads, which is planned like a write.
  bool changes_nothing() const { return write_count() == 0; }
  /// Returns true if the plan of a write depends on the base state, and false for a blind write.
  bool needs_base() const { return class_ != QuorumClass::kBlind; }
  wire::RedisCommand id() const { return id_; }
  /// Returns the key. If has_several_keys(), returns a name in cluster::kTransactionSlot.
  std::string_view key() const;
  /// Returns the index of the key among the arguments.
  uint32_t key_index() const { return key_index_; }
  std::optional<Watched> watched() const { return watched_; }
  const BulkArguments& arguments() const { return arguments_; }
  /// Returns the number of KEYS that follow the body of a script.
  uint32_t shown_keys() const { return shown_keys_; }
  /// Returns the size of the arguments in bytes, for the limits of queues.
  size_t size() const { return arguments_.bulks().size(); }

  /// From now on no server runs the command: a read takes the whole string, and a write proposes a
  /// whole state. The encoded form lacks this choice. REQUIRES: is_string_command() holds
  /// for the command or for each member, and the command is not coordinated.
  void run_in_proxy() { runs_in_proxy_ = true; }
  bool runs_in_proxy() const { return runs_in_proxy_; }

  /// Returns true if the pool's transaction coordinator runs the command.
  bool has_several_keys() const { return has_several_keys_; }
  /// Returns each key once, without the keys that are only watched.
  std::vector<std::string_view> keys() const;
  /// Returns the watched keys if has_several_keys(); see also watched().
  std::span<const WatchedKey> watched_keys() const { return watched_keys_; }

  const Step& step() const { return step_; }
  /// Returns true for a command of several keys, and for a step.
  bool is_coordinated() const { return has_several_keys_ || step_.kind != Step::Kind::kNone; }

  acceptor::ReadForm read_form() const;
  /// Sets the command that a replica runs for ReadForm::kCommand.
  void set_command_of(acceptor::Read& read) const;

 private:
  friend class TransactionBuilder;
  struct Format;

  /// The way to read a transaction. The encoded form lacks it, so decode() derives it again.
  struct Reading {
    bool is_read = false;
    acceptor::ReadForm form = acceptor::ReadForm::kMeta;
    uint32_t first = 0;  // the arguments of the command that needs the value
    uint32_t count = 0;
  };

  /// The encoded form of a commit group lacks these, too. decode() counts the members again.
  struct Group {
    uint32_t words = 0;  // at least those that a server gets
    uint32_t writes = 0;
    uint32_t reply_room = 0;
  };

  /// Returns false if the sums would exceed their bounds. Otherwise adds `command` to them.
  bool count_in_group(const QuorumCommand& command);
  /// Returns false unless the arguments are the members of a commit group.
  bool classify_group();
  /// Returns the error if the command is refused. Otherwise appends it and sets `key_index_`.
  std::optional<std::string> add_command(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool, QuorumClass& quorum_class,
                                         bool in_transaction);
  /// Returns the error if the call is wrong. REQUIRES: moves_between_keys(spec.id).
  std::optional<std::string> assign_move(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool);
  std::optional<std::string> check_bounds(std::string_view pool) const;
  void classify_reading();

  Kind kind_ = Kind::kCommand;
  QuorumClass class_ = QuorumClass::kUnsupported;
  wire::RedisCommand id_ = wire::RedisCommand::kUnknown;
  bool has_several_keys_ = false;
  bool runs_in_proxy_ = false;
  uint32_t key_index_ = 0;
  uint32_t shown_keys_ = 0;  // kScript: the number of KEYS after the body
  std::string script_key_;   // of a script, a commit group, or a transaction that touches_no_key()
  std::optional<Watched> watched_;
  std::vector<WatchedKey> watched_keys_;
  Step step_;
  Reading reading_;
  Group group_;
  BulkArguments arguments_;
};

/// Collects the commands of MULTI … EXEC into one QuorumCommand. A session of a quorum pool has one
/// while its transaction is open.
class TransactionBuilder {
 public:
  TransactionBuilder();

  /// Works like QuorumCommand::assign(), but appends the command.
  std::optional<std::string> add(const wire::CommandSpec& spec,
                                 std::span<const std::string_view> args, std::string_view pool);
  /// Ends the transaction, and may be called again. Returns the error if it is too large. It
  /// becomes a read if it watches nothing and only reads. On one key, at most one of its commands
  /// may then need the value (MULTI, PTTL k, GET k, EXEC). Any other transaction is a write.
  std::optional<std::string> end(std::span<const WatchedKey> watched, std::string_view pool);

  const QuorumCommand& command() const { return exec_; }

 private:
  QuorumCommand exec_;
};

/// Returns false if no client could have made the command. Commands from untrusted senders need
/// this check, because decode() checks only the form. REQUIRES: decode() has returned true.
bool is_allowed_to_clients(const QuorumCommand& command);

}  // namespace quorate::redis
