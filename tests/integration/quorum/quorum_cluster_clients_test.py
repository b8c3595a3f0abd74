"""Tests a quorum pool with hash = "redis-cluster" and emulate_cluster: cluster clients send each
key to the proxy that owns it."""

import itertools
import json
import os
import subprocess
import sys

import harness
from discovery.redis_nodes import SLOTS, slot_of
from harness import (
    CLIENT_PROGRAMS,
    NEEDS_NPM_CLIENTS,
    QUORATE,
    die_with_parent,
    has_npm_clients,
    newest_redis_py,
    run,
    slow,
    wait_until,
)
from harness.quorum import QuorumTest
from harness.resp import Error, Resp

OWNERS = {"hash": "redis-cluster", "emulate_cluster": True}
KEYS = [b"key:%d" % i for i in range(600)]


def ask(member, *words):
    with Resp(member.proxy.address()) as client:
        return client.ask(*words)


def owners(member):
    """Returns the address of each slot of Redis Cluster."""
    found = []
    for first, last, (host, port, *_) in ask(member, "CLUSTER", "SLOTS"):
        assert first == len(found)
        found += [f"{host.decode()}:{port}"] * (last + 1 - first)
    assert len(found) == SLOTS
    return found


def forwards(members):
    return sum(one.proxy.metric("quorate_replication_forwards_total") for one in members)


class OwnersTest(QuorumTest):
    def agreed_owners(self, members):
        def agreed():
            first, *others = map(owners, members)
            is_whole = set(first) == {one.proxy.address() for one in members}
            return is_whole and all(other == first for other in others) and first

        return wait_until(agreed, "all proxies to name the same owners")


