// Pipeline: commands that the control thread sends to a Redis server in one write, and the reading
// of their error replies. The code does no I/O.
#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/command_names.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

struct Pipeline {
  std::string bytes{};
  std::vector<std::string> names{};       ///< the usual name of each command, in capitals
  const CommandNames* renamed = nullptr;  ///< must outlive the calls of add()

  void add(std::vector<std::string_view> command) {
    std::ranges::transform(command.front(), std::back_inserter(names.emplace_back()),
                           base::ascii_upper);
    if (renamed != nullptr) command.front() = (*renamed)(command.front());
    wire::append_command(bytes, command);
  }
  void add(std::initializer_list<std::string_view> command) { add(std::vector(command)); }
  size_t count() const { return names.size(); }
};

/// Returns a server's words in a form that is safe to keep and to show: short, and printable ASCII.
inline std::string sanitized(std::string_view words) {
  constexpr size_t kMaxBytes = 160;
  std::string text(words.substr(0, kMaxBytes));
  for (char& c : text) {
    if (c < ' ' || c > '~') c = '?';
  }
  return text;
}

/// Returns an error without the words of the request that a server repeats. These may be a
/// password, or the secret name of a command.
inline std::string without_arguments(std::string_view error) {
  constexpr std::string_view kUnknown = "ERR unknown command";
  if (error.starts_with(kUnknown)) return std::string(kUnknown);
  return sanitized(
      error.substr(0, std::min(error.find(", with args beginning"), error.find(". Try "))));
}

/// Returns "CONFIG: ERR unknown command".
inline std::string describe_error(std::string_view command, std::string_view error) {
  return std::string(command) + ": " + without_arguments(error);
}

}  // namespace quorate::redis
