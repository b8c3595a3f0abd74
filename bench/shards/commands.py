"""Measures the CPU time of six commands in every mode, and in Redis with WAIT, Redis Cluster and
etcd. Every row has processes of its own, and the same load generator: bench/commands_load.cpp."""
import collections
import contextlib
import os
import time
import urllib.request

from harness import HOST, Server, free_port, run, wait_until
from harness.resp import Resp
from modes import REDIS, Modes, pool_of
from setting import cpu_ns
from stage import stage

COMMANDS = ("GET", "SET", "SET EX", "INCR", "HSET", "MSET")
PIPELINES = (1, 16)
CLIENTS = 50
SLOTS = 16384
LATE_WORK_SECONDS = 0.1  # replicas work after the last reply, and etcd commits this often


class Row(Modes):
    """start() of a subclass sets the `measured` servers, and the `addresses` for the clients."""

    protocol = "redis"
    members = ()

    def undisturbed(self, measure):
        return measure()


class Pool(Row):
    def start(self, build, mode, names):
        # Modes needs a `none` pool. If that is not the measured pool, it stays idle.
        self.begin(build, names, dict.fromkeys(("none", mode)), request_timeout="20s")
        self.mode = mode
        self.addresses = [one.proxy.address(pool_of(mode)) for one in self.members]
        self.measured = self.servers(mode)

    def undisturbed(self, measure):
        return self.with_all_copies(self.mode, measure)


class Waited(Row):
    protocol = "wait"

    def start(self):
        primary = self.shard_server()
        replicas = [self.shard_server("--replicaof", HOST, str(primary.port)) for _ in range(2)]
        wait_for_replicas(primary, 2)
        self.addresses, self.measured = [primary.address], [primary, *replicas]


class RedisCluster(Row):
    """Unlike the cluster that loses writes, it has no relays and no appendonly: both cost CPU."""

    protocol = "cluster"

    def start(self):
        buses = [str(free_port()) for _ in range(6)]
        nodes = [
            self.shard_server("--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", HOST)
            for bus in buses
        ]
        for number, primary in enumerate(nodes[:3]):
            ask(primary, "CLUSTER", "ADDSLOTS", *(one for one in range(SLOTS) if one * 3 // SLOTS == number))
        for node in nodes:
            for other, bus in zip(nodes, buses):
                ask(node, "CLUSTER", "MEET", HOST, other.port, bus)
        for primary, replica in zip(nodes, nodes[3:]):
            name = ask(primary, "CLUSTER", "MYID")
            wait_until(lambda: ask(replica, "CLUSTER", "REPLICATE", name) == b"OK", "the nodes to meet")
        for primary in nodes[:3]:
            wait_for_replicas(primary, 1)
        wait_until(lambda: all(b"cluster_state:ok" in ask(one, "CLUSTER", "INFO") for one in nodes), "the slots")
        self.addresses, self.measured = [one.address for one in nodes[:3]], nodes


class Etcd(Row):
    protocol = "etcd"

    def start(self, *options, front=lambda name, address: address):
        """front() returns the address at which the other members reach a member."""
        listen = {name: f"{HOST}:{free_port()}" for name in "abc"}
        peers = {name: "http://" + front(name, address) for name, address in listen.items()}
        self.measured = []
        for name, peer in peers.items():
            address = f"{HOST}:{free_port()}"
            self.measured.append(
                Server(
                    self,
                    [
                        "etcd",
                        "--name",
                        name,
                        "--data-dir",
                        self.path(name),
                        "--logger",
                        "zap",
                        "--log-level",
                        "error",
                        "--listen-client-urls",
                        f"http://{address}",
                        "--advertise-client-urls",
                        f"http://{address}",
                        "--listen-peer-urls",
                        f"http://{listen[name]}",
                        "--initial-advertise-peer-urls",
                        peer,
                        "--initial-cluster",
                        ",".join(f"{one}={url}" for one, url in peers.items()),
                        "--election-timeout",
                        "3000",
                        *options,
                    ],
                    address,
                ).start()
            )
        self.addresses = wait_until(self.leaders, "a leader of etcd")

    def leaders(self):
        def leads(member):
            with urllib.request.urlopen(f"http://{member.address}/metrics", timeout=30) as page:
                return b"\netcd_server_is_leader 1" in page.read()

        return [one.address for one in self.measured if leads(one)]

    def undisturbed(self, measure):
        figures = measure()
        if self.leaders() != self.addresses:
            raise AssertionError("etcd has changed its leader under load")
        return figures


def ask(server, *words):
    with Resp(server.address) as client:
        return client.ask(*words)


def wait_for_replicas(primary, count):
    wait_until(lambda: ask(primary, "INFO", "replication").count(b"state=online") == count, "the replicas")


def load(program, row, command, pipeline, keys, seconds):
    """Returns the number of commands, and the seconds that they took."""
    done = run(program, row.protocol, command, CLIENTS, pipeline, keys, seconds, *row.addresses, timeout=120)
    if done.returncode != 0:
        raise SystemExit(f"{command}, pipeline {pipeline}, to {row.protocol} at {row.addresses}: {done.stderr}")
    return map(float, done.stdout.split())


def sample(program, row, *shape):
    groups = [one.proxy for one in row.members], [one.child for one in row.measured]
    before = [sum(map(cpu_ns, group)) for group in groups]
    commands, seconds = load(program, row, *shape)
    time.sleep(LATE_WORK_SECONDS)
    proxies, servers = (sum(map(cpu_ns, group)) - used for group, used in zip(groups, before))
    return {"commands": commands, "seconds": seconds, "proxies": proxies, "all": proxies + servers}


def measure(build, rounds, seconds, keys):
    """Returns the versions, and `cells`: {pipeline: {row: {command: {us, proxies_us, rate}}}}."""
    program = os.path.join(build, "commands_load")
    kinds = {
        **{f"`{mode}`": (Pool, build, mode, "a") for mode in REDIS},
        "`quorum`, three proxies": (Pool, build, "quorum", "abc"),
        "Redis with WAIT": (Waited,),
        "Redis Cluster": (RedisCluster,),
        "etcd": (Etcd,),
        "etcd without fsync": (Etcd, "--unsafe-no-fsync"),
    }
    # A median would leave out periodic work, such as Go's garbage collection.
    sums = collections.defaultdict(collections.Counter)
    with contextlib.ExitStack() as stack:
        rows = {}
        for name, (kind, *arguments) in kinds.items():
            rows[name] = stack.enter_context(stage(kind))
            rows[name].start(*arguments)
            for command in COMMANDS[1:]:
                load(program, rows[name], command, 4, keys, 0)
        for number in range(rounds):
            for pipeline in PIPELINES:
                for command in COMMANDS:
                    for name, row in rows.items():
                        sums[pipeline, name, command].update(
                            row.undisturbed(lambda: sample(program, row, command, pipeline, keys, seconds))
                        )
            print(f"round {number + 1} of {rounds} is measured", flush=True)
    cells = {}
    for (pipeline, name, command), total in sums.items():
        cells.setdefault(pipeline, {}).setdefault(name, {})[command] = {
            "us": total["all"] / total["commands"] / 1000,
            "rate": total["commands"] / total["seconds"],
            "proxies_us": total["proxies"] / total["commands"] / 1000,
        }
    return {
        "cells": cells,
        "keys": keys,
        "rounds": rounds,
        "seconds": seconds,
        "redis": run("redis-server", "--version").stdout.split()[2].removeprefix("v="),
        "etcd": run("etcd", "--version").stdout.split()[2],
    }
