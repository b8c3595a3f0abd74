"""A constant, mixed load in every mode, with faults, drills and changes. Memory, keys, descriptors
and disk must be level: no higher in the last third of the time than in the middle third.
QUORATE_SECONDS is the time, and QUORATE_RATE the rounds of commands per second in each pool."""

import collections
import contextlib
import itertools
import os
import statistics
import threading
import time
from pathlib import Path

import harness
from drill.drill_commands import LENIENT, QUICK, DrillCommandTest, admins
from harness import HOST, connect, free_port, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest

SECONDS = int(os.environ.get("QUORATE_SECONDS", "3600"))
RATE = int(os.environ.get("QUORATE_RATE", "20"))
KiB = 1024

# A level may rise by a tenth, and by this much of its unit.
NOISE = {
    "KiB of memory": 2048,
    "keys": 500,
    "descriptors": 16,
    "connections": 16,
    "scripts": 8,
    "members and observers": 1,
    "KiB on disk": 16,
    "log bytes per change": 256,
}
# These take more than an hour to fill up, so only their bounds are checked.
BOUNDS = {"KiB of Raft log": 17 * KiB, "KiB of drill reports": 8 * KiB}


def redis_round(address, client, number):
    """Returns the replies. Each key expires or is one of a few, because a fault may lose a DEL."""
    key, few = f"{{{number}}}", number % 100
    script = f"redis.call('SET', KEYS[1], {few}, 'EX', 2)"
    replies = client.ask_all(
        [
            ("SET", f"{key}:expires", "v" * 100, "EX", 2),
            ("GET", f"{key}:expires"),
            ("SET", f"{key}:deleted", "v", "EX", 10),
            ("DEL", f"{key}:deleted"),
            ("MULTI",),
            ("HSET", f"{key}:hash", "field", "v"),
            ("EXPIRE", f"{key}:hash", 2),
            ("SET", f"{key}:beside", "v", "EX", 2),
            ("EXEC",),
            ("MSET", f"one:{few}", number, f"other:{few}", number),
            ("INCR", f"counter:{few}"),
            ("LPUSH", f"queue:{few}", number),
            ("LTRIM", f"queue:{few}", 0, 0),
            ("EVAL", script, 1, f"{key}:script"),
            ("PUBLISH", f"channel:{number}", "v"),
        ]
    )
    if number % 4 == 0:  # a client that leaves in the middle of something
        with Resp(address, 10) as visitor:
            replies += visitor.ask_all([("HELLO", 3), ("CLIENT", "SETNAME", f"visitor-{number}")])
            for command in [
                [("CLIENT", "TRACKING", "ON"), ("GET", f"{key}:expires")],
                [("SUBSCRIBE", f"channel:{number + 1}")],
                [("WATCH", key), ("MULTI",)],
                [("BLPOP", f"{key}:empty", 0)],
            ][number // 4 % 4]:
                visitor.send(*command)
            time.sleep(0.01)
    return replies


def memcached_round(address, client, number):
    """The servers free expired items only slowly, so the keys repeat."""
    key = number % 200
    client.send_raw(
        b"set expires:%d 0 2 1\r\nv\r\nset deleted:%d 0 10 1\r\nv\r\ndelete deleted:%d\r\n"
        b"touch expires:%d 2\r\n" % (key, number, number, key)
    )
    replies = [client.file.readline() for _ in range(4)]
    if not replies[-1]:
        raise EOFError("the connection was closed")
    if number % 4 == 0:
        with connect(address, 10) as visitor:
            visitor.sendall(b"get expires:%d\r\nset unfinished 0 2 100\r\nv" % key)
    return [Error(reply) if b"ERROR" in reply else reply for reply in replies]


def kib_of(files):
    size = 0
    for file in files:
        with contextlib.suppress(FileNotFoundError):
            size += file.stat().st_size if file.is_file() else 0
    return size // KiB


def server_levels(server):
    with Resp(server.address, 5) as client:
        if server.command[0] == "memcached":
            client.send_raw(b"stats\r\n")
            stats = dict(line.split()[1:3] for line in iter(client.file.readline, b"END\r\n"))
            return {
                "keys": int(stats[b"curr_items"]),
                "KiB of memory": int(stats[b"bytes"]) // KiB,
                "connections": int(stats[b"curr_connections"]),
            }
        info = dict(line.split(b":", 1) for line in client.ask("INFO").splitlines() if b":" in line)
        # The replication backlog fills slowly, up to its setting.
        memory = int(info[b"used_memory"]) - int(info[b"mem_replication_backlog"])
        return {
            "keys": client.ask("DBSIZE"),
            "KiB of memory": memory // KiB,
            "connections": int(info[b"connected_clients"]),
            "scripts": int(info[b"number_of_cached_scripts"]),
        }


class Steady(ShardsTest, DrillCommandTest):
    TIMES = {}
    workers = 2

    def start_cluster(self):
        self.servers = {
            "none": [self.redis() for _ in range(2)],
            "async": self.shard_servers()[0],
            "all": self.shard_servers()[0],
            "quorum": [self.redis() for _ in range(3)],
            "memcached": [self.memcached() for _ in range(2)],
        }
        at = {pool: [one.address for one in servers] for pool, servers in self.servers.items()}
        self.other_pools = {
            "none": {"backends": at["none"]},
            "async": {"consistency": "async", "backends": [at["async"]]},
            "all": {"consistency": "all", "backends": [at["all"]]},
            "quorum": {"consistency": "quorum", "backends": at["quorum"]},
            "memcached": {"protocol": "memcached", "consistency": "async", "backends": [at["memcached"]]},
        }
        changing = {"backends": [self.redis().address]}
        self.members = self.found("abc", changing)
        self.observer = self.join("o", self.members, changing, role="observer")
        self.wait_for_health()

    def wait_for_health(self):
        def problems():
            pages = [one.proxy.status() for one in self.members]
            return [
                (pool["name"], [one["reason"] for one in pool["backends"]])
                for page in pages
                for pool in page["pools"]
                if pool["name"] in self.servers and not pool["healthy"]
            ] + [one["id"] for page in pages for one in page["incidents"]["active"] if one["kind"] == "member_down"]

        with contextlib.suppress(AssertionError):
            return wait_until(lambda: not problems() or time.sleep(0.2), "health", 60)
        self.fail(f"{problems()}\n{self.members[0].cli('status').stdout}")

    def load(self, pool):
        one_round = memcached_round if pool == "memcached" else redis_round
        numbers = itertools.count()
        for member in itertools.cycle([*self.members, self.observer]):
            address = member.pools[pool]["listen"]
            try:
                with Resp(address, 10) as client:
                    for number in itertools.islice(numbers, 5 * RATE):
                        began = time.monotonic()
                        failed = any(isinstance(reply, Error) for reply in one_round(address, client, number))
                        self.rounds[pool, not failed] += 1
                        if self.is_over.wait(began + 1 / RATE - time.monotonic()):
                            return
            except (OSError, EOFError):
                self.rounds[pool, False] += 1
                if self.is_over.wait(0.1):
                    return

    def change_backends(self):
        """Each backend has a new name, as the pods behind a DNS name have."""
        member, address = self.members[0], f"{HOST}:{free_port()}"
        for number in itertools.count():
            name = f"pod-{number:07}"
            added, _ = member.change(
                do="backend add", pool="p", address=address, name=name, skip_check=True, no_migrate=True
            )
            self.rounds["changes", added == 200] += 1
            while (removed := member.change(do="backend remove", pool="p", name=name))[0] != 200:
                print(f"{name} is not removed: {removed}", flush=True)
                time.sleep(1)  # the outcome may be unknown
                if not member.state(address):
                    break
            if self.is_over.wait(0.4):
                return

    def levels(self):
        """Returns {(whose, unit): level}. Of several processes, the highest level counts."""
        found = collections.defaultdict(int)

        def note(whose, levels):
            for unit, level in levels.items():
                found[whose, unit] = max(found[whose, unit], level)

        for member in self.members:
            folder = Path(member.data_dir)
            log, reports = set(folder.rglob("log-*")), set(folder.rglob("*.json"))
            note(
                "voters",
                {
                    "KiB of memory": member.proxy.resident("RssAnon") // KiB,
                    "descriptors": member.proxy.descriptors(),
                    "KiB of Raft log": kib_of(log),
                    "KiB of drill reports": kib_of(reports),
                    "KiB on disk": kib_of(set(folder.rglob("*")) - log - reports),
                },
            )
        note("cluster", {"members and observers": len(self.members[0].members())})
        for pool, servers in self.servers.items():
            for server in servers:
                note(f"{pool} servers", server_levels(server))
        return found

    def restart_primaries(self):
        for pool in ("async", "all", "memcached"):
            primary = self.primary_of(self.members[0], self.servers[pool], pool)
            primary.kill()
            wait_until(
                lambda: self.primary_of(self.members[0], self.servers[pool], pool) is not primary, "the failover"
            )
            primary.start()

    def restart_quorum_server(self):
        """Always the same one, because a restart would hide what has grown on the others."""
        self.servers["quorum"][0].kill()
        self.servers["quorum"][0].start()

    def run_drill(self):
        harness.run(
            harness.QUORATE,
            "drill",
            "backend",
            self.servers["none"][0].address,
            "--flaky",
            "10%",
            "--for",
            "2s",
            *LENIENT,
            *QUICK,
            *admins(*self.members),
            env=self.env,
            cwd=self.folder,
            timeout=180,
        )

    def disturb_proxies(self):
        self.observer.kill()
        self.observer.start()
        self.members[2].proxy.freeze()
        time.sleep(1.5)
        self.members[2].proxy.thaw()

    def run_third(self):
        """Returns the median of each level. Each third has the same faults."""
        logs = [Path(one.proxy.log_path) for one in self.members]
        logged, changes = kib_of(logs), self.rounds["changes", True]
        samples = collections.defaultdict(list)
        for fault in (self.restart_primaries, self.restart_quorum_server, self.run_drill, self.disturb_proxies):
            end = time.monotonic() + SECONDS / 12
            fault()
            self.wait_for_health()
            while True:
                for what, level in self.levels().items():
                    samples[what].append(level)
                if time.monotonic() >= end:
                    break
                time.sleep(SECONDS / 240)
        # Most log lines tell of a change, and a busy host makes fewer changes.
        per_change = (kib_of(logs) - logged) * KiB // (self.rounds["changes", True] - changes)
        return {
            **{what: round(statistics.median(levels)) for what, levels in samples.items()},
            ("voters", "log bytes per change"): per_change,
        }

    def test_memory_keys_descriptors_and_disk_stay_level(self):
        self.start_cluster()
        self.rounds = collections.Counter()
        self.is_over = threading.Event()
        threads = [threading.Thread(target=self.load, args=[pool]) for pool in self.servers]
        threads.append(threading.Thread(target=self.change_backends))
        for thread in threads:
            thread.start()
        try:
            thirds = [self.run_third() for _ in range(3)]
        finally:
            self.is_over.set()
            for thread in threads:
                thread.join()

        rising = []
        print(f"\n{'':42}{'first':>9}{'middle':>9}{'last':>9}{'limit':>9}")
        for whose, unit in sorted(thirds[0]):
            levels = [third[whose, unit] for third in thirds]
            limit = BOUNDS.get(unit) or levels[1] * 11 // 10 + NOISE[unit]
            if levels[2] > limit:
                rising.append(f"{whose}: {unit}")
            print(
                f"{whose:18}{unit:24}"
                + "".join(f"{one:9,}" for one in (*levels, limit))
                + ("  RISES" if levels[2] > limit else "")
            )
        for load in (*self.servers, "changes"):
            good, bad = self.rounds[load, True], self.rounds[load, False]
            print(f"{load}: {good:,} rounds succeeded, and {bad:,} had an error")
            self.assertGreater(good, 2 * bad, load)
        self.assertEqual(len(list(Path(self.members[0].data_dir).rglob("*[0-9].json"))), 3, "the drills' reports")
        for server in self.servers["none"] + self.servers["async"] + self.servers["all"]:
            with Resp(server.address) as client:
                self.assertEqual([key for key in client.ask("KEYS", "~q:d:*") if client.ask("TTL", key) == -1], [])
        for server in self.servers["quorum"]:
            with Resp(server.address) as client:
                wait_until(
                    lambda: not client.ask("KEYS", "~q:[slt]:*"), "staging keys, locks and commit records to go", 60
                )
        try:
            self.wait_until_ready_for_drills(self.members)  # also the pool whose backends have changed
        except AssertionError:
            self.fail("".join(one.cli("status").stdout for one in self.members))
        self.assertEqual(rising, [])


if __name__ == "__main__":
    harness.main()
