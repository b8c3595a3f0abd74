// FaultTargets: the targets of the faults that a drill injects now. Their incidents name the drill.
#pragma once

#include <cstdint>
#include <set>
#include <string>

namespace quorate::control {

struct FaultTargets {
  uint64_t drill = 0;
  std::set<std::string> backends{};  ///< addresses
  std::set<std::string> partly{};    ///< addresses that fail only for some clients
  std::set<std::string> proxies{};   ///< names of the proxies that fail, or are cut from others
};

}  // namespace quorate::control
