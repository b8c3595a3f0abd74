#include "proxy/cli/cluster_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <ostream>

#include "consensus/base/limits.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/prefix_table.h"
#include "proxy/cli/shard_tables.h"
#include "proxy/cli/table.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

std::string backend_state(const Json& backend) {
  std::string state = at(backend, "state");
  if (backend.value("spare", false)) state += " (spare)";
  if (backend.contains("damage")) state += " (damaged)";
  if (backend.contains("stands_in_for")) state += " for " + at(backend, "stands_in_for");
  if (backend.value("by_operator", false)) state += " by operator";
  return state;
}

/// Returns "1024", or "300/1024" while slots move.
std::string slots_of(const Json& backend) {
  if (!backend.contains("slots")) return "-";
  const Json& slots = backend.at("slots");
  const std::string held = at(slots, "held");
  const std::string wanted = at(slots, "wanted");
  return held == wanted ? held : held + "/" + wanted;
}

Table backend_table(const Json& status) {
  std::vector<std::string> heading = {"POOL", "NAME",  "ADDRESS",     "STATE", "WEIGHT",
                                      "ZONE", "EPOCH", "CONNECTIONS", "SLOTS", "VERSION"};
  std::ranges::move(shard_headings(status), std::back_inserter(heading));
  Table table(heading);
  for (const Json& pool : status.at("pools")) {
    for (const Json& backend : pool.at("backends")) {
      std::vector<std::string> row = {at(pool, "name"),       at(backend, "name"),
                                      at(backend, "address"), backend_state(backend),
                                      at(backend, "weight"),  at(backend, "zone"),
                                      at(pool, "epoch"),      at(backend, "connections"),
                                      slots_of(backend),      at(backend, "version")};
      std::ranges::move(shard_cells(backend), std::back_inserter(row));
      row.resize(heading.size());
      table.add(std::move(row));
    }
  }
  return table;
}

void write_warnings(const Json& owner, std::ostream& err) {
  for (const Json& line : owner.value("warnings", Json::array())) {
    err << "warning: " << shown(line) << "\n";
  }
}

/// Warns of problems with the copies of keys: in replicated pools, and in pools with shards.
void write_replica_warnings(const Json& status, std::ostream& err) {
  for (const Json& pool : status.at("pools")) {
    write_warnings(pool.contains("replication") ? pool.at("replication") : pool, err);
    warn_of_lacking_primaries(pool, err);
  }
}

/// Names the proxies that keep the rules from rising. Only the leader knows them.
void write_rules_note(const Json& from_leader, std::ostream& err) {
  const Json proxies = from_leader.value("rules_wait_for", Json::array());
  for (const Json& proxy : proxies) {
    err << "note: the cluster stays at rules " << at(from_leader, "rules") << " because of "
        << shown(proxy) << "\n";
  }
  if (!proxies.empty()) err << "note: an old release or max_rules gives a proxy older rules\n";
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
  Table clients({"POOL", "CLIENT", "ID", "NAME", "USER", "HOLDS", "MOSTLY"});
  for (const Json& client : memory.at("largest_clients")) {
    const Json& kinds = client.at("by_kind");
    clients.add({at(client, "pool"), at(client, "address"), at(client, "id"), at(client, "name"),
                 at(client, "user"), size(client.at("bytes")),
                 std::max_element(kinds.begin(), kinds.end()).key()});
  }
  out << "\n";
  clients.write(form, out);
}

/// Prints the slot counts of the replicated pools, if there are any.
void write_replication(const Json& status, OutputForm form, std::ostream& out) {
  Table table({"POOL", "REPLICAS", "IN-PLACE", "MOVING", "WAITING", "HELD", "FROZEN", "UNSERVED",
               "OWNED-HERE", "UNOWNED"});
  bool some = false;
  for (const Json& pool : status.at("pools")) {
    if (!pool.contains("replication")) continue;
    some = true;
    const Json& replication = pool.at("replication");
    const Json& slots = replication.at("slots");
    table.add({at(pool, "name"), at(replication, "replicas"), at(slots, "in_place"),
               at(slots, "moving"), at(slots, "waiting"), at(slots, "held"), at(slots, "frozen"),
               at(slots, "unserved"), at(replication, "owned_slots"),
               at(replication, "unowned_slots")});
  }
  if (!some) return;
  out << "\n";
  table.write(form, out);
}

/// Returns kExitNoQuorum and prints the reason if the proxy has lost contact with its group.
int quorum_of(const Json& status, std::ostream& err) {
  const Json& cluster = status.at("cluster");
  if (at(cluster, "role") == "alone" || cluster.value("in_touch", false)) return kExitOk;
  if (cluster.contains("outdated")) {
    err << "quorate: " << at(cluster, "outdated") << "; showing the last known state\n";
    return kExitNoQuorum;
  }
  err << (at(cluster, "role") == "removed" ? "quorate: this member was removed from its group and "
                                             "gets no more updates; stop this proxy\n"
                                           : "quorate: no leader answers (quorum lost, or this "
                                             "proxy is cut off); showing the last known state\n");
  return kExitNoQuorum;
}

}  // namespace

