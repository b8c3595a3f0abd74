#include "proxy/cli/status/cluster_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iosfwd>
#include <ostream>
#include <sstream>

#include <nlohmann/json.hpp>

#include "consensus/base/format.h"
#include "consensus/base/limits.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/migration_command.h"
#include "proxy/cli/output_form.h"
#include "proxy/cli/status/backend_table.h"
#include "proxy/cli/status/incident_text.h"
#include "proxy/cli/status/shard_tables.h"
#include "proxy/cli/status/traffic_tables.h"
#include "proxy/cli/status/value_tables.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/phrases.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

/// Prints a table of the "prefixes" of `pools`, if there are any. JSON output has them already.
void write_prefixes(const nlohmann::ordered_json& pools, OutputForm form, std::ostream& out) {
  Table table({"POOL", "PREFIX", "CONSISTENCY", "TO-POOL"});
  bool has_any = false;
  for (const auto& pool : pools) {
    for (const auto& rule : pool.value("prefixes", nlohmann::ordered_json::array())) {
      table.add({at(pool, "name"), at(rule, "prefix"), at(rule, "consistency"), at(rule, "pool")});
      has_any = true;
    }
  }
  if (!has_any || form == OutputForm::kJson) return;
  out << "\n";
  table.write(form, out);
}

void write_warnings(const Json& owner, std::ostream& err) {
  for (const Json& line : owner.value("warnings", Json::array())) {
    err << "warning: " << shown(line) << "\n";
  }
}

/// Warns of problems with the copies of keys in quorum pools.
void write_replica_warnings(const Json& status, std::ostream& err) {
  for (const Json& pool : status.at("pools")) {
    if (pool.contains("replication")) write_warnings(pool.at("replication"), err);
    for (const Json& backend : pool.at("backends")) {
      if (!backend.contains("client_data")) continue;
      err << "note: "
          << config::printable(at(backend, "address") + ": " + at(backend, "client_data")) << "\n";
    }
  }
}

/// Names the proxies that keep the cluster version from rising. Only the leader knows them.
void write_version_note(const Json& from_leader, std::ostream& err) {
  const Json proxies = from_leader.value("version_waits_for", Json::array());
  for (const Json& proxy : proxies) {
    err << "note: the cluster stays at version " << at(from_leader, "cluster_version")
        << " because of " << shown(proxy) << "\n";
  }
  if (!proxies.empty())
    err << "note: an old release or max_cluster_version keeps a proxy at an older cluster "
           "version\n";
}

void write_differences(const Json& status, std::ostream& err) {
  const Json& cluster = status.at("cluster");
  if (!cluster.contains("differences")) return;
  for (const Json& line : cluster.at("differences")) err << "warning: " << shown(line) << "\n";
  if (!status.contains("config_file")) return;
  err << "note: the running pools apply until `quorate apply` changes them; `quorate pool export` "
         "prints what to write into "
      << at(status, "config_file") << " on the host of this proxy\n";
}

/// Writes the proxy's memory, and the clients that hold most of it.
void write_memory(const Json& memory, OutputForm form, std::ostream& out) {
  const auto size = [](const Json& bytes) {
    return fmt::format("{:.1f}MiB", bytes.get<double>() / limits::kMiB);
  };
  Table totals({"MEMORY", "RESERVED", "MAX-MEMORY"});
  totals.add({size(memory.at("resident_bytes")), size(memory.at("reserved_bytes")),
              size(memory.at("max_bytes"))});
  out << "\n";
  totals.write(form, out);
  if (memory.at("largest_clients").empty()) return;
  Table clients({"POOL", "CLIENT", "ID", "NAME", "USER", "MEMORY", "MOSTLY-FOR"});
  for (const Json& client : memory.at("largest_clients")) {
    const Json& kinds = client.at("by_kind");
    clients.add({at(client, "pool"), at(client, "address"), at(client, "id"), at(client, "name"),
                 at(client, "user"), size(client.at("bytes")),
                 kinds.empty() ? "-" : std::max_element(kinds.begin(), kinds.end()).key()});
  }
  out << "\n";
  clients.write(form, out);
}

