// Precompiled for the libraries that use JSON, files or threads. No source includes this file.
#pragma once

#include <filesystem>
#include <fstream>
#include <future>
#include <mutex>
#include <random>
#include <sstream>
#include <thread>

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
  return json.dump();
}

inline auto instantiated_json() {
  return std::pair(&instantiate_json<nlohmann::json>, &instantiate_json<nlohmann::ordered_json>);
}
