// The headers that the unoptimized build compiles once for all units. No source includes this file.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <ranges>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

/// Never called. It makes the compiler instantiate the slowest templates here, not in each unit.
template <typename Json>
std::string instantiate_json(const std::string& text) {
  Json json = Json::parse(text, nullptr, false);
  json[text] = {{"a", text}, {"b", int64_t{}}, {"c", uint64_t{}}, {"d", 0.0}, {"e", true}};
  json.push_back(json.at("a").value("b", text));
  for (const auto& item : json.items()) json[item.key()] = item.value().template get<int64_t>();
  json.push_back(Json::array({text, json == true, json == "", json.value("c", uint64_t{})}));
  json = json.value("d", std::vector<std::string>{text});
  return fmt::format("{} {} {}", json.dump(), 0, 0.0);
}

/// Never called either. It instantiates the ways in which a value is copied, moved and kept.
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
  return std::tuple(map, set, std::make_unique<char[]>(1), std::function<void()>());
}
inline auto instantiated_json() {
  return std::pair(&instantiate_json<nlohmann::json>, &instantiate_json<nlohmann::ordered_json>);
}
