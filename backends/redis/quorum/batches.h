// Batches of acceptor requests to one server. A request in a batch costs the server a quarter of
// what it costs alone, and gets the answer that it would get alone.
//
// A batch may name a generation of the fence. The server then compares that one number, and not the
// term of each slot. proxy/quorum/fence_cache.h decides when that is safe.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_cursor.h"

namespace quorate::redis::acceptor {

/// The number of times that a server's fence has changed a term, or was asked to raise this number.
using Generation = uint64_t;

/// Appends the request that raises the generation. Its one reply goes to
/// decode_raised_generation().
void encode_raise_generation(cluster::PoolSerial pool, const cluster::Nonce& incarnation,
                             std::string& out);
Answer decode_raised_generation(std::string_view reply);

// ---- Writes.

struct BatchedWrite {
  /// The letters are those of scripts/batch.lua.
  enum class Kind : char {
    kString = 'S',
    kConfirm = 'C',  ///< a string that ends a lock
    kDelete = 'D',
    kLock = 'L',
    kNothing = 'E',  ///< any other Body::kNothing
    kAdd = 'N',      ///< a command that needs memory, and never removes its key
    kUpdate = 'U',   ///< the same, on a key that exists and has no lock (Delta::base_type)
    kRemove = 'R',   ///< a command that needs no memory
  };
  uint64_t id = 0;  ///< the caller's
  Version version;
  uint32_t key_hash = 0;
  uint16_t slot = 0;
  Kind kind = Kind::kString;
  uint8_t words = 0;           ///< of the command, without its key
  bool is_term_known = false;  ///< the slot had this term at WriteList::generation
};

/// What a batch of writes holds, apart from its bytes.
struct WriteList {
  cluster::Nonce incarnation;
  /// REQUIRES, if set: the server has no newer version of any key, nor a higher GC watermark.
  std::optional<Generation> generation;
  std::vector<BatchedWrite> writes;  ///< in the order of the answers
};

/// Collects writes of different keys for one call of scripts/batch.lua. They take effect in the
/// order of their counters.
class Writes {
 public:
  using Kind = BatchedWrite::Kind;
  static constexpr size_t kMax = 64;                ///< requests
  static constexpr size_t kMaxBytes = 64UL * 1024;  ///< per batch, roughly

  /// Returns nullopt if `request` must travel alone. So does a command that could harm the others:
  /// one whose reply or whose need of memory may be much larger than its arguments.
  static std::optional<Kind> kind_of(const Request& request);
  /// Returns true if the batch is empty, or is not full and has this target's server but not its
  /// key.
  bool has_room_for(const Target& target) const;
  /// REQUIRES: `kind` is kind_of(request), and has_room_for(request.target).
  void add(const Request& request, Kind kind, uint64_t id);
  /// Adds the write of the last add() of `other`, without encoding it again. REQUIRES: `other` has
  /// not changed since, and has_room_for(target).
  void add_last_of(const Writes& other, const Target& target, uint64_t id);
  bool empty() const { return list_.writes.empty(); }
  WriteList& list() { return list_; }

  /// Returns the list, and appends the command. The next batch reuses the memory of `spare`.
  /// REQUIRES: the batch is not empty.
  WriteList close(std::string& out, std::vector<BatchedWrite> spare = {});

 private:
  void insert(const Target& target, const BatchedWrite& write, size_t size);

  cluster::PoolSerial pool_{};
  WriteList list_;
  BatchedWrite last_;
  std::string_view last_bytes_;
  size_t strings_ = 0;
  size_t updates_ = 0;
  std::array<std::string, 3> bytes_;  ///< of the strings, of the updates, and of the others
  size_t size_ = 0;                   ///< of all bytes
};

/// Iterates over the answers to `size` writes. Every answer is kBroken if the reply does not fit.
class WriteAnswers {
 public:
  WriteAnswers(std::string_view reply, size_t size);
  /// Returns true if the server has found the batch's generation, and has checked no version.
  bool is_current() const { return is_current_; }
  /// Returns the server's generation, if the server has checked each write instead.
  std::optional<Generation> generation() const { return generation_; }
  /// Returns false if the reply does not show that the script has ended.
  bool has_ended() const { return !rest_.at_end() || all_.kind != AnswerKind::kBroken; }
  Answer next();

