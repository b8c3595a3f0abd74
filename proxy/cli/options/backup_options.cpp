// Declares the commands of backup/commands.h.

#include <iostream>
#include <memory>
#include <string>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/options/commands.h"
#include "proxy/cli/options/shared_options.h"
#include "proxy/cli/tls_flags.h"
#include "proxy/config/units.h"

namespace quorate::cli {

namespace {

using SharedBackupOptions = std::shared_ptr<backup::Options>;
using BackupCommand = int (*)(const backup::Options&, std::ostream& out, std::ostream& err);

CLI::App* add_backup_verb(CLI::App& above, const char* verb, const char* what, BackupCommand run,
                          const SharedBackupOptions& options, int& result) {
  auto* command = above.add_subcommand(verb, what);
  command->add_option("-p,--pool", options->pool, "the pool; needed if there are several");
  command->add_option("--admin", options->admin, "the proxy's admin address")
      ->capture_default_str();
  command->add_option("--user", options->login.user, "log in to the pool as this user");
  command
      ->add_option("--password-file", options->login.password_file,
                   "a file with the password for the pool (default: $QUORATE_PASSWORD)")
      ->type_name("FILE");
  add_time_option(*command, "--retry-for", options->retry_for,
                  "how long to wait for a server that fails (default: 30s)");
  command->callback([options, run, &result] {
    options->admins = options->admin;
    options->admin = answering_admin(options->admin);
    options->is_terminal = is_terminal(STDERR_FILENO);
    result = run(*options, std::cout, std::cerr);
  });
  return command;
}

void add_database_option(CLI::App& command, const SharedBackupOptions& options) {
  command.add_option_function<unsigned>(
      "--database", [options](unsigned database) { options->database = database; },
      "copy only this Redis database, into database 0 of the pool");
}

void add_match_option(CLI::App& command, const SharedBackupOptions& options) {
  command
      .add_option_function<std::string>(
          "--match", [options](const std::string& glob) { options->pattern.glob = glob; },
          "only the keys that match this pattern of SCAN, such as 'user:*'")
      ->type_name("PATTERN");
}

void add_restore_options(CLI::App& command, const SharedBackupOptions& options) {
  command.add_flag("--replace", options->replaces,
                   "overwrite keys that the pool already has (default: keep them)");
  command.add_flag("--dry-run", options->is_dry_run, "check the file and write nothing");
  add_database_option(command, options);
  add_match_option(command, options);
  command.add_flag("--no-compare", options->skips_comparison,
                   "do not read the keys back; for keys that clients change meanwhile");
}

void add_import_redis(CLI::App& import, const SharedBackupOptions& options, int& result) {
  auto* redis = add_backup_verb(
      import, "redis", "copy a live Redis server into a pool, and follow its changes until Enter",
      backup::run_import, options, result);
  redis
      ->add_option("address", options->source,
                   "host:port, unix:/path or redis://user:password@host:port; rediss:// for TLS")
      ->required();
  redis->add_option("--source-user", options->source_login.user,
                    "log in to the server as this user");
  redis
      ->add_option("--source-password-file", options->source_login.password_file,
                   "a file with the server's password (default: $QUORATE_SOURCE_PASSWORD)")
      ->type_name("FILE");
  add_tls_flags(*redis, options->source_tls, "source-", "the server");
  add_database_option(*redis, options);
  add_match_option(*redis, options);
  redis->add_flag("--replace", options->replaces,
                  "accept a pool that has keys: overwrite them, and delete\n"
                  "those that the server lacks (with --match, only matching keys)");
  redis->add_flag("--once", options->is_once, "end after the copy, without waiting for Enter");
  redis->add_flag("--no-compare", options->skips_comparison,
                  "compare only the streams, not every key");
  redis
      ->add_option_function<std::string>(
          "--backlog",
          [options](const std::string& text) {
            const auto size = config::parse_size(text);
            if (!size.ok()) throw CLI::ValidationError("--backlog", size.error());
            options->backlog_bytes = size.value();
          },
          "memory for the names of changed keys; if they need more,\n"
          "every key is copied again (default: 64MiB)")
      ->type_name("SIZE");
  redis->footer("docs/coming-from/redis.md has the steps.");
}

}  // namespace

void add_backup_job_commands(CLI::App& group, int& result) {
  const auto options = std::make_shared<backup::Options>();
  auto* backup = add_backup_verb(group, "backup", "add a backup to a store, and delete old ones",
                                 backup::run_backup_job, options, result);
  auto* restore = add_backup_verb(group, "restore", "restore a backup of such a store",
                                  backup::run_restore_job, options, result);
  for (CLI::App* command : {backup, restore}) {
    command->add_option("store", options->store, "a folder; with --rclone, a path of rclone")
        ->required();
    command->add_option("--rclone", options->rclone, "the program rclone")->type_name("FILE");
  }
  backup->add_option("--keep", options->keep, "the number of backups that stay (default: all)");
  backup->add_flag("--allow-shrinking", options->allows_shrinking,
                   "also delete backups with more than twice the keys of the new one");
  backup->add_flag("--allow-plaintext", options->allows_plaintext, "as for quorate backup");
  restore->add_option("file", options->file, "the backup's name (default: list the backups)");
  add_restore_options(*restore, options);
}

void add_backup_commands(CLI::App& app, int& result) {
  const auto options = std::make_shared<backup::Options>();
  auto* backup = add_backup_verb(app, "backup", "save every key of a pool, while clients go on",
                                 backup::run_backup, options, result);
  backup
      ->add_option("file", options->file,
                   "the file to write; replaced only by a complete backup;\n- is standard output")
      ->required();
  backup->add_flag("--allow-plaintext", options->allows_plaintext,
                   "also save values under encrypt_prefixes that are not encrypted yet");
  add_match_option(*backup, options);
  backup->footer(
      "Each key is saved at a moment of its own. docs/operating/backup.md has the details.");

  auto* restore = add_backup_verb(app, "restore", "check a backup, and write its keys into a pool",
                                  backup::run_restore, options, result);
  restore->add_option("file", options->file, "a file of `quorate backup`; - is standard input")
      ->required();
  add_restore_options(*restore, options);

  add_import_redis(*app.get_subcommand("import"), options, result);

  auto* reencrypt =
      add_backup_verb(*app.get_subcommand("pool"), "reencrypt",
                      "rewrite the stored values, as the pool encrypts or compresses them now",
                      backup::run_reencrypt, options, result);
  reencrypt->add_option("-o,--output", options->output, "print JSON")
      ->check(CLI::IsMember({"json"}));
  reencrypt->add_flag("--no-save", options->skips_saves,
                      "do not wait until the servers have saved the new values");
  reencrypt->footer(
      "Clients go on meanwhile, and expiries are kept. docs/operating/encryption.md has the "
      "steps.");
}

}  // namespace quorate::cli
