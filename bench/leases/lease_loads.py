"""The scenarios in which the application of tests/integration/caching/cache_aside.py runs."""
from random import Random

from caching.cache_aside import LEASES, PLAIN, VARIANTS, CacheAsideTest, Scenario

SCENARIOS = {
    "quick fills": Scenario(),
    "20 % of the fills are slow": Scenario(slow_fills=0.2),
    "20 % of the misses never fill": Scenario(lost_fills=0.2),
    "20 % of the writers are killed": Scenario(killed_writers=0.2),
    "slow fills, and a failover of `all`": Scenario(slow_fills=0.2, has_failover=True),
    "slow fills, and a failover of `async`": Scenario("async", slow_fills=0.2, has_failover=True),
    "slow fills, lost fills, and lost records": Scenario(slow_fills=0.2, lost_fills=0.2, loses_records=True),
}
AFTER_LOST_FILL = "a DEL each second; one earlier miss never fills"
# The key of a scenario without a short TTL gets a write each second.
HOT_SCENARIOS = {
    "a DEL each second": Scenario(threads=64),
    "a TTL of one second": Scenario(ttl=1, threads=64),
    "a DEL each second; all fills are slow": Scenario(slow_fills=1, threads=256),
    AFTER_LOST_FILL: Scenario(threads=64),
}
HOT_READS_PER_SECOND = 400


def run(scenario, load, variants):
    stage = CacheAsideTest()
    stage.setUp()
    try:
        return stage.run_application(scenario, load, variants)
    finally:
        stage.doCleanups()


def application(count, rows):
    """Runs the first `count` scenarios, or all for None."""
    return {
        "rows": rows,
        "scenarios": {
            name: run(scenario, scenario.load(rows), VARIANTS) for name, scenario in list(SCENARIOS.items())[:count]
        },
    }


def hot_load(name, seconds):
    scenario, random = HOT_SCENARIOS[name], Random(1)
    load = [scenario.read(random, number / HOT_READS_PER_SECOND, 0) for number in range(seconds * HOT_READS_PER_SECOND)]
    if scenario.ttl > seconds:
        load += [scenario.write(random, second, 0) for second in range(1, seconds)]
    if name == AFTER_LOST_FILL:
        load.append(scenario.read(random, -0.15, 0)._replace(fills=False))
    return sorted(load, key=lambda operation: operation.at)


def hot_key(count, seconds):
    return {
        "seconds": seconds,
        "rate": HOT_READS_PER_SECOND,
        "scenarios": {
            name: run(scenario, hot_load(name, seconds), (PLAIN, LEASES))
            for name, scenario in list(HOT_SCENARIOS.items())[:count]
        },
    }
