// When a connection between proxies counts as silent, and how that is told.
#pragma once

#include <chrono>
#include <string_view>

namespace quorate::peer {

/// An idle peer sends a ping every 500 ms. After this time, two of them are missing.
inline constexpr std::chrono::milliseconds kPingsMissedTime{1200};
inline constexpr std::string_view kSilence = "silent for too long";

}  // namespace quorate::peer
