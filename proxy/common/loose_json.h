// Reads JSON that may be damaged or hostile. A field that is missing, or has another type, reads as
// zero or as empty. No function throws.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/common/untrusted_json.h"

namespace quorate::common::loose {

using Json = nlohmann::ordered_json;

/// No count or time is larger, so sums cannot overflow and JavaScript reads them exactly.
inline constexpr uint64_t kLargest = uint64_t{1} << 53;

inline Json parse(std::string_view text) {
  constexpr size_t kMaxFields = 300;  // the largest object has a field for each pool
  return parse_untrusted_json<Json>(text, kMaxFields);
}

inline std::string dump(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

inline const Json& field(const Json& object, const char* name) {
  static const Json missing;
  const auto found = object.find(name);
  return found == object.end() ? missing : *found;
}

inline const Json& list(const Json& object, const char* name) {
  static const Json empty = Json::array();
  const Json& value = field(object, name);
  return value.is_array() ? value : empty;
}

inline uint64_t count(const Json& value) {
  const bool is_count =
      value.is_number_unsigned() || (value.is_number_integer() && value.get<int64_t>() > 0);
  return is_count ? std::min(value.get<uint64_t>(), kLargest) : 0;
}

inline uint64_t count(const Json& object, const char* name) { return count(field(object, name)); }

inline int64_t time(const Json& object, const char* name) {
  return static_cast<int64_t>(count(object, name));
}

inline bool flag(const Json& object, const char* name) { return field(object, name) == true; }

/// Returns at most `max_bytes`.
inline std::string text(const Json& object, const char* name, size_t max_bytes = SIZE_MAX) {
  const Json& value = field(object, name);
  return value.is_string() ? value.get_ref<const std::string&>().substr(0, max_bytes) : "";
}

inline std::vector<std::string> texts(const Json& object, const char* name, size_t max = SIZE_MAX,
                                      size_t max_bytes = SIZE_MAX) {
  std::vector<std::string> all;
  for (const Json& value : list(object, name)) {
    if (all.size() == max) break;
    if (value.is_string()) all.push_back(value.get_ref<const std::string&>().substr(0, max_bytes));
  }
  return all;
}

}  // namespace quorate::common::loose
