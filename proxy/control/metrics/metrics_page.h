// MetricsPage: writes metrics in Prometheus' text format. Pure.
#pragma once

#include <fmt/format.h>

#include <iterator>
#include <string>
#include <string_view>
#include <utility>

namespace quorate::control {

/// Returns `text` escaped as a Prometheus label value.
inline std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\' || c == '"') out.push_back('\\');
    if (c == '\n') {
      out.append("\\n");
    } else {
      out.push_back(c);
    }
  }
  return out;
}

inline std::string pool_label(std::string_view pool) { return "pool=\"" + escaped(pool) + '"'; }

class MetricsPage {
 public:
  /// A compact page leaves out details, to stay small with many backends.
  explicit MetricsPage(bool is_compact = false) : is_compact_(is_compact) {}
  bool is_compact() const { return is_compact_; }

  void family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    fmt::format_to(out(), "# HELP {} {}\n# TYPE {} {}\n", name, help, name, type);
  }
  /// Begins a counter if the name ends in _total, and otherwise a gauge.
  void family(std::string_view name, std::string_view help) {
    family(name, name.ends_with("_total") ? "counter" : "gauge", help);
  }
  /// Writes a family that has one sample, without labels.
  template <class Value>
  void single(std::string_view name, std::string_view help, Value value) {
    family(name, help);
    sample({}, value);
  }
  template <class Value>
  void sample(std::string_view labels, Value value, std::string_view suffix = {}) {
    if (labels.empty()) {
      fmt::format_to(out(), "{}{} {}\n", name_, suffix, value);
    } else {
      fmt::format_to(out(), "{}{}{{{}}} {}\n", name_, suffix, labels, value);
    }
  }
  /// Writes a sample for each of `values`. The further label `key` has the name at the same place.
  void samples(std::string_view labels, std::string_view key, const auto& names,
               const auto& values) {
    for (size_t i = 0; i < names.size(); ++i)
      sample(fmt::format("{},{}=\"{}\"", labels, key, names[i]), values[i]);
  }
  /// Writes a sample that a compact page leaves out while it is 0.
  template <class Value>
  void detail(std::string_view labels, Value value) {
    if (!is_compact_ || value != 0) sample(labels, value);
  }
  std::string take() { return std::move(text_); }

 private:
  std::back_insert_iterator<std::string> out() { return std::back_inserter(text_); }
  const bool is_compact_;
  std::string text_;
  std::string_view name_;
};

}  // namespace quorate::control
