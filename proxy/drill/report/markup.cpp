#include "proxy/drill/report/markup.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <initializer_list>

#include "consensus/base/format.h"
#include "consensus/base/text.h"

namespace quorate::drill::html {

namespace {

/// Returns the smallest product of a factor and a power of ten that is not below `value`.
double round_up(double value, std::initializer_list<double> factors) {
  const double power = std::pow(10.0, std::floor(std::log10(std::max(value, 1.0))));
  for (const double factor : factors) {
    if (value <= factor * power) return factor * power;
  }
  return 10 * power;
}

/// Maps a value to its distance from the top of the plot, in percent.
class ValueAxis {
 public:
  ValueAxis(Scale scale, double least, double max) : scale_(scale) {
    if (scale == Scale::kRate) {
      top_ = 2 * round_up(max / 2, {1, 2, 3, 4, 5, 6, 8});
      return;
    }
    bottom_ = std::floor(std::log10(std::max(least, 1.0)));
    top_ = std::max(bottom_ + 1, std::ceil(std::log10(std::max(max, 1.0))));
  }

  double y(double value) const {
    const double height = scale_ == Scale::kRate ? value : std::log10(std::max(value, 1.0));
    return 100 * (top_ - height) / (top_ - bottom_);
  }

  std::vector<double> ticks() const {
    if (scale_ == Scale::kRate) return {0, top_ / 2, top_};
    std::vector<double> values;
    const int stride = 1 + static_cast<int>(top_ - bottom_) / 5;
    for (int power = static_cast<int>(top_); power >= bottom_; power -= stride) {
      values.push_back(std::pow(10.0, power));
    }
    return values;
  }

  std::string text(double value) const {
    if (scale_ == Scale::kLatency) return latency_text(value);
    return value > 0 && value < 1 ? fmt::format("{:.1g}", value) : count_text(value);
  }

