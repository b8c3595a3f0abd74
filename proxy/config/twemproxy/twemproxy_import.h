// `quorate import twemproxy nutcracker.yml`: converts twemproxy's configuration to TOML. Every key
// stays on its server. A comment marks each setting that behaves differently or has no equivalent.
// The conversion writes no file and contacts no server.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/twemproxy/twemproxy_yaml.h"

namespace quorate::config {

/// Returns the TOML, or all errors in file order. `file_name` appears only in a comment.
base::Result<std::string, std::vector<ImportError>> import_twemproxy(std::string_view yaml_text,
                                                                     std::string_view file_name);

/// Returns the errors with their lines of the file. Passwords are masked.
std::vector<Diagnostic> diagnostics_of(const std::vector<ImportError>& errors,
                                       std::string_view yaml_text, std::string_view file_name);

}  // namespace quorate::config
