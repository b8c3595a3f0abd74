#include "proxy/cli/apply/comparison.h"

#include <algorithm>
#include <filesystem>
#include <ostream>
#include <string_view>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/cluster/cluster_codec.h"
#include "proxy/admin/status_reply.h"
#include "proxy/cli/admin_access.h"
#include "proxy/cli/apply/apply_command.h"
#include "proxy/cli/proxy_commands.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/load.h"
#include "proxy/config/utf8.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/plan/seed.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// The only line of a reload that changes nothing but what the proxy knows of its file.
constexpr std::string_view kNotReloaded = "the proxy has not loaded all of this file";

OrExitCode<config::Settings> read_wanted_file(const std::string& path, std::ostream& err) {
  auto loaded =
      config::load_file(path, config::environment_without_certificates(), config::Scope::kPools);
  err << config::render(loaded.ok() ? loaded.value().warnings : loaded.error(),
                        config::Colour::kNever);
  if (loaded.ok()) return std::move(loaded).value().settings;
  return base::Failure{int{kExitConfiguration}};
}

/// Adds what a reload would change. Returns the exit code.
int compare_running_settings(const ApplyOptions& options, FileAndCluster& sides,
                             std::ostream& err) {
  const auto reply = ask_for_reload({.admin = sides.admin,
                                     .dry_run = true,
                                     .allows_hidden_keys = options.allows_hidden_keys,
                                     .includes_members = true},
                                    err);
  if (!reply.ok()) return reply.error();
  if (base::tells_of(reply.value().diagnostics, base::ErrorKind::kDoesNotStart)) {
    err << reply.value().diagnostics << "quorate: nothing was changed\n";
    return kExitConfiguration;
  }
  for (const std::string& name : reply.value().other_members)
    sides.context.reloaded_members.insert(name);
  sides.refusing_members = reply.value().refusing_members;
  for (const std::string& line : reply.value().silent_members) sides.notes.push_back(line);
  // A reload also starts a pool that was refused before.
  bool needs_reload = std::ranges::any_of(sides.file.pools, [&](const config::PoolSettings& pool) {
    return control::has_seed(pool) && sides.map.find_pool(pool.name) == nullptr;
  });
  for (const std::string& line : reply.value().changes) {
    if (base::tells_of(line, base::ErrorKind::kNeedsNewProcess)) {
      sides.needs_restart.push_back(line);
    } else if (base::tells_of(line, base::ErrorKind::kLeftToApply)) {
      needs_reload = true;
    } else {
      sides.context.reload_lines.push_back(line);
    }
  }
  if (needs_reload && sides.context.reload_lines.empty())
    sides.context.reload_lines.emplace_back(kNotReloaded);
  return kExitOk;
}

/// What `quorate diff --output json` prints.
struct DiffResult {
  std::vector<std::string> differences;
  std::vector<std::string> notes;

  JSON_FIELDS(differences, notes)
};

std::vector<std::string> lines_of_diff(const FileAndCluster& sides) {
  std::vector<std::string> lines;
  std::set<std::string> paths;
  const auto path_of = [](const std::string& line) { return line.substr(0, line.find(": ")); };
  for (const auto& one : control::differences_to_apply(sides.file, sides.map, sides.context)) {
    lines.push_back(one.text());
    paths.insert(path_of(lines.back()));
  }
  const bool has_differences = !lines.empty();
  for (const std::string& line : sides.context.reload_lines) {
    if (line == kNotReloaded ? !has_differences : !paths.contains(path_of(line)))
      lines.push_back(line);
  }
  lines.insert(lines.end(), sides.needs_restart.begin(), sides.needs_restart.end());
  lines.insert(lines.end(), sides.refusing_members.begin(), sides.refusing_members.end());
  return lines;
}

}  // namespace

