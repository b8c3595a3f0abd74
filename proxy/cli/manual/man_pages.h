// The man pages, in the macros of man(7): quorate(1), and one page for each of its commands.
#pragma once

#include <map>
#include <string>

#include "proxy/cli/manual/command_tree.h"

namespace quorate::cli {

/// Returns the text of each page by its file name, such as "quorate-backend.1".
std::map<std::string, std::string> man_pages(const CommandTree& program);

}  // namespace quorate::cli
