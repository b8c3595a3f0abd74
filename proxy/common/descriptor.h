// Descriptor: owns a file descriptor, and closes it.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <utility>

namespace quorate::common {

class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int number) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(other.release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Descriptor() {
    if (number_ >= 0) ::close(number_);
  }

  /// Returns a second descriptor for the same file, which is not open if the process has no room.
  static Descriptor copy_of(int number) { return Descriptor(::fcntl(number, F_DUPFD_CLOEXEC, 0)); }

  bool is_open() const { return number_ >= 0; }
  int number() const { return number_; }
  /// Returns the number. The caller must close it.
  int release() { return std::exchange(number_, -1); }

 private:
  int number_ = -1;
};

}  // namespace quorate::common