/// Prints the slot counts of the quorum pools, if there are any.
void write_replication(const admin::StatusReply& status, OutputForm form, std::ostream& out) {
  Table table({"POOL", "REPLICAS", "SLOTS-STABLE", "MOVING", "QUEUED", "BLOCKED", "QUORUM-LOST",
               "UNAVAILABLE", "OWNED-BY-THIS-PROXY", "NO-OWNER"});
  bool some = false;
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool.replication) continue;
    some = true;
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
  if (!some) return;
  out << "\n";
  table.write(form, out);
}

/// Returns kExitNoLeader and prints the reason if the proxy has no leader.
int check_leader(const Json& status, std::ostream& err) {
  const Json& cluster = status.at("cluster");
  if (at(cluster, "role") == "alone" || cluster.value("has_leader", false)) return kExitOk;
  if (cluster.contains("outdated")) {
    err << "quorate: " << at(cluster, "outdated") << "; showing the last known state\n";
    return kExitNoLeader;
  }
  err << (at(cluster, "role") == "removed"
              ? "quorate: this member was removed from its cluster and "
                "gets no more updates; stop this proxy\n"
              : "quorate: no leader answers (majority lost, or this "
                "proxy is cut off); showing the last known state\n");
  return kExitNoLeader;
}

int exit_code_of(const Json& status, const admin::StatusReply& reply, bool is_strict,
                 std::ostream& err) {
  if (const int quorum = check_leader(status, err); quorum != kExitOk) return quorum;
  // A proxy of an older release has no incident list.
  return reply.incidents && is_failure(*reply.incidents, is_strict) ? kExitFailed : kExitOk;
}

std::string member_state(const Json& row) {
  if (!row.contains("down_seconds")) return at(row, "state");
  return "down " + base::format_duration_ms(
                       static_cast<uint64_t>(row.at("down_seconds").get<double>() * 1000));
}

}  // namespace

