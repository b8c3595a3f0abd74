// `quorate import twemproxy FILE`: prints twemproxy's configuration as quorate's TOML.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::cli {

int run_import_twemproxy(const std::string& file, config::Colour colour, std::ostream& out,
                         std::ostream& err);

}  // namespace quorate::cli
