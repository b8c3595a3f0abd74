#include "proxy/control/machine.h"

#include <doctest/doctest.h>

#include <map>
#include <string>

namespace quorate::control {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;
constexpr uint64_t kGibibyte = 1024 * kMebibyte;

/// Returns a node with 64 GiB and 32 cores, as a process sees it that finds `files`.
Machine node_with(const std::map<std::string, std::string>& files) {
  Machine machine{.memory = 64 * kGibibyte, .cores = 32};
  read_cgroup_limits(
      machine, [&](const std::string& path) { return files.contains(path) ? files.at(path) : ""; });
  return machine;
}

const std::string kMountOfVersion2 =
    "25 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
    "30 25 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

TEST_CASE("without a cgroup, the defaults are all cores and a quarter of the memory") {
  const Machine machine = node_with({});
  CHECK(machine.default_max_memory() == 16 * kGibibyte);
  CHECK(machine.default_workers(16 * kGibibyte) == 32);
}

TEST_CASE("a container of version 2 gets its quota, rounded up, and three quarters of its memory") {
  const Machine machine = node_with({{"/proc/self/cgroup", "0::/\n"},
                                     {"/proc/self/mountinfo", kMountOfVersion2},
                                     {"/sys/fs/cgroup/memory.max", "536870912\n"},
                                     {"/sys/fs/cgroup/memory.high", "max\n"},
                                     {"/sys/fs/cgroup/cpu.max", "250000 100000\n"}});
  CHECK(machine.default_max_memory() == 384 * kMebibyte);
  CHECK(machine.default_workers(384 * kMebibyte) == 3);
}

TEST_CASE("the lowest limit of a group and its ancestors counts") {
  const Machine machine = node_with({{"/proc/self/cgroup", "0::/pods/one\n"},
                                     {"/proc/self/mountinfo", kMountOfVersion2},
                                     {"/sys/fs/cgroup/pods/memory.max", "2147483648\n"},
                                     {"/sys/fs/cgroup/pods/cpu.max", "10000 100000\n"},
                                     {"/sys/fs/cgroup/pods/one/memory.max", "max\n"},
                                     {"/sys/fs/cgroup/pods/one/memory.high", "1073741824\n"},
                                     {"/sys/fs/cgroup/pods/one/cpu.max", "max 100000\n"}});
  CHECK(machine.cgroup_memory == kGibibyte);
  CHECK(machine.cgroup_cores == 1);
}

TEST_CASE("a container of version 1 sees its own group at the root of each mount") {
  std::map<std::string, std::string> files = {
      {"/proc/self/cgroup",
       "9:cpuset:/docker/a\n5:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/\n"},
      {"/proc/self/mountinfo",
       "40 39 0:30 /docker/a /sys/fs/cgroup/cpuset ro master:9 - cgroup cgroup rw,cpuset\n"
       "41 39 0:31 /docker/a /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n"
       "42 39 0:32 /docker/a /sys/fs/cgroup/memory ro master:2 - cgroup cgroup rw,memory\n"},
      {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "200000\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"}};
  CHECK(node_with(files).default_max_memory() == 768 * kMebibyte);
  CHECK(node_with(files).default_workers(kGibibyte) == 2);

  // This is how version 1 says that there is no limit.
  files["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "9223372036854771712\n";
  files["/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us"] = "-1\n";
  CHECK(node_with(files).default_max_memory() == 16 * kGibibyte);
  CHECK(node_with(files).default_workers(kGibibyte) == 32);
}

TEST_CASE("a small max_memory has room for few workers, and a quota adds no cores") {
  CHECK(node_with({}).default_workers(64 * kMebibyte) == 4);
  const Machine tiny{
      .memory = kGibibyte, .cores = 2, .cgroup_memory = kMebibyte, .cgroup_cores = 8};
  CHECK(tiny.default_max_memory() == 48 * kMebibyte);
  CHECK(tiny.default_workers(kGibibyte) == 2);
}

}  // namespace
}  // namespace quorate::control
