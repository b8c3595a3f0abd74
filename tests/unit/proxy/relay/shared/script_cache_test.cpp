#include "proxy/relay/shared/script_cache.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace quorate::relay {

TEST_CASE("the oldest scripts of a pool are evicted above its share of max_memory") {
  MemoryBudget budget;
  budget.limit = 32 * 3000;
  ScriptCache cache(budget);
  const std::string first(1000, '1'), second(1000, '2'), third(1000, '3');
  for (const std::string& body : {first, second, third}) cache.put(0, body);
  CHECK(cache.find(0, script_name(first)) == nullptr);
  CHECK(cache.names(0) == std::vector{script_name(second), script_name(third)});
}

}  // namespace quorate::relay
