// Turns the file of one proxy into a shared file (config/checks/own_member.h), which the systemd
// unit of the packages can use on each host. All other lines of the file stay, with their comments.
// Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/init/init_files.h"
#include "proxy/config/substitution.h"

namespace quorate::cli {

/// The folders of the packages.
inline constexpr const char* kPackageFolder = "/etc/quorate";
inline constexpr const char* kPackageDataDir = "/var/lib/quorate";

struct Hosts {
  std::vector<config::Address> peers;
  size_t own = 0;                           ///< the index of the proxy that has used the file
  std::string secret;                       ///< for a file without one
  std::optional<config::Address> listen{};  ///< replaces that of the only pool
  std::optional<config::Address> admin{};
};

struct SharedFiles {
  std::vector<NewFile> files;          ///< quorate.toml, and a copy of each file that it names
  config::Settings settings;           ///< as the proxy `own` would load them
  std::vector<std::string> variables;  ///< those of ${env:…}
};

/// Returns the files, or why other hosts cannot use this file. `path` is its place.
base::Result<SharedFiles, std::string> share_file(const std::string& text, const std::string& path,
                                                  const config::Environment& environment,
                                                  const Hosts& hosts);

}  // namespace quorate::cli
