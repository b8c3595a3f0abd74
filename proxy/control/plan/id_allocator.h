// IdAllocator: hands out the lowest free number, so that tables by id stay dense and bounded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>

namespace quorate::control {

class IdAllocator {
 public:
  uint32_t take() { return free_.empty() ? next_++ : free_.extract(free_.begin()).value(); }
  /// Takes this number.
  void reserve(uint32_t id) {
    while (next_ <= id) free_.insert(next_++);
    free_.erase(id);
  }
  void give_back(uint32_t id) { free_.insert(id); }
  size_t in_use() const { return next_ - free_.size(); }

 private:
  uint32_t next_ = 0;
  std::set<uint32_t> free_;
};

}  // namespace quorate::control
