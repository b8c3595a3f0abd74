// FNV-1a, with which the simulations hash their traces and compare contents. It is not a source of
// randomness.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::kit {

inline constexpr uint64_t kEmptyDigest = 0xCBF29CE484222325u;

/// Adds a whole word to `hash` in one step.
constexpr uint64_t fnv_step(uint64_t hash, uint64_t word) { return (hash ^ word) * 0x100000001B3u; }

constexpr uint64_t digest(std::string_view bytes, uint64_t before = kEmptyDigest) {
  for (const char c : bytes) before = fnv_step(before, static_cast<uint8_t>(c));
  return before;
}
constexpr uint64_t digest(uint64_t value, uint64_t before) {
  for (int i = 0; i < 8; ++i, value >>= 8) before = fnv_step(before, value & 0xFF);
  return before;
}

}  // namespace quorate::kit
