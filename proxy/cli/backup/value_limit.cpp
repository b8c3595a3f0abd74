#include "proxy/cli/backup/value_limit.h"

#include <sys/resource.h>

#include <algorithm>

#include "proxy/control/io/process_usage.h"

namespace quorate::backup {

uint64_t max_value_bytes() {
  static const uint64_t max = [] {
    const control::Machine machine = control::read_machine();
    rlimit space{RLIM_INFINITY, RLIM_INFINITY};
    ::getrlimit(RLIMIT_AS, &space);
    return std::min<uint64_t>(
               {machine.memory, machine.cgroup_memory.value_or(UINT64_MAX), space.rlim_cur}) /
           4;
  }();
  return max;
}

}  // namespace quorate::backup
