"""Soak test (`make soak`): random cuts of one or two links with nftables, in one direction or both,
under checked load. QUORATE_SECONDS (600) is the duration, half for `all` and half for `quorum`.

Every history must be linearizable. During each cut some proxy is ready. During a cut of one link
some proxy serves all keys. After each cut all proxies serve, and say that all is well."""

import itertools
import os
import random
import time

import harness
from cluster.partitions import PartitionsTest, is_ready, serves
from harness.histories import CERTAINLY_NOT, Record

SECONDS = float(os.environ.get("QUORATE_SECONDS", "600"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))


class Soak(PartitionsTest):
    def suffer(self):
        print(f"      QUORATE_SEED={SEED}")
        draw = random.Random(SEED)
        links = [*itertools.combinations(self.members, 2), *itertools.product(self.members, self.servers)]
        load = Record(
            [one.proxy.address() for one in self.members], seed=SEED, refusals=(*CERTAINLY_NOT, b"ERR backend")
        )
        self.addCleanup(load.stop)
        end = time.monotonic() + SECONDS / 2
        while time.monotonic() < end and not load.failures:
            pairs = [draw.sample(link, 2) for link in draw.sample(links, draw.choice([1, 2]))]
            both_ways = draw.random() < 0.5
            name = ", ".join(f"{one.name} {'<->' if both_ways else '->'} {other.name}" for one, other in pairs)
            print(f"      cut {name}", flush=True)
            self.cut(*pairs, both_ways=both_ways)
            time.sleep(draw.uniform(0.2, 4))
            self.wait_for(lambda: any(map(is_ready, self.members)), "a ready proxy")
            if len(pairs) == 1:
                self.wait_for(lambda: any(map(serves, self.members)), "a proxy to serve")
            self.firewall.heal()
            self.wait_until_well()
        load.stop()
        load.read_every_key()
        print(load.judge(self))

    def test_an_all_pool_under_random_cuts(self):
        self.start_all()
        self.suffer()

    def test_a_quorum_pool_under_random_cuts(self):
        self.start_quorum()
        self.suffer()


if __name__ == "__main__":
    harness.main()
