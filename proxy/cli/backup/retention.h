// The names of scheduled backups, and which old ones may be deleted. Pure. A name is
//
//   SERIES-TIME-KEYSkeys.zst    shop-main-5e6f7a8b-20270105T030000.123Z-35746keys.zst
//
// A series has the backups of one pool of one cluster. It includes the cluster's id, because a
// cluster that is founded again is empty, and knows of no loss.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"

namespace quorate::backup {

struct BackupName {
  std::string series;
  std::string time;  ///< in UTC; the order of these texts is that of the times
  uint64_t keys = 0;

  /// Returns the name while the number of keys is not known.
  std::string stem() const { return series + "-" + time; }
  std::string text() const { return stem() + "-" + std::to_string(keys) + "keys.zst"; }
};

std::string series_of(const admin::ClusterReply& cluster, const std::string& pool);
std::string backup_time(int64_t unix_ms);
/// Returns nullopt unless `file` is exactly the text() of a name.
std::optional<BackupName> parse_backup_name(const std::string& file);

struct Retention {
  uint32_t keep = 0;  ///< with the new backup; 0 keeps all
  bool allows_shrinking = false;
};

struct RetentionPlan {
  std::vector<std::string> expired;  ///< oldest first
  /// These are old enough, but have more than twice the keys of the new backup. Some losses are no
  /// incident, such as a FLUSHALL.
  std::vector<std::string> larger;
};

/// Decides about the `files` of the store, after the backup `verified`. A later backup belongs to a
/// concurrent job, and neither counts nor expires. A backup with less than half the keys of both
/// the new one and an older one was made during a loss, and does not count. A partial file of the
/// series expires if its time is before `abandoned_before`.
RetentionPlan plan_retention(std::vector<std::string> files, const BackupName& verified,
                             const Retention& retention, const std::string& abandoned_before);

/// Returns why no backup of the series may be deleted now, or nullopt. `statuses` are those of the
/// proxies that have answered.
std::optional<std::string> reason_to_keep_all(const std::vector<admin::StatusReply>& statuses,
                                              const std::string& series, const std::string& pool);

}  // namespace quorate::backup
