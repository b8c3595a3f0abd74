#include "proxy/common/heap.h"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <new>

namespace quorate::common {

namespace {

thread_local int64_t* thread_allowance = nullptr;

void* charged(void* memory, size_t size) {
  if (thread_allowance != nullptr) *thread_allowance -= static_cast<int64_t>(size);
  return memory;
}

void* or_throw(void* memory) {
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

}  // namespace

void charge_allocations_to(int64_t* allowance) { thread_allowance = allowance; }

size_t resident_bytes() {
  // The file stays open, because a process under attack may have no free descriptor.
  static const int file = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  static const auto page_bytes = static_cast<size_t>(::sysconf(_SC_PAGESIZE));
  std::array<char, 128> text{};
  if (::pread(file, text.data(), text.size() - 1, 0) <= 0) return 0;
  const char* second_number = std::ranges::find(text, ' ');
  return second_number == text.end() ? 0 : std::strtoull(second_number, nullptr, 10) * page_bytes;
}

void limit_free_memory(size_t bytes) {
  ::mallopt(M_MMAP_THRESHOLD, static_cast<int>(bytes));
  ::mallopt(M_TRIM_THRESHOLD, static_cast<int>(bytes));
}

void trim_heap() { ::malloc_trim(0); }

}  // namespace quorate::common

// The standard library's other forms call these operators. A sanitizer's forms do not, so memory
// must never come from one of its forms and end in one of these: std::stable_sort pairs the
// nothrow new with the plain delete.
[[gnu::noinline]] void* operator new(size_t size, const std::nothrow_t&) noexcept {
  return quorate::common::charged(std::malloc(size), size);
}
[[gnu::noinline]] void* operator new(size_t size) {
  return quorate::common::or_throw(quorate::common::charged(std::malloc(size), size));
}
[[gnu::noinline]] void* operator new(size_t size, std::align_val_t alignment) {
  void* memory = ::memalign(static_cast<size_t>(alignment), size);
  return quorate::common::or_throw(quorate::common::charged(memory, size));
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::align_val_t) noexcept {
  std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, size_t, std::align_val_t) noexcept {
  std::free(memory);
}
