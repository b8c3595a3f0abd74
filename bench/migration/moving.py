"""Fills one node, and moves half of its keys to a second one under the load of migration_load."""
import json
import subprocess
import time

from discovery.redis_nodes import SLOTS, RedisNodes
from harness import HOST, die_with_parent, wait_until
from harness.resp import Resp
from migration.migrations import MigrationTest
from stage import Stage, stage

CLIENTS = 50
QUIET_SECONDS = 5
LONGEST_SECONDS = 600
# The ring gives the second name a little more than half of the keys.
NAMES = ("a", "b")


class Pool(Stage, MigrationTest):
    TIMES = {}  # the defaults


class Nodes(Stage, RedisNodes):
    pass


class Load:
    """Has written all keys, and has run for a quiet time, when the constructor returns."""

    def __init__(self, on, program, keys, addresses):
        self.process = subprocess.Popen(
            [program, str(keys), str(CLIENTS), *addresses],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )
        on.addCleanup(self.process.kill)
        on.assertEqual(self.process.stdout.readline(), "filled\n")
        self.keys = keys
        time.sleep(1)
        self.warm_up = self.tallies()
        time.sleep(QUIET_SECONDS)
        self.before = self.tallies()

    def tallies(self):
        """Returns what the clients of each address have seen since the last call."""
        print(file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def end(self, frozen=None):
        """Returns the figures. The clients of the address number `frozen` count only for errors and
        wrong replies."""
        during = self.tallies()
        self.process.stdin.close()
        after = json.loads(self.process.stdout.readline())
        running = [one for number, one in enumerate(during) if number != frozen]
        loaded = self.warm_up + self.before + during
        return {
            "keys": self.keys,
            "p99_before": max(one["p99"] for one in self.before),
            "p99_during": max(one["p99"] for one in running),
            "longest": max(one["longest"] for one in running),
            "replies": sum(one["replies"] for one in during),
            "errors": sum(one["errors"] for one in loaded),
            "errors_of_frozen": 0 if frozen is None else during[frozen]["errors"],
            "wrong": sum(one["wrong"] for one in loaded),
            "bad_keys": sum(one["wrong"] + one["errors"] for one in after),
        }


def keys_of_load(server):
    with Resp(server.address) as client:
        return client.ask("DBSIZE") - client.ask("EXISTS", "~q:view", "~q:seq", "~q:fence")


def in_pool(program, keys, consistency, freezes=False):
    """With `freezes`, a proxy that neither leads nor runs the migration stands still until the cutover."""
    with stage(Pool) as on:
        old, new = on.nodes(2, consistency)
        backends = [
            {"address": old[0].address, "name": NAMES[0]},
            *({"address": one.address, "shard": NAMES[0]} for one in old[1:]),
        ]
        members = on.found("abc", {"consistency": consistency, "backends": backends})
        for member in members if consistency != "none" else ():
            on.wait_for_copies(member, [old])
        load = Load(on, program, keys, [one.proxy.address() for one in members])
        leader = on.leader(members)

        def wait_for(condition):
            """Returns the pool's migration, or {} after its end. Frequent looks would take CPU."""
            while not condition(migration := on.migration(leader)):
                on.assertLess(time.monotonic() - began, LONGEST_SECONDS, migration)
                time.sleep(0.1)
            return migration

        began, frozen = time.monotonic(), None
        if freezes:
            # It is stopped first, so that it cannot become the runner.
            frozen = next(one for one in members if one is not leader)
            frozen.proxy.freeze()
        on.begin(leader, "add", *(one.address for one in new), "--name", NAMES[1])
        wait_for(lambda now: now.get("state") not in ("copying", "paused"))
        cutover = time.monotonic() - began
        if frozen:
            frozen.proxy.thaw()
        wait_for(lambda now: not now)
        seconds = time.monotonic() - began
        last = on.pool_status(leader)["last_migration"]
        on.assertEqual(last["state"], "done", last)
        figures = load.end(members.index(frozen) if frozen else None)
        moved, stayed = (keys_of_load(servers[0]) for servers in (new, old))
        on.assertEqual(moved + stayed, keys)
        return {
            **figures,
            "moved": moved,
            "cutover": cutover,
            "seconds": seconds,
            **{name: last[name] for name in ("pause_ms", "pauses", "attempts")},
        }


def in_redis_cluster(program, keys):
    with stage(Nodes) as on:
        nodes = [on.node(number) for number in range(2)]
        with Resp(nodes[0].address) as old, Resp(nodes[1].address) as new:
            old.ask("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
            old.ask("CLUSTER", "MEET", HOST, nodes[1].port, new.ask("CONFIG", "GET", "cluster-port")[1])
            wait_until(
                lambda: all(
                    b"cluster_state:ok" in (info := one.ask("CLUSTER", "INFO")) and b"cluster_known_nodes:2" in info
                    for one in (old, new)
                ),
                "the cluster to be ok",
            )
            source, target = (one.ask("CLUSTER", "MYID").decode() for one in (old, new))
            load = Load(on, program, keys, [one.address for one in nodes])
            began = time.monotonic()
            subprocess.run(
                [
                    "redis-cli",
                    "--cluster",
                    "reshard",
                    nodes[0].address,
                    "--cluster-from",
                    source,
                    "--cluster-to",
                    target,
                    "--cluster-slots",
                    str(SLOTS // 2),
                    "--cluster-yes",
                ],
                stdout=subprocess.DEVNULL,
                check=True,
                timeout=LONGEST_SECONDS,
            )
            seconds = time.monotonic() - began
            return {**load.end(), "moved": new.ask("DBSIZE"), "seconds": seconds}