 private:
  Scale scale_;
  double bottom_ = 0;
  double top_ = 1;
};

double x_of(const TimeAxis& axis, double time) {
  return 100 * std::clamp(time / axis.length, 0.0, 1.0);
}

std::string path_of(const TimeAxis& axis, const ValueAxis& values, const Curve& curve) {
  constexpr double kJoinedSeconds = 0.05;
  std::string path;
  const Segment* last = nullptr;
  for (const Segment& step : curve.steps) {
    const double y = values.y(step.value);
    path += last != nullptr && step.span.from - last->span.to < kJoinedSeconds
                ? fmt::format("V{:.1f}", y)
                : fmt::format("M{:.2f} {:.1f}", x_of(axis, step.span.from), y);
    path += fmt::format("H{:.2f}", x_of(axis, step.span.to));
    last = &step;
  }
  return fmt::format(R"(<path class="curve {}" d="{}"/>)", curve.style, path);
}

/// Returns the numbers of the events above the plot. Events that are close share one label.
std::string mark_labels(const TimeAxis& axis) {
  constexpr double kLabelPercent = 14;
  std::string out;
  for (size_t first = 0, end = 0; first < axis.marks.size(); first = end) {
    const double x = x_of(axis, axis.marks[first].time);
    while (end < axis.marks.size() && x_of(axis, axis.marks[end].time) < x + kLabelPercent) ++end;
    out += fmt::format(R"(<span class="event" style="left:{:.2f}%">{}{}</span>)", x,
                       axis.marks[first].number,
                       end - first > 1 ? fmt::format("–{}", axis.marks[end - 1].number) : "");
  }
  return out;
}

std::string time_labels(const TimeAxis& axis) {
  const bool in_minutes = axis.length > 300;
  const double unit = in_minutes ? 60 : 1;
  const double stride = round_up(axis.length / unit / 5.5, {1, 2, 5});
  std::string out;
  for (int i = 0; i * stride * unit <= axis.length; ++i) {
    out += fmt::format(R"(<span class="x" style="left:{:.2f}%">{:.0f} {}</span>)",
                       x_of(axis, i * stride * unit), i * stride, in_minutes ? "min" : "s");
  }
  return out;
}

}  // namespace

std::string escaped(std::string_view text) {
  std::string out;
  for (const char letter : text) {
    switch (letter) {
      case '&': out += "&amp;"; break;
      case '<': out += "&lt;"; break;
      case '>': out += "&gt;"; break;
      case '"': out += "&quot;"; break;
      case '\'': out += "&#39;"; break;
      case '\n':
      case '\t': out += letter; break;
      default:
        if (static_cast<unsigned char>(letter) < ' ' || letter == '\x7f') {
          out += "&#xfffd;";
        } else {
          out += letter;
        }
    }
  }
  return out;
}

std::string with_units_kept(std::string markup) {
  for (size_t blank = markup.find(' ', 1); blank != std::string::npos;
       blank = markup.find(' ', blank + 1)) {
    const size_t end = std::min(markup.find_first_of(" ,;)", blank + 1), markup.size());
    const std::string_view word = std::string_view(markup).substr(blank + 1, end - blank - 1);
    if (base::is_digit(markup[blank - 1]) && (word == "ms" || word == "s" || word == "%")) {
      markup.replace(blank, 1, "&nbsp;");
    }
  }
  return markup;
}

std::string count_text(double count) {
  return base::format_count(static_cast<uint64_t>(std::clamp(std::round(count), 0.0, 1e18)));
}

std::string latency_text(double microseconds) {
  return base::format_duration(std::chrono::duration<double, std::micro>(microseconds));
}

std::string date_text(double unix_ms) {
  return base::format_date_ms(static_cast<int64_t>(std::clamp(unix_ms, 0.0, 1e18)));
}

std::string plot(const TimeAxis& axis, const std::string& title, Scale scale,
                 const std::vector<Curve>& curves) {
  double least = HUGE_VAL;
  double max = 0;
  for (const Curve& curve : curves) {
    for (const Segment& step : curve.steps) {
      least = std::min(least, step.value);
      max = std::max(max, step.value);
    }
  }
  const ValueAxis values(scale, std::min(least, max), max);

  std::string drawing;
  std::string labels = mark_labels(axis) + time_labels(axis);
  for (const TimeAxis::Span& fault : axis.faults) {
    const double from = x_of(axis, fault.from);
    drawing += fmt::format(R"(<rect class="fault" x="{:.2f}" width="{:.2f}" height="100"/>)", from,
                           std::max(x_of(axis, fault.to) - from, 0.2));
  }
  for (const double tick : values.ticks()) {
    drawing += fmt::format(R"(<path class="grid" d="M0 {:.1f}H100"/>)", values.y(tick));
    labels += fmt::format(R"(<span class="y" style="top:{:.1f}%">{}</span>)", values.y(tick),
                          values.text(tick));
  }
  std::string lines;
  for (const TimeAxis::Mark& mark : axis.marks) {
    lines += fmt::format("M{:.2f} 0V100", x_of(axis, mark.time));
  }
  drawing += fmt::format(R"(<path class="moment" d="{}"/>)", lines);
  std::string legend;
  for (const Curve& curve : curves) {
    // A red line along zero would look like a failure.
    const bool is_flat =
        std::ranges::all_of(curve.steps, [](const Segment& step) { return step.value == 0; });
    if (!is_flat) drawing += path_of(axis, values, curve);
    if (curves.size() > 1) {
      legend += fmt::format(R"(<span class="key {}">{}</span>)", curve.style, curve.label);
    }
  }
  return fmt::format(
      R"(<figure><figcaption><span>{0} <span class="soft">· highest {1}</span></span>)"
      R"(<span>{2}</span></figcaption><div class="plot" aria-hidden="true">)"
      R"(<svg viewBox="0 0 100 100" preserveAspectRatio="none">{3}</svg>{4}</div></figure>)"
      "\n",
      title, values.text(max), legend, drawing, labels);
}

}  // namespace quorate::drill::html
