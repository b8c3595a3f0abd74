// DataDir: the contents of a member's data directory: its identity and its Raft log. The directory
// stays locked while it is open, so it has only one owner.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/result.h"
#include "consensus/raft/entry.h"
#include "consensus/storage/directory.h"
#include "consensus/storage/storage.h"
#include "proxy/config/settings.h"
#include "proxy/member/identity_file.h"
#include "proxy/member/join/founding.h"

namespace quorate::member {

struct DataDir {
  std::unique_ptr<storage::Directory> directory;
  std::unique_ptr<storage::Storage> storage;
  raft::Durable durable;
  std::optional<Identity> identity;  ///< a newcomer has none
  uint64_t starts = 0;               ///< how often the log has been opened, including this time
  std::string stored_indexes{};      ///< see Group::stored_indexes()
  uint64_t disk = 0;                 ///< see FounderState
  FounderDisks founded_with{};
};

/// Returns the contents, or an error message for the operator. Gives an empty directory of a
/// member with `bootstrap` its disk id.
base::Result<DataDir, std::string> read_data_dir(std::unique_ptr<storage::Directory> directory,
                                                 const config::ClusterSettings& settings);

/// Writes the log and the identity of a founder. REQUIRES: `found` has no identity.
storage::Status write_founder(DataDir& found, const config::ClusterSettings& settings,
                              const FounderDisks& disks);
/// Stores the identity, and deletes the disk id: a disk id must not outlast a lost log.
storage::Status take_identity(storage::Directory& directory, const Identity& identity);

/// Returns true for kSetBack and kLeftOut, after which a member never votes under its id again.
bool is_final_stop(base::ErrorKind kind);
/// Records such a stop by an empty file, `set-back` or `left-out`. REQUIRES: is_final_stop(kind).
storage::Status record_final_stop(storage::Directory& directory, base::ErrorKind kind);
/// Returns the stop that the directory records, or nullopt.
std::optional<base::Error> final_stop_in(storage::Directory& directory);
storage::Status forget_final_stops(storage::Directory& directory);

storage::Status save_stored_indexes(storage::Directory& directory, const std::string& bytes);

/// Returns why the disk takes no writes, or nullopt. Writes, syncs and removes a file.
std::optional<storage::Error> try_disk(storage::Directory& directory);
/// Returns why the member stops: kDiskIsFull or kDiskFailed.
base::Error disk_failure(const storage::Error& error);

/// Returns the founders in the order of their member numbers, which begin with 1.
std::vector<config::BootstrapMember> founders_by_name(const config::ClusterSettings& settings);

}  // namespace quorate::member
