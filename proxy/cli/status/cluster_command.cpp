#include "proxy/cli/status/cluster_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ostream>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/limits.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/migration_command.h"
#include "proxy/cli/output_form.h"
#include "proxy/cli/status/backend_table.h"
#include "proxy/cli/status/incident_text.h"
#include "proxy/cli/status/traffic_tables.h"
#include "proxy/cli/status/value_tables.h"
#include "proxy/cli/table.h"
#include "proxy/config/text_of.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

constexpr const char* kShortNames = "(the whole addresses are in `quorate backend list --wide`)\n";

/// A row of `backend list -o json`.
struct ListedBackend {
  admin::BackendReply backend;
  std::string pool;
  uint64_t epoch;

  JSON_FIELDS(flatten(backend), pool, epoch)
};

/// A row of `pool list -o json`.
struct ListedPool {
  std::string name;
  std::string protocol;
  std::optional<admin::PoolSettingsReply> settings{};
  uint64_t up = 0;
  uint64_t backends = 0;
  uint64_t epoch = 0;
  std::vector<admin::PrefixReply> prefixes{};
  uint64_t shards = 0;
  uint64_t fewest_copies = 0;  ///< that a shard has now
  uint64_t most_copies = 0;

  JSON_FIELDS(name, protocol, flatten(settings), up, backends, epoch, omit_empty(prefixes),
              omit_empty(shards), only_if(shards, fewest_copies), only_if(shards, most_copies))
};

ListedPool listed_pool(const admin::PoolReply& pool) {
  ListedPool row{.name = pool.name,
                 .protocol = pool.protocol.name,
                 .backends = pool.backends.size(),
                 .epoch = pool.epoch,
                 .prefixes = pool.prefixes,
                 .shards = pool.shards.size()};
  if (pool.settings.are_agreed()) row.settings = pool.settings;
  for (const auto& backend : pool.backends)
    row.up += backend.state == admin::BackendStatus::kUp ? 1 : 0;
  if (pool.shards.empty()) return row;
  row.fewest_copies = std::ranges::min(pool.shards, {}, &admin::ShardReply::copies).copies;
  row.most_copies = std::ranges::max(pool.shards, {}, &admin::ShardReply::copies).copies;
  return row;
}

std::vector<std::string> pool_cells(const ListedPool& row) {
  const admin::PoolSettingsReply settings = row.settings.value_or(admin::PoolSettingsReply{});
  const auto agreed = [&row](const std::string& cell) { return row.settings ? cell : "-"; };
  const auto number = [&settings](std::string_view name) -> std::string {
    for (const auto& [key, value] : settings.by_name) {
      if (key == name) return cell_of(common::read_json_loosely<uint64_t>(value.text));
    }
    return "-";
  };
  std::string replicas = row.shards != 0 ? cell_of(row.fewest_copies) : cell_of(settings.replicas);
  if (row.most_copies != row.fewest_copies) replicas += "-" + cell_of(row.most_copies);
  return {row.name,
          row.protocol,
          agreed(settings.consistency.name),
          replicas,
          fmt::format("{}/{}", row.up, row.backends),
          agreed(cell_of(settings.min_up)),
          agreed(settings.on_eject.name),
          agreed(cell_of(settings.probe_interval_ms) + "ms"),
          agreed(number("probe_timeout_ms") + "ms"),
          number("probe_failures"),
          number("readmit_after"),
          cell_of(row.epoch)};
}

/// Prints a table of the pools' prefixes, if there are any. JSON output has them already.
void write_prefixes(const admin::StatusReply& status, OutputForm form, std::ostream& out) {
  Table table({"POOL", "PREFIX", "CONSISTENCY", "TO-POOL"});
  for (const admin::PoolReply& pool : status.pools) {
    for (const admin::PrefixReply& rule : pool.prefixes) {
      table.add({pool.name, cell_of(rule.prefix), cell_of(rule.consistency), cell_of(rule.pool)});
    }
  }
  if (form != OutputForm::kJson) table.write_section(out, form);
}

