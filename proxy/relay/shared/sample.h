// Sample: one command that stands for many, for `quorate top`. Samples are plain values, because
// they go from the workers to the control thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "backends/link/counters.h"
#include "consensus/base/time.h"
#include "consensus/cluster/topology.h"

namespace quorate::relay {

/// What a dialect knows about a command. No argument other than a key ever appears here.
struct CommandFacts {
  std::string_view name = "other";  ///< a constant, never the client's bytes
  link::CommandClass command_class = link::CommandClass::kOther;
  std::string_view key{};  ///< one of the command's keys
  uint32_t key_count = 0;
  bool needs_nothing = false;  ///< the Workload gets only the samples of this command
};

struct Sample {
  static constexpr size_t kKeyBytes = 128;

  /// Keeps the first kKeyBytes of the key.
  void set_key(std::string_view whole) {
    key_size = static_cast<uint32_t>(whole.size());
    std::copy_n(whole.data(), std::min(whole.size(), kKeyBytes), key_start.data());
  }
  std::string_view key() const { return {key_start.data(), std::min<size_t>(key_size, kKeyBytes)}; }

  cluster::PoolId pool = 0;
  uint32_t weight = 1;  ///< the commands that the sample stands for
  std::string_view name;
  link::CommandClass command_class = link::CommandClass::kOther;
  std::optional<link::Failure> failure;
  base::Duration latency{};
  uint64_t request_bytes = 0;
  uint64_t reply_bytes = 0;
  uint32_t key_count = 0;  ///< 0 if the command has no key, or if the key is the proxy's own
  uint32_t key_size = 0;   ///< of the whole key
  std::array<char, kKeyBytes> key_start{};
};

}  // namespace quorate::relay
