// Diagnostic: an error or a warning about a configuration file, with its location:
//
//   quorate.toml:12:3: error: unknown key "consistncy" in [pool.sessions]; did you mean …
//      12 |   consistncy = "none"
//         |   ^~~~~~~~~~
//
// A diagnostic carries its line of the file, because the text may be gone at print time. Passwords
// are masked when the line is copied, so no renderer can leak them. Columns count code points from
// 1, as in TOML and in editors.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::config {

/// A range of the file, with an exclusive end. Line 0 means the whole file.
struct Location {
  uint32_t line = 0;
  uint32_t column = 0;
  uint32_t end_line = 0;
  uint32_t end_column = 0;
  bool operator==(const Location&) const = default;
};

enum class Severity : uint8_t { kWarning, kError };

struct Diagnostic {
  Severity severity = Severity::kError;
  std::string file;
  uint32_t line = 0;    ///< from 1; 0 means the whole file, and no line is shown
  uint32_t column = 0;  ///< from 1, in code points of the file's line
  std::string message;
  std::string excerpt;        ///< the line as printable text, with passwords masked
  uint32_t caret = 0;         ///< code points of `excerpt` before the caret
  uint32_t caret_length = 0;  ///< at least 1 when there is a line

  bool operator==(const Diagnostic&) const = default;
};

enum class Colour : uint8_t { kNever, kAlways };

/// Returns the message, the line and the caret. The text ends in a newline.
std::string render(const Diagnostic& diagnostic, Colour colour);
/// Renders the diagnostics in the given order.
std::string render(std::span<const Diagnostic> diagnostics, Colour colour);

/// Collects diagnostics about one text, in any order.
class Findings {
 public:
  /// `text` must outlive this object.
  Findings(std::string_view text, std::string_view file_name);

  void error(const Location& location, std::string_view message);
  void warning(const Location& location, std::string_view message);
  bool has_errors() const { return has_errors_; }

  /// Returns all diagnostics, sorted by location. Diagnostics without a location come first.
  std::vector<Diagnostic> take();

 private:
  void add(Severity severity, const Location& location, std::string_view message);
  std::string_view line(uint32_t number) const;

  std::vector<std::string_view> lines_;
  std::string file_name_;
  std::vector<Diagnostic> found_;
  bool has_errors_ = false;
};

}  // namespace quorate::config
