// Interrupter: lets one thread end the blocking calls that another thread makes on its Servers.
#pragma once

#include <sys/socket.h>

#include <mutex>
#include <set>

namespace quorate::keys {

class Interrupter {
 public:
  /// Shuts down every socket that is added now or later. Any thread may call it.
  void interrupt() {
    const std::lock_guard lock(mutex_);
    is_interrupted_ = true;
    for (const int descriptor : descriptors_) ::shutdown(descriptor, SHUT_RDWR);
  }
  bool is_interrupted() const {
    const std::lock_guard lock(mutex_);
    return is_interrupted_;
  }

  void add(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.insert(descriptor);
    if (is_interrupted_) ::shutdown(descriptor, SHUT_RDWR);
  }
  /// Must precede the close of the socket, because its number may then go to another one.
  void remove(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.erase(descriptor);
  }

 private:
  mutable std::mutex mutex_;
  bool is_interrupted_ = false;
  std::set<int> descriptors_;
};

}  // namespace quorate::keys
