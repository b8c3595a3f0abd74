"""Real clients that find the proxies by sentinel_listen or emulate_cluster. Each program gets a
role and addresses, and its passwords in the environment; all else is the library's default, except
for one setting of node-redis 5 (clients/counting.js). Each program
repeats INCR, or GET as a "replica", and prints "ok REPLY" or "error TEXT" for each."""

import os
import sys

from harness import CLIENT_PROGRAMS, NEEDS_NPM_CLIENTS, TIME_FACTOR, has_npm_clients, newest_redis_py, wait_until
from harness.cluster import OWN_PORT
from harness.quorum import QuorumTest
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.upgrades import upgrade

PASSWORD = "for-data"
SENTINEL = {"sentinel_listen": OWN_PORT, "sentinel_name": "mymaster"}
SENTINEL_ON_DATA_PORT = {"emulate_sentinel": True, "sentinel_name": "mymaster"}


def programs():
    """Returns {name: command}. The npm clients are left out if they are not installed."""
    python = [sys.executable, os.path.join(CLIENT_PROGRAMS, "counting_redis_py.py")]
    found = {
        "redis-py 4": [*python, "2"],
        "redis-py 7, RESP3": ["env", f"PYTHONPATH={newest_redis_py()}", *python, "3"],
    }
    if has_npm_clients():
        for name, module in (
            ("ioredis 5", "ioredis5"),
            ("ioredis 6", "ioredis6"),
            ("node-redis 5", "redis5"),
            ("node-redis 6", "redis6"),
        ):
            found[name] = ["node", os.path.join(CLIENT_PROGRAMS, "counting.js"), module]
    return found


def sentinel_port(member):
    """Returns the address of the Sentinel port, or else of the data port."""
    return member.pools["p"].get("sentinel_listen") or member.proxy.address()


def ask(member, *words):
    with Resp(sentinel_port(member) if words[0] == "SENTINEL" else member.proxy.address()) as client:
        client.ask("AUTH", PASSWORD)
        return client.ask(*words)


def fields(reply):
    return {name.decode(): value.decode() for name, value in zip(reply[::2], reply[1::2])}


def listed(member):
    """Returns the addresses of the primary and of its replicas."""
    if member.pools["p"].get("emulate_cluster"):
        ((_, _, *nodes),) = ask(member, "CLUSTER", "SLOTS")
        return [f"{host.decode()}:{port}" for host, port, *_ in nodes]
    nodes = map(
        fields, [ask(member, "SENTINEL", "master", "mymaster"), *ask(member, "SENTINEL", "replicas", "mymaster")]
    )
    return [f"{one['ip']}:{one['port']}" for one in nodes if "s_down" not in one["flags"]]


def named(members):
    """Returns the primary, once all of `members` agree on it, and list exactly each other."""
    by_address = {one.proxy.address(): one for one in members}

    def agreed():
        lists = [listed(one) for one in members]
        return all(set(one) == set(by_address) and one[0] == lists[0][0] for one in lists) and by_address[lists[0][0]]

    return wait_until(agreed, "the proxies to name the same primary")


def lines(client, word):
    return [line for line in client.log().splitlines() if line.startswith(word)]


class CountingClientsTest(ShardsTest, QuorumTest):
    # No session may end only because the machine is busy.
    TIMES = {**ShardsTest.TIMES, "election_timeout": f"{max(1000, int(400 * TIME_FACTOR))}ms"}
    top = {"drain_timeout": "1s"}
    reads_failures = False

    def start(self, mode="none", options=(), **pool):
        """Returns three members; the first one is the primary."""
        pool = {"password": PASSWORD, "busy_timeout": "20s", **pool}
        if mode in ("async", "all"):
            members = self.found_with_shards(self.shard_servers(options=options), mode, "abc", **pool)
        else:
            backends = [self.shard_server(*options).address for _ in range(3 if mode == "quorum" else 1)]
            members = self.found("abc", {"consistency": mode, "backends": backends, **pool})
        wait_until(lambda: all(ask(one, "MSET", "k", "v", "l", "w") == b"OK" for one in members), "the pool to serve")
        if "sentinel_name" in pool:
            wait_until(
                lambda: all(len(ask(one, "SENTINEL", "sentinels", "mymaster")) == 2 for one in members), "the Sentinels"
            )
        first = named(members)
        return sorted(members, key=lambda one: one is not first)

    def start_clients(self, members, commands):
        """Returns {(name, role): child}. A cluster client gets only the primary's address, except
        for node-redis, which ignores replicas. A "plain" client gets the last proxy."""
        if not has_npm_clients():
            self.skip_part(NEEDS_NPM_CLIENTS)
        env = dict(os.environ, PASSWORD=PASSWORD)
        if password := members[0].pools["p"].get("sentinel_password"):
            env["SENTINEL_PASSWORD"] = password
        addresses = [sentinel_port(one) for one in members]
        clients = {}
        for (name, role), command in commands.items():
            known = addresses[:1] if role == "cluster" and "node-redis" not in name else addresses
            if role == "plain":
                known = [members[-1].proxy.address()]
            clients[name, role] = self.spawn([*command, role, *known], self.path(f"{name} {role}.log"), env=env)
            self.are_served({name: clients[name, role]})
        return clients

    def are_served(self, clients):
        goals = {name: len(lines(client, "ok")) + 3 for name, client in clients.items()}
        for name, client in clients.items():
            try:
                wait_until(lambda: len(lines(client, "ok")) >= goals[name], f"{name} to be served", 40)
            except AssertionError as problem:
                self.fail(f"{problem}: {client.log()[-1500:]!r}")

    def upgrade_primary(self, members, clients):
        primary = named(members)
        upgrade(self, primary.proxy).old.wait(60 * TIME_FACTOR)
        self.are_served(clients)
        self.assertIs(named(members), primary)

    def kill_primary(self, members, clients):
        primary = named(members)
        primary.kill()
        successor = named([one for one in members if one is not primary])
        self.are_served(clients)
        primary.start()
        self.assertIs(named(members), successor)
        self.are_served(clients)
