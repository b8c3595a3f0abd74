// Any bytes as a stored value, and as a client's value. A strict decoder accepts none of these
// stored values, because the fuzzer cannot forge a tag. Every client's value comes back unchanged.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "backends/codec/value_codec.h"
#include "consensus/base/assert.h"

using namespace quorate;
using cluster::RolloutStage;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static codec::ValueCodec codec([](std::span<char> bytes) { std::ranges::fill(bytes, 'n'); });
  static const codec::Keyring keyring{{{.id = codec::KeyId{0x6B'65'79'31}}}};  // "key1"
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);

  ASSERT(!codec.decode(true, keyring, "stored", bytes));
  const auto value = codec.decode(false, keyring, "stored", bytes);
  if (!bytes.starts_with(codec::kMagic)) ASSERT(value && value.value() == bytes);
  if (value) ASSERT(value.value().size() <= std::max(size, codec::kMaxCompressedValue));

  for (const codec::KeyPolicy policy : {codec::KeyPolicy{.compress = RolloutStage::kWrite},
                                        codec::KeyPolicy{.encrypt = RolloutStage::kStrict}}) {
    const std::string stored(codec.encode(policy, keyring, "client's", bytes));
    const auto again = codec.decode(policy.is_strict(), keyring, "client's", stored);
    ASSERT(again && again.value() == bytes);
  }
  return 0;
}
