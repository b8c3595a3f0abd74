// Acceptor: the requests and answers with which an unmodified Redis server stores the keys of a
// quorum pool, each as a Paxos register.
//
// Every request is one of our Lua scripts or a pipeline of plain reads, so the server needs no
// module. Every write is conditional: it carries an incarnation, a term and a version, and the
// server refuses the write if any of the three does not fit its fence.
//
// The server stores one fence per pool. The fence is a hash with these fields (N is a slot):
//   i    the incarnation
//   n    the generation, which rises whenever a slot gets another term (batches.h)
//   N    "T:S|C": the installed term, and its high water. A blank key refuses counters up to C.
//        The GC watermark raises C, and so does each write whose version the server has checked
//   gN   "T:S:C": the GC watermark, at which a blank key (one without a meta) counts as deleted
//   cN   "T:S:C": the copy in progress
// Each key has its data, in the native type but without a native TTL, and a Meta. A large
// value arrives in parts, which the slot's staging key collects. The set "~q:l:N" names the
// slot's keys whose meta holds a lock (lock_mark.h). It may name further keys, until an Install.
//
// The code does no I/O. Encoding appends to a reused string; decoding allocates nothing and
// validates every byte. The callers are proxy/quorum (requests, answers) and the relay (bytes).
// A differential test compares the scripts with the simulator's model.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "backends/wire/redis_commands.h"
#include "consensus/base/version.h"
#include "consensus/cluster/topology.h"

namespace quorate::redis::acceptor {

using base::Term;
using base::Version;

/// The prefix of the proxy's own keys. Clients may not use such keys, and SCAN hides them.
inline constexpr std::string_view kReservedPrefix = "~q:";
inline constexpr std::string_view kFencePrefix = "~q:f:";    ///< followed by the pool's serial
inline constexpr std::string_view kMetaPrefix = "~q:m:";     ///< followed by the key
inline constexpr std::string_view kStagingPrefix = "~q:s:";  ///< followed by the slot

/// The type of a key, as the letter in its meta.
enum class Type : char {
  kNone = '-',  ///< deleted
  kString = 's',
  kList = 'l',
  kSet = 'e',
  kSortedSet = 'z',
  kHash = 'h',
  kStream = 'x',
};

/// The names that TYPE gives to the types of a key that exists.
inline constexpr std::pair<std::string_view, Type> kTypeNames[] = {
    {"string", Type::kString},  {"list", Type::kList}, {"set", Type::kSet},
    {"zset", Type::kSortedSet}, {"hash", Type::kHash}, {"stream", Type::kStream}};

inline std::string_view name_of(Type wanted) {
  for (const auto& [name, type] : kTypeNames) {
    if (type == wanted) return name;
  }
  return "none";
}

/// A key's metadata, stored as the string "aT:S:C|t|exp|reply". 'a' names the format, t is a Type,
/// and exp is the expiry in milliseconds since the epoch, or 0. The rest of the string may hold any
/// byte, and is the recorded reply of the write that made this version.
struct Meta {
  Version version;
  Type type = Type::kNone;
  int64_t expires_at_ms = 0;  ///< 0: never
  std::string_view reply;     ///< empty: not recorded
  bool present() const { return type != Type::kNone; }
};

// ---- Recorded replies. A repeated write gets kDuplicate, and its reply comes from the meta. The
// meta records a number, nil, or a string of at most kMaxRecordedReply bytes: ":7", "+OK", "$text"
// or "_". A script may record its effects before the reply (script_effects.h).
// A forwarded write has a tag before both, and a commit group has a list of each (request_tag.h).

inline constexpr size_t kMaxRecordedReply = 128;
/// Appends the RESP3 reply that `recorded` stands for. REQUIRES: `recorded` is not empty.
void expand_reply(std::string_view recorded, std::string& out);

// ---- Requests.

/// The address of a request. A server with another pool or incarnation refuses the request.
struct Target {
  cluster::PoolSerial pool{};
  uint16_t slot = 0;
  cluster::Nonce incarnation;
  std::string_view key;  ///< the client's key; empty for requests about a slot or the server
};

/// Makes the server an acceptor: empties its database (unless `keeps`) and stores `next` in its
/// fence. The server refuses if it belongs to another cluster, has another incarnation than
/// `expected`, or holds keys but no fence. Target::incarnation is ignored.
struct Admit {
  cluster::Nonce cluster;
  cluster::Nonce expected;  ///< the incarnation now in the fence; none if there is no fence
  cluster::Nonce next;
  bool keeps = false;  ///< keeps the data, to recover slots that have lost their quorum
};
/// A server that lacks FLUSHDB is emptied in steps. Its reply [MORE] then asks for another Admit.
inline constexpr std::string_view kAdmitAgain = "MORE";
/// Raises the slot's fence to `term`.
struct Install {
  Term term;
  /// The configuration in which this backend joined the slot. An older watermark is dropped.
  uint32_t joined = 0;
};
/// The encoding of a key's state.
enum class Form : uint8_t {
  kDeleted,
  kString,   ///< the value
  kDump,     ///< the output of DUMP; never compared, because it is not canonical
  kParts,    ///< too large for one reply; copied by Part or Piece, Stage and Adopt
  kEffects,  ///< only the change from the base: the arguments of a Body::kEffects
};
/// Writes a whole state.
struct Full {
  Version version;
  Form form = Form::kDeleted;
  Type type = Type::kNone;  ///< kDump: the type of the dumped value
  int64_t expires_at_ms = 0;
  std::string_view recorded;  ///< the recorded reply (Meta::reply); may be empty
  std::string_view payload;
  /// The state holds a lock or ends one. If the key is locked, the write needs no memory.
  bool is_about_lock = false;

