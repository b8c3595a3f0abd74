// Owned: a unique_ptr for an object of OpenSSL.
#pragma once

#include <memory>

namespace quorate::tls {

template <auto kFree>
struct FreeWith {
  void operator()(auto* object) const { kFree(object); }
};

template <class T, auto kFree>
using Owned = std::unique_ptr<T, FreeWith<kFree>>;

}  // namespace quorate::tls
