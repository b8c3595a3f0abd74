// Stream: the input of the codec fuzzers. Bytes arrive in pieces, through a buffer as large as a
// worker's. A codec must give the same result for the whole stream and for any split.
//
// Each returned view is a heap block of its exact size, so that ASan catches any read past the end.
// The first byte of an input seeds the split.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/assert.h"
#include "consensus/base/limits.h"
#include "consensus/base/random.h"

namespace quorate::fuzz {

/// A codec's results, in a form that does not depend on how the input was split.
using Story = std::vector<std::string>;

class Stream {
 public:
  /// Delivers all bytes at once, up to the buffer size.
  explicit Stream(std::string_view bytes) : bytes_(bytes), arrived_(bytes.size()) {}
  Stream(std::string_view bytes, uint64_t seed) : bytes_(bytes), random_(seed), cuts_(true) {}

  const char* begin() {
    refresh();
    return window_.get();
  }
  const char* end() {
    refresh();
    return window_.get() + window_size_;
  }
  size_t offset() const { return at_; }

  void consume(size_t count) {
    refresh();
    ASSERT(count <= window_size_);
    at_ += count;
    stale_ = true;
  }

  /// Returns false if no bytes are left; otherwise delivers more bytes. A full buffer without
  /// progress is a bug: the connection would hang.
  bool wait() {
    refresh();
    if (arrived_ == bytes_.size()) {
      ASSERT(window_size_ < limits::kReadBytes || at_ + window_size_ == bytes_.size());
      return false;
    }
    ASSERT(window_size_ < limits::kReadBytes);
    const uint64_t max = random_.chance_ppm(500'000) ? 3 : 40;
    arrived_ = std::min<size_t>(bytes_.size(), arrived_ + 1 + random_.below(max));
    stale_ = true;
    return true;
  }

 private:
  void refresh() {
    if (!stale_) return;
    stale_ = false;
    if (cuts_) arrived_ = std::max(arrived_, at_);
    window_size_ = std::min(arrived_ - at_, limits::kReadBytes);
    window_ = std::make_unique<char[]>(window_size_);
    std::copy_n(bytes_.data() + at_, window_size_, window_.get());
  }

  std::string_view bytes_;
  base::Random random_{0};
  bool cuts_ = false;
  size_t at_ = 0;
  size_t arrived_ = 0;
  bool stale_ = true;
  size_t window_size_ = 0;
  std::unique_ptr<char[]> window_;
};

/// Runs `tell` on the whole stream and on the split stream, and asserts equal results.
template <class Tell>
int check_every_cut(const uint8_t* data, size_t size, Tell&& tell) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  Stream whole(bytes);
  const Story expected = tell(whole);
  Stream cut(bytes, data[0]);
  const Story told = tell(cut);
  ASSERT(told == expected);
  return 0;
}

}  // namespace quorate::fuzz