  bool operator==(const Full&) const = default;
};
/// The kind of code that a delta runs.
enum class Body : uint8_t {
  kNothing,      ///< only the expiry changes
  kCommand,      ///< one command
  kTransaction,  ///< several commands, as in MULTI; the reply is an array of their replies
  kScript,       ///< a client's EVAL
  kReader,       ///< a client's EVAL_RO, which may not write
  kEffects,      ///< what the runner of one of the others wrote (scripts/effects.lua)
  kCommitGroup,  ///< commands, transactions and scripts of several clients (commit_group.h)
};
/// The source of a delta's reply.
enum class ReplyFrom : uint8_t {
  kCommand,       ///< the command's RESP3 reply, which must have no nil inside an array
  kCommandResp2,  ///< the command's RESP2 reply, which may have a nil inside an array
  kValue,         ///< GET of the key afterwards: Lua would round 64-bit numbers
  kField,         ///< HGET of the field after the key, for the same reason
};
/// Runs a command on the state `base`, and stores the result as `version`.
struct Delta {
  Version version;
  Version base;  ///< zero: blank
  /// The expiry of the result, if the key exists then. Transactions and scripts may change it.
  int64_t expires_at_ms = 0;
  Body body = Body::kCommand;
  ReplyFrom reply = ReplyFrom::kCommand;
  /// A sequence of RESP bulk strings:
  ///   kCommand      the command's name and arguments
  ///   kTransaction  per command a head, such as "N3", and the arguments. The head is
  ///                 letter_of(ReplyFrom) and the argument count. K replaces N if the client's
  ///                 reply also names the key. P marks a PUBLISH, which the server does not run.
  ///   kScript       the body, KEYS, then ARGV
  ///   kCommitGroup  per member a head, such as "S4", and so many words (scripts/run.lua)
  ///   kEffects      Answer::state of the runner, which may exceed kMaxArguments
  std::string_view arguments;
  uint32_t argument_count = 0;  ///< bulks in `arguments`; at most kMaxArguments
  uint32_t shown_keys = 0;      ///< kScript: how many KEYS there are
  uint32_t reply_room = 0;  ///< kCommitGroup: no further member runs once the replies are longer
  /// 0: every replica runs the delta, which must then depend on no clock and no chance. Otherwise
  /// this replica is the runner, and its answer brings the result: the whole state if the key takes
  /// less than 1/256 of this many bytes, else the effects. If they are longer than the state, or
  /// cannot tell the change, it brings the state up to this size, and otherwise no result.
  uint64_t largest_whole = 0;
  /// The cluster's time since the epoch. Transactions and scripts see it instead of the server's.
  int64_t now_us = 0;
  /// kNothing: the mark to record (lock_mark.h), or empty. Only a new lock needs memory.
  /// A forwarded write has its tag here (request_tag.h); the server adds the reply unless kNothing.
  std::string_view mark;
  /// The type of `base`. A lock keeps it, and so its kOk has no meta. For a command it is kNone
  /// unless the key exists and has no lock; the meta of its kOk then has only an integer reply.
  Type base_type = Type::kNone;

