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
from clients.counting_clients import SENTINEL, SENTINEL_ON_DATA_PORT, CountingClientsTest, lines, programs  # noqa: E402

LIBRARIES = {**programs(), "redis-rb 4": ["ruby", os.path.join(HERE, "applications", "counting.rb")]}
GLIDE = ["node", os.path.join(HERE, "applications", "counting_glide.js")]
CELERY = [sys.executable, os.path.join(HERE, "applications", "counting_celery.py")]


class Clients(CountingClientsTest):
    def go_program(self):
        env = dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode", GOCACHE=self.path("go"), CGO_ENABLED="0")
        source = os.path.join(HERE, "applications", "counting.go")
        self.ok(harness.run("go", "build", "-o", self.path("counting"), source, env=env, timeout=300))
        return self.path("counting")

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
        if "sentinel_listen" in pool:
            for name in "ioredis 5", "ioredis 6", "redis-rb 4":  # these want a replica to say "slave"
                del commands[name, "replica"]
        if "sentinel_password" not in pool:  # this release has no such setting
            commands["go-redis 5", "master"] = [self.go_program(), "go-redis"]
        self.trial(self.start(mode, **pool), commands)

    def plain(self, mode):
        program = self.go_program()
        commands = {"valkey-glide": GLIDE, "go-redis 5": [program, "go-redis"], "redigo": [program, "redigo"]}
        clients = self.start_clients(
            self.start(mode, **SENTINEL), {(name, "plain"): one for name, one in commands.items()}
        )
        self.assertEqual([line for one in clients.values() for line in lines(one, "error")], [])

    def cluster(self, mode):
        # These two do not follow the failover of a real Redis Cluster either.
        names = [name for name in LIBRARIES if name not in ("redis-py 4", "node-redis 5")]
        commands = {(name, "cluster"): LIBRARIES[name] for name in names} | {("valkey-glide", "cluster"): GLIDE}
        self.trial(self.start(mode, emulate_cluster=True), commands)

    def test_plain_clients_of_a_proxy_that_is_not_named_all(self):
        self.plain("all")

    def test_plain_clients_of_a_proxy_that_is_not_named_quorum(self):
        self.plain("quorum")

    def test_sentinel_on_the_data_port(self):
        self.sentinel("async", **SENTINEL_ON_DATA_PORT)

    def test_sentinel_all(self):
        self.sentinel("all", **SENTINEL)

    def test_sentinel_quorum_with_a_password_of_its_own(self):
        self.sentinel("quorum", sentinel_password="for-sentinels", **SENTINEL)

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
