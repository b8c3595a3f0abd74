#include "consensus/base/problem.h"

#include <algorithm>

namespace quorate::base {

Problem Problem::of_any_release(std::string_view sentence) {
  const size_t key = std::min(sentence.find("key \""), sentence.find("key '"));
  if (key == std::string_view::npos) return {std::string(sentence)};
  return {std::string(sentence.substr(0, key)) + "key (hidden)", std::string(sentence.substr(key))};
}

}  // namespace quorate::base
