// The process' heap: how much of it is resident, who allocates, and how free memory returns to the
// kernel. heap.cpp replaces the global operator new, only to count the bytes of each thread.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::common {

/// Subtracts the size of every later allocation of this thread from `*allowance`. nullptr ends
/// that.
void charge_allocations_to(int64_t* allowance);

/// Returns the resident memory of the process in bytes, or 0 if /proc is not mounted. Any thread
/// may call this; a call takes a few microseconds.
size_t resident_bytes();

/// Makes the allocator keep about `bytes` of free memory per thread at the end of its heap, and map
/// larger blocks on their own. By default the allocator raises these sizes up to 64 MiB.
void limit_free_memory(size_t bytes);
/// Returns all free pages of all threads to the kernel. Other threads that allocate meanwhile wait,
/// for milliseconds if the heap has many holes.
void trim_heap();

}  // namespace quorate::common
