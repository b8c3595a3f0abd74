// Formats a value for a message (2s, ring, 127.0.0.1:6379) or for a TOML file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "proxy/config/choices.h"
#include "proxy/config/settings.h"
#include "proxy/config/units.h"

namespace quorate::config {

/// Returns a TOML basic string, quoted and escaped.
std::string toml_string(std::string_view text);

std::string octal_text(FileMode mode);

/// Formats a value for a message. Strings are quoted, so that an empty string is visible.
template <class T>
std::string text_of(const T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::is_same_v<T, std::optional<bool>>) {
    return value ? text_of(*value) : "its default";
  } else if constexpr (std::is_same_v<T, std::optional<uint32_t>>) {
    return value ? text_of(*value) : "not set";
  } else if constexpr (std::is_same_v<T, uint32_t>) {
    return std::to_string(value);
  } else if constexpr (std::is_same_v<T, uint64_t>) {
    return size_text(value);
  } else if constexpr (std::is_same_v<T, Duration>) {
    return duration_text(value);
  } else if constexpr (std::is_same_v<T, FileMode>) {
    return octal_text(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    return toml_string(value);
  } else if constexpr (std::is_same_v<T, tls::Choice>) {
    return toml_string(value.name);
  } else if constexpr (std::is_same_v<T, Address>) {
    return value.text();
  } else if constexpr (std::is_same_v<T, std::optional<Address>>) {
    return value ? value->text() : "\"\"";
  } else if constexpr (std::is_same_v<T, std::vector<BootstrapMember>>) {
    std::string list;
    for (const BootstrapMember& one : value) list += (list.empty() ? "" : ", ") + one.text();
    return "[" + list + "]";
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    std::string list;
    for (const std::string& one : value) list += (list.empty() ? "" : ", ") + toml_string(one);
    return "[" + list + "]";
  } else {
    static_assert(std::is_enum_v<T>);
    return std::string(choice_text(value));
  }
}

/// Returns a TOML string that survives substitution: each "${" is written "$${".
std::string literal(std::string_view text);

/// Formats a value as TOML. Scalars other than numbers and booleans become strings.
template <class T>
std::string toml_of(const T& value) {
  if constexpr (std::is_same_v<T, std::optional<Address>>) {
    return literal(value ? value->text() : "");
  } else if constexpr (std::is_same_v<T, std::string>) {
    return literal(value);
  } else if constexpr (std::is_same_v<T, tls::Choice>) {
    return literal(value.name);
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    std::string list;
    for (const std::string& one : value) list += (list.empty() ? "" : ", ") + literal(one);
    return "[" + list + "]";
  } else if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, std::optional<bool>> ||
                       std::is_same_v<T, uint32_t> || std::is_same_v<T, std::optional<uint32_t>>) {
    return text_of(value);
  } else {
    return literal(text_of(value));
  }
}

}  // namespace quorate::config
