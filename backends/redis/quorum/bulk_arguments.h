// BulkArguments: the arguments of a QuorumCommand. They are stored as RESP bulk strings, the form
// in which acceptors and other proxies get them. So sending them is one copy.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/resp_write.h"

namespace quorate::redis {

class BulkArguments {
 public:
  uint32_t count() const { return static_cast<uint32_t>(parts_.size()); }
  std::string_view operator[](size_t index) const {
    return bulks().substr(parts_[index].begin, parts_[index].size);
  }
  std::vector<std::string_view> words() const {
    std::vector<std::string_view> all(count());
    for (size_t i = 0; i < all.size(); ++i) all[i] = (*this)[i];
    return all;
  }

  /// Returns all arguments as bulk strings.
  std::string_view bulks() const { return bytes_; }
  /// Returns the bulk strings of `length` arguments from the index `first` on.
  std::string_view bulks(size_t first, size_t length) const {
    return bulks().substr(offset_of(first), offset_of(first + length) - offset_of(first));
  }

  void add(std::string_view argument) {
    wire::append_header(bytes_, '$', static_cast<int64_t>(argument.size()));
    parts_.push_back(
        {static_cast<uint32_t>(bytes_.size()), static_cast<uint32_t>(argument.size())});
    bytes_.append(argument).append("\r\n");
  }
  /// Adds all arguments of `other`.
  void add_all(const BulkArguments& other) {
    for (size_t i = 0; i < other.count(); ++i) add(other[i]);
  }
  void remove_last() {
    parts_.pop_back();
    bytes_.resize(offset_of(count()));
  }
  /// Makes room for `arguments` that have `bytes` together, without their framing.
  void reserve(size_t arguments, size_t bytes) {
    constexpr size_t kFrameBytes = 16;
    bytes_.reserve(bytes + arguments * kFrameBytes);
    parts_.reserve(arguments);
  }
  void clear() {
    bytes_.clear();
    parts_.clear();
  }

 private:
  struct Part {
    uint32_t begin;  // the argument's offset in bytes_, after its header
    uint32_t size;
  };

  /// Returns the offset of the argument's header. `index` may be count().
  size_t offset_of(size_t index) const {
    return index == 0 ? 0 : size_t{parts_[index - 1].begin} + parts_[index - 1].size + 2;
  }

  std::string bytes_;
  std::vector<Part> parts_;  // one per argument
};

}  // namespace quorate::redis
