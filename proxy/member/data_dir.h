// DataDir: the contents of a member's data directory: its identity and its Raft log. The directory
// stays locked while it is open, so it has only one owner.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/raft/entry.h"
#include "consensus/storage/directory.h"
#include "consensus/storage/storage.h"
#include "proxy/config/settings.h"
#include "proxy/member/identity_file.h"

namespace quorate::member {

struct DataDir {
  std::unique_ptr<storage::Directory> directory;
  std::unique_ptr<storage::Storage> storage;
  raft::Durable durable;
  std::optional<Identity> identity;  ///< a newcomer has none
};

/// Returns the contents, or an error message for the operator. Writes those of a new founder.
base::Result<DataDir, std::string> read_data_dir(std::unique_ptr<storage::Directory> directory,
                                                 const config::ClusterSettings& settings);

/// Returns the founders in the order of their member numbers, which begin with 1.
std::vector<config::Founder> founders_by_name(const config::ClusterSettings& settings);

}  // namespace quorate::member
