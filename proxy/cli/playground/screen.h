// The text of the playground: its screen, and its lines where there is no terminal. Pure.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

/// A command to paste into another terminal.
struct Hint {
  std::string command;
  std::string comment;
};

inline constexpr const char* kKeysLine =
    "k kill a server   p kill the leader proxy   z kill a zone   n cut the network";
inline constexpr const char* kOtherKeysLine = "r bring all back  l compare leases          q quit";

/// Returns "writes acknowledged 18,204   lost 0   longest pause 41 ms   errors 0   …".
std::string score_line(const drill::CanaryResults& load);
/// Returns a table: its heading, and a line for each prefix.
std::vector<std::string> comparison_lines(const LeaseComparison& comparison);
std::vector<std::string> hint_lines(const std::vector<Hint>& hints);

struct ScreenText {
  const Scene& scene;
  const std::string& page;  ///< the URL of the admin page
  const std::vector<Hint>& hints;
  const std::deque<std::string>& event_log;  ///< the newest line is the last
};

/// Returns `rows` lines, with escape codes for colours if `has_colour`.
std::vector<std::string> render_screen(const ScreenText& text, size_t rows, bool has_colour);

}  // namespace quorate::cli::playground
