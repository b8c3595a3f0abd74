// Any bytes as a former primary's replication stream, and as its reply to INFO. The first byte is
// the length of the lead-in. The result must not depend on where the bytes are cut, and the output
// must be a stream with the same writes.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "backends/redis/server_progress.h"
#include "backends/redis/stream_tail.h"
#include "consensus/base/assert.h"

namespace {

using quorate::redis::StreamTail;

constexpr uint64_t kMaxOutput = 1000;

struct Replay {
  std::string commands;
  StreamTail::Count found;
  StreamTail::Count kept;
  bool is_valid = true;

  bool operator==(const Replay&) const = default;
};

Replay replay_of(std::string_view bytes, uint64_t lead_in, size_t piece) {
  StreamTail tail(lead_in, 0, kMaxOutput);
  Replay replay;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    replay.is_valid = tail.feed(bytes.substr(at, piece), replay.commands);
  }
  replay.found = tail.found();
  replay.kept = tail.kept();
  ASSERT(replay.kept.bytes <= replay.commands.size() && replay.commands.size() <= kMaxOutput);
  replay.commands.resize(replay.kept.bytes);
  return replay;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const Replay whole = replay_of(bytes, data[0], size);
  ASSERT(replay_of(bytes, data[0], 1) == whole && replay_of(bytes, data[0], 7) == whole);
  const Replay again = replay_of(whole.commands, 0, size);
  ASSERT(again.is_valid && again.found.writes == whole.kept.writes);
  ASSERT(quorate::redis::read_progress(bytes).writes <= uint64_t{1} << 56);
  return 0;
}