 private:
  wire::RespCursor rest_{{}};  ///< the unread answers, if the reply has one per request
  Answer all_;                 ///< otherwise the answer to all requests
  bool is_current_ = false;
  std::optional<Generation> generation_;
};

// ---- Reads.

struct BatchedRead {
  uint64_t id = 0;  ///< the caller's
  Term term;        ///< Read::term
  /// The slot's term at ReadList::generation. If zero, the slot's term and GC watermark are read.
  Term known_term;
  uint32_t configuration = 0;
  uint32_t key_size = 0;
  uint32_t arguments_size = 0;
  uint32_t argument_count = 0;
  uint16_t slot = 0;
  ReadForm form = ReadForm::kMeta;
  bool is_repeated = false;  ///< a known term has not been enough for an answer

  bool reads_slot() const { return known_term == Term{}; }
};

/// What is needed to decode the answers to a batch of reads.
struct ReadList {
  cluster::Nonce incarnation;
  Generation generation = 0;
  std::span<BatchedRead> reads;
};

/// Collects reads, which share one MGET and one read of the fence.
class Reads {
 public:
  static constexpr size_t kMax = 64;
  static constexpr size_t kMaxBytes = 16UL * 1024;  ///< of keys and arguments, roughly

  static bool takes(const Request& request);
  bool has_room_for(const Target& target) const;
  /// REQUIRES: `request` is a Read, and has_room_for(request.target).
  BatchedRead& add(const Request& request, uint64_t id);
  size_t size() const { return reads_.size(); }
  void clear() {
    reads_.clear();
    bytes_.clear();
  }
  ReadList list() { return {incarnation_, generation_, reads_}; }
  void set_generation(Generation generation) { generation_ = generation; }
  /// Returns the request of one read. Its views point into this batch.
  Request request_at(size_t index) const;

  /// Returns the number of replies, and appends the commands. REQUIRES: the batch is not empty.
  uint8_t encode(std::string& out) const;
  /// Returns that number for a batch with so many commands, of which some read their slot.
  static uint8_t replies(size_t commands, size_t commands_with_slot);

 private:
  cluster::PoolSerial pool_{};
  cluster::Nonce incarnation_;
  Generation generation_ = 0;
  std::vector<BatchedRead> reads_;
  std::string bytes_;  ///< per read its key and its arguments
};

/// Iterates over the answers to a batch of reads.
class ReadAnswers {
 public:
  ReadAnswers(const ReadList& list, std::string_view replies);
  /// Returns the server's generation, if the server has the incarnation.
  std::optional<Generation> generation() const { return generation_; }
  /// Returns nullopt if the read must be repeated without a known term: the generation has changed,
  /// or the key is blank, and so needs its GC watermark.
  std::optional<Answer> next();

 private:
  /// The replies about one read.
  struct Parts {
    wire::RespElement slot_before, meta, meta_after, slot, watermark;
    wire::RespElement exists;  ///< the reply to EXISTS, or the string
    std::string_view reply;
  };
  /// Returns false, and sets `all_`, unless the next reply is an array of `size` elements.
  bool take_array(wire::RespCursor& replies, size_t size, wire::RespCursor& elements);
  bool take_parts(const BatchedRead& read, Parts& parts);
  static bool is_torn(const BatchedRead& read, const Parts& parts, const Answer& answer);

  const ReadList list_;
  size_t next_ = 0;
  std::optional<Answer> all_;
  std::optional<Generation> generation_;
  wire::RespCursor slots_before_{{}}, values_{{}}, commands_{{}}, metas_after_{{}}, fence_{{}};
};

}  // namespace quorate::redis::acceptor
