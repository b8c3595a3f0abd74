// The frames that the recorded releases have sent (tests/integration/process/record_release.py).
// This program must read each frame, and write the same bytes again, so that the release can read
// them.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/messages.h"
#include "consensus/raft/crc32c.h"
#include "proxy/control/fleet/stats_messages.h"
#include "proxy/member/clock_sync.h"
#include "proxy/member/join/joining.h"
#include "proxy/peer/connection.h"
#include "proxy/quorum/output.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::member {
namespace {

using Parts = std::vector<std::string>;

std::string from_hex(const std::string& text) {
  std::string bytes;
  for (size_t at = 0; at < text.size(); at += 2) {
    bytes += static_cast<char>(std::stoi(text.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

/// `parts`: the secret, then the hello, the proof and the first record of dialer and listener.
void read_handshake(const Parts& parts, const std::string& release) {
  for (const peer::Side side : {peer::Side::kDialer, peer::Side::kListener}) {
    const size_t at = side == peer::Side::kDialer ? 1 : 2;
    const auto hello = peer::decode_hello(parts[at]);
    REQUIRE(hello.ok());
    CHECK(hello.value().program.release == release);
    CHECK(peer::encode(hello.value()).starts_with(parts[at]));
    CHECK(peer::prove(parts[0], side, parts[1], parts[2]) == parts[at + 2]);
    peer::Seal seal(peer::record_key(parts[0], side, parts[1], parts[2]));
    CHECK(seal.open({peer::FrameKind::kRecord, parts[at + 4]}));
  }
}

void read_change(const std::string& bytes) {
  const auto change = cluster::decode_change(bytes);
  REQUIRE(change.ok());
  CHECK(cluster::encode(change.value()) == bytes);
}

void read_member_message(const std::string& bytes) {
  const auto message = group::decode_member_message(bytes);
  REQUIRE(message);
  CHECK(group::encode(*message) == bytes);
  const auto* append = std::get_if<raft::AppendEntries>(std::get_if<raft::Message>(&*message));
  if (append == nullptr) return;
  for (const raft::EntryRef& entry : append->entries) {
    if (const auto* command = std::get_if<raft::Command>(&entry->data)) read_change(command->bytes);
  }
}

void read_voter_message(const std::string& bytes) {
  const auto message = group::decode_voter_message(bytes);
  REQUIRE(message);
  CHECK(group::encode(*message) == bytes);
  const auto* piece = std::get_if<group::Piece>(&*message);
  if (piece == nullptr || piece->data.size() != piece->size) return;
  const auto map = cluster::decode_map(piece->data);
  REQUIRE(map.ok());
  CHECK(cluster::encode(map.value()) == piece->data);
}

/// A forward without a pool carries no command. An audit record is an example.
bool has_pool(const relay::Forward& forward) {
  return forward.header.pool != cluster::PoolSerial{};
}

void read_forward(const std::string& bytes) {
  auto forward = relay::decode_forward(bytes);
  REQUIRE(forward);
  if (has_pool(*forward)) {
    redis::QuorumCommand command;
    REQUIRE(command.decode(forward->bytes));
    // This check compares the command's number with its name. Only members send the steps of a
    // two-phase commit.
    const bool is_step = forward->header.from != cluster::SessionId{} && command.is_coordinated();
    CHECK((is_step || redis::is_allowed_to_clients(command)));
    forward->bytes.clear();
    command.encode(forward->bytes);
  }
  std::string again;
  relay::encode(*forward, again);
  CHECK(again == bytes);
}

void read_recorded_frame(const std::string& name, const std::string& bytes) {
  if (name == "member") return read_member_message(bytes);
  if (name == "voter") return read_voter_message(bytes);
  if (name == "forward") return read_forward(bytes);
  if (name == "observer") {
    CHECK(group::encode(group::decode_observer_message(bytes).value()) == bytes);
  } else if (name == "stats") {
    CHECK(control::encode_stats(control::decode_stats(bytes).value()) == bytes);
  } else if (name == "reply") {
    const relay::Forward reply = relay::decode_forward(bytes).value();
    if (has_pool(reply))
      CHECK(static_cast<quorum::End>(reply.bytes.at(0)) <= quorum::End::kInDoubt);
  } else if (name == "request") {
    CHECK(decode_question(bytes).ok());
  } else if (name == "response") {
    const bool is_refusal = bytes.starts_with("{\"error\"");
    CHECK(
        (is_refusal || decode_registered(bytes) || !decode_admitted(bytes) || decode_table(bytes)));
  } else {
    std::atomic<int64_t> offset_us;
    CHECK(ClockSync(true, offset_us).on_answer(raft::MemberId{2}, bytes));
  }
}

TEST_CASE("the frames of every recorded release are read, and written in the same way") {
  size_t releases = 0;
  for (const auto& folder :
       std::filesystem::directory_iterator(QUORATE_SOURCE_DIR "/tests/releases")) {
    ++releases;
    const std::string release = folder.path().filename();
    std::ifstream file(folder.path() / "frames.txt");
    std::set<std::string> names;
    for (std::string line; std::getline(file, line);) {
      INFO(release, ": ", line);
      std::istringstream words(line);
      std::string name;
      words >> name;
      Parts parts;
      for (std::string word; words >> word;) parts.push_back(from_hex(word));
      name == "handshake" ? read_handshake(parts, release) : read_recorded_frame(name, parts.at(0));
      names.insert(name);
    }
    CHECK(names == std::set<std::string>{"handshake", "member", "voter", "observer", "forward",
                                         "reply", "request", "response", "time", "stats"});
  }
  CHECK(releases > 0);
}

// A forward names its command by the position in the command table. A table that is generated from
// a newer Redis has other positions, and another release would then run GETDEL for GET. So the
// released commands must keep their positions. New commands go to the end, and may be forwarded
// only under a new cluster version (consensus/cluster/cluster_version.h).
TEST_CASE("the numbers of the released commands never change") {
  constexpr size_t kReleasedCommands = 366;
  std::string names;
  for (size_t id = 0; id < kReleasedCommands; ++id) {
    names.append(wire::redis_command_table()[id].name).append(" ");
  }
  CHECK(wire::kRedisCommandCount >= kReleasedCommands);
  CHECK(raft::crc32c(names) == 2723043836);
}

TEST_CASE("the numbers of the released values of enums never change") {
  const auto count_from_zero = [](auto... values) {
    int expected = 0;
    return ((static_cast<int>(values) == expected++) && ...);
  };
  {
    using enum quorum::End;
    CHECK(count_from_zero(kSucceeded, kFailed, kUnknown, kNotOwner, kNotDelivered));
  }
  {
    using enum wire::QuorumClass;
    CHECK(count_from_zero(kRead, kBlind, kDelta, kRewrite, kState));
  }
  {
    using enum redis::QuorumCommand::Kind;
    CHECK(count_from_zero(kCommand, kTransaction, kScript));
  }
  {
    using enum group::Refused::Reason;
    CHECK(count_from_zero(kInvalid, kNoLeader, kBusy, kRejected));
  }
  {
    using enum group::Goodbye::Reason;
    CHECK(count_from_zero(kOtherCluster, kTooMany, kRemoved, kProtocol, kOutdated));
  }
  {
    using enum cluster::BackendState;
    CHECK(count_from_zero(kUp, kEjected, kJoining, kDraining, kRemoved));
  }
  {
    using enum ring::Distribution;
    CHECK(count_from_zero(kRing, kKetama, kModula, kRandom, kLibmemcachedKetama,
                          kLibmemcachedConsistent));
  }
  {
    using enum ring::HashKind;
    CHECK(count_from_zero(kXxh3, kOneAtATime, kMd5, kCrc16, kCrc32, kCrc32a, kFnv1_64, kFnv1a_64,
                          kFnv1_32, kFnv1a_32, kHsieh, kMurmur, kJenkins, kRedisCluster));
  }
  {
    using enum cluster::Consistency;
    CHECK(count_from_zero(kNone, kAsync, kAll, kQuorum, kByzantine));
  }
}

}  // namespace
}  // namespace quorate::member
