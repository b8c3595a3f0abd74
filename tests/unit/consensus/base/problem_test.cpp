#include "consensus/base/problem.h"

#include <doctest/doctest.h>

namespace quorate::base {

TEST_CASE("a sentence of release 0.3.0 loses all from its first key on") {
  CHECK(Problem::of_any_release("no key is named") == Problem{"no key is named"});
  CHECK(Problem::of_any_release("key 'k': OOM") == Problem{"key (hidden)", "key 'k': OOM"});
  CHECK(Problem::of_any_release("a:1: key \"key 'k\": ERR").text == "a:1: key (hidden)");
}

}  // namespace quorate::base
