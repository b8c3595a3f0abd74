// How the commands print: the output formats, and what they need to know about the terminal.
#pragma once

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::cli {

enum class OutputForm : uint8_t {
  kTable,  ///< a terminal: aligned, under a heading
  kLines,  ///< a pipe: one line each, fields separated by a tab
  kJson,
};

/// In place of a file, this name means standard input or standard output.
inline constexpr std::string_view kStandardStream = "-";
inline constexpr std::string_view kNotToTerminal =
    "standard output is a terminal: redirect it to a file, and use no -t with kubectl or docker";

inline bool is_terminal(int descriptor) { return ::isatty(descriptor) != 0; }

inline OutputForm form_for_people() {
  return is_terminal(STDOUT_FILENO) ? OutputForm::kTable : OutputForm::kLines;
}

inline bool stdout_has_colour() {
  return is_terminal(STDOUT_FILENO) && std::getenv("NO_COLOR") == nullptr;
}

inline config::Colour error_colour() {
  return is_terminal(STDERR_FILENO) ? config::Colour::kAlways : config::Colour::kNever;
}

/// Returns the size of standard output's terminal, or 24 rows of 80 columns if it is not known.
inline winsize terminal_size() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) {
    size = {.ws_row = 24, .ws_col = 80, .ws_xpixel = 0, .ws_ypixel = 0};
  }
  return size;
}

}  // namespace quorate::cli
