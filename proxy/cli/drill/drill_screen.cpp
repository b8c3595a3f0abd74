#include "proxy/cli/drill/drill_screen.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <ostream>
#include <utility>
#include <vector>

#include "proxy/common/clock.h"
#include "proxy/config/utf8.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kPlainLineInterval = std::chrono::seconds(5);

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
      began_(common::monotonic_now()),
      next_line_(began_ + kPlainLineInterval) {}

std::string DrillScreen::stamp() const {
  return fmt::format("{:6.1f} s  ",
                     std::chrono::duration<double>(common::monotonic_now() - began_).count());
}

std::string DrillScreen::take_eraser() {
  const size_t lines = std::exchange(drawn_lines_, 0);
  return lines == 0 ? "" : fmt::format("\r\x1b[{}A\x1b[J", lines);
}

void DrillScreen::event(const std::string& text) {
  err_ << take_eraser() + stamp() + config::printable(text) + "\n" << std::flush;
}

void DrillScreen::progress(const std::string& phase, const drill::TrafficReading& canaries,
                           const drill::TrafficReading* clients) {
  std::vector<std::string> parts = {
      phase, fmt::format("canaries: {}, {} lost", traffic_text(canaries), canaries.lost)};
  if (clients != nullptr) parts.push_back("clients: " + traffic_text(*clients));
  if (is_terminal_) {
    std::string text = take_eraser();
    std::string margin = stamp();
    for (const std::string& part : parts) {
      // A line that wraps could not be erased.
      text += (margin + config::printable(part)).substr(0, terminal_columns() - 1) + "\n";
      margin.assign(margin.size(), ' ');
    }
    drawn_lines_ = parts.size();
    err_ << text << std::flush;
  } else if (common::monotonic_now() >= next_line_) {
    next_line_ = common::monotonic_now() + kPlainLineInterval;
    event(fmt::format("{}", fmt::join(parts, " | ")));
  }
}

}  // namespace quorate::cli