int run_status(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get_status(options.admin, err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  const Json& status = answer.body;
  const admin::StatusReply reply = admin::read_reply<admin::StatusReply>(status).value();
  const Json& cluster = status.at("cluster");
  if (options.form == OutputForm::kJson) {
    out << status.dump(2) << "\n";
    return exit_code_of(status, reply, options.is_strict, err);
  }
  if (reply.incidents) {
    write_incidents(*reply.incidents, options.has_colour, out);
    write_expiring(reply, options.has_colour, out);
    write_migrations(reply, out);
    write_rollouts(reply, out);
    if (reply.drill) write_running_drill(*reply.drill, options.has_colour, out);
    out << "\n";
  }
  // The status is for people, also in a pipe.
  constexpr OutputForm kForm = OutputForm::kTable;
  Table table({"CLUSTER", "MEMBER", "ROLE", "LEADER", "TERM", "APPLIED", "LAG", "EPOCH", "RELEASE",
               "CLUSTER-VERSION"});
  table.add({at(cluster, "name"), at(cluster, "member"), at(cluster, "role"),
             cluster.value("is_leader", false) ? "this one" : at(cluster, "leader"),
             at(cluster, "term"), at(cluster, "applied"), at(cluster, "behind"),
             at(cluster, "epoch"), at(status, "version"), at(cluster, "cluster_version")});
  table.write(kForm, out);
  out << "\n";
  if (status.contains("fleet")) write_traffic(status.at("fleet"), out);
  write_backend_table(status, out);
  write_shards(reply, kForm, out);
  write_replication(reply, kForm, out);
  write_listed_prefixes(reply, out);
  write_counts_tables(status.at("pools"), out);
  if (status.contains("memory")) write_memory(status.at("memory"), kForm, out);
  write_replica_warnings(status, err);
  write_version_note(cluster, err);
  write_differences(status, err);
  return exit_code_of(status, reply, options.is_strict, err);
}

int run_backend_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get_status(options.admin, err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  Json rows = Json::array();
  for (const Json& pool : answer.body.at("pools")) {
    for (Json backend : pool.at("backends")) {
      backend["pool"] = pool.at("name");
      backend["epoch"] = pool.at("epoch");
      rows.push_back(std::move(backend));
    }
  }
  if (options.form == OutputForm::kTable && !options.is_wide) {
    write_backend_table(answer.body, out);
  } else {
    write(wide_backend_table(answer.body), rows,
          options.is_wide && options.form == OutputForm::kLines ? OutputForm::kTable : options.form,
          out);
  }
  write_migrations(admin::read_reply<admin::StatusReply>(answer.body).value(), err);
  for (const Json& pool : answer.body.at("pools")) write_warnings(pool, err);
  write_replica_warnings(answer.body, err);
  return check_leader(answer.body, err);
}

int run_pool_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status", err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  Table table({"POOL", "PROTOCOL", "CONSISTENCY", "REPLICAS", "UP", "MIN-UP", "ON-EJECT",
               "PROBE-INTERVAL", "TIMEOUT", "EJECT-AFTER", "READMIT-AFTER", "EPOCH"});
  Json rows = Json::array();
  for (const Json& pool : answer.body.at("pools")) {
    const Json& backends = pool.at("backends");
    const auto up = std::ranges::count_if(
        backends, [](const Json& backend) { return at(backend, "state") == "up"; });
    const Json settings = pool.value("settings", Json::object());
    const auto time = [&](const char* key) {
      return settings.contains(key) ? at(settings, key) + "ms" : "-";
    };
    Json row = {{"name", pool.at("name")}, {"protocol", pool.at("protocol")}};
    row.update(settings);
    row["up"] = up;
    row["backends"] = backends.size();
    row["epoch"] = pool.at("epoch");
    if (pool.contains("prefixes")) row["prefixes"] = pool.at("prefixes");
    const std::string replicas =
        pool.contains("shards") ? add_copies(pool, row) : at(settings, "replicas");
    table.add({at(pool, "name"), at(pool, "protocol"), at(settings, "consistency"), replicas,
               fmt::format("{}/{}", up, backends.size()), at(settings, "min_up"),
               at(settings, "on_eject"), time("probe_interval_ms"), time("probe_timeout_ms"),
               at(settings, "probe_failures"), at(settings, "readmit_after"), at(pool, "epoch")});
    rows.push_back(std::move(row));
  }
  write(table, rows, options.form, out);
  write_prefixes(rows, options.form, out);
  for (const Json& pool : answer.body.at("pools")) write_warnings(pool, err);
  return check_leader(answer.body, err);
}

int run_pool_export(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer status = admin_get(options.admin, "/api/v1/status", err);
  if (const int problem = problem_with(status, options.admin, err); problem != kExitOk) {
    return problem;
  }
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/export?pool=" + options.pool, err);
  if (answer.status != 200) return problem_with(answer, options.admin, err);
  out << answer.text;
  return check_leader(status.body, err);
}

int run_member_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/members", err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  const Json& rows = answer.body.at("members");
  if (rows.empty()) {
    err << "quorate: no leader answers\n";
    return kExitNoLeader;
  }
  Table table({"NAME", "ID", "ADDRESS", "STATE", "TERM", "APPLIED", "LAG", "LAST-CONTACT",
               "RELEASE", "MAX-CLUSTER-VERSION", "ZONE"});
  for (const Json& row : rows) {
    const Json& contact = row.at("last_contact");
    table.add({at(row, "name"), at(row, "id"), at(row, "address"), member_state(row),
               at(answer.body, "term"), at(row, "applied"), at(row, "behind"),
               contact.is_number() ? fmt::format("{:.3f}s", contact.get<double>()) : "-",
               at(row, "release"), at(row, "known_cluster_version"),
               row.value("zone", "").empty() ? "-" : at(row, "zone")});
  }
  write(table, rows, options.form, out);
  write_version_note(answer.body, err);
  return kExitOk;
}

}  // namespace quorate::cli
