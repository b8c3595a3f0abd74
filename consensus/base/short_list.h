// ShortList: an unordered list that takes 16 bytes, and allocates only for a second entry. It suits
// tables with millions of lists, most of which have one entry.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

namespace quorate::base {

/// The entries are pointers that the list does not own, and are never nullptr.
template <class T>
class ShortList {
 public:
  bool empty() const { return first_ == nullptr; }
  uint32_t size() const {
    return empty() ? 0 : 1 + (others_ != nullptr ? static_cast<uint32_t>(others_->size()) : 0);
  }
  /// REQUIRES: place < size().
  T& operator[](uint32_t place) const { return *(place == 0 ? first_ : (*others_)[place - 1]); }
  T& back() const { return (*this)[size() - 1]; }

  void push_back(T& entry) {
    if (empty()) {
      first_ = &entry;
      return;
    }
    if (others_ == nullptr) others_ = std::make_unique<std::vector<T*>>();
    others_->push_back(&entry);
  }
  /// Removes the entry at `place`. The last entry moves there.
  void remove_at(uint32_t place) {
    if (others_ == nullptr) {
      first_ = nullptr;
      return;
    }
    (place == 0 ? first_ : (*others_)[place - 1]) = others_->back();
    others_->pop_back();
    if (others_->empty()) others_.reset();
  }
  /// Removes `entry` wherever the list has it.
  void remove(const T& entry) {
    for (uint32_t place = size(); place-- > 0;) {
      if (&(*this)[place] == &entry) remove_at(place);
    }
  }

 private:
  T* first_ = nullptr;
  std::unique_ptr<std::vector<T*>> others_;  // nullptr instead of an empty vector
};

}  // namespace quorate::base
