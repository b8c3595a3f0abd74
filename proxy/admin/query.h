// Reads the query of a URL, such as "pool=cache&key=user%3A1".
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::admin {

/// Returns the decoded value of the first parameter `name`, which may be any bytes. "+" is a blank.
/// Returns nullopt if the parameter is missing, or has a "%" without two hexadecimal digits.
std::optional<std::string> query_value(std::string_view query, std::string_view name);

}  // namespace quorate::admin