class Replies(OwnersTest):
    @slow
    def test_each_key_is_written_by_the_proxy_that_the_slots_name(self):
        members, _ = self.quorum(**OWNERS)
        by_slot = self.agreed_owners(members)
        self.assertLess(len(ask(members[0], "CLUSTER", "SLOTS")), 128)
        ids = {ask(one, "CLUSTER", "MYID"): one.proxy.address() for one in members}
        lines = [line.split() for line in ask(members[1], "CLUSTER", "NODES").splitlines()]
        self.assertEqual({words[0]: words[1].split(b"@")[0].decode() for words in lines}, ids)
        self.assertEqual([ids[words[0]] for words in lines if b"myself" in words[2]], [members[1].proxy.address()])
        for _, ranges, _, (node,) in ask(members[2], "CLUSTER", "SHARDS"):
            self.assertEqual({by_slot[slot] for slot in ranges}, {ids[node[1]]})
        self.assertIn(b"cluster_known_nodes:3\r\ncluster_size:3", ask(members[0], "CLUSTER", "INFO"))
        self.assertIn(
            "All 16384 slots covered", self.ok(run("redis-cli", "--cluster", "check", members[0].proxy.address()))
        )

        def needs_no_forward():
            before = forwards(members)
            for one in members:
                own = [key for key in KEYS if by_slot[slot_of(key)] == one.proxy.address()]
                with Resp(one.proxy.address()) as client:
                    if any(reply != b"OK" for reply in client.ask_all([("SET", key, 1) for key in own])):
                        return False
            return forwards(members) == before

        wait_until(needs_no_forward, "the owners to take their slots")
        with Resp(members[0].proxy.address()) as client:  # an ordinary client
            self.assertEqual(set(client.ask_all([("INCR", key) for key in KEYS])), {2})
            self.assertEqual(client.ask("MSET", *(word for key in KEYS[:9] for word in (key, 3))), b"OK")
            self.assertEqual(set(client.ask("KEYS", "key:*")), set(KEYS))

        key = "a{tag}b"
        self.assertEqual(self.route(members[0], key)[b"slot"], slot_of(b"tag") // 4)
        for source in (("--admin", members[0].admin), ("--config", members[0].config)):
            shown = self.ok(run(QUORATE, "ring", "where", key, "-o", "json", *source, env=self.env))
            self.assertEqual(json.loads(shown)[0]["slot"], slot_of(b"tag") // 4)

    def test_an_existing_pool_keeps_its_hash(self):
        (member,), _ = self.quorum(proxies="a", emulate_cluster=True)
        member.pools["p"].update(OWNERS)
        member.write_config()
        self.assertIn("the hash of a quorum pool cannot change", member.proxy.reload().stderr)
        member.end()
        member.start()
        wait_until(lambda: "the hash of a quorum pool cannot change" in member.get("/api/v1/status")[1], "a warning")
        wait_until(lambda: ask(member, "GET", "~a1") == b"x", "the old key")


@slow
class Changes(OwnersTest):
    def test_an_observer_and_a_proxy_without_an_address_serve_what_they_cannot_pass_on(self):
        members, _ = self.quorum(**OWNERS)
        by_slot = self.agreed_owners(members)
        a, b, c = members
        observer = self.join(
            "o", members, {key: value for key, value in a.pools["p"].items() if key != "listen"}, role="observer"
        )
        observer.proxy.wait_until_ready()
        wait_until(lambda: owners(observer) == by_slot, "the observer to name the voters")
        self.assertIn(b"cluster_known_nodes:4\r\ncluster_size:3", ask(observer, "CLUSTER", "INFO"))
        self.assertEqual(ask(observer, "SET", "k", 1), b"OK")

        b.pools["p"]["advertise"] = "b.example.com:6379"
        c.pools["p"]["emulate_cluster"] = False
        for one in (b, c):
            one.write_config()
            self.ok(one.proxy.reload())
        renamed = {b.proxy.address(): "b.example.com:6379", c.proxy.address(): a.proxy.address()}
        wait_until(lambda: owners(a) == [renamed.get(one, one) for one in by_slot], "the new addresses")

    def test_only_a_routed_connection_is_sent_to_a_proxy_that_has_returned(self):
        members, _ = self.quorum(**OWNERS)
        a, b, c = members
        with_c = self.agreed_owners(members)
        c.kill()
        without_c = self.agreed_owners([a, b])
        own = [key for key in KEYS if without_c[slot_of(key)] == a.proxy.address()]
        with Resp(a.proxy.address()) as routed, Resp(a.proxy.address()) as ordinary:
            routed.ask_all([("GET", key) for key in own])
            ordinary.ask_all([("GET", key) for key in KEYS])
            c.start()
            self.assertEqual(self.agreed_owners(members), with_c)
            key = next(key for key in own if with_c[slot_of(key)] == c.proxy.address())
            moved = Error(b"MOVED %d %s" % (slot_of(key), c.proxy.address().encode()))
            wait_until(lambda: routed.ask("GET", key) == moved, "MOVED")
            replies = routed.ask_all([("SET", key, 1), ("MULTI",), ("SET", key, 2), ("EXEC",)])
            self.assertEqual(replies[:3], [moved, b"OK", moved])
            self.assertTrue(replies[3].startswith(b"EXECABORT"))
            self.assertEqual(ordinary.ask("INCR", key), 1)

    def test_real_clients_leave_a_proxy_that_stops_and_return_to_it(self):
        members, _ = self.quorum(**OWNERS)
        self.agreed_owners(members)
        host, port = map(str, members[0].proxy.host_and_port())
        self.assertEqual(self.ok(run("redis-cli", "-c", "-h", host, "-p", port, "INCR", "n")), "1\n")
        self.ok(run("redis-benchmark", "--cluster", "-h", host, "-p", port, "-t", "set", "-n", 600, "-q"))

        python = (sys.executable, os.path.join(CLIENT_PROGRAMS, "cluster_redis_py.py"))
        commands = {"redis-py": (python, {}), "newest redis-py": (python, {"PYTHONPATH": newest_redis_py()})}
        if has_npm_clients():
            for name in ("ioredis5", "ioredis6", "redis5", "redis6"):
                commands[name] = (("node", os.path.join(CLIENT_PROGRAMS, "cluster.js"), name), {})
        else:
            self.skip_part(NEEDS_NPM_CLIENTS)
        clients = {
            name: self.enterContext(
                subprocess.Popen(
                    [*command, host, port],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    text=True,
                    stderr=subprocess.DEVNULL,
                    env={**os.environ, **env},
                    preexec_fn=die_with_parent,
                )
            )
            for name, (command, env) in commands.items()
        }
        values = itertools.count()

        def settle(running):
            self.agreed_owners(running)
            for name, client in clients.items():
                if name in ("redis5", "redis6") and running != members:
                    continue  # node-redis keeps its commands until the node returns

                def goes_to_owners(client=client):
                    before = forwards(running)
                    print(next(values), file=client.stdin, flush=True)
                    result = client.stdout.readline()
                    if result != "ok\n":
                        print(result, end="")
                    return result == "ok\n" and forwards(running) == before

                wait_until(goes_to_owners, f"{name} to find the {len(running)} owners")

        settle(members)
        members[2].end()
        settle(members[:2])
        members[2].start()
        settle(members)


if __name__ == "__main__":
    harness.main()
