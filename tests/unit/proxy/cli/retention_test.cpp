#include "proxy/cli/backup/retention.h"

#include <doctest/doctest.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace quorate::backup {
namespace {

using FileNames = std::vector<std::string>;

const std::string kSeries = "shop-main-5e6f7a8b";

BackupName backup_of_day(int64_t day, uint64_t keys = 100) {
  return {kSeries, backup_time(day * 86'400'000 + 7), keys};
}

std::string file_of_day(int64_t day, uint64_t keys = 100) {
  return backup_of_day(day, keys).text();
}

/// The new backup is that of day 5.
RetentionPlan plan_on_day_5(FileNames files, const Retention& retention, uint64_t keys = 100) {
  files.push_back(file_of_day(5, keys));
  return plan_retention(std::move(files), backup_of_day(5, keys), retention, backup_of_day(4).time);
}

TEST_CASE("the newest backups stay, and a later one neither counts nor expires") {
  const FileNames files{file_of_day(2), file_of_day(9), file_of_day(1), file_of_day(3)};
  CHECK(file_of_day(1) == "shop-main-5e6f7a8b-19700102T000000.007Z-100keys.zst");
  CHECK(plan_on_day_5(files, {0}).expired.empty());
  CHECK(plan_on_day_5(files, {4}).expired.empty());
  CHECK(plan_on_day_5(files, {2}).expired == FileNames{file_of_day(1), file_of_day(2)});
  CHECK(plan_on_day_5(files, {1}).expired.size() == 3);
}

TEST_CASE("a backup with more than twice the keys of the new one stays") {
  const FileNames files{file_of_day(1, 101), file_of_day(2, 100), file_of_day(3, 0)};
  CHECK(plan_on_day_5(files, {1}, 50).larger == FileNames{files[0]});
  CHECK(plan_on_day_5(files, {1}, 50).expired == FileNames{files[1], files[2]});
  CHECK(plan_on_day_5(files, {1}, 0).expired == FileNames{files[2]});
  CHECK(plan_on_day_5(files, {.keep = 1, .allows_shrinking = true}, 0).expired == files);
}

TEST_CASE("the backups of a loss push out no backup from before the loss") {
  const FileNames files{file_of_day(1), file_of_day(2), file_of_day(3, 0), file_of_day(4, 49)};
  CHECK(plan_on_day_5(files, {3}).expired.empty());
  CHECK(plan_on_day_5(files, {2}).expired == FileNames{files[0]});
  const FileNames growing{file_of_day(1, 1), file_of_day(2, 4), file_of_day(3, 16)};
  CHECK(plan_on_day_5(growing, {3}).expired == FileNames{growing[0]});
}

TEST_CASE("a file with any other name does not expire") {
  const std::string partial = backup_of_day(1).stem() + ".partial-a1B2c3";
  for (const std::string& own : {file_of_day(1), partial}) {
    CHECK(plan_on_day_5({own}, {1}).expired == FileNames{own});
    FileNames others{own + "x", backup_of_day(4).stem() + ".partial-a1B2c3"};
    for (size_t at = 0; at < own.size(); ++at) {
      others.push_back(own.substr(0, at));
      others.push_back(std::string(own).insert(at, "-"));
      if (own != partial || at + 6 < own.size())
        others.push_back(std::string(own).replace(at, 1, "_"));
    }
    CHECK(plan_on_day_5(others, {1}).expired.empty());
  }
}

TEST_CASE("only a leader that knows of no loss lets backups expire") {
  admin::StatusReply leader;
  leader.cluster = {.role = member::Role::kVoter,
                    .name = "shop",
                    .cluster_id = "5e6f7a8b00000000",
                    .is_leader = true,
                    .cluster_version = 4};
  leader.pools.push_back({.name = "main"});
  admin::StatusReply follower = leader;
  follower.cluster.is_leader = false;
  CHECK_FALSE(reason_to_keep_all({follower, leader}, kSeries, "main"));
  CHECK(reason_to_keep_all({}, kSeries, "main"));
  const std::function<void(admin::StatusReply&)> changes[] = {
      [](auto& status) { status.cluster.is_leader = false; },
      [](auto& status) { status.cluster.behind = 1; },
      [](auto& status) { status.cluster.cluster_version = 3; },
      [](auto& status) { status.cluster.cluster_id = "0e6f7a8b00000000"; },
      [](auto& status) { status.pools.clear(); },
      [](auto& status) { status.pools[0].failovers.emplace().unacknowledged = 2; },
      [](auto& status) {
        status.incidents.active.push_back({.severity = admin::ServiceState::kDown, .pool = "main"});
      }};
  for (const auto& change : changes) {
    admin::StatusReply changed = leader;
    change(changed);
    CHECK(reason_to_keep_all({follower, changed}, kSeries, "main"));
  }
}

}  // namespace
}  // namespace quorate::backup
