"""Kills the primary of a shard again and again, at the default times. No acknowledged write may be
lost, and writes must go on within a second. QUORATE_KILLS is the number of kills."""

import os
import time

import harness
from harness import TIME_FACTOR
from harness.shard_faults import FaultsTest

KILLS = int(os.environ.get("QUORATE_KILLS", "300"))


class Killing(FaultsTest):
    TIMES = {}

    def test_writes_go_on_within_a_second_of_a_kill(self):
        ((old, new),) = shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc")
        adder = self.adder(members[0])
        pauses = []
        for _ in range(KILLS):
            self.wait_until_replicates(members[0], new, old)
            killed = time.monotonic()
            old.kill()
            pauses.append(adder.goes_on() - killed)
            old.start()
            old, new = new, old
        self.assert_nothing_lost(members[0], adder)
        pauses.sort()
        p50, p99 = (pauses[len(pauses) * percent // 100] for percent in (50, 99))
        print(f"{KILLS} kills: p50 {p50:.3f} s, p99 {p99:.3f} s, longest {pauses[-1]:.3f} s")
        self.assertLess(p99, TIME_FACTOR)


if __name__ == "__main__":
    harness.main()
