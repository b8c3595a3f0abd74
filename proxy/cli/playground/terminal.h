// Terminal: the playground's keyboard and screen. It leaves the terminal as it has found it.
//
// Keys are also read from a pipe, so that a script can press them.
#pragma once

#include <termios.h>

#include <iosfwd>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::cli::playground {

class Terminal {
 public:
  /// Takes over the screen if `wants_screen`, and if `out` (standard output) is a terminal.
  Terminal(std::ostream& out, bool wants_screen);
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;
  ~Terminal();

  bool has_screen() const { return has_screen_; }
  size_t rows() const;
  /// Writes only the lines that have changed, so that a selection with the mouse stays.
  void draw(const std::vector<std::string>& lines);
  /// Returns the next key, or nullopt after `timeout` or a signal.
  std::optional<char> wait_for_key(base::Duration timeout);

 private:
  std::ostream& out_;
  bool has_screen_ = false;
  bool has_keys_ = true;
  std::optional<termios> saved_;
  std::vector<std::string> drawn_;
  std::pair<size_t, size_t> drawn_size_;
};

}  // namespace quorate::cli::playground
