// ConfigSources: the bytes from which settings were made. With them, a renewal loads
// the same text again with other certificates or secrets, whatever the file has by now.
#pragma once

#include <map>
#include <string>

#include "proxy/config/load.h"

namespace quorate::process {

struct SourceFile {
  std::string content{};
  std::string error{};  ///< why the file cannot be used, or empty
  bool is_pem = false;
  bool operator==(const SourceFile&) const = default;
};
using SourceFiles = std::map<std::string, SourceFile>;  ///< by path

struct ConfigSources {
  std::string file_name{};
  std::string text{};
  SourceFiles files{};          ///< those that `text` names
  config::Settings settings{};  ///< what they say, also in keys that need a restart
};

/// Like load_file() with the process's environment. Fills `sources` if it succeeds.
config::LoadResult load_and_record(const std::string& path, ConfigSources& sources);

/// Loads the text with the files of `sources`; only other files come from `environment`. Updates
/// `sources` if it succeeds. A certificate that `sources.settings` has already may have expired.
config::LoadResult load_sources(ConfigSources& sources, const config::Environment& environment);

/// Returns what the files have now. A pipe or a device is not read again. A file that has become
/// empty has an error, because an empty password would let everybody in.
SourceFiles read_again(SourceFiles files);

}  // namespace quorate::process
