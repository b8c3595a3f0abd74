// MessageQueue: the messages and markers that one feed has brought, in their order. FeedMerger has
// one for each feed. A warm queue allocates nothing.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/limits.h"
#include "consensus/base/release.h"

namespace quorate::redis {

class MessageQueue {
 public:
  bool empty() const { return bytes() == 0; }
  size_t bytes() const { return buffer_.size() - front_ + markers_.size() * sizeof(Place); }

  void push(std::string_view message) {
    const size_t size = message.size();
    buffer_.append(reinterpret_cast<const char*>(&size), sizeof size).append(message);
  }
  /// Returns true if a message stands before the first marker.
  bool has_message() const {
    return front_ < (markers_.empty() ? buffer_.size() : markers_.front().offset);
  }
  /// Returns a view that lasts until push() or compact(). REQUIRES: has_message().
  std::string_view front() const {
    size_t size = 0;
    std::memcpy(&size, buffer_.data() + front_, sizeof size);
    return {buffer_.data() + front_ + sizeof size, size};
  }
  /// Returns front(), and removes it.
  std::string_view pop() {
    const std::string_view message = front();
    front_ += sizeof(size_t) + message.size();
    return message;
  }

  /// REQUIRES: `marker` is higher than the others in the queue.
  void push_marker(uint64_t marker) { markers_.push_back({marker, buffer_.size()}); }
  /// Returns 0 if the queue has no marker.
  uint64_t first_marker() const { return markers_.empty() ? 0 : markers_.front().marker; }
  /// Removes the markers below `marker`, but no message.
  void forget_markers_below(uint64_t marker) {
    std::erase_if(markers_, [marker](const Place& place) { return place.marker < marker; });
  }
  /// Removes the first marker, and the messages before it.
  void pop_marker() {
    front_ = markers_.front().offset;
    markers_.erase(markers_.begin());
  }

  /// Reuses or frees the memory of removed messages.
  void compact() {
    if (2 * front_ < buffer_.size()) return;
    buffer_.erase(0, front_);
    for (Place& place : markers_) place.offset -= front_;
    front_ = 0;
    if (buffer_.empty() && buffer_.capacity() > limits::kOutputHighWater) base::release(buffer_);
  }

 private:
  struct Place {
    uint64_t marker;
    size_t offset;
  };

  std::string buffer_;  // the size and the bytes of each message
  size_t front_ = 0;
  std::vector<Place> markers_;
};

}  // namespace quorate::redis
