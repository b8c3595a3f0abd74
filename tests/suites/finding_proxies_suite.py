"""Runs Sentinel clients and cluster clients in each mode, while the proxy that is named as their
primary is upgraded and killed, three times each. Prints the exceptions of each client.

    finding_proxies_suite.py [WORD …]     a word selects cases by their names
"""

import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "integration"))

import harness  # noqa: E402
from clients.counting_clients import SENTINEL, CountingClientsTest, lines, programs  # noqa: E402

LIBRARIES = {**programs(), "redis-rb 4": ["ruby", os.path.join(HERE, "applications", "counting.rb")]}
CELERY = [sys.executable, os.path.join(HERE, "applications", "counting_celery.py")]


class Clients(CountingClientsTest):
    def trial(self, members, commands):
        clients = self.start_clients(members, commands)
        for _ in range(3):
            self.upgrade_primary(members, clients)
        self.assertEqual([(name, line) for name, one in clients.items() for line in lines(one, "error")], [])
        for _ in range(3):
            time.sleep(2)  # node-redis 5 waits for ever for a node that dies while it connects
            self.kill_primary(members, clients)
        for (name, role), client in clients.items():
            errors = lines(client, "error")
            print(f"{name:18} {role:8} {len(lines(client, 'ok')):5} commands, {len(errors)} exceptions", *errors[:1])

    def sentinel(self, mode, **pool):
        commands = {(name, role): command for name, command in LIBRARIES.items() for role in ("master", "replica")}
        commands |= {(f"Celery {part}", "master"): [*CELERY, part] for part in ("producer", "worker")}
        self.trial(self.start(mode, **SENTINEL, **pool), commands)

    def cluster(self, mode):
        # These two do not follow the failover of a real Redis Cluster either.
        names = [name for name in LIBRARIES if name not in ("redis-py 4", "node-redis 5")]
        self.trial(self.start(mode, emulate_cluster=True), {(name, "cluster"): LIBRARIES[name] for name in names})

    def test_sentinel_all(self):
        self.sentinel("all")

    def test_sentinel_quorum_with_a_password_of_its_own(self):
        self.sentinel("quorum", sentinel_password="for-sentinels")

    def test_cluster_none(self):
        self.cluster("none")

    def test_cluster_async(self):
        self.cluster("async")

    def test_cluster_all(self):
        self.cluster("all")

    def test_cluster_quorum(self):
        self.cluster("quorum")


if __name__ == "__main__":
    harness.main()
