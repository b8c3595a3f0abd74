// "Did you mean": finds the known word that is nearest to an unknown word.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace quorate::config {

/// Returns the Damerau-Levenshtein distance (optimal string alignment). Each insertion, deletion,
/// substitution and swap of neighbours costs 1. ASCII case is ignored.
size_t edit_distance(std::string_view a, std::string_view b);

/// Returns the nearest known word, or an empty view. The distance may be a third of the longer
/// word's length (at least 1, at most 3). On a tie the longer word wins, then the earlier word. If
/// no word is near, `wrong` is completed to a word of at most twice its length.
std::string_view nearest(std::string_view wrong, std::span<const std::string_view> known);

}  // namespace quorate::config
