#include "proxy/cli/change/migration_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ostream>
#include <string>
#include <vector>

#include "consensus/base/format.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_migration.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/control/phrases.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// Returns "adds 10.0.0.3:6379; removes 10.0.0.1:6379", or "" for a migration that has ended.
std::string ring_change_text(const admin::MigrationReply& migration) {
  std::vector<std::string> parts;
  if (!migration.added.empty()) parts.push_back("adds " + control::listed(migration.added));
  if (!migration.leaving.empty()) parts.push_back("removes " + control::listed(migration.leaving));
  for (const admin::WeightReply& weight : migration.weights)
    parts.push_back(fmt::format("weight of {} from {} to {}", weight.name, weight.from, weight.to));
  return fmt::format("{}", fmt::join(parts, "; "));
}

void write_migration(const admin::PoolReply& pool, std::ostream& out) {
  const auto line = [&out](const char* label, const std::string& text) {
    if (!text.empty()) out << fmt::format("{:12}{}\n", label, config::printable(text));
  };
  line("pool", pool.name);
  const auto& newest = pool.migration ? pool.migration : pool.last_migration;
  if (!newest) return line("state", "none: the pool has had no migration");
  const admin::MigrationReply& migration = *newest;
  line("state", migration.state.name);
  if (pool.migration) {
    line("runner", migration.runner.empty() ? "none" : migration.runner);
    line("change", ring_change_text(migration));
    line("scanned", base::format_count(migration.keys_scanned) + " of " +
                        base::counted(migration.keys_to_scan, "key"));
  }
  line("saving", migration.saving);
  line("copied", base::counted(migration.keys_copied, "key"));
  line("deleted", base::counted(migration.keys_deleted, "key"));
  if (migration.round_ms != 0) line("last round", base::format_duration_ms(migration.round_ms));
  if (migration.pauses != 0) {
    line("last pause", fmt::format("{} ({} in all)", base::format_duration_ms(migration.pause_ms),
                                   base::counted(migration.pauses, "pause")));
  }
  if (migration.max_pause_ms != 0)
    line("max pause", base::format_duration_ms(migration.max_pause_ms));
  line("attempts", std::to_string(migration.attempts));
  line(pool.migration ? "problem" : "reason", migration.problem);
}

/// Returns the pools that `name` means. Without a name, these are the pools with a running
/// migration, or else all.
std::vector<admin::PoolReply> pools_meant(std::vector<admin::PoolReply> pools,
                                          const std::string& name) {
  const bool any_runs =
      std::ranges::any_of(pools, [](const auto& pool) { return pool.migration.has_value(); });
  std::erase_if(pools, [&](const admin::PoolReply& pool) {
    return name.empty() ? any_runs && !pool.migration : pool.name != name;
  });
  return pools;
}

struct MigrationRow {
  std::string pool;
  admin::MigrationReply migration;

  JSON_FIELDS(pool, flatten(migration))
};

void show_migrations(const std::vector<admin::PoolReply>& pools, OutputForm form,
                     std::ostream& out) {
  std::vector<MigrationRow> rows;
  for (const admin::PoolReply& pool : pools) {
    const auto& newest = pool.migration ? pool.migration : pool.last_migration;
    rows.push_back({pool.name, newest.value_or(
                                   admin::MigrationReply{.state = admin::MigrationStatus::kNone})});
    if (form == OutputForm::kJson) continue;
    if (rows.size() > 1) out << "\n";
    write_migration(pool, out);
  }
  if (form == OutputForm::kJson) out << common::write_json(rows, 2) << "\n";
}

int cancel_migration(ChangeOptions change, uint64_t id, std::istream& in, std::ostream& out,
                     std::ostream& err) {
  change.request.action = "pool migration cancel";
  if (change.request.force && !change.request.dry_run) {  // the plan says what is left where
    ChangeOptions plan = change;
    plan.request.dry_run = true;
    plan.form = OutputForm::kLines;
    if (const int problem = run_change(plan, in, err, err)) return problem;
  }
  const int code = run_change(change, in, out, err);
  if (code != kExitOk || change.request.dry_run || change.request.force || !change.wait)
    return code;
  return await_migration(change.admin, {change.request.pool, id, MigrationWait::Goal::kCancelled},
                         change.terminal, err);
}

}  // namespace

int run_migration(const ChangeOptions& options, std::istream& in, std::ostream& out,
                  std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status");
  if (!answer.is_usable()) return report_answer(answer, err);
  const auto status = reply_in<admin::StatusReply>(answer);
  const std::vector<admin::PoolReply> pools = pools_meant(status.pools, options.request.pool);
  if (pools.empty()) {
    err << "quorate: this proxy serves no pool \"" << options.request.pool << "\"\n";
    return kExitFailed;
  }
  if (!options.cancels && !options.request.skips_saves &&
      !options.request.numbers.contains("max_pause_ms")) {
    show_migrations(pools, options.form, out);
    if (status.cluster.has_leader || status.cluster.is_alone()) return kExitOk;
    err << "quorate: no leader answers; showing the last known state\n";
    return kExitNoLeader;
  }
  if (!pools.front().migration || pools.size() > 1) {
    err << (pools.front().migration ? "quorate: which pool? Name it with --pool\n"
                                    : "quorate: no migration runs\n");
    return kExitFailed;
  }
  ChangeOptions change = options;
  change.request.pool = pools.front().name;
  if (options.cancels) return cancel_migration(change, pools.front().migration->id, in, out, err);
  change.request.action = "pool migration set";
  return run_change(change, in, out, err);
}

void write_migrations(const admin::StatusReply& status, std::ostream& out) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.migration) continue;
    const std::string change = ring_change_text(*pool.migration);
    out << config::printable(fmt::format("pool {} migrates keys{}: {}", pool.name,
                                         change.empty() ? "" : " (" + change + ")",
                                         migration_summary(*pool.migration)))
        << "\n";
  }
}

}  // namespace quorate::cli
