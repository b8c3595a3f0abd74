// Input: lines, blocks and RESP2 values from a socket or a file. It holds one piece at a time, and
// allocates only for bytes that have arrived. Bytes of another form throw an Error, and so does a
// value above `max_value_bytes`: a small compressed file can unpack to any size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/wire/resp_tree.h"

namespace quorate::keys {

using wire::RespTree;

/// These three throw if the reply has no such part.
int64_t number_in(const RespTree& reply);
RespTree& element(RespTree& array, size_t index);
/// Returns the value behind `name` in an array of names and values.
RespTree& field(RespTree& array, std::string_view name);

class Input {
 public:
  /// Appends at least one byte to its argument, or returns false at the end.
  using Source = std::function<bool(std::string&)>;
  /// `max_value_bytes` is a quarter of the memory that the caller may use.
  Input(Source source, uint64_t max_value_bytes)
      : source_(std::move(source)), max_value_bytes_(max_value_bytes) {}

  /// Throws if one value may not take `bytes`.
  void require_room(uint64_t bytes) const;
  bool at_end();
  bool has_bytes() const { return position_ < bytes_.size(); }
  /// Returns the number of bytes that were taken.
  uint64_t taken() const { return dropped_ + position_; }

  /// Returns a line without its end, which is LF or CR LF.
  std::string line();
  /// Returns `size` bytes, and takes the CR LF behind them.
  std::string block(size_t size);
  /// Returns a reply of RESP2. Of RESP3 it knows nil, and takes a map or a push as an array.
  RespTree reply();
  /// Returns the words of a command: an array of at most `max_words` strings.
  std::vector<std::string> command(size_t max_words);

 private:
  /// `bytes` is the memory of the whole reply so far.
  RespTree read(int depth, uint64_t& bytes);
  bool refill();
  void require_more();

  Source source_;
  uint64_t max_value_bytes_;
  std::string bytes_;
  size_t position_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace quorate::keys
