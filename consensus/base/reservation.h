// Reservation: a number of bytes that is part of a sum that several threads share. The bytes leave
// the sum with the object, so no path can forget to return them.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

namespace quorate::base {

class Reservation {
 public:
  Reservation() = default;
  Reservation(Reservation&& other) noexcept
      : sum_(other.sum_), bytes_(std::exchange(other.bytes_, 0)) {}
  Reservation& operator=(Reservation&& other) noexcept {
    clear();
    sum_ = other.sum_;
    bytes_ = std::exchange(other.bytes_, 0);
    return *this;
  }
  ~Reservation() { clear(); }

  size_t bytes() const { return bytes_; }
  /// REQUIRES: `sum` outlives the reservation, and is the same in every call.
  void resize(std::atomic<size_t>& sum, size_t bytes) {
    sum_ = &sum;
    // A smaller size wraps around, which subtracts.
    sum.fetch_add(bytes - std::exchange(bytes_, bytes), std::memory_order_relaxed);
  }
  void clear() {
    if (bytes_ != 0) resize(*sum_, 0);
  }

 private:
  std::atomic<size_t>* sum_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace quorate::base
