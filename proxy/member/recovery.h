// Recovery after the majority is lost for good: one member's data directory becomes the state of a
// group in which that member is the only voter. The member must be stopped.
//
// Acknowledged changes that this member never received are lost. Unacknowledged changes in its log
// take effect. Therefore recovery skips every number and epoch that the lost members may have
// assigned, and starts a new generation. Observers accept a new generation's map at any index.
#pragma once

#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "consensus/storage/directory.h"

namespace quorate::member {

struct RecoveryReport {
  uint64_t term = 0;        ///< the last term that this member knew
  uint64_t next_term = 0;   ///< the new term; lower than `term` if `term` is absurd
  uint64_t last_index = 0;  ///< last index of the log
  uint64_t snapshot_index = 0;
  uint32_t generation = 0;           ///< the new generation
  std::string kept;                  ///< this member
  std::vector<std::string> removed;  ///< removed members, such as "b (2) at 10.0.0.2:7400"
  std::vector<std::string> removed_addresses;
  std::vector<std::string> pools;  ///< "cache: 3 backends, epoch 17"
};

/// Returns the report, or an error message for the operator. Recovers only if `write` is true;
/// otherwise this is a dry run. `address` is this member's peer address.
base::Result<RecoveryReport, std::string> recover(storage::Directory& directory,
                                                  const std::string& address, base::WallTime now,
                                                  bool write);

}  // namespace quorate::member
