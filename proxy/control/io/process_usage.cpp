#include "proxy/control/io/process_usage.h"

#include <dirent.h>
#include <sys/resource.h>
#include <uv.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>

#include "proxy/common/heap.h"

namespace quorate::control {

namespace {

uint64_t count_descriptors() {
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir("/proc/self/fd"), &::closedir);
  uint64_t count = 0;
  while (folder != nullptr && ::readdir(folder.get()) != nullptr) ++count;
  return count > 3 ? count - 3 : 0;  // without ".", ".." and the folder's own descriptor
}

}  // namespace

ProcessUsage read_process_usage() {
  ProcessUsage usage;
  rusage resources{};
  ::getrusage(RUSAGE_SELF, &resources);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  usage.cpu_seconds = seconds(resources.ru_utime) + seconds(resources.ru_stime);
  usage.resident_bytes = common::resident_bytes();
  usage.open_descriptors = count_descriptors();
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  usage.max_descriptors = limit.rlim_cur;
  return usage;
}

Machine read_machine() {
  Machine machine{.memory = uv_get_total_memory(), .cores = uv_available_parallelism()};
  control::read_cgroup_limits(machine, [](const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
  });
  return machine;
}

std::string read_limits() {
  const Machine machine = read_machine();
  std::string all = "usable cores: " + std::to_string(machine.cores) +
                    "\nusable memory: " + std::to_string(machine.memory) + " bytes\n";
  for (const char* path :
       {"/proc/version", "/proc/self/limits", "/proc/self/status", "/proc/loadavg", "/proc/meminfo",
        "/proc/net/sockstat", "/proc/sys/net/core/somaxconn",
        "/proc/sys/net/ipv4/ip_local_port_range", "/sys/fs/cgroup/cpu.stat"}) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    all.append("\n# ").append(path).append("\n").append(text ? text.str() : "not readable\n");
  }
  return all;
}

uint64_t raise_descriptor_limit() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  if (limit.rlim_cur < limit.rlim_max) {
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
    ::getrlimit(RLIMIT_NOFILE, &limit);
  }
  return limit.rlim_cur;
}

}  // namespace quorate::control