void write_default_shards(const admin::StatusReply& status, std::ostream& out) {
  Table table({"POOL", "DEFAULT-SHARD", "ADDRESS", "SHARDED-PREFIXES"});
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.sharding) continue;
    table.add({pool.name, pool.sharding->default_shard, pool.sharding->address,
               config::text_of(pool.sharding->sharded_prefixes)});
  }
  write_fitted(table, out);
}

void write_warnings(const std::vector<std::string>& lines, std::ostream& err) {
  for (const std::string& line : lines) err << "warning: " << line << "\n";
}

void write_server_differences(const admin::StatusReply& status, std::ostream& err) {
  for (const admin::PoolReply& pool : status.pools) {
    const auto write = [&](const char* kind, const std::string& line) {
      err << kind << ": " << config::printable("pool " + pool.name + ": " + line) << "\n";
    };
    for (const std::string& line : pool.server_differences) write("warning", line);
    if (!pool.not_compared.empty()) write("note", pool.not_compared);
  }
}

void write_distant_voters(const admin::StatusReply& status, std::ostream& err) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.replication) continue;
    for (const std::string& name : pool.replication->distant_voters) {
      err << "note: pool " << config::printable(pool.name) << ": voter " << config::printable(name)
          << " is far from the servers, so it owns slots only while no nearer voter can\n";
    }
  }
}

/// Warns of problems with the copies of keys in quorum pools.
void write_replica_warnings(const admin::StatusReply& status, std::ostream& err) {
  for (const admin::PoolReply& pool : status.pools) {
    if (pool.replication) write_warnings(pool.replication->warnings, err);
    for (const admin::BackendReply& backend : pool.backends) {
      if (backend.client_data.empty()) continue;
      err << "note: " << config::printable(backend.address + ": " + backend.client_data) << "\n";
    }
  }
}

/// Names the proxies that keep the cluster version from rising. Only the leader knows them.
void write_version_note(std::optional<uint64_t> version, const std::vector<std::string>& proxies,
                        std::ostream& err) {
  for (const std::string& proxy : proxies) {
    err << "note: the cluster stays at version " << cell_of(version) << " because of " << proxy
        << "\n";
  }
  if (!proxies.empty())
    err << "note: an old release or max_cluster_version keeps a proxy at an older cluster "
           "version\n";
}

void write_differences(const admin::StatusReply& status, std::ostream& err) {
  if (status.cluster.differences.empty()) return;
  write_warnings(status.cluster.differences, err);
  err << "note: the running pools apply until `quorate apply` changes them; `quorate pool export` "
         "prints what to write into "
      << cell_of(status.config_file) << " on the host of this proxy\n";
}

/// Writes the proxy's memory, and the clients that hold most of it.
void write_memory(const admin::MemoryReply& memory, std::ostream& out) {
  const auto size = [](uint64_t bytes) {
    return fmt::format("{:.1f}MiB", static_cast<double>(bytes) / limits::kMiB);
  };
  Table totals({"MEMORY", "RESERVED", "MAX-MEMORY"});
  totals.add({size(memory.resident_bytes), size(memory.reserved_bytes), size(memory.max_bytes)});
  totals.write_section(out);
  Table clients({"POOL", "CLIENT", "ID", "NAME", "USER", "MEMORY", "MOSTLY-FOR"});
  for (const admin::MemoryReply::Client& one : memory.largest_clients) {
    const admin::ClientReply client = one.client.value_or(admin::ClientReply{});
    const auto most =
        std::ranges::max_element(one.by_kind, {}, [](const auto& kind) { return kind.second; });
    clients.add({one.pool, cell_of(client.address), cell_of(one.id), cell_of(client.name),
                 cell_of(client.user), size(one.bytes), one.by_kind.empty() ? "-" : most->first});
  }
  write_fitted(clients, out);
}

void write_power_failure_costs(const admin::StatusReply& status, std::ostream& out) {
  const char* before = "\n";
  for (const admin::PoolReply& pool : status.pools) {
    if (pool.power_failure.empty()) continue;
    for (const std::string& line : wrapped(config::printable(pool.power_failure), kColumns))
      out << std::exchange(before, "") << line << "\n";
  }
}

