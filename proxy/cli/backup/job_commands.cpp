// `quorate kubernetes backup` and `restore`: the Jobs of the Helm chart.
#include <fmt/format.h>

#include <algorithm>
#include <ostream>
#include <sstream>
#include <string>
#include <vector>

#include "proxy/cli/backup/backup_store.h"
#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/retention.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

/// Returns the status of each proxy that answers.
std::vector<admin::StatusReply> statuses_of(const std::string& admins) {
  constexpr std::chrono::seconds kTimeout{5};
  std::vector<admin::StatusReply> statuses;
  std::istringstream list(admins);
  for (std::string admin; std::getline(list, admin, ',');) {
    const cli::AdminAnswer answer = cli::admin_get(admin, "/api/v1/status", kTimeout);
    if (answer.is_usable()) statuses.push_back(cli::reply_in<admin::StatusReply>(answer));
  }
  return statuses;
}

/// Returns a heading, and a line for each backup of any series.
std::string backups_text(std::vector<std::string> files, const std::string& store) {
  std::ranges::sort(files);
  std::string lines;
  for (const std::string& file : files) {
    if (parse_backup_name(file)) lines += "\n  " + printable(file);
  }
  return store + (lines.empty() ? " has no backup" : " has these backups:" + lines);
}

/// `why` is the reason to keep all backups at the time when `verified` began.
void delete_old_backups(const Options& options, const std::string& pool, const BackupName& verified,
                        std::optional<std::string> why, BackupStore& store, std::ostream& out) {
  constexpr int64_t kDayMs = int64_t{24} * 3600 * 1000;
  std::vector<std::string> files = store.list();
  if (!std::ranges::contains(files, verified.text()))
    throw Error(options.store + " does not list " + verified.text());
  const RetentionPlan plan = plan_retention(
      files, verified, {options.keep, options.allows_shrinking}, backup_time(unix_ms() - kDayMs));
  for (const std::string& file : plan.larger)
    out << "warning: kept " << file << ", which has more than twice the keys of the new backup\n";
  for (const std::string& file : plan.expired) {
    if (!why) why = reason_to_keep_all(statuses_of(options.admins), verified.series, pool);
    if (why) {
      out << "warning: kept the old backups: " << *why << "\n";
      break;
    }
    store.remove(file);
    std::erase(files, file);
    out << "deleted " << file << "\n" << std::flush;
  }
  out << backups_text(files, options.store) << "\n";
}

}  // namespace

int run_backup_job(const Options& given, std::ostream& out, std::ostream& err) {
  Options options = given;
  CommandRun run(options, err);
  run.aftermath = "there is no new backup, and no old one was deleted";
  return run.attempt([&] {
    const PoolAccess pool = find_pool(options);
    BackupStore store(run);
    BackupName name{pool.series, backup_time(unix_ms())};
    // A loss may be acknowledged before this backup, which lacks its keys, has ended.
    const auto earlier_reason =
        reason_to_keep_all(statuses_of(options.admins), pool.series, pool.name);
    options.file = store.local_path(name.stem());
    const std::string report = save_pool(run, [&](uint64_t keys) {
      name.keys = keys;
      return store.local_path(name.text());
    });
    out << report << std::flush;
    if (store.is_remote()) {
      store.upload(name.text());
      out << "verified " << store.stored_path(name.text()) << ": its download is the same\n"
          << std::flush;
    }
    run.aftermath = "the new backup is verified, but the old ones were not all deleted";
    delete_old_backups(options, pool.name, name, earlier_reason, store, out);
    return kExitOk;
  });
}

int run_restore_job(const Options& given, std::ostream& out, std::ostream& err) {
  Options options = given;
  CommandRun run(options, err);
  run.aftermath = "nothing was written";
  return run.attempt([&] {
    BackupStore store(run);
    const std::vector<std::string> files = store.list();
    if (!std::ranges::contains(files, given.file)) {
      // The newest backup is no safe choice: it may come from after the loss.
      throw Error(
          (given.file.empty() ? "name a backup with restore.file" : "there is no " + given.file) +
          "; " + backups_text(files, options.store));
    }
    store.fetch(given.file);
    options.file = store.local_path(given.file);
    return restore_pool(run, out);
  });
}

}  // namespace quorate::backup
