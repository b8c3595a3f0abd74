// Result<T, E>: the value or the error of an operation that can fail in normal use.
// Bugs are ASSERTed; exceptions stay at the edges, in the libraries that throw them.
#pragma once

#include <optional>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::base {

template <class E>
struct Failure {
  E error;
};

template <class E>
Failure(E) -> Failure<E>;

template <class T, class E>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::in_place, std::move(value)) {}                     // NOLINT
  Result(Failure<E> failure) : error_(std::in_place, std::move(failure.error)) {}  // NOLINT

  bool ok() const { return value_.has_value(); }
  explicit operator bool() const { return ok(); }

  T& value() & {
    ASSERT(ok());
    return *value_;
  }
  const T& value() const& {
    ASSERT(ok());
    return *value_;
  }
  T&& value() && {
    ASSERT(ok());
    return std::move(*value_);
  }
  const E& error() const {
    ASSERT(!ok());
    return *error_;
  }

 private:
  // Exactly one is set. A std::variant for each of the many result types takes longer to compile.
  std::optional<T> value_;
  std::optional<E> error_;
};

}  // namespace quorate::base
