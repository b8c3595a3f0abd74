// Progress: tells the operator how far the work is. A terminal gets one line that is redrawn. A log
// gets a line every five seconds.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "consensus/base/time.h"
#include "proxy/cli/change/await_moves.h"

namespace quorate::backup {

class Progress {
 public:
  Progress(std::ostream& err, bool is_terminal);

  /// Begins a bar. `keys` may be an estimate.
  void begin(const std::string& verb, uint64_t keys);
  void advance(uint64_t keys);
  /// Shows a line that the next one replaces.
  void show(const std::string& line);
  /// Prints a line that stays.
  void note(const std::string& line);
  /// Removes the line that show() has drawn.
  void clear();

 private:
  double seconds() const;

  std::ostream& err_;
  bool is_terminal_;
  bool is_drawn_ = false;
  base::Instant began_;
  base::Instant shown_;
  std::string verb_;
  uint32_t left_ = 0;
  uint64_t done_ = 0;
  bool has_estimate_ = false;
  cli::MoveProgress bar_;
};

/// Returns "1 key" or "1,234 keys".
std::string keys_text(uint64_t count);
/// Returns the wall clock in milliseconds since 1970.
int64_t unix_ms();

}  // namespace quorate::backup
