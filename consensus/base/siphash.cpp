#include "consensus/base/siphash.h"

#include <bit>

namespace quorate::base {
namespace {

struct SipState {
  uint64_t v0, v1, v2, v3;

  void mix(int rounds) {
    for (int round = 0; round < rounds; ++round) {
      v0 += v1;
      v2 += v3;
      v1 = std::rotl(v1, 13) ^ v0;
      v3 = std::rotl(v3, 16) ^ v2;
      v0 = std::rotl(v0, 32) + v3;
      v2 += v1;
      v1 = std::rotl(v1, 17) ^ v2;
      v3 = std::rotl(v3, 21) ^ v0;
      v2 = std::rotl(v2, 32);
    }
  }
  void compress(uint64_t word) {
    v3 ^= word;
    mix(2);
    v0 ^= word;
  }
};

}  // namespace

uint64_t siphash(uint64_t key_low, uint64_t key_high, std::string_view message) {
  SipState state{key_low ^ 0x736f6d6570736575, key_high ^ 0x646f72616e646f6d,
                 key_low ^ 0x6c7967656e657261, key_high ^ 0x7465646279746573};
  uint64_t word = 0;
  for (size_t at = 0; at < message.size(); ++at) {
    word |= uint64_t{static_cast<uint8_t>(message[at])} << (at % 8 * 8);
    if (at % 8 != 7) continue;
    state.compress(word);
    word = 0;
  }
  state.compress(word | uint64_t{message.size()} << 56);
  state.v2 ^= 0xff;
  state.mix(4);
  return state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
}

}  // namespace quorate::base
