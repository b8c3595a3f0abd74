// Cases: the names of the rare situations that one world has reached. A regression test that is
// only a seed names its case, and so fails when a change has led the seed to another world.
#pragma once

#include <set>
#include <string_view>

namespace quorate::kit {

/// Each name is a string literal.
using Cases = std::set<std::string_view>;

}  // namespace quorate::kit
