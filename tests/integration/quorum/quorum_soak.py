"""Soak test (`make soak`) of a quorum pool under all kinds of faults. QUORATE_SECONDS (600) is the
duration.

The test has five servers, three proxies and many clients. Servers are frozen, or killed and
restarted empty. Proxies are killed, frozen and partitioned. Backends are added, replaced and
removed. Simultaneous faults never exceed the number that the pool tolerates.

Every history must be linearizable, no acknowledged write may be lost, and all replicas must end up
equal. The pool must also stay available: 90 % of all operations are acknowledged, and 99 % between
faults. Unknown outcomes must not outnumber the operations in flight at the faults."""

import os
import random

import harness
from harness import wait_until
from harness.links import Links
from quorum.soak_faults import CLIENTS, Faults


class Soak(Faults):
    def test_everything_at_once(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.draw = random.Random(int(os.environ.get("QUORATE_SEED", "1")))
        self.servers = [self.redis() for _ in range(5)]
        self.all = self.found(
            "abc",
            {"backends": [one.address for one in self.servers], "consistency": "quorum", "replicas": 3},
            self.links,
        )
        wait_until(lambda: all(self.serves(one) for one in self.all), "the pool to serve", 30)
        self.load = self.record(self.all, clients=CLIENTS)
        windows = self.suffer(lambda: self.wait_until_settled(self.all, 120))
        self.judge(self.load, self.all, 0.9)
        self.judge_availability(windows)
        self.wait_until_the_same(self.servers, seconds=120)


if __name__ == "__main__":
    harness.main()