/// Prints the slot counts of the quorum pools, if there are any.
void write_replication(const admin::StatusReply& status, std::ostream& out) {
  Table table({"POOL", "REPLICAS", "SLOTS-OK", "MOVING", "QUEUED", "BLOCKED", "QUORUM-LOST",
               "UNAVAILABLE", "OWNED-HERE", "NO-OWNER"});
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.replication) continue;
    const admin::ReplicationReply& replication = *pool.replication;
    const admin::SlotCountsReply& slots = replication.slots;
    std::vector<std::string> cells = {pool.name};
    for (const uint64_t count :
         {replication.replicas, slots.in_place, slots.moving, slots.waiting, slots.held,
          slots.frozen, slots.unserved, replication.owned_slots, replication.unowned_slots}) {
      cells.push_back(std::to_string(count));
    }
    table.add(std::move(cells));
  }
  write_fitted(table, out);
}

void write_copy_progress(const admin::StatusReply& status, std::ostream& err) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.replication) continue;
    const admin::SlotCountsReply& slots = pool.replication->slots;
    if (slots.copied == 0 || slots.moving == 0) continue;
    err << "note: pool " << config::printable(pool.name) << ": about "
        << 100 * slots.copied / slots.moving << " % of the keys of the moving slots are copied\n";
  }
}

/// Returns kExitNoLeader and prints the reason if the proxy has no leader.
int check_leader(const admin::ClusterReply& cluster, std::ostream& err) {
  if (cluster.is_alone() || cluster.has_leader) return kExitOk;
  if (!cluster.outdated.empty()) {
    err << "quorate: " << cluster.outdated << "; showing the last known state\n";
    return kExitNoLeader;
  }
  err << (cluster.role == member::Role::kRemoved
              ? "quorate: this member was removed from its cluster and "
                "gets no more updates; stop this proxy\n"
              : "quorate: no leader answers (majority lost, or this "
                "proxy is cut off); showing the last known state\n");
  return kExitNoLeader;
}

int exit_code_of(const admin::StatusReply& status, bool is_strict, std::ostream& err) {
  if (const int quorum = check_leader(status.cluster, err)) return quorum;
  return is_failure(status.incidents, is_strict) ? kExitFailed : kExitOk;
}

std::string member_state(const admin::MemberReply& row) {
  if (!row.down_seconds) return row.state;
  return "down " + base::format_duration_ms(static_cast<uint64_t>(*row.down_seconds * 1000));
}

}  // namespace

int run_status(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get_status(options.admin);
  if (!answer.is_usable()) return report_answer(answer, err);
  const auto status = reply_in<admin::StatusReply>(answer);
  const admin::ClusterReply& cluster = status.cluster;
  if (options.form == OutputForm::kJson) {
    // The reply of a newer release keeps the fields that this one does not know.
    out << common::write_json(common::RawJson{answer.text}, 2) << "\n";
    return exit_code_of(status, options.is_strict, err);
  }
  const bool has_colour = stdout_has_colour();
  write_incidents(status.incidents, has_colour, out);
  write_expiring(status, has_colour, out);
  write_migrations(status, out);
  write_rollouts(status, out);
  if (status.drill) write_running_drill(*status.drill, has_colour, out);
  // The status is for people, so its tables have headings also in a pipe.
  Table table({"CLUSTER", "MEMBER", "ROLE", "LEADER", "TERM", "APPLIED", "LAG", "EPOCH", "RELEASE",
               "CLUSTER-VERSION"});
  table.add({cell_of(cluster.name), cell_of(cluster.member), cluster.role.name,
             cluster.is_leader ? "this one" : cell_of(cluster.leader), cell_of(cluster.term),
             cell_of(cluster.applied), cell_of(cluster.behind), cell_of(cluster.epoch),
             status.version, cell_of(cluster.cluster_version)});
  write_fitted(table, out);
  out << "\n";
  write_traffic(status.fleet, out);
  admin::StatusReply shortened = status;
  const bool has_short_names = shorten_addresses(shortened);
  write_backend_table(shortened, out);
  if (has_short_names) out << kShortNames;
  write_shards(shortened, out);
  write_default_shards(shortened, out);
  write_replication(status, out);
  write_power_failure_costs(status, out);
  write_listed_prefixes(status, out);
  write_counts_tables(status, out);
  write_memory(status.memory, out);
  for (const admin::PoolReply& pool : status.pools) write_warnings(pool.notes, err);
  for (const std::string& name : cluster.overloaded_observers)
    err << "note: observer " << config::printable(name) << " runs late; give it more CPU\n";
  write_distant_voters(status, err);
  write_server_differences(status, err);
  write_copy_progress(status, err);
  write_replica_warnings(status, err);
  write_version_note(cluster.cluster_version, cluster.version_waits_for, err);
  write_differences(status, err);
  return exit_code_of(status, options.is_strict, err);
}

