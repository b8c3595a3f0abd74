// Carry: the bytes of an unfinished frame, between two reads of one connection.
//
// A worker reads all its connections into one buffer. Only unparsed bytes are copied here; the next
// read puts them back in front of the new bytes. An empty Carry owns no memory.
#pragma once

#include <cstring>
#include <new>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/limits.h"

namespace quorate::base {

class Carry {
 public:
  Carry() = default;
  Carry(const Carry&) = delete;
  Carry& operator=(const Carry&) = delete;
  ~Carry() { ::operator delete(data_); }

  const char* data() const { return data_; }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  /// Returns the start of the joined input, after copying the kept bytes directly in front of
  /// `bytes`. The shared read buffer reserves room for that copy (io::ReadBuffer).
  const char* put_before(const char* bytes) const {
    if (size_ == 0) [[likely]]
      return bytes;
    ASSERT(size_ <= limits::kReadBytes);
    char* begin = const_cast<char*>(bytes) - size_;
    std::memcpy(begin, data_, size_);
    return begin;
  }

  /// Keeps a copy of [bytes, bytes + count). The range may lie inside this carry.
  void keep(const char* bytes, size_t count) {
    if (count == 0) return release();
    // A large block is not kept for a small rest, so that size() tells what the carry holds.
    if (count > capacity_ || capacity_ > 2 * count + limits::kKiB) {
      char* block = static_cast<char*>(::operator new(count));
      std::memcpy(block, bytes, count);
      ::operator delete(std::exchange(data_, block));
      capacity_ = count;
    } else {
      std::memmove(data_, bytes, count);
    }
    size_ = count;
  }

  void release() {
    if (data_ == nullptr) return;
    ::operator delete(data_);
    data_ = nullptr;
    size_ = capacity_ = 0;
  }

 private:
  char* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace quorate::base
