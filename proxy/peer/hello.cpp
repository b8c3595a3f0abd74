#include "proxy/peer/hello.h"

#include <algorithm>

#include "consensus/base/bytes.h"
#include "consensus/base/error.h"

namespace quorate::peer {

namespace {

constexpr std::string_view kMagic = "QUORATE\n";

bool is_plain(std::string_view text, size_t max) {
  return text.size() <= max &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7F; });
}

std::string unsupported(const std::string& program) {
  return base::text_of(base::ErrorKind::kTooOld, {"runs " + program + ", which"}) +
         ": it must pass through release " + std::string(cluster::kOldestSupportedRelease) +
         ", without max_cluster_version in its file";
}

}  // namespace

std::string encode(const Hello& hello) {
  std::string bytes(kMagic);
  base::put(bytes, hello.min_version);
  base::put(bytes, hello.version);
  base::put(bytes, hello.flags);
  base::put(bytes, hello.cluster_id);
  base::put(bytes, raft::number(hello.member));
  base::put(bytes, hello.nonce);
  base::put_bytes(bytes, hello.cluster);
  base::put_bytes(bytes, hello.name);
  base::put_bytes(bytes, hello.address);
  base::put(bytes, hello.program.cluster_version);
  base::put_bytes(bytes, hello.program.release);
  return bytes;
}

base::Result<Hello, std::string> decode_hello(std::string_view bytes) {
  base::ByteReader reader(bytes);
  if (reader.take(kMagic.size()) != kMagic) {
    return base::Failure{std::string("is not a quorate peer port")};
  }
  Hello hello;
  hello.min_version = reader.get<uint16_t>();
  hello.version = reader.get<uint16_t>();
  // The remaining fields may differ in an unsupported version.
  if (reader.failed() || hello.min_version > kVersion || hello.version < kMinVersion) {
    return base::Failure{"speaks versions " + std::to_string(hello.min_version) + " to " +
                         std::to_string(hello.version) + " of the peer protocol, expected " +
                         std::to_string(kMinVersion) + " to " + std::to_string(kVersion)};
  }
  hello.flags = reader.get<uint32_t>();
  hello.cluster_id = reader.get<ClusterId>();
  hello.member = raft::MemberId{reader.get<uint64_t>()};
  hello.nonce = reader.get<Nonce>();
  hello.cluster = reader.get_bytes();
  hello.name = reader.get_bytes();
  hello.address = reader.get_bytes();
  // The hello of release 0.1.0 ends here.
  if (!reader.failed() && reader.left() == 0) return base::Failure{unsupported("release 0.1.0")};
  hello.program.cluster_version = reader.get<cluster::ClusterVersion>();
  hello.program.release = reader.get_bytes();
  // Names must be safe for logs. Extra bytes are allowed, because a later version may add fields.
  if (reader.failed() || !is_plain(hello.cluster, kMaxNameBytes) ||
      !is_plain(hello.name, kMaxNameBytes) || !is_plain(hello.address, kMaxAddressBytes) ||
      !is_plain(hello.program.release, cluster::kMaxReleaseBytes) ||
      hello.program.cluster_version < cluster::kFirstClusterVersion) {
    return base::Failure{std::string("sent an invalid hello")};
  }
  if (hello.program.cluster_version < cluster::kOldestSupportedVersion)
    return base::Failure{unsupported(to_string(hello.program))};
  return hello;
}

}  // namespace quorate::peer
