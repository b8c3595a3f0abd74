#include "proxy/cli/playground/terminal.h"

#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <ostream>
#include <string_view>
#include <utility>

#include "proxy/cli/output_form.h"

namespace quorate::cli::playground {

namespace {

// The second screen, no cursor, and no wrapping of long lines.
constexpr std::string_view kEnterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l";
constexpr std::string_view kLeaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l";

/// Returns false also for a job in the background, which the terminal stops when it reads.
bool owns_terminal(int descriptor) { return ::tcgetpgrp(descriptor) == ::getpgrp(); }

}  // namespace

Terminal::Terminal(std::ostream& out, bool wants_screen) : out_(out) {
  termios mode{};
  if (::tcgetattr(STDIN_FILENO, &mode) == 0) {
    has_keys_ = owns_terminal(STDIN_FILENO);
    if (has_keys_) {
      saved_ = mode;
      mode.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
      mode.c_cc[VMIN] = 1;
      mode.c_cc[VSUSP] = _POSIX_VDISABLE;  // a suspended job could not give the screen back
      ::tcsetattr(STDIN_FILENO, TCSANOW, &mode);
    }
  }
  const char* kind = std::getenv("TERM");
  has_screen_ = wants_screen && owns_terminal(STDOUT_FILENO) &&
                (kind == nullptr || std::string_view(kind) != "dumb");
  if (has_screen_) out_ << kEnterScreen;
}

Terminal::~Terminal() {
  if (has_screen_) out_ << kLeaveScreen << std::flush;
  if (saved_) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &*saved_);
}

size_t Terminal::rows() const { return terminal_size().ws_row; }

void Terminal::draw(const std::vector<std::string>& lines) {
  const winsize now = terminal_size();
  const std::pair<size_t, size_t> size(now.ws_row, now.ws_col);
  if (std::exchange(drawn_size_, size) != size || lines.size() != drawn_.size()) {
    out_ << "\x1b[2J";
    drawn_.assign(lines.size(), "");
  }
  for (size_t row = 0; row < lines.size() && row < size.first; ++row) {
    if (lines[row] != drawn_[row]) out_ << "\x1b[" << row + 1 << ";1H\x1b[2K" << lines[row];
  }
  drawn_ = lines;
  out_.flush();
}

std::optional<char> Terminal::wait_for_key(base::Duration timeout) {
  pollfd input{.fd = has_keys_ ? STDIN_FILENO : -1, .events = POLLIN, .revents = 0};
  if (::poll(&input, 1, static_cast<int>(timeout / std::chrono::milliseconds(1))) <= 0) {
    return std::nullopt;
  }
  char key = 0;
  if (::read(STDIN_FILENO, &key, 1) == 1) return key;
  has_keys_ = false;
  return std::nullopt;
}

}  // namespace quorate::cli::playground
