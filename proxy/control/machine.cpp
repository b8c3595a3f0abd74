#include "proxy/control/machine.h"

#include <algorithm>
#include <sstream>
#include <string_view>
#include <vector>

#include "consensus/base/limits.h"
#include "consensus/base/text.h"

namespace quorate::control {

namespace {

std::vector<std::string> split_at(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream(text);
  for (std::string part; std::getline(stream, part, separator);) parts.push_back(part);
  return parts;
}

bool lists(const std::string& comma_separated, std::string_view controller) {
  return std::ranges::contains(split_at(comma_separated, ','), controller);
}

/// Returns nothing for "max", for -1 and for an empty file, which all mean "no limit".
std::optional<uint64_t> limit_in(std::string_view text) {
  const auto number = base::parse_integer<uint64_t>(text.substr(0, text.find_first_of(" \n")));
  return number == 0 ? std::nullopt : number;
}

/// Returns the process' group in the hierarchy of `controller`. Version 2 has the controller "".
std::optional<std::string> group_of(const ReadFile& read, std::string_view controller) {
  for (const std::string& line : split_at(read("/proc/self/cgroup"), '\n')) {
    // number:controllers:path
    const size_t first = line.find(':');
    const size_t second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    if (controller.empty() ? controllers.empty() : lists(controllers, controller)) {
      return line.substr(second + 1);
    }
  }
  return std::nullopt;
}

/// Returns the folders of the process' group and of its visible ancestors.
std::vector<std::string> folders_of(const ReadFile& read, std::string_view controller) {
  const auto group = group_of(read, controller);
  std::vector<std::string> folders;
  if (!group) return folders;
  for (const std::string& line : split_at(read("/proc/self/mountinfo"), '\n')) {
    // id parent device root mount-point options … - type source options
    const auto words = split_at(line, ' ');
    if (words.size() < 10) continue;
    const std::string& type = words[words.size() - 3];
    if (controller.empty() ? type != "cgroup2"
                           : type != "cgroup" || !lists(words.back(), controller)) {
      continue;
    }
    // A container sees its own group as the root of the mount.
    const std::string root = words[3] == "/" ? "" : words[3];
    if (!(*group + "/").starts_with(root + "/")) continue;
    folders.push_back(words[4] + "/");
    for (const std::string& name : split_at(group->substr(root.size()), '/')) {
      if (!name.empty()) folders.push_back(folders.back() + name + "/");
    }
  }
  return folders;
}

template <class Number>
void lower_to(std::optional<Number>& limit, std::optional<Number> other) {
  if (other && (!limit || *other < *limit)) limit = other;
}

std::optional<uint32_t> cores_of(std::optional<uint64_t> quota, std::optional<uint64_t> period) {
  if (!quota || !period) return std::nullopt;
  return static_cast<uint32_t>(std::min<uint64_t>((*quota - 1) / *period + 1, limits::kWorkers));
}

}  // namespace

uint64_t Machine::default_max_memory() const {
  const bool is_limited = cgroup_memory && *cgroup_memory < memory;
  const uint64_t bytes = is_limited ? *cgroup_memory / 4 * 3 : memory / 4;
  return std::max<uint64_t>(bytes / limits::kMiB * limits::kMiB, limits::kSmallestMaxMemory);
}

uint32_t Machine::default_workers(uint64_t max_memory) const {
  const uint64_t count = std::min<uint64_t>({cores, cgroup_cores.value_or(cores), limits::kWorkers,
                                             max_memory / limits::kMemoryPerWorker});
  return static_cast<uint32_t>(std::max<uint64_t>(count, 1));
}

void read_cgroup_limits(Machine& machine, const ReadFile& read) {
  for (const std::string& folder : folders_of(read, "")) {
    lower_to(machine.cgroup_memory, limit_in(read(folder + "memory.max")));
    lower_to(machine.cgroup_memory, limit_in(read(folder + "memory.high")));
    const auto cpu = split_at(read(folder + "cpu.max"), ' ');  // quota period
    if (cpu.size() == 2)
      lower_to(machine.cgroup_cores, cores_of(limit_in(cpu[0]), limit_in(cpu[1])));
  }
  for (const std::string& folder : folders_of(read, "memory")) {
    lower_to(machine.cgroup_memory, limit_in(read(folder + "memory.limit_in_bytes")));
  }
  for (const std::string& folder : folders_of(read, "cpu")) {
    lower_to(machine.cgroup_cores, cores_of(limit_in(read(folder + "cpu.cfs_quota_us")),
                                            limit_in(read(folder + "cpu.cfs_period_us"))));
  }
}

}  // namespace quorate::control
