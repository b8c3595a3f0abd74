#include "proxy/relay/shared/reserved_keys.h"

#include <doctest/doctest.h>

namespace quorate::relay {

TEST_CASE("every reserved key begins with ~q:, which the fast paths look for") {
  for (const ReservedKey& row : kReservedKeys) {
    CHECK(row.name.starts_with(row.refused_prefix));
    CHECK(row.refused_prefix.starts_with(cluster::kReservedKeyPrefix));
  }
}

TEST_CASE("a pool refuses only the keys of the features that it uses") {
  PoolPlan pool;
  CHECK_FALSE(has_reserved_keys(pool));
  CHECK_FALSE(is_hidden_key(pool, "~q:view"));
  pool.is_drilled = true;
  CHECK(is_refused_key(pool, "~q:d:1"));
  CHECK_FALSE(is_refused_key(pool, "~q:view"));
  pool.shards.emplace_back();
  CHECK(is_refused_key(pool, "~q:other"));
  CHECK(is_hidden_key(pool, "~q:view"));
  CHECK_FALSE(is_hidden_key(pool, "~q:viewer"));
  CHECK(count_single_keys(pool) == 1);
}

TEST_CASE("the keys of a drill stay hidden until they have expired") {
  ServingPlan plan;
  plan.drill.keys_until = base::WallTime(10);
  CHECK(may_have_hidden_prefix(plan, PoolPlan(), base::WallTime(9)));
  CHECK_FALSE(may_have_hidden_prefix(plan, PoolPlan(), base::WallTime(10)));
}

}  // namespace quorate::relay
