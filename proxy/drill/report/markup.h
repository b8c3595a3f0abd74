// Pieces of HTML: escaped text, numbers with their units, and plots. Called by report_page().
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::drill::html {

/// Returns `text` for an element or a quoted attribute. Control characters become U+FFFD.
/// REQUIRES: `text` is UTF-8.
std::string escaped(std::string_view text);

/// Returns `markup` with blanks that do not break between a number and its unit, as in "75 ms".
std::string with_units_kept(std::string markup);

/// These functions give the forms of consensus/base/format.h to the numbers of a report's JSON.
std::string count_text(double count);
std::string latency_text(double microseconds);
std::string date_text(double unix_ms);

/// What all plots of a pool share. Times are in seconds since the drill began.
struct TimeAxis {
  struct Span {
    double from = 0;
    double to = 0;
  };
  struct Mark {
    double time = 0;
    size_t number = 0;  ///< the event's number in the report's list
  };

  double length = 1;  ///< more than 0
  std::vector<Span> faults;
  std::vector<Mark> marks;  ///< ascending by time
};

/// A value that holds for an interval. A curve has a gap where no segment is.
struct Segment {
  TimeAxis::Span span;
  double value = 0;  ///< not negative
};

struct Curve {
  const char* label = "";
  const char* style = "";  ///< a class of report.css
  std::vector<Segment> steps;
};

enum class Scale : uint8_t {
  kRate,     ///< linear, from 0
  kLatency,  ///< microseconds, logarithmic
};

/// Returns a <figure> with inline SVG, which stretches with the page. The labels are HTML text, so
/// they keep their size on a narrow screen. `title` is markup.
std::string plot(const TimeAxis& axis, const std::string& title, Scale scale,
                 const std::vector<Curve>& curves);

}  // namespace quorate::drill::html