  bool operator==(const Delta&) const = default;
};
/// Returns the letter that stands for `reply` in the arguments of a script.
char letter_of(ReplyFrom reply);
enum class ReadForm : uint8_t {
  kMeta,     ///< only the meta
  kString,   ///< the value, or nil if the key holds no string
  kCommand,  ///< a command that only reads
};
/// Reads the meta, the fence, and the value or a command's reply, with plain commands and no
/// script. The answer is kTorn if the parts are not from the same moment.
struct Read {
  ReadForm form = ReadForm::kMeta;
  /// The fence must be of this configuration. If `term` is not zero, the fence must have exactly
  /// that term: the owner demands this on its first read of a key.
  uint32_t configuration = 0;
  Term term;
  std::string_view arguments;  ///< kCommand: bulks, as in Delta
  uint32_t argument_count = 0;
};
/// Reads the state of the key, if the key has exactly this version.
struct DumpAt {
  Version version;
  /// A string or collection that takes more memory, in bytes (estimated), gives kParts. 0: no
  /// limit.
  uint64_t largest = 0;
  /// Any other value with a larger dump gives kParts without elements: it needs Piece. 0: no limit.
  uint64_t largest_dump = 0;
};
/// Reads elements of a collection, or bytes of a string as one element, if the key has exactly this
/// version.
struct Part {
  Version version;
  std::string_view cursor = "0";
  uint32_t count = 0;    ///< a hint
  uint64_t largest = 0;  ///< more bytes give the cursor kTooLargeForParts. 0: no limit
};
inline constexpr std::string_view kTooLargeForParts = "D";
/// Reads the next piece of the key's dump, if the key has exactly this version. The answer is like
/// that of Part. The server keeps the other pieces in its staging key, so this is a copy as in
/// Stage.
struct Piece {
  Version version;
  std::string_view cursor = "0";
  uint32_t size = 0;
  Term term;
  uint64_t copy = 0;
};
/// Adds a part of a value to the staging key. A slot has one copy in progress: a higher `copy`
/// cancels the previous copy. A request without elements only cancels.
struct Stage {
  Term term;
  uint64_t copy = 0;
  Type type = Type::kNone;
  uint64_t offset = 0;         ///< kList, kString: the elements or bytes already staged
  std::string_view elements;   ///< bulks, as Part returns them
  uint32_t element_count = 0;  ///< bulks in `elements`
};
/// Makes the staged value the key's state, if all its elements are staged.
struct Adopt {
  Version version;
  Type type = Type::kNone;
  int64_t expires_at_ms = 0;
  std::string_view recorded;
  uint64_t copy = 0;
  uint64_t elements = 0;
  bool is_dump = false;  ///< the staged value is a list of the pieces of a dump
};
/// Lists the next keys with their metas, from all slots of the pool.
struct Scan {
  std::string_view cursor = "0";
  uint32_t count = 100;     ///< a hint
  bool with_sizes = false;  ///< see ScannedKeys::size()
};

// ---- Requests about many keys, which sweeps and the garbage collector send. Unless stated
// otherwise, the keys may belong to any slots, and Target names neither a slot nor a key.

/// A sequence of RESP bulk strings.
struct Bulks {
  std::string_view bytes;
  uint32_t count = 0;
};

/// Reads the fences of slots. Answer::reply has "T:S|C" or nil for each slot.
struct ReadFences {
  Bulks slots;
};
/// Lists the next keys that have a meta. Answer::reply has the names of their metas.
struct ListKeys {
  std::string_view cursor = "0";
  uint32_t count = 100;  ///< a hint
};
/// Reads metas. Answer::reply has a meta or nil for each key. The answer is kTorn if the number of
/// the keys' values does not fit the metas. REQUIRES: at least one key, and no key twice.
struct ReadMetas {
  Bulks keys;
};
/// Reads states. Answer::reply has a meta and a state for each key: nothing for a tombstone, the
/// value of a string, or else a dump. Both are empty if the key is blank or torn, or if the state
/// is larger than `largest` bytes. The reply ends early once it has more than `largest` bytes of
/// states.
struct DumpKeys {
  Bulks keys;
  uint64_t largest = 0;
};
/// Stores chosen states under their own versions. Each key has five bulks: its slot, the term, its
/// name, and the meta and the state from DumpKeys. Answer::reply has "1" for each key that has the
/// version now. It has "0" if the slot has another term, the key has a newer version, the key is
/// blank at a watermark that is not older, or the dump is refused. REQUIRES: no meta holds a lock.
struct CopyKeys {
  Bulks keys;
};
/// Drops keys and their slots' GC watermarks from a former replica. Each key has three bulks: its
/// slot, the term and its name. Answer::elements counts the keys whose slot had that term.
struct Purge {
  Bulks keys;
};
/// Declares that a blank key of the target's slot counts as deleted, up to `counter` of this term.
/// Only complete replicas get it. Then drops the tombstones of the given keys, unless they are
/// newer or locked. Answer::elements counts the dropped tombstones.
struct RaiseWatermark {
  Term term;
  uint64_t counter = 0;
  Bulks tombstones{};
  /// For an incomplete replica, once a quorum has the watermark: the replica keeps its own
  /// watermark, and only refuses late writes up to `counter`.
  bool only_drops = false;
};

struct Request {
  Target target;
  std::variant<Admit, Install, Full, Delta, Read, Adopt, DumpAt, Part, Stage, RaiseWatermark, Purge,
               Scan, Piece, ReadFences, ListKeys, ReadMetas, DumpKeys, CopyKeys>
      what;
};

/// The most arguments that Lua can unpack.
inline constexpr uint32_t kMaxArguments = 7900;

// ---- Answers.

enum class AnswerKind : uint8_t {
  kOk,                  ///< the request succeeded
  kDuplicate,           ///< the key already has this version (`meta`); Install: this term
  kNoFence,             ///< the incarnation differs or is missing, so the data does not count
  kStale,               ///< another term is installed: `fence_term`; nothing changed
  kOtherConfiguration,  ///< Read: `fence_term` is of another configuration than expected
  kOld,                 ///< a newer version exists, or a later copy is in progress: `version`
  /// The key is blank, and the counter is not above the slot's `high_water`.
  kOldSequence,
  /// Delta, DumpAt, Part: the key has `version` instead of the required version. Stage: the number
  /// of staged elements does not match `offset`. Effects: also if the base has another length.
  kNeedState,
  /// Data and meta disagree, after a partial eviction or a foreign write. Only `version` is valid.
  /// A Read is also torn by a concurrent write, and an Adopt by missing elements. Effects that
  /// fail halfway or give another length drop the value, and so tear the key.
  kTorn,
  kError,    ///< the command failed, as it would on every replica: `reply`; nothing changed
  kNack,     ///< the server cannot serve the request now: `nack`, `reply`; nothing changed
  kForeign,  ///< Admit: another cluster, another incarnation, or not empty: `reply`
  kBroken,   ///< the reply does not fit the request: treat the connection as broken
};

enum class Nack : uint8_t {
  kNone,
  kOutOfMemory,
  kMisconf,   ///< the server cannot persist
  kReadOnly,  ///< the server is a replica
  kNoReplicas,
  kLoading,
  kBusy,      ///< a long script is running
  kNoScript,  ///< the scripts are gone: verify the server's identity before loading them again
  kNoPermission,
};

/// An acceptor's answer. Its views point into the decoded bytes (or the simulator's model), and are
/// valid only during the call that delivers the answer.
struct Answer {
  AnswerKind kind = AnswerKind::kBroken;
  Nack nack = Nack::kNone;
  /// kOk of Read and DumpAt: the key has no meta, and counts as deleted at `gc_watermark`.
  bool blank = false;
  bool has_result = false;     ///< kOk of a runner's Delta: `form` and `state` are set
  Form form = Form::kDeleted;  ///< kOk of DumpAt, or has_result: the encoding of `state`
  uint32_t unstored = 0;  ///< has_result: the stored meta lacks this many last bytes of meta.reply
  Term fence_term;        ///< kStale, kOtherConfiguration; kOk of Read: the installed term
  Version version;        ///< kOld, kNeedState, kTorn: the key's version; zero if blank
  uint64_t elements = 0;  ///< DumpAt, kParts: its size. Part, kEffects: the number of bulks
  uint64_t memory = 0;    ///< DumpAt, kParts: the estimated memory, in bytes
  Meta meta;  ///< kDuplicate; kOk of Delta (the new meta), and of Read, DumpAt unless blank
  Version gc_watermark;     ///< kOk, kDuplicate of Install; kOk of Read, if blank
  uint64_t high_water = 0;  ///< kOldSequence; kOk, kDuplicate of Install: for the previous term
  /// The payload, in RESP3:
  ///   kOk of Delta   the command's reply, unless meta.reply has it (see finish_write())
  ///   kOk of Read    the value (kString: a bulk or nil), or the command's reply or error
  ///   Install        bulks: the names of the slot's locked keys; `elements` counts them
  ///   kOk of Scan    the input of ScannedKeys
  ///   kOk of Part    bulks: each member or field, followed by its score or value
  ///   kOk of a request about many keys   see that request; `elements` counts the elements
  ///   kError, kNack, kForeign, kBroken   the error line, if any, without '-' and CR LF
  std::string_view reply;
  std::string_view state;   ///< kOk of DumpAt, or has_result: the state, encoded as `form`
  std::string_view cursor;  ///< kOk of Scan, ListKeys and Part; "0" after the last part
};

/// Iterates over the keys that a Scan has found.
class ScannedKeys {
 public:
  /// REQUIRES: `answer` is the kOk of a Scan, and its bytes are still valid.
  explicit ScannedKeys(const Answer& answer) : rest_(answer.reply) {}
  /// Returns false at the end. Otherwise reads the next key and its meta.
  bool next(std::string_view& key, Meta& meta);
  /// Returns an estimate of the bytes of that key's value, if the server has told it.
  std::optional<uint64_t> size() const { return size_; }

