// Turns TOML into Settings, or into a list of all errors.
//
// The checks run in three stages: syntax (the parser stops at its first error), schema (unknown
// keys, types, units, ranges) and meaning (cross-checks among the valid values). A file with any
// error yields no settings. The callers are start, reload and every command that reads the file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"

namespace quorate::config {

struct Loaded {
  Settings settings;
  std::vector<Diagnostic> warnings;  ///< valid settings that are probably mistakes
  bool is_shared = false;            ///< see checks/own_member.h
};

/// The error holds at least one Severity::kError, and the warnings too, in the order of the file.
using LoadResult = base::Result<Loaded, std::vector<Diagnostic>>;

/// `file_name` names the text in messages. The paths of certificates start from its folder.
LoadResult load(std::string_view text, std::string_view file_name, const Environment& environment,
                Scope scope = Scope::kProxy);

/// Loads a file. An unreadable file yields one diagnostic without a line.
LoadResult load_file(const std::string& path, const Environment& environment,
                     Scope scope = Scope::kProxy);
/// Returns that diagnostic.
LoadResult unreadable_file(const std::string& path, const std::string& why);

}  // namespace quorate::config
