#include "consensus/storage/snapshot_file.h"

#include "consensus/base/bytes.h"
#include "consensus/raft/codec.h"
#include "consensus/raft/crc32c.h"
#include "consensus/storage/segment.h"

namespace quorate::storage {
namespace {

using base::ByteReader;
using base::put;

constexpr std::string_view kSnapshotMagic = "QUORATS\n";
constexpr std::string_view kSnapshotPrefix = "snapshot-";

}  // namespace

std::string snapshot_name(raft::Index index) { return numbered_name(kSnapshotPrefix, index); }

std::optional<raft::Index> snapshot_index(std::string_view name) {
  return number_in_name(kSnapshotPrefix, name);
}

std::string encode_snapshot(const raft::Snapshot& snapshot) {
  std::string out(kSnapshotMagic);
  put(out, kFormatVersion);
  put(out, snapshot.head.index);
  put(out, snapshot.head.term);
  std::string configuration;
  raft::encode(snapshot.configuration, configuration);
  base::put_bytes(out, configuration);
  put(out, static_cast<uint64_t>(snapshot.state.size()));
  out += snapshot.state;
  put(out, raft::crc32c(out));
  return out;
}

Result<raft::SnapshotRef> decode_snapshot(const std::string& name, std::string_view bytes) {
  ByteReader in(bytes);
  if (in.take(kSnapshotMagic.size()) != kSnapshotMagic) return corrupt(name, 0, "not a snapshot");
  const auto version = in.get<uint32_t>();
  if (version != kFormatVersion) return other_version(name, version);
  const auto index = in.get<uint64_t>();
  const auto term = in.get<uint64_t>();
  auto configuration = raft::decode_configuration(in.get_bytes());
  const std::string_view state = in.take(in.get<uint64_t>());
  const auto crc = in.get<uint32_t>();
  if (!in.finished()) return corrupt(name, bytes.size(), "the file has a wrong size");
  if (crc != raft::crc32c(bytes.substr(0, bytes.size() - 4))) {
    return corrupt(name, 0, "the checksum is wrong");
  }
  if (!configuration || snapshot_index(name) != index) return corrupt(name, 12, "malformed");
  return raft::make_snapshot(index, term, std::move(configuration).value(), std::string(state));
}

}  // namespace quorate::storage
