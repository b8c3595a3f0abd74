// release() empties a reusable object and frees its memory. Assigning an empty object is not
// enough: a std::string of libstdc++ keeps its capacity.
#pragma once

#include <utility>

namespace quorate::base {

template <class T>
void release(T& warm) {
  [[maybe_unused]] const T gone = std::exchange(warm, T());
}

}  // namespace quorate::base
