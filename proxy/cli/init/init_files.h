// The files that `quorate init` writes: one configuration for each proxy, and the secrets. Pure.
#pragma once

#include <string>
#include <vector>

#include "proxy/cli/init/proposal.h"
#include "proxy/cli/tls_flags.h"

namespace quorate::cli {

struct NewProxy {
  std::string name;
  config::Address peer;
  config::Address admin;
  config::Address listen;
  std::string data_dir;
};

struct Deployment {
  std::string pool;
  std::vector<NewProxy> proxies;
  std::string folder;  ///< where the proxies find the files; absolute
  std::string secret;
  std::string mac_key{};                       ///< used only by a byzantine pool
  TlsFlags tls;                                ///< with absolute paths
  std::vector<std::string> rename_commands{};  ///< each is "COMMAND NEW-NAME", and a secret
  uint16_t database = 0;                       ///< the one that clients select
};

struct NewFile {
  std::string name;
  std::string text;
  bool is_secret = false;
};

/// The configurations come first, in the order of the proxies.
std::vector<NewFile> files_of(const Proposal& proposal, const Deployment& deployment);

}  // namespace quorate::cli
