// The headers that the unoptimized build compiles once for all units. No source includes this file.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <variant>
#include <vector>

/// Never called. It makes the compiler instantiate here, and not in each unit, the ways in which a
/// value is copied, moved and kept.
template <typename T>
void instantiate_value(T value) {
  std::optional<T> one = value;
  std::vector<T> many{value};
  many.push_back(value);
  many.push_back(std::move(value));
  many = std::vector<T>(many);
  one = std::optional<T>(one);
  value = *one;
}
inline auto instantiated_strings() {
  instantiate_value(std::string());
  instantiate_value(std::string_view());
  instantiate_value(uint64_t{});
  std::map<std::string, std::string> map{{"", ""}};
  std::set<std::string> set{map[""]};
  map[""] = fmt::format("{} {} {}", map[""], 0, 0.0);
  return std::tuple(map, set, std::make_unique<char[]>(1), std::function<void()>());
}
