// Reads the resource usage of the process from the kernel. Called on the control thread.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/control/machine.h"

namespace quorate::control {

ProcessUsage read_process_usage();
/// Returns the memory and the cores that the machine and the cgroup allow this process.
Machine read_machine();

/// Returns the limit of open files, after raising it to the hard limit.
uint64_t raise_descriptor_limit();

/// Returns what the kernel says about the limits and the load of this process and its machine.
std::string read_limits();

}  // namespace quorate::control