int run_status(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status", err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  const Json& status = answer.body;
  const Json& cluster = status.at("cluster");
  if (options.form == OutputForm::kJson) {
    out << status.dump(2) << "\n";
    return quorum_of(status, err);
  }
  Table table({"CLUSTER", "MEMBER", "ROLE", "LEADER", "TERM", "APPLIED", "LAG", "EPOCH", "RELEASE",
               "RULES"});
  table.add({at(cluster, "name"), at(cluster, "member"), at(cluster, "role"),
             cluster.value("leads", false) ? "this one" : at(cluster, "leader"),
             at(cluster, "term"), at(cluster, "applied"), at(cluster, "behind"),
             at(cluster, "epoch"), at(status, "version"), at(cluster, "rules")});
  table.write(options.form, out);
  out << "\n";
  backend_table(status).write(options.form, out);
  write_shards(status, options.form, out);
  write_replication(status, options.form, out);
  if (status.contains("memory")) write_memory(status.at("memory"), options.form, out);
  write_replica_warnings(status, err);
  write_rules_note(cluster, err);
  if (cluster.contains("differences")) {
    for (const Json& line : cluster.at("differences")) err << "warning: " << shown(line) << "\n";
  }
  if (cluster.contains("stopped"))
    err << "warning: member stopped: " << at(cluster, "stopped") << "\n";
  return quorum_of(status, err);
}

int run_backend_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status", err);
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
  write(backend_table(answer.body), rows, options.form, out);
  write_replica_warnings(answer.body, err);
  return quorum_of(answer.body, err);
}

int run_pool_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/status", err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  Table table({"POOL", "PROTOCOL", "CONSISTENCY", "REPLICAS", "UP", "MIN-UP", "ON-EJECT",
               "PROBE-INTERVAL", "PROBE-TIMEOUT", "PROBE-FAILURES", "READMIT-AFTER", "EPOCH"});
  Json rows = Json::array();
  for (const Json& pool : answer.body.at("pools")) {
    const Json& backends = pool.at("backends");
    const auto up = std::ranges::count_if(
        backends, [](const Json& backend) { return at(backend, "state") == "up"; });
    const Json rules = pool.value("rules", Json::object());
    const auto time = [&](const char* key) {
      return rules.contains(key) ? at(rules, key) + "ms" : "-";
    };
    Json row = {{"name", pool.at("name")}, {"protocol", pool.at("protocol")}};
    row.update(rules);
    row["up"] = up;
    row["backends"] = backends.size();
    row["epoch"] = pool.at("epoch");
    if (pool.contains("prefixes")) row["prefixes"] = pool.at("prefixes");
    const std::string replicas =
        pool.contains("shards") ? add_copies(pool, row) : at(rules, "replicas");
    table.add({at(pool, "name"), at(pool, "protocol"), at(rules, "consistency"), replicas,
               fmt::format("{}/{}", up, backends.size()), at(rules, "min_up"),
               at(rules, "on_eject"), time("probe_interval_ms"), time("probe_timeout_ms"),
               at(rules, "probe_failures"), at(rules, "readmit_after"), at(pool, "epoch")});
    rows.push_back(std::move(row));
  }
  write(table, rows, options.form, out);
  write_prefixes(rows, options.form, out);
  for (const Json& pool : answer.body.at("pools")) write_warnings(pool, err);
  return quorum_of(answer.body, err);
}

int run_member_list(const ClusterOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/members", err);
  if (const int problem = problem_with(answer, options.admin, err); problem != kExitOk) {
    return problem;
  }
  const Json& rows = answer.body.at("members");
  if (rows.empty()) {
    err << "quorate: no leader answers\n";
    return kExitNoQuorum;
  }
  Table table({"NAME", "ID", "ADDR", "STATE", "TERM", "APPLIED", "LAG", "LAST-CONTACT", "RELEASE",
               "KNOWS-RULES", "ZONE"});
  for (const Json& row : rows) {
    const Json& contact = row.at("last_contact");
    table.add({at(row, "name"), at(row, "id"), at(row, "address"), at(row, "state"),
               at(answer.body, "term"), at(row, "applied"), at(row, "behind"),
               contact.is_number() ? fmt::format("{:.3f}s", contact.get<double>()) : "-",
               at(row, "release"), at(row, "known_rules"),
               row.value("zone", "").empty() ? "-" : at(row, "zone")});
  }
  write(table, rows, options.form, out);
  write_rules_note(answer.body, err);
  return kExitOk;
}

}  // namespace quorate::cli
