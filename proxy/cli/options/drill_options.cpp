// Declares `quorate drill` and its options.
#include <iostream>
#include <memory>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/drill/drill_command.h"
#include "proxy/cli/options/commands.h"

namespace quorate::cli {

namespace {

constexpr const char* kDrillFooter =
    "Exit codes: 0 the drill passed, 1 it was refused, stopped or inconclusive, 2 usage,\n"
    "3 an error in the drill file, 4 unreachable, 5 no leader, 6 the hypothesis did not hold\n"
    "or --abort-if ended the drill. docs/operating/drills.md explains drills.";

using SharedDrillOptions = std::shared_ptr<DrillOptions>;
using DrillCommand = int (*)(const DrillOptions&, std::ostream& out, std::ostream& err);

/// `shape` stands for the value in the help, as TIME does in "--for TIME".
template <typename Value>
CLI::Option* add_drill_value(CLI::App& command, const char* name, const char* shape, Value& value,
                             const char* what) {
  return command.add_option(name, value, what)->option_text(shape)->allow_extra_args(false);
}

CLI::App* add_drill_verb(CLI::App& drill, const char* verb, const char* what, DrillCommand run,
                         const SharedDrillOptions& options, int& result) {
  auto* command = drill.add_subcommand(verb, what);
  add_drill_value(*command, "--admin", "ADDRESS", options->admins,
                  "admin address of a proxy on this host (default: 127.0.0.1:9180);\n"
                  "repeat it to name other proxies, so that the canaries use them too")
      ->delimiter(',');
  command->callback([options, verb, run, &result] {
    options->verb = verb;
    if (options->admins.empty()) options->admins = {kDefaultAdmin};
    result = run(*options, std::cout, std::cerr);
  });
  return command;
}

void add_drill_json(CLI::App& command, DrillOptions& options) {
  add_drill_value(command, "-o,--output", "json", options.output, "print JSON")
      ->check(CLI::IsMember({"json"}));
}

/// Adds the options of every command that runs a drill.
void add_drill_conduct(CLI::App& command, DrillOptions& options) {
  command.add_flag("--dry-run", options.dry_run, "show the plan and do nothing");
  command.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  command.add_flag("--allow-outage", options.allows_outage,
                   "proceed even if a pool or the cluster would become unavailable");
  const char* group = "Options";
  const auto add = [&](const char* name, const char* shape, auto& value, const char* what) {
    add_drill_value(command, name, shape, value, what)->group(group);
  };
  add("--abort-if", "CONDITION", options.abort_if,
      "end the fault at once, such as \"errors > 1%\"; also unknown,\n"
      "lost, pause and p99; may be repeated");
  add("--warm-up", "TIME", options.warm_up, "time before the first fault (default: 3s)");
  add("--recovery", "TIME", options.recovery,
      "longest wait until all is healthy again (default: --healthy-within)");
  add("--rate", "N", options.rate, "canary commands per second and pool (default: 200)");
  add_drill_json(command, options);
  group = "Hypothesis (default: what each pool guarantees)";
  add("--max-lost", "N", options.max_lost, "acknowledged writes that may be lost");
  add("--max-pause", "TIME", options.max_pause, "the longest pause, such as 500ms");
  add("--max-errors", "SHARE", options.max_errors, "failed commands, such as 0.1%");
  add("--healthy-within", "TIME", options.healthy_within, "time to recover, such as 60s");
  group = "Report";
  add("--out", "FOLDER", options.folder,
      "folder for drill-N.json and drill-N.html (default: .);\n- writes neither, and prints the "
      "JSON");
  add("--junit", "FILE", options.junit_file,
      "also write JUnit XML to this file; - prints it in place of the JSON");
  add("--markdown", "FILE", options.markdown_file,
      "also write Markdown to this file; - as for --junit");
}

void add_drill_fault(CLI::App& command, bool of_backends, DrillOptions& options) {
  // An option's own text keeps the list of what it excludes out of the help.
  auto* dead = command.add_flag("--dead")
                   ->description("reset and refuse connections (the default)")
                   ->option_text(" ");
  auto* frozen = command.add_flag("--frozen", options.frozen, "accept connections, answer nothing")
                     ->option_text(" ")
                     ->excludes(dead);
  if (of_backends) {
    auto* slow = add_drill_value(command, "--slow", "TIME", options.slow,
                                 "delay the servers' replies, such as 200ms")
                     ->excludes(dead, frozen);
    add_drill_value(command, "--flaky", "SHARE", options.flaky,
                    "fail a share of the requests to the servers, such as 10%")
        ->excludes(dead, frozen, slow);
  }
  add_drill_value(command, "--clients", "SHARE", options.clients,
                  "hit only a share of the client connections, such as 5%");
}

/// REQUIRES: the command has the other faults of backends.
void add_drill_wrong_answers(CLI::App& command, DrillOptions& options) {
  const auto add = [&](const char* name, bool& flag, const char* what) {
    return command.add_flag(name, flag, what)
        ->option_text(" ")
        ->excludes("--dead", "--frozen", "--slow", "--flaky", "--clients");
  };
  auto* corrupt = add("--corrupt", options.corrupt,
                      "return changed values of the drill's own keys\n"
                      "(only in byzantine and quorum pools)");
  add("--rollback", options.rollback, "the same with old values")->excludes(corrupt);
}

}  // namespace

void add_drill_commands(CLI::App& app, int& result) {
  const auto options = std::make_shared<DrillOptions>();
  auto* drill = app.add_subcommand("drill", "rehearse a failure, and report what clients saw");
  drill->require_subcommand(1);
  drill->footer(kDrillFooter);
  const auto add = [&](const char* verb, const char* what, DrillCommand run = run_drill) {
    return add_drill_verb(*drill, verb, what, run, options, result);
  };

  auto* backend = add("backend", "let servers fail, as the proxies see them");
  backend->add_option("address", options->targets, "addresses or names of backends")->required();
  auto* zone = add("zone", "let the servers and the proxies of a zone fail");
  zone->add_option("zone", options->targets, "the zone's name")->required()->expected(1);
  auto* proxy = add("proxy", "let proxies fail for their clients and for the cluster");
  proxy->add_option("name", options->targets, "names of members")->required();
  auto* leader = add("leader", "let the leader of the cluster fail");
  auto* cut = add("cut", "cut the network between two groups of proxies");
  cut->add_option("sides", options->targets, "two lists of members, such as a,b c")
      ->required()
      ->expected(2);
  for (CLI::App* command : {backend, zone, proxy, leader, cut}) {
    if (command != cut) add_drill_fault(*command, command == backend || command == zone, *options);
    if (command == backend) add_drill_wrong_answers(*command, *options);
    add_drill_value(*command, "--for", "TIME", options->length,
                    "how long the fault lasts (default: 30s)");
  }

  auto* run = add("run", "run the steps of a drill file");
  run->add_option("file", options->file, "the drill file (TOML); - is standard input")->required();
  add_drill_value(*run, "--endpoint", "URL", options->endpoint,
                  "check a service that is not quorate, such as redis://host:6379")
      ->excludes("--admin");
  auto* repeat = add("repeat", "run an earlier drill again");
  repeat->add_option("number", options->number, "the drill's number")->required();
  for (CLI::App* command : {backend, zone, proxy, leader, cut, run, repeat}) {
    add_drill_conduct(*command, *options);
  }

  add_drill_json(*add("list", "list the drills whose reports are kept", run_drill_list), *options);
  auto* show = add("show", "print the report of a drill", run_drill_show);
  show->add_option("number", options->number, "the drill's number")->required();
  add_drill_value(*show, "-o,--output", "FORM", options->output,
                  "json, html, markdown or junit; toml is the drill as a file")
      ->check(CLI::IsMember({"json", "html", "markdown", "junit", "toml"}));
  add_drill_json(*add("stop", "end the drill that runs, from any proxy", run_drill_stop), *options);
}

}  // namespace quorate::cli
