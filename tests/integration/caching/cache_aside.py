"""A real cache-aside application, for cache_aside_test.py and `make bench NAME=leases`: an unmodified redis-py
with connection pools, two proxies of one cluster, a shard with a replica, and SQLite.

The same seeded load runs in several variants at the same time, each in its own processes, with its
own database and key prefix. A row of the database has a version, and that is the cached value.
"""

import json
import multiprocessing
import os
import signal
import sqlite3
import threading
import time
from collections import defaultdict, namedtuple
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from random import Random

import redis

from harness import TIME_FACTOR, die_with_parent, wait_until
from harness.shards import ShardsTest

VARIANTS = PLAIN, SECOND_DEL, LEASES, LOCKS = "plain", "second-del", "leases", "locks"
# Seconds. The first two are the defaults of lease_wait and lease_timeout.
LEASE_WAIT, LEASE_TIMEOUT, SECOND_DEL_DELAY, LOCK_TIME = 0.1, 10, 0.5, 0.5
QUICK_FILL, SLOW_FILL = (0.01, 0.06), (0.15, 0.9)

Read = namedtuple("Read", "at row fill_time fills proxies")
Write = namedtuple("Write", "at row is_killed proxies")
now = time.monotonic  # All processes share this clock.


@dataclass
class Scenario:
    consistency: str = "all"
    slow_fills: float = 0  # the share of the reads whose fill takes longer than lease_wait
    lost_fills: float = 0  # the share of the reads that never fill
    killed_writers: float = 0  # the share of the writers that die after their commit
    has_failover: bool = False
    loses_records: bool = False
    ttl: float = 3600
    threads: int = 32  # On a busy machine, many more would spend their time on Python's lock.

    def read(self, random, at, row):
        fill_time = random.uniform(*(SLOW_FILL if random.random() < self.slow_fills else QUICK_FILL))
        return Read(at, row, fill_time, random.random() >= self.lost_fills, random.choices((0, 1), k=2))

    def write(self, random, at, row):
        return Write(at, row, random.random() < self.killed_writers, random.choices((0, 1), k=2))

    def load(self, rows, seed=1):
        """Returns operations in the order of their times. Ten rows a second come into use. Each
        gets 14 reads within 1.2 s, and 2 writes within the first 0.5 s."""
        random, operations = Random(seed), []
        for row in range(rows):
            operations += [self.read(random, row / 10 + random.uniform(0, 1.2), row) for _ in range(14)]
            operations += [self.write(random, row / 10 + random.uniform(0, 0.5), row) for _ in range(2)]
        return sorted(operations, key=lambda operation: operation.at)