 private:
  std::string_view rest_;
  std::optional<uint64_t> size_;
};

// ---- Bytes.

/// The facts about a request that are needed to decode its answer.
struct Expected {
  enum class Question : uint8_t {
    kAdmit,
    kInstall,
    kWrite,  ///< a batch of one write
    kFull,
    kDelta,
    kReadMeta,
    kReadString,
    kReadCommand,
    kAdopt,
    kDumpAt,
    kPart,
    kStage,
    kScan,
    kCount,  ///< RaiseWatermark, Purge
    kList,   ///< DumpKeys, CopyKeys
    kFences,
    kKeys,
    kMetas,
  };
  Question question{};
  uint8_t replies = 1;         ///< the number of RESP replies that make up the answer
  uint32_t configuration = 0;  ///< Read
  Term term;                   ///< Read; zero accepts any term of the configuration
  cluster::Nonce incarnation;  ///< requests without a script
  uint32_t elements = 0;       ///< ReadFences, ReadMetas
};

Expected expected_of(const Request& request);

/// Appends the request's commands.
void encode(const Request& request, std::string& out);
/// Returns true if the request changes nothing. Such a request may overtake writes.
bool only_reads(const Request& request);

/// Returns the answer, which is kBroken if the bytes do not fit the request. `replies` holds
/// exactly the expected number of RESP3 replies.
Answer decode(const Expected& expected, std::string_view replies);

/// Appends a meta in its stored form.
void append_meta(const Meta& meta, std::string& out);
std::optional<Meta> parse_meta(std::string_view text);

/// Returns the 32 hexadecimal digits that the fence stores, or "" for no nonce.
std::string to_text(const cluster::Nonce& nonce);
std::optional<cluster::Nonce> parse_nonce(std::string_view text);
/// Returns the key of the pool's fence, a hash whose field "i" is the incarnation.
std::string fence_key(cluster::PoolSerial pool);

// ---- Scripts.

enum class Script : uint8_t {
  kAdmit,
  kInstall,
  kBatch,
  kRaiseGeneration,
  kFull,
  kDelta,
  kSingle,
  kRun,
  kReplay,
  kAdopt,
  kDumpAt,
  kPart,
  kPiece,
  kStage,
  kRaiseWatermark,
  kDumpKeys,
  kCopyKeys,
  kPurge,
  kScan,
};
inline constexpr size_t kScripts = 19;
/// The format version of the scripts, the metas and the fence. A fence of another format is
/// refused.
inline constexpr std::string_view kFormat = "2";

std::string_view text_of(Script script);
/// Returns 40 hexadecimal digits.
std::string_view sha1_of(Script script);
/// Appends SCRIPT LOAD for the first `count` scripts. Each reply is the script's SHA1, as a bulk.
void append_script_loads(std::string& out, size_t count);
/// Returns true if the reply to SCRIPT LOAD confirms `script`.
bool is_loaded(Script script, std::string_view reply);

}  // namespace quorate::redis::acceptor
