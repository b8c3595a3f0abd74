#include "proxy/cli/offline_commands.h"

#include <chrono>
#include <ostream>

#include "consensus/storage/posix_directory.h"
#include "proxy/cli/admin_access.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/common/clock.h"
#include "proxy/config/address.h"
#include "proxy/config/substitution.h"
#include "proxy/config/twemproxy/twemproxy_import.h"
#include "proxy/exit_code.h"
#include "proxy/member/recovery.h"
#include "proxy/peer/voter_key.h"

namespace quorate::cli {

namespace {

void print_report(const member::RecoveryReport& report, std::ostream& out) {
  out << "keep     " << report.kept << ": log up to " << report.last_index << ", term "
      << report.term << ", snapshot at " << report.snapshot_index << "\n";
  for (const std::string& member : report.removed) out << "remove   " << member << "\n";
  for (const std::string& pool : report.pools) out << "pool     " << pool << "\n";
  if (report.next_term < report.term) {
    out << "reset    the absurd term to " << report.next_term << "\n";
  }
  out << "begin    generation " << report.generation << ", every number and epoch raised\n"
      << "may lose changes that the removed members acknowledged but this member never received\n"
      << "may lose writes that only servers have which do not answer; these servers keep their "
         "keys\n"
      << "may keep changes that this member received but that were never acknowledged\n"
      << "warning  this also ends a majority that still works: if `quorate status` at another "
         "member shows a leader, do not recover\n"
      << "first    make sure that the removed members never run again: empty their data_dir\n";
}

/// A member that has lost its data also listens, so this is no reason to refuse.
void warn_of_running_members(const member::RecoveryReport& report, std::ostream& err) {
  for (const std::string& text : report.removed_addresses) {
    const auto address = config::parse_address(text);
    if (!address.ok() ||
        !client::BlockingSocket::connect(address.value(), std::chrono::seconds(1)).ok())
      continue;
    err << "quorate: warning: the member at " << text
        << " still runs. If `quorate status` there shows a leader, do not start this member after "
           "a recovery: empty its data_dir instead\n";
  }
}

}  // namespace

int run_recover(const RecoverOptions& options, std::ostream& out, std::ostream& err) {
  const auto settings = read_settings(options.config_file, err);
  if (!settings) return kExitConfiguration;
  const config::ClusterSettings& cluster = settings->cluster;
  const auto address = cluster.own_address();
  if (!cluster.grouped() || cluster.data_dir.empty() || !address) {
    err << "quorate: " << options.config_file << " is not a voter's configuration\n";
    return kExitConfiguration;
  }
  auto directory = storage::open_directory(cluster.data_dir);
  if (!directory) {
    err << "quorate: " << storage::to_string(directory.error()) << "\n";
    return kExitFailed;
  }
  const auto report =
      member::recover(*directory.value(), address->text(), common::wall_now(), options.force);
  if (!report.ok()) {
    err << "quorate: " << cluster.data_dir << ": " << report.error() << "\n";
    return kExitFailed;
  }
  print_report(report.value(), out);
  warn_of_running_members(report.value(), err);
  if (options.force) {
    out << "done: start this member; others join it with an empty data_dir\n";
    return kExitOk;
  }
  err << "quorate: nothing was changed; --force does it\n";
  return kExitOk;
}

int run_voter_key(const std::string& config_file, std::ostream& out, std::ostream& err) {
  const auto settings = read_settings(config_file, err);
  if (!settings) return kExitConfiguration;
  const std::string& secret = settings->cluster.secret;
  if (secret.empty()) {
    err << "quorate: " << config_file << " has no cluster.secret, from which the key is made\n";
    return kExitConfiguration;
  }
  const auto key_of = [](const std::string& one) {
    return peer::key_text(peer::public_key_of(peer::voters_private_key(one)));
  };
  const std::string& second = settings->cluster.second_secret;
  out << key_of(secret) << (second.empty() || second == secret ? "" : " " + key_of(second)) << "\n";
  return kExitOk;
}

int run_import_twemproxy(const std::string& file, config::Colour colour, std::ostream& out,
                         std::ostream& err) {
  constexpr size_t kLongestFile = size_t{16} << 20;
  const auto text = config::read_file(file, kLongestFile);
  if (!text.ok()) {
    err << file << ": error: " << text.error() << "\n";
    return kExitConfiguration;
  }
  const auto imported = config::import_twemproxy(text.value(), file);
  if (!imported.ok()) {
    err << config::render(config::diagnostics_of(imported.error(), text.value(), file), colour);
    return kExitConfiguration;
  }
  out << imported.value();
  return kExitOk;
}

}  // namespace quorate::cli
