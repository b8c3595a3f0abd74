// The keys of a drill's checked traffic (the canaries). Only the drill's connections may use them.
#pragma once

#include <chrono>
#include <string_view>

namespace quorate::cluster {

inline constexpr std::string_view kCanaryPrefix = "~q:d:";

/// A server keeps a canary key so much longer than the canaries watch it.
inline constexpr std::chrono::seconds kSpareCanaryLife = std::chrono::minutes(10);

constexpr bool is_canary_key(std::string_view key) { return key.starts_with(kCanaryPrefix); }

}  // namespace quorate::cluster
