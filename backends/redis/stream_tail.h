// StreamTail: turns the end of a Redis replication stream into commands that a client can send.
//
//   … lead-in, which the replica has …│… the tail, which the replica lacks …
//
// The tail does not say in which database it begins, so the lead-in is searched for its last
// SELECT. The lead-in may begin inside a command. The output has the tail's writes, each behind the
// right SELECT, and inside MULTI and EXEC if the stream had them there.
//
// The bytes are not trusted, and may be cut anywhere. The class holds less than 1 KiB, however long
// a command is. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::redis {

class StreamTail {
 public:
  struct Count {
    uint64_t writes = 0;
    uint64_t bytes = 0;

    bool operator==(const Count&) const = default;
  };

  /// `database` applies if the lead-in names none. The output has at most `max_output` bytes.
  StreamTail(uint64_t lead_in_bytes, uint32_t database, uint64_t max_output)
      : lead_in_(lead_in_bytes), database_(database), max_output_(max_output) {}

  /// Returns false if the tail is no replication stream, and from then on. Appends to `output`.
  [[nodiscard]] bool feed(std::string_view bytes, std::string& output);

  /// Returns the whole writes of the tail. A transaction counts at its EXEC.
  Count found() const { return found_; }
  /// Returns the whole writes of the output, and the length of the output that holds them. The
  /// caller must drop the output behind that length.
  Count kept() const { return kept_; }

 private:
  enum class Expects : uint8_t { kCount, kLength, kWord, kLineEnd, kNothing };
  enum class Kind : uint8_t { kUndecided, kWrite, kSelect, kMulti, kExec, kOther };

  void read(std::string_view bytes, std::string& output);
  bool take_line(std::string& output);
  void take_bytes(std::string_view bytes, std::string& output);
  void decide(std::string& output);
  bool end_command(std::string& output);
  void begin_command();
  void emit(std::string_view bytes, std::string& output);

  uint64_t lead_in_;  ///< the bytes that are left of it
  uint32_t database_;
  const uint64_t max_output_;

  Expects expects_ = Expects::kCount;
  std::string line_;
  uint64_t words_ = 0;
  uint64_t word_ = 0;       ///< the position of the current word
  uint64_t word_left_ = 0;  ///< the bytes that are left of it
  Kind kind_ = Kind::kUndecided;
  std::array<std::string, 2> first_words_;
  std::string head_;  ///< the command's bytes while its kind is undecided

  bool in_transaction_ = false;
  Count open_;  ///< the writes since the last whole command or transaction
  Count found_;
  Count kept_;
  std::optional<uint32_t> output_database_;
  uint64_t output_bytes_ = 0;
  bool is_output_full_ = false;
};

}  // namespace quorate::redis