class Application:
    """Each command goes to a proxy of the load's choice, on any connection of that proxy's pool."""

    def __init__(self, variant, scenario, proxies, path):
        self.variant, self.scenario, self.path = variant, scenario, path
        self.caches = [
            redis.Redis(connection_pool=redis.ConnectionPool(host=host, port=port)) for host, port in proxies
        ]
        self.database, self.database_lock = None, threading.Lock()
        self.events = open(path + ".events", "ab", buffering=0)

    def key(self, row):
        return f"{self.variant}:{row}"

    def note(self, kind, row, **facts):
        """Appends an event to a file, so that a killed writer's event stays."""
        self.events.write(json.dumps({"kind": kind, "row": row, **facts}).encode() + b"\n")

    def connect_database(self):
        database = sqlite3.connect(self.path, timeout=60, isolation_level=None, check_same_thread=False)
        database.execute("PRAGMA synchronous = OFF")
        return database

    def query(self, statement, row):
        with self.database_lock:
            self.database = self.database or self.connect_database()  # A connection must not cross a fork.
            return self.database.execute(statement, (row,)).fetchall()[0][0]

    def read(self, read):
        began, key = now(), self.key(read.row)
        try:
            value, fills = self.caches[read.proxies[0]].get(key), read.fills
        except redis.RedisError:
            self.note("error", read.row)
            value, fills = None, False  # An error is no miss.
        if value is not None:
            return self.note("hit", read.row, began=began, version=int(value))
        missed = now()
        version = self.query("SELECT version FROM rows WHERE id = ?", read.row)
        self.note("query", read.row)
        if not fills:
            return None
        time.sleep(read.fill_time)  # the application's work on the row
        try:
            self.caches[read.proxies[1]].set(key, version, px=int(1000 * self.scenario.ttl))
        except redis.RedisError:
            self.note("error", read.row)
        return self.note("fill", read.row, since_get=now() - began, since_miss=now() - missed)

    def insist(self, row, proxy, *command):
        """Returns the reply of a writer's command, which is repeated until it succeeds."""
        deadline = now() + 30 * TIME_FACTOR
        while True:
            try:
                return self.caches[proxy].execute_command(*command)
            except redis.RedisError:
                self.note("error", row)
                if now() > deadline:
                    raise
                time.sleep(0.05)

    def write(self, write):
        row, key, (first, second) = write.row, self.key(write.row), write.proxies
        began = now()
        token = self.variant == LOCKS and self.insist(row, first, "QUORATE", "PREPARE", key, int(1000 * LOCK_TIME))
        version = self.query("UPDATE rows SET version = version + 1 WHERE id = ? RETURNING version", row)
        is_locked = bool(token) and now() < began + LOCK_TIME - LEASE_WAIT
        if is_locked or write.is_killed:
            self.note("write", row, version=version, ended=now(), is_promised=is_locked)
        if write.is_killed:
            os.kill(os.getpid(), signal.SIGKILL)
        self.insist(row, second, *(("QUORATE", "RELEASE", key, token) if token else ("DEL", key)))
        self.note("write", row, version=version, ended=now(), is_promised=True)
        if self.variant == SECOND_DEL:
            time.sleep(SECOND_DEL_DELAY)
            self.insist(row, first, "DEL", key)

    def serve(self, operations):
        """Starts each operation at its time, if a thread is free."""
        with ThreadPoolExecutor(self.scenario.threads) as threads:
            started = [threads.submit(self.read if isinstance(one, Read) else self.write, one) for one in operations]
        for one in started:
            one.result()

    def run_killed_writers(self, writes):
        for writer in [start_process(self.write, write) for write in writes]:
            writer.join()
            assert writer.exitcode == -signal.SIGKILL

    def results(self, rows):
        """A read is stale if it is older than a write that had ended before the read began. A write
        ends with the reply to its DEL, with its writer's death, or with its commit under a lock."""
        events = defaultdict(lambda: defaultdict(list))
        with open(self.events.name, encoding="utf-8") as file:
            for event in map(json.loads, file):
                events[event["row"]][event["kind"]].append(event)
        with closing(self.connect_database()) as database:
            versions = dict(database.execute("SELECT id, version FROM rows"))
        # The promise needs the lease records. A failover of async may lose them.
        has_promise = (
            self.variant in (LEASES, LOCKS)
            and not self.scenario.loses_records
            and not (self.scenario.has_failover and self.scenario.consistency == "async")
        )
        counts = defaultdict(int)
        for row in range(rows):
            of_row, value = events[row], self.caches[0].get(self.key(row))
            stale_reads = sum(
                any(write["ended"] < hit["began"] and write["version"] > hit["version"] for write in of_row["write"])
                for hit in of_row["hit"]
            )
            ends_stale = value is not None and int(value) != versions[row]
            is_promised = (
                has_promise
                and all(fill["since_get"] < LEASE_TIMEOUT for fill in of_row["fill"])
                and all(write["is_promised"] for write in of_row["write"])
            )
            # The script's clock has whole milliseconds.
            is_never_stale = is_promised and all(fill["since_miss"] < LEASE_WAIT - 0.001 for fill in of_row["fill"])
            for name, count in {
                "reads": len(of_row["hit"]) + len(of_row["query"]),
                "queries": len(of_row["query"]),
                "errors": len(of_row["error"]),
                "stale_reads": stale_reads,
                "ends_stale": ends_stale,
                "promised": is_promised,
                "never_stale": is_never_stale,
                "violations": (is_promised and ends_stale) or (is_never_stale and stale_reads > 0),
            }.items():
                counts[name] += count
        return dict(counts)


def start_process(function, *arguments):
    def run():
        die_with_parent()
        function(*arguments)

    process = multiprocessing.get_context("fork").Process(target=run)
    process.start()
    return process


def on_time(start, operations):
    for operation in operations:
        time.sleep(max(0, start + operation.at - now()))
        yield operation


class CacheAsideTest(ShardsTest):
    def run_application(self, scenario, load, variants=VARIANTS):
        """Returns {variant: counts}. Fails if a key that meets the conditions of the promise breaks it."""
        [servers] = self.shard_servers()
        members = self.found_with_shards(
            [servers], scenario.consistency, "ab", lease_prefixes=[LEASES + ":", LOCKS + ":"]
        )
        primary, rows = self.primary_of(members[0], servers), 1 + max(operation.row for operation in load)
        proxies = [member.proxy.host_and_port() for member in members]
        applications = [Application(variant, scenario, proxies, self.path(variant + ".sqlite")) for variant in variants]
        for application in applications:
            self.addCleanup(application.events.close)
            with closing(application.connect_database()) as database:
                database.execute("PRAGMA journal_mode = WAL")
                database.execute("CREATE TABLE rows (id INTEGER PRIMARY KEY, version INTEGER)")
                database.executemany("INSERT INTO rows VALUES (?, 1)", [(row,) for row in range(rows)])

        killed, others = [], []
        for operation in load:
            (killed if isinstance(operation, Write) and operation.is_killed else others).append(operation)
        start = now() + 0.2
        processes = [
            start_process(role, on_time(start, operations))
            for application in applications
            for role, operations in ((application.serve, others), (application.run_killed_writers, killed))
        ]
        for process in processes:
            self.addCleanup(process.kill)
        if scenario.has_failover:
            time.sleep(max(0, start + load[-1].at / 3 - now()))
            primary.kill()
            wait_until(lambda: self.primary_of(members[0], servers) is not primary, "the failover")
        if scenario.loses_records:
            self.evict_records(primary, until=start + load[-1].at)
        for process in processes:
            process.join()
            self.assertEqual(process.exitcode, 0)

        time.sleep(2 * LEASE_WAIT)  # A stale fill may live for lease_wait.
        results = {application.variant: application.results(rows) for application in applications}
        self.assertFalse(any(counts["violations"] for counts in results.values()), f"the promise is broken: {results}")
        return results

    @staticmethod
    def evict_records(server, until):
        with redis.Redis(*server.address.split(":")) as client:
            while now() < until:
                time.sleep(0.1)
                if records := client.keys("~q:lease:*"):
                    client.delete(*records)
