// Fuzzes both ends of a connection between members, before and after the handshake. No read may
// pass the end of a buffer, and no frame may exceed its limit or be accepted without its tag. The
// result must not depend on how the input is split.
//
// The first byte holds flags: 1 selects the dialer, and 2 starts after the handshake. Flag 128
// sends raw bytes instead of records after the handshake, and selects observer_secret before it.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/assert.h"
#include "proxy/peer/connection.h"

using namespace quorate;
using namespace quorate::peer;

namespace {

Local local_of(uint64_t id) {
  Local local;
  local.hello.member = raft::MemberId{id};
  local.hello.cluster = "c";
  local.hello.name = "m";
  return local;
}

std::string take(Connection& from) {
  std::string bytes;
  from.visit_unsent([&](std::string_view part) {
    bytes.append(part);
    return true;
  });
  from.on_sent(bytes.size());
  return bytes;
}

struct Seen {
  std::vector<std::string> frames;
  std::string problem;
  bool operator==(const Seen&) const = default;
};

void drain(Connection& to, Seen& seen) {
  while (const auto frame = to.next_frame()) {
    ASSERT(frame->payload.size() <= kMaxPayloadBytes);
    seen.frames.emplace_back(frame->payload);
    for (const std::string& piece : frame->more) seen.frames.back() += piece;
  }
}

Seen feed(Side side, bool established, bool hostile, std::string_view bytes, size_t piece) {
  Local own = local_of(1);
  // A NewKey must end its record, so later its effect would depend on the split.
  if (!established) own.hello.flags = kRotationFlag;
  if (hostile && !established) {
    own.keyring = {.secrets = {"o"}, .is_restricted = true};
    if (side == Side::kListener) own.keyring.voter_keys = {{}};
    own.keyring.credentials = {
        std::make_shared<Keyring::Credential>(Keyring::Credential{{}, {"o"}})};
  }
  const Local other = local_of(2);
  Connection under_test(side, own, {}, {}, {});
  if (established) {
    Connection peer(side == Side::kDialer ? Side::kListener : Side::kDialer, other, {}, {}, {});
    for (int turn = 0; turn < 4; ++turn) {
      peer.on_bytes(take(under_test), {});
      under_test.on_bytes(take(peer), {});
    }
    ASSERT(under_test.established());
  }
  const bool dials = side == Side::kDialer;
  Seal seal(record_key("", dials ? Side::kListener : Side::kDialer,
                       encode((dials ? own : other).hello), encode((dials ? other : own).hello)));
  const bool sealed = established && !hostile;
  piece = std::min(piece, kRecordBytes);
  Seen seen;
  for (size_t at = 0; at < bytes.size() && !under_test.over(); at += piece) {
    const std::string_view part = bytes.substr(at, piece);
    under_test.on_bytes(sealed ? seal.close(part) : std::string(part), {});
    drain(under_test, seen);
  }
  ASSERT(sealed || seen.frames.empty());
  seen.problem = under_test.problem().value_or("");
  return seen;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const Side side = (data[0] & 1) != 0 ? Side::kDialer : Side::kListener;
  const bool established = (data[0] & 2) != 0;
  const bool hostile = (data[0] & 128) != 0;
  const Seen whole = feed(side, established, hostile, bytes, bytes.size() + 1);
  ASSERT(feed(side, established, hostile, bytes, 1) == whole);
  ASSERT(feed(side, established, hostile, bytes, 1 + (data[0] >> 2)) == whole);
  return 0;
}
