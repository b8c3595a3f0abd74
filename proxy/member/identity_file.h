// The identity file names the owner of a data directory: its member number and, once known, its
// cluster. The file is written under a temporary name, synced and renamed, like a snapshot.
//
// The file distinguishes a restarted member from a member that has lost its disk.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "consensus/storage/directory.h"

namespace quorate::member {

struct Identity {
  raft::MemberId id{};
  cluster::Nonce cluster;  ///< none until the cluster is known
  std::string name;        ///< for human readers only
};

inline constexpr std::string_view kIdentityFile = "member";

/// Returns nullopt if the file does not exist, and an error if the file is damaged.
storage::Result<std::optional<Identity>> read_identity(storage::Directory& directory);
storage::Status write_identity(storage::Directory& directory, const Identity& identity);

std::string hex(const cluster::Nonce& nonce);

}  // namespace quorate::member
