#include "proxy/cli/advise/advise_command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <ostream>
#include <set>

#include "consensus/base/format.h"
#include "proxy/cli/advise/advice.h"
#include "proxy/cli/advise/monitor_trace.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/table.h"
#include "proxy/control/phrases.h"

namespace quorate::cli {

namespace {

volatile std::sig_atomic_t is_trace_interrupted = 0;

/// Calls `take` with each line, until the input ends, or Ctrl-C. Returns errno, or 0.
int read_trace_lines(int descriptor, const std::function<void(std::string_view)>& take) {
  std::string line;
  std::string buffer(limits::kReadBytes, '\0');
  while (is_trace_interrupted == 0) {
    pollfd input{descriptor, POLLIN, 0};
    if (::poll(&input, 1, 100) <= 0) continue;
    const ssize_t size = ::read(descriptor, buffer.data(), buffer.size());
    if (size < 0) return errno;
    if (size == 0) {
      if (line.ends_with('"')) take(line);
      break;
    }
    for (std::string_view rest(buffer.data(), static_cast<size_t>(size)); !rest.empty();) {
      const bool is_whole = rest.find('\n') != rest.npos;
      line += base::cut_at(rest, '\n').substr(0, MonitorTrace::kMaxLineBytes - line.size());
      if (is_whole) take(std::exchange(line, {}));
    }
  }
  return 0;
}

OrExitCode<std::vector<Advice>> advice_on_trace(const AdviseOptions& options, std::ostream& err) {
  cluster::PoolSpec pool{.name = options.pool.empty() ? "main" : options.pool};
  pool.placement.hash_tag = "{}";
  MonitorTrace trace(pool.placement.hash_tag);
  uint64_t skipped = 0;
  std::string first_skipped;
  const auto take = [&](std::string_view line) {
    if (trace.add_line(line) || line.size() <= 4) return;  // "OK"
    if (skipped++ == 0) first_skipped = base::printable(line, 80);
  };
  const int descriptor =
      options.monitor == "-" ? STDIN_FILENO : ::open(options.monitor.c_str(), O_RDONLY | O_CLOEXEC);
  std::signal(SIGINT, [](int) { is_trace_interrupted = 1; });
  const int error = descriptor < 0 ? errno : read_trace_lines(descriptor, take);
  std::signal(SIGINT, SIG_DFL);
  ::close(descriptor);
  if (error != 0 || (skipped != 0 && trace.now_ms() == 0)) {
    err << "quorate: " << options.monitor << ": "
        << (error != 0 ? std::strerror(error) : "this is no output of MONITOR: " + first_skipped)
        << "\n";
    return base::Failure{int{kExitFailed}};
  }
  Advice advice = advise(trace.finish(), pool, trace.now_ms(), true);
  if (skipped != 0) {
    advice.notes.push_back(fmt::format("unknown: {} without a command, such as: {}",
                                       base::counted(skipped, "line"), first_skipped));
  }
  if (const auto& guessed = trace.guessed_commands(); !guessed.empty()) {
    advice.notes.push_back("unknown: the keys of " +
                           control::listed({guessed.begin(), guessed.end()}) +
                           ". They were guessed; a proxy asks the server");
  }
  return std::vector{std::move(advice)};
}

OrExitCode<control::FleetWorkload> fetch_workload(const std::string& admin, std::ostream& err) {
  const AdminAnswer answer = admin_get_with_token(admin, "/api/v1/workload");
  if (answer.has_reply() && answer.status == 404)
    return control::FleetWorkload{.gaps = {"the proxies of release 0.3.0"}};
  auto workload = answer.is_ok() ? control::decode_workload(answer.text) : std::nullopt;
  if (!workload) return base::Failure{report_answer(answer, err)};
  return *std::move(workload);
}

OrExitCode<std::vector<Advice>> advice_on_pools(const AdviseOptions& options, std::ostream& err) {
  const std::string admin = answering_admin(options.admin, true);
  const auto workload = fetch_workload(admin, err);
  if (!workload.ok()) return base::Failure{workload.error()};
  const auto map = fetch_map(admin, err);
  if (!map.ok()) return base::Failure{map.error()};
  std::map<std::string, cluster::PoolSpec> pools;
  // A pool with discovery is in no map.
  for (const auto& [name, rows] : workload.value().pools) pools[name].name = name;
  for (const auto& [serial, pool] : map.value().pools) pools[pool.spec.name] = pool.spec;
  std::vector<Advice> all;
  for (const auto& [name, spec] : pools) {
    if (!options.pool.empty() && name != options.pool) continue;
    all.push_back(advise(workload.value().of(name), spec, workload.value().now_ms,
                         map.value().find_pool(name) != nullptr));
    if (!workload.value().gaps.empty())
      all.back().notes.push_back("unknown: the traffic of " +
                                 control::listed(workload.value().gaps));
  }
  if (!all.empty()) return all;
  err << "quorate: there is no pool \"" << options.pool << "\"\n";
  return base::Failure{int{kExitUsage}};
}

void write_some_lines(const std::vector<std::string>& lines, std::ostream& out) {
  constexpr size_t kMaxLines = 8;
  for (size_t i = 0; i < std::min(lines.size(), kMaxLines); ++i) out << "  - " << lines[i] << "\n";
  if (lines.size() > kMaxLines)
    out << "  - and " << lines.size() - kMaxLines << " more (-o json)\n";
}

void write_compatibility(std::string_view subject, const Compatibility& verdict, std::ostream& out,
                         std::string_view condition = "") {
  out << subject << ": " << common::json_name(verdict.works) << condition << "\n";
  write_some_lines(verdict.conflicts, out);
  write_some_lines(verdict.notes, out);
}

std::string compatibility_cell(const Compatibility& verdict) {
  const std::vector<std::string>& names = verdict.commands;
  std::string cell(common::json_name(verdict.works));
  if (!names.empty()) cell += ": " + names[0];
  if (names.size() > 1) cell += ", " + names[1];
  return names.size() > 2 ? fmt::format("{} +{}", cell, names.size() - 2) : cell;
}

void write_prefix_table(const Advice& advice, std::ostream& out) {
  constexpr size_t kMaxRows = 40;
  Table table({"PREFIX", "USES", "SHARDS", "COMPRESSION", "ENCRYPTION", "LEASES"});
  std::set<std::string> notes;
  for (const PrefixAdvice& one : advice.prefixes) {
    if (table.rows.size() == kMaxRows) break;
    table.add({one.prefix, base::format_count(one.commands), compatibility_cell(one.shards),
               compatibility_cell(one.compression), compatibility_cell(one.encryption),
               one.leases ? compatibility_cell(*one.leases) : "-"});
    if (one.leases && one.leases->commands.empty())
      notes.insert(one.leases->notes.begin(), one.leases->notes.end());
  }
  table.write_section(out);
  if (advice.prefixes.size() > kMaxRows)
    out << "and " << advice.prefixes.size() - kMaxRows << " more (-o json)\n";
  write_some_lines({notes.begin(), notes.end()}, out);
}

void write_advice(const Advice& advice, const AdviseOptions& options, std::ostream& out) {
  out << fmt::format(
      "{}: watched for {}, {}\n", options.monitor.empty() ? "pool " + advice.pool : "the trace",
      base::format_duration_ms(advice.watched_ms), base::counted(advice.commands, "command"));
  write_some_lines(advice.notes, out);
  out << "\n";
  const bool has_list = std::ranges::any_of(advice.settings, [](const auto& one) {
    return one.first == "sharded_prefixes" && !one.second.empty();
  });
  write_compatibility("works on several shards", advice.shards, out,
                      has_list ? ", only with the sharded_prefixes below" : "");
  if (advice.quorum) write_compatibility("works in quorum", *advice.quorum, out);
  write_prefix_table(advice, out);
  Table refusals({"REFUSED", "COMMAND", "KEYS", "COUNT", "LAST"});
  for (const admin::RefusalReply& one : advice.refusals) {
    refusals.add({one.reason, one.command, cell_of(one.prefix), base::format_count(one.count),
                  base::format_date_ms(static_cast<int64_t>(one.last_ms))});
  }
  refusals.write_section(out);
  if (advice.toml.empty()) {
    out << "\nNo command with a key was seen. Ask again when the applications have run.\n";
  } else {
    out << "\n# These settings work for this traffic. A command that has not run yet may differ.\n"
        << advice.toml;
  }
}

}  // namespace

OrExitCode<control::Prediction> prediction_for(const control::ApplyPlan& plan,
                                               const FileAndCluster& sides, std::ostream& err) {
  const auto [before, after] = control::layouts_of_plan(plan, sides.file, sides.map, sides.context);
  if (!control::may_refuse(before, after)) return control::Prediction();
  const auto workload = fetch_workload(sides.admin, err);
  if (!workload.ok()) return base::Failure{workload.error()};
  return control::predict(workload.value(), before, after, sides.file);
}

int run_advise(const AdviseOptions& options, std::ostream& out, std::ostream& err) {
  const auto all =
      options.monitor.empty() ? advice_on_pools(options, err) : advice_on_trace(options, err);
  if (!all.ok()) return all.error();
  if (options.form == OutputForm::kJson) {
    out << common::write_json(all.value(), 2) << "\n";
    return kExitOk;
  }
  for (const Advice& advice : all.value()) {
    if (&advice != &all.value().front()) out << "\n";
    if (!options.prints_only_toml) {
      write_advice(advice, options, out);
    } else if (advice.toml.empty()) {
      out << "# pool " << advice.pool << ": unknown, because no command with a key was seen\n";
    } else {
      out << advice.toml;
    }
  }
  return kExitOk;
}

}  // namespace quorate::cli
