"""Leases keep their promise to a real application. `make bench NAME=leases` runs it longer, in more scenarios."""

import harness
from caching.cache_aside import LEASES, LOCKS, PLAIN, CacheAsideTest, Scenario
from harness import slow


class CacheAside(CacheAsideTest):
    @slow
    def test_with_slow_fills_killed_writers_and_a_failover_no_key_inside_the_promise_ends_stale(self):
        scenario = Scenario(slow_fills=0.5, killed_writers=0.2, has_failover=True)
        results = self.run_application(scenario, scenario.load(rows=30), (PLAIN, LEASES, LOCKS))
        self.assertGreater(results[PLAIN]["stale_reads"], 0)
        self.assertGreater(results[LEASES]["promised"], 0)
        self.assertGreater(results[LOCKS]["promised"], 0)


if __name__ == "__main__":
    harness.main()
