// Plot: values over the time of a drill, as HTML with inline SVG. The drawing stretches with the
// page. The labels are HTML text, so they keep their size on a narrow screen.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::drill::html {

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

/// Returns a <figure>. `title` is markup.
std::string plot(const TimeAxis& axis, const std::string& title, Scale scale,
                 const std::vector<Curve>& curves);

}  // namespace quorate::drill::html