int run_backend_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get_status(options.admin);
  if (!answer.is_usable()) return report_answer(answer, err);
  const auto status = reply_in<admin::StatusReply>(answer);
  std::vector<ListedBackend> rows;
  for (const admin::PoolReply& pool : status.pools) {
    for (const auto& backend : pool.backends) rows.push_back({backend, pool.name, pool.epoch});
  }
  if (options.form == OutputForm::kTable && !options.is_wide) {
    admin::StatusReply shortened = status;
    const bool has_short_names = shorten_addresses(shortened);
    write_backend_table(shortened, out);
    if (has_short_names) err << kShortNames;
  } else {
    write(wide_backend_table(status), rows,
          options.is_wide && options.form == OutputForm::kLines ? OutputForm::kTable : options.form,
          out);
  }
  write_migrations(status, err);
  for (const admin::PoolReply& pool : status.pools) write_warnings(pool.warnings, err);
  write_replica_warnings(status, err);
  return check_leader(status.cluster, err);
}

int run_pool_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status");
  if (!answer.is_usable()) return report_answer(answer, err);
  Table table({"POOL", "PROTOCOL", "CONSISTENCY", "REPLICAS", "UP", "MIN-UP", "ON-EJECT",
               "PROBE-INTERVAL", "TIMEOUT", "EJECT-AFTER", "READMIT-AFTER", "EPOCH"});
  const auto status = reply_in<admin::StatusReply>(answer);
  std::vector<ListedPool> rows;
  rows.reserve(status.pools.size());
  for (const admin::PoolReply& pool : status.pools)
    table.add(pool_cells(rows.emplace_back(listed_pool(pool))));
  write(table, rows, options.form, out);
  write_prefixes(status, options.form, out);
  for (const admin::PoolReply& pool : status.pools) write_warnings(pool.warnings, err);
  return check_leader(status.cluster, err);
}

int run_pool_export(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer status = admin_get(options.admin, "/api/v1/status");
  if (!status.is_usable()) return report_answer(status, err);
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/export?pool=" + options.pool);
  if (!answer.is_ok()) return report_answer(answer, err);
  out << answer.text;
  return check_leader(reply_in<admin::StatusReply>(status).cluster, err);
}

int run_member_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/members");
  if (!answer.is_usable()) return report_answer(answer, err);
  const auto reply = reply_in<admin::MembersReply>(answer);
  if (reply.members.empty()) {
    err << "quorate: no leader answers\n";
    return kExitNoLeader;
  }
  Table table({"NAME", "ID", "ADDRESS", "STATE", "TERM", "APPLIED", "LAG", "LAST-CONTACT",
               "RELEASE", "MAX-CLUSTER-VERSION", "ZONE"});
  for (const admin::MemberReply& row : reply.members) {
    table.add({cell_of(row.name), cell_of(row.id), cell_of(row.address), member_state(row),
               cell_of(reply.term), cell_of(row.applied), cell_of(row.behind),
               row.last_contact ? fmt::format("{:.3f}s", *row.last_contact) : "-",
               cell_of(row.release.value_or("")), cell_of(row.known_cluster_version),
               cell_of(row.zone)});
  }
  write(table, reply.members, options.form, out);
  write_version_note(reply.cluster_version, reply.version_waits_for, err);
  return kExitOk;
}

}  // namespace quorate::cli