OrExitCode<cluster::ClusterMap> fetch_map(const std::string& admin, std::ostream& err) {
  const AdminAnswer answer = admin_get_with_token(admin, "/api/v1/map");
  if (!answer.has_reply()) return base::Failure{report_answer(answer, err)};
  auto map = cluster::decode_map(answer.text);
  if (answer.status == 200 && map.ok()) return std::move(map).value();
  if (answer.status != 200 && answer.status != 404)
    return base::Failure{report_answer(answer, err)};
  err << "quorate: " << admin << " runs another release than this command; upgrade the older one\n";
  return base::Failure{int{kExitFailed}};
}

OrExitCode<FileAndCluster> read_file_and_cluster(const ApplyOptions& options, std::ostream& err) {
  FileAndCluster sides;
  sides.admin = options.change.admin;
  if (!options.file.empty()) {
    auto file = read_wanted_file(options.file, err);
    if (!file.ok()) return base::Failure{file.error()};
    sides.file = std::move(file).value();
    const auto address = admin_address_in(sides.file);
    if (options.takes_admin_from_file && address) sides.admin = *address;
  }
  sides.admin = answering_admin(sides.admin, true);
  const AdminAnswer answer = admin_get(sides.admin, "/api/v1/status");
  if (!answer.is_usable()) return base::Failure{report_answer(answer, err)};
  const auto status = reply_in<admin::StatusReply>(answer);
  const admin::ClusterReply& group = status.cluster;
  control::ApplyContext& context = sides.context;
  context.is_alone = group.is_alone();
  if (!context.is_alone && (!group.has_leader || !group.outdated.empty())) {
    err << "quorate: no leader answers, so this proxy may not know the present pools\n";
    return base::Failure{int{kExitNoLeader}};
  }
  context.member = cell_of(group.member);
  context.no_migrate = options.change.request.no_migrate;
  context.only_pool = options.change.request.pool;
  for (const admin::PoolReply& pool : status.pools) context.served.insert(pool.name);
  auto map = fetch_map(sides.admin, err);
  if (!map.ok()) return base::Failure{map.error()};
  sides.map = std::move(map).value();

  const std::string own_file = cell_of(status.config_file);
  // On another host, the same path is another file.
  const bool shares_files = has_token_of(sides.admin);
  if (options.file.empty() && !shares_files) {
    err << "quorate: name a file; only the proxy's user on its host can use the proxy's own file\n";
    return base::Failure{int{kExitUsage}};
  }
  if (options.file.empty()) {
    auto file = read_wanted_file(own_file, err);
    if (!file.ok()) return base::Failure{file.error()};
    sides.file = std::move(file).value();
  }
  if (!context.only_pool.empty()) {
    if (sides.file.find_pool(context.only_pool) != nullptr ||
        sides.map.find_pool(context.only_pool) != nullptr) {
      sides.notes.emplace_back(
          "with --pool, the keys that only a proxy's file has are not compared, such as db, "
          "password and listen");
      return sides;
    }
    err << "quorate: there is no pool \"" << context.only_pool << "\"\n";
    return base::Failure{int{kExitUsage}};
  }
  std::error_code ignored;
  if (!shares_files ||
      (!options.file.empty() && !std::filesystem::equivalent(options.file, own_file, ignored))) {
    sides.notes.push_back("this proxy runs with " + own_file +
                          ", so keys such as listen, timeouts and passwords are left out. Put the "
                          "same pools into that file, and reload");
    return sides;
  }
  const int problem = compare_running_settings(options, sides, err);
  if (problem != kExitOk) return base::Failure{problem};
  return sides;
}

int run_diff(const ApplyOptions& options, std::ostream& out, std::ostream& err) {
  const auto sides = read_file_and_cluster(options, err);
  // Exit code 1 must mean differences, and nothing else.
  if (!sides.ok()) return sides.error() == kExitFailed ? kExitUnreachable : sides.error();
  const std::vector<std::string> lines = lines_of_diff(sides.value());
  if (options.change.form == OutputForm::kJson) {
    out << common::write_json(DiffResult{lines, sides.value().notes}, 2) << "\n";
  } else {
    for (const std::string& line : lines) out << config::printable(line) << "\n";
    for (const std::string& note : sides.value().notes) err << "note: " << note << "\n";
    if (lines.empty()) err << "no differences\n";
  }
  return lines.empty() ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
