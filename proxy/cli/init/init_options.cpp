#include "proxy/cli/init/init_options.h"

#include <unistd.h>

#include <iostream>
#include <memory>

#include <CLI/CLI.hpp>

#include "proxy/cli/init/init_command.h"

namespace quorate::cli {

void add_init_command(CLI::App& app, int& result) {
  using enum config::Consistency;
  const auto options = std::make_shared<InitOptions>();
  auto* init = app.add_subcommand("init", "look at running servers, and write a configuration");
  init->add_option("address", options->addresses,
                   "Redis or memcached servers, Sentinels, or nodes of a\n"
                   "Redis Cluster: host:port or unix:/path")
      ->required();
  init->add_option_function<std::string>(
          "--consistency",
          [options](const std::string& word) {
            for (const config::Consistency one : {kNone, kAsync, kAll, kQuorum, kByzantine}) {
              if (word == to_string(one)) options->consistency = one;
            }
          },
          "the mode (default: proposed from the servers)")
      ->check(CLI::IsMember({"none", "async", "all", "quorum", "byzantine"}));
  const auto add = [init](const char* name, const char* shape, auto& value, const char* what) {
    return init->add_option(name, value, what)->option_text(shape)->allow_extra_args(false);
  };
  add("--proxy", "HOST[:PORT]", options->proxies,
      "a proxy's host, and its port for the other proxies; name three\n"
      "for production (default: one proxy on this host)")
      ->delimiter(',');
  add("-p,--pool", "NAME", options->pool, "the pool's name (default: main)");
  add("--listen", "ADDRESS", options->listen,
      "where clients connect (default: loopback, from port 6380\nor 11311 on)");
  add("--admin-listen", "ADDRESS", options->admin,
      "the admin port (default: loopback, from port 9180 on)");
  add("--dir", "FOLDER", options->folder, "where to write the files (default: .)");
  add("--sentinel-name", "NAME", options->sentinel_name,
      "the primary, if the Sentinels monitor several");
  add("--user", "NAME", options->user, "the ACL user at the servers");
  add("--password-file", "FILE", options->password_files,
      "a password of the servers or Sentinels; may be repeated\n"
      "(default: QUORATE_PASSWORD, REDISCLI_AUTH, or a question)");
  init->add_flag("--dry-run", options->dry_run, "print the configuration, and write nothing");
  const CLI::Option* yes =
      init->add_flag("-y,--yes")->description("never ask; fail if an answer is missing");
  add_tls_flags(*init, options->tls, "", "the servers");
  init->footer("The command changes no server, and overwrites no file.");
  init->callback([options, yes, &result] {
    options->may_ask = yes->count() == 0 && ::isatty(STDIN_FILENO) != 0;
    result = run_init(*options, std::cin, std::cout, std::cerr);
  });
}

}  // namespace quorate::cli
