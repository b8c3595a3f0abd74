// ASSERT is enabled in every build and is for bugs only. Input from a socket, a file or an operator
// is validated, and rejected with a Result, before it can reach an assertion.
#pragma once

namespace quorate::base {

[[noreturn]] void assertion_failed(const char* expression, const char* file, int line,
                                   const char* function) noexcept;

}  // namespace quorate::base

#define ASSERT(expression)                                                          \
  do {                                                                              \
    if (!(expression)) [[unlikely]] {                                               \
      ::quorate::base::assertion_failed(#expression, __FILE__, __LINE__, __func__); \
    }                                                                               \
  } while (false)
