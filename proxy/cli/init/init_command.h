// `quorate init ADDRESS…`: writes the files for running servers. It changes no server, and
// overwrites no file.
//
//   survey.h ─► proposal.h ─► init_files.h ─► the checks of `quorate check --online` ─► the disk
#pragma once

#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/tls_flags.h"
#include "proxy/config/settings.h"

namespace quorate::cli {

struct InitOptions {
  std::vector<std::string> addresses;
  std::optional<config::Consistency> consistency;
  std::vector<std::string> proxies;  ///< "host" or "host:port"
  std::string pool = "main";
  std::string listen;
  std::string admin;
  std::string folder = ".";
  std::string sentinel_name;
  std::string user;
  std::vector<std::string> password_files;
  TlsFlags tls;
  bool dry_run = false;
  bool may_ask = false;  ///< standard input is a terminal
};

/// Returns the exit code.
int run_init(const InitOptions& options, std::istream& in, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
