#include "proxy/cli/drill/drill_screen.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <ostream>

#include "proxy/config/utf8.h"
#include "proxy/io/clock.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kPlainLineInterval = std::chrono::seconds(5);
constexpr const char* kEraseLine = "\r\x1b[K";

size_t terminal_columns() {
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 120;
}

std::string traffic_text(const drill::TrafficReading& traffic) {
  return fmt::format("{} sent, {} failed, {} unknown, pause {} ms", traffic.commands,
                     traffic.errors, traffic.unknown,
                     traffic.longest_pause / std::chrono::milliseconds(1));
}

}  // namespace

DrillScreen::DrillScreen(std::ostream& err, bool is_terminal)
    : err_(err),
      is_terminal_(is_terminal),
      began_(io::monotonic_now()),
      next_line_(began_ + kPlainLineInterval) {}

std::string DrillScreen::stamp() const {
  return fmt::format("{:6.1f} s  ",
                     std::chrono::duration<double>(io::monotonic_now() - began_).count());
}

void DrillScreen::event(const std::string& text) {
  err_ << (is_terminal_ ? kEraseLine : "") + stamp() + config::printable(text) + "\n" << std::flush;
}

void DrillScreen::progress(const std::string& phase, const drill::TrafficReading& canaries,
                           const drill::TrafficReading* clients) {
  std::string line =
      fmt::format("{} | canaries: {} lost, {}", phase, canaries.lost, traffic_text(canaries));
  if (clients != nullptr) line += " | clients: " + traffic_text(*clients);
  if (is_terminal_) {
    // A line that wraps could not be erased.
    line = (stamp() + line).substr(0, terminal_columns() - 1);
    err_ << kEraseLine + config::printable(line) << std::flush;
  } else if (io::monotonic_now() >= next_line_) {
    next_line_ = io::monotonic_now() + kPlainLineInterval;
    event(line);
  }
}

}  // namespace quorate::cli
