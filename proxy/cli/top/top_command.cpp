#include "proxy/cli/top/top_command.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <sstream>
#include <thread>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/top/top_frame.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// Asks with the token until that fails once: the proxy logs each wrong token.
AdminAnswer ask_for_top(const TopOptions& options, bool& may_have_token, std::ostream& err) {
  const char* path = options.is_local ? "/api/v1/top?scope=local" : "/api/v1/top";
  if (may_have_token) {
    std::ostringstream unheard;
    AdminAnswer answer = admin_get_with_token(options.admin, path, unheard);
    if (answer.status == 200) return answer;
  }
  AdminAnswer answer = admin_get(options.admin, path, err);
  may_have_token = answer.exit_code != kExitOk;  // a proxy that starts again has a new token
  return answer;
}

winsize terminal_size() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) {
    size = {.ws_row = 24, .ws_col = 80, .ws_xpixel = 0, .ws_ypixel = 0};
  }
  return size;
}

/// Replaces the screen's content. The terminal stays in its normal mode, so Ctrl-C needs no care.
void draw_screen(const std::string& text, std::ostream& out) {
  const winsize size = terminal_size();
  std::istringstream lines(text);
  std::string screen = "\x1b[H";
  std::string line;
  for (int row = 1; row < size.ws_row && std::getline(lines, line); ++row) {
    screen.append(line, 0, size.ws_col - 1U).append("\x1b[K\n");
  }
  out << screen << "\x1b[J";
}

/// Returns the exit code. Writes one frame to `out`, which has `rows` lines; 0 for any number.
int write_top(const TopOptions& options, size_t rows, bool& may_have_token, std::ostream& out,
              std::ostream& err) {
  const AdminAnswer answer = ask_for_top(options, may_have_token, err);
  if (const int problem = problem_with(answer, options.admin, err)) return problem;
  auto read = common::read_json<admin::TopReply>(answer.text);
  if (!read) {
    err << "quorate: " << options.admin << " gave an answer that `quorate top` cannot read\n";
    return kExitFailed;
  }
  admin::TopReply& top = read.value();
  if (!options.pool.empty()) {
    std::erase_if(top.pools, [&](const auto& pool) { return pool.name != options.pool; });
    if (top.pools.empty()) {
      err << "quorate: there is no pool \"" << config::printable(options.pool) << "\"\n";
      return kExitFailed;
    }
  }
  if (options.form != OutputForm::kJson) {
    out << top_frame(top, rows);
  } else {
    out << common::write_json(top, options.count.value_or(1) == 1 ? 2 : -1) << "\n";
  }
  return kExitOk;
}

}  // namespace

int run_top(const TopOptions& options, std::ostream& out, std::ostream& err) {
  const bool is_terminal = options.form == OutputForm::kTable;
  const uint64_t count = options.count.value_or(is_terminal ? 0 : 1);
  const bool is_live = is_terminal && count != 1;
  bool may_have_token = true;
  for (uint64_t shown = 1;; ++shown) {
    int result = kExitOk;
    if (is_live) {
      // Once the screen is up, it shows a problem and goes on: the proxy may be restarting.
      std::ostringstream screen;
      screen << "quorate top: " << options.admin << "   (Ctrl-C ends it)\n\n";
      const size_t rows = std::max<size_t>(terminal_size().ws_row, 4) - 3;
      result = write_top(options, rows, may_have_token, screen, shown == 1 ? err : screen);
      if (result != kExitOk && shown == 1) return result;
      draw_screen(screen.str(), out);
    } else {
      result = write_top(options, 0, may_have_token, out, err);
      if (result != kExitOk) return result;
    }
    if (!out.flush() || shown == count) return result;
    if (options.form == OutputForm::kLines) out << "\n";
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace quorate::cli
