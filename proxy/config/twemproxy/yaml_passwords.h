// Masks passwords in YAML that is shown under a message. Masking also works for values of several
// lines, and for text that is not valid YAML.
#pragma once

#include <string>
#include <string_view>

namespace quorate::config {

/// Returns the text with password values masked. The line numbers do not change.
std::string without_passwords(std::string_view yaml);

}  // namespace quorate::config
