// Hello: each side's first frame, with its identity, cluster, protocol versions and a nonce.
//
//   hello := "QUORATE\n" min_version:2 version:2 flags:4 cluster_id:16 member:8 nonce:32
//            cluster name address (each length:4 bytes) cluster_version:2 release (length:4 bytes)
//
// Every release ignores bytes that follow the fields it knows.
//
// `flags` lets later versions announce features that start after the handshake.
// Unknown bits are ignored. Both sides use the highest version that they have in common.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_version.h"
#include "consensus/raft/ids.h"

namespace quorate::peer {

/// Versions before 3 do not authenticate their frames.
inline constexpr uint16_t kMinVersion = 3;
inline constexpr uint16_t kVersion = 3;
/// A flag: the dialer has only observer_secret. Its nonce is then its public key (voter_key.h).
inline constexpr uint32_t kRestrictedFlag = 1;
/// A flag: the dialer wants a line for drill messages (proxy/member/peers/drill_links.h).
inline constexpr uint32_t kDrillLinkFlag = 2;
/// A flag: the sender may have two secrets, and follows their rotation (authenticator.h).
inline constexpr uint32_t kRotationFlag = 4;
inline constexpr size_t kMaxNameBytes = 64;
inline constexpr size_t kMaxAddressBytes = 512;

using ClusterId = std::array<uint8_t, 16>;
using Nonce = std::array<uint8_t, 32>;

struct Hello {
  uint16_t min_version = kMinVersion;
  uint16_t version = kVersion;
  uint32_t flags = 0;
  ClusterId cluster_id{};   ///< zeros while the sender is founding or joining a cluster
  raft::MemberId member{};  ///< 0 if not known yet
  Nonce nonce{};            ///< new for every connection
  std::string cluster;      ///< the cluster's name
  std::string name;         ///< the sender's name
  std::string address;      ///< the sender's peer address; may be empty
  cluster::Program program{};
  bool operator==(const Hello&) const = default;
};

std::string encode(const Hello& hello);

/// Returns the hello, or an error text for the logs of both sides. A peer that does not know
/// cluster::kOldestSupportedVersion is an error.
base::Result<Hello, std::string> decode_hello(std::string_view bytes);

}  // namespace quorate::peer
