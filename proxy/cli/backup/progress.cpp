#include "proxy/cli/backup/progress.h"

#include <algorithm>
#include <chrono>
#include <ostream>

#include "consensus/base/format.h"
#include "proxy/common/clock.h"

namespace quorate::backup {

Progress::Progress(std::ostream& err, bool is_terminal)
    : err_(err), is_terminal_(is_terminal), began_(common::monotonic_now()), shown_(began_) {}

void Progress::begin(const std::string& verb, uint64_t keys) {
  verb_ = verb;
  has_estimate_ = keys != 0;
  done_ = 0;
  left_ = static_cast<uint32_t>(std::min<uint64_t>(keys, UINT32_MAX));
  bar_ = cli::MoveProgress("keys");
  bar_.on_left(left_, 0, seconds());
}

void Progress::advance(uint64_t keys) {
  constexpr uint32_t kWidth = 20;
  left_ -= static_cast<uint32_t>(std::min<uint64_t>(keys, left_));
  done_ += keys;
  bar_.on_left(left_, 0, seconds());
  show(verb_ + " " + (has_estimate_ ? bar_.text(kWidth) : keys_text(done_)));
}

void Progress::show(const std::string& line) {
  const base::Instant now = common::monotonic_now();
  if (now - shown_ < std::chrono::milliseconds(is_terminal_ ? 100 : 5000)) return;
  shown_ = now;
  is_drawn_ = is_terminal_;
  err_ << (is_terminal_ ? "\r" + line + "\x1b[K" : line + "\n") << std::flush;
}

void Progress::note(const std::string& line) {
  clear();
  err_ << line + "\n" << std::flush;
}

void Progress::clear() {
  if (is_drawn_) err_ << "\r\x1b[K" << std::flush;
  is_drawn_ = false;
}

double Progress::seconds() const {
  return std::chrono::duration<double>(common::monotonic_now() - began_).count();
}

std::string keys_text(uint64_t count) { return base::counted(count, "key"); }

int64_t unix_ms() { return common::wall_now() / std::chrono::milliseconds(1); }

}  // namespace quorate::backup
