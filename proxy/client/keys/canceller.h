// Canceller: lets one thread end the blocking calls that another thread makes on its Servers.
#pragma once

#include <sys/socket.h>

#include <mutex>
#include <set>

namespace quorate::keys {

class Canceller {
 public:
  /// Shuts down every socket that is added now or later. Any thread may call it.
  void cancel() {
    const std::lock_guard lock(mutex_);
    is_cancelled_ = true;
    for (const int descriptor : descriptors_) ::shutdown(descriptor, SHUT_RDWR);
  }
  bool is_cancelled() const {
    const std::lock_guard lock(mutex_);
    return is_cancelled_;
  }

  void add(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.insert(descriptor);
    if (is_cancelled_) ::shutdown(descriptor, SHUT_RDWR);
  }
  /// Must precede the close of the socket, because its number may then go to another one.
  void remove(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.erase(descriptor);
  }

 private:
  mutable std::mutex mutex_;
  bool is_cancelled_ = false;
  std::set<int> descriptors_;
};

}  // namespace quorate::keys
