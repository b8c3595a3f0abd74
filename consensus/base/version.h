// Versions order the states of a key in a quorum pool, and terms tell which session may write.
//
//   Term     (T, S): T = configuration of the slot * 2^16 + bump, S = the session that owns it.
//            A slot's fence in a backend holds a term. No two sessions share a term.
//   Version  (T, S, C): C is counted by the owner, so that no version is ever given to two values.
//
// Both compare field by field, so a newer configuration outranks everything in an older
// configuration. Fences and metas hold them as decimal text, "T:S" and "T:S:C". T and C have 48
// bits because a server's Lua stores numbers as doubles, which are exact up to 2^53.
#pragma once

#include <charconv>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::base {

struct Term {
  uint64_t number = 0;   ///< 48 bits; 0: none yet
  uint32_t session = 0;  ///< SessionId

  static constexpr Term of(uint32_t configuration, uint16_t bump, uint32_t session) {
    return {uint64_t{configuration} << 16 | bump, session};
  }
  constexpr uint32_t configuration() const { return static_cast<uint32_t>(number >> 16); }
  constexpr uint16_t bump() const { return static_cast<uint16_t>(number & 0xFFFF); }

  auto operator<=>(const Term&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct Version {
  Term term;
  uint64_t counter = 0;  ///< 48 bits

  /// Returns true for the version of a key that was never written.
  constexpr bool is_zero() const { return *this == Version{}; }
  auto operator<=>(const Version&) const = default;  // NOLINT(modernize-use-nullptr)
};

inline constexpr uint64_t kMaxCounter = (uint64_t{1} << 48) - 1;
inline constexpr uint64_t kMaxTermNumber = (uint64_t{1} << 48) - 1;
/// Longest text of a Version.
inline constexpr size_t kVersionText = 15 + 1 + 10 + 1 + 15;

/// Writes "T:S" or "T:S:C" to `out`, which has room for kVersionText; returns the end.
inline char* write_text(char* out, const Term& term) {
  char* end = std::to_chars(out, out + 20, term.number).ptr;
  *end++ = ':';
  return std::to_chars(end, end + 20, term.session).ptr;
}
inline char* write_text(char* out, const Version& version) {
  char* end = write_text(out, version.term);
  *end++ = ':';
  return std::to_chars(end, end + 20, version.counter).ptr;
}

inline std::string to_string(const Term& term) {
  char text[64];
  return {text, write_text(text, term)};
}
inline std::string to_string(const Version& version) {
  char text[64];
  return {text, write_text(text, version)};
}

/// Returns nullopt unless `text` is exactly "T:S" and within the bounds above.
inline std::optional<Term> parse_term(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto number = parse_integer<uint64_t>(text.substr(0, colon));
  const auto session = parse_integer<uint32_t>(text.substr(colon + 1));
  if (!number || !session || *number > kMaxTermNumber) return std::nullopt;
  return Term{*number, *session};
}

/// Returns nullopt unless `text` is exactly "T:S:C" and within the bounds above.
inline std::optional<Version> parse_version(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto term = parse_term(text.substr(0, colon));
  const auto counter = parse_integer<uint64_t>(text.substr(colon + 1));
  if (!term || !counter || *counter > kMaxCounter) return std::nullopt;
  return Version{*term, *counter};
}

}  // namespace quorate::base
