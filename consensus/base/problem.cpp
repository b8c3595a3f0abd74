#include "consensus/base/problem.h"

#include <algorithm>

#include "consensus/base/error.h"

namespace quorate::base {

Problem Problem::of_any_release(std::string_view sentence) {
  const auto before = [sentence](ErrorKind kind) {
    return detail_of(sentence, kind).value_or(sentence).size();
  };
  const size_t key =
      std::min(before(ErrorKind::kNamesKey), before(ErrorKind::kNamesKeyInSingleQuotes));
  if (key == sentence.size()) return {std::string(sentence)};
  return {std::string(sentence.substr(0, key)) + "key (hidden)", std::string(sentence.substr(key))};
}

}  // namespace quorate::base
