// DrillScreen: tells a person how a drill goes. A terminal gets a few lines that are redrawn;
// anything else gets a plain line every few seconds. Events are lines of their own.
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string>

#include "consensus/base/time.h"
#include "proxy/drill/plan/abort_condition.h"

namespace quorate::cli {

class DrillScreen {
 public:
  /// `err` must be standard error if `is_terminal` is true.
  DrillScreen(std::ostream& err, bool is_terminal);

  void event(const std::string& text);
  /// `clients` is null if no real clients are known.
  void progress(const std::string& phase, const drill::TrafficReading& canaries,
                const drill::TrafficReading* clients);

 private:
  std::string stamp() const;
  /// Returns the characters that erase the redrawn lines, which count as erased from now on.
  std::string take_eraser();

  std::ostream& err_;
  bool is_terminal_;
  base::Instant began_;
  base::Instant next_line_;
  size_t drawn_lines_ = 0;
};

}  // namespace quorate::cli
