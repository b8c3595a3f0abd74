"""One power failure, and the checker that judges it. Both are the same for each mode, and for Sentinel and Redis Cluster.

Clients write in three rounds. All files have round 1, only the files of the *newer* servers have round 2, and no file
has round 3, unless the servers sync every write. The checker learns what each file has from a plain server that loads
a copy of it. A value's length tells its round, also if it is encrypted.
"""

import glob
import os
import shutil
import signal
import time

from codec.policies import MAGIC
from harness import wait_until
from harness.resp import Error, Resp
from harness.shard_faults import ask, info
from harness.shards import ShardsTest
from power.cells import PERSISTENCE

KEYS = [f"key:{number}" for number in range(100)]
# The newer files have fewer keys.
DELETED, SECOND, THIRD = KEYS[:20], KEYS[20:60], KEYS[60:80]
ROUND_BYTES, ENCRYPTION_BYTES = 10, 49


def value_of(key, number):
    return key.encode().ljust(number * ROUND_BYTES, b".")


def rounds_at(server):
    """Returns {key: round} for the values that the server itself has."""
    with Resp(server.address) as client:
        client.ask("READONLY")  # for a replica of a Redis Cluster, whose nodes also refuse the keys of others
        values = client.ask_all([("GET", key) for key in KEYS])
    assert not any(isinstance(one, Error) and not one.startswith(b"MOVED") for one in values), values
    return {
        key: (len(value) - ENCRYPTION_BYTES * value.startswith(MAGIC)) // ROUND_BYTES
        for key, value in zip(KEYS, values)
        if value is not None and not isinstance(value, Error)
    }


def with_deletes(rounds):
    """The deletes are acknowledged before the rest of round 2 is sent. So data with a later value has them."""
    return {**dict.fromkeys(DELETED, 2), **rounds} if max(rounds.values(), default=0) >= 2 else rounds


def poll(condition, what, seconds=90):
    """Asks less often than wait_until(), because many cells run side by side."""
    began = time.monotonic()
    return wait_until(lambda: condition() or time.sleep(min(1, (time.monotonic() - began) / 4)), what, seconds)


class Site(ShardsTest):
    """A service with its servers. A subclass implements the methods that are empty here."""

    gap = 4  # seconds between two steps of the boot; longer than each timer that gives up a dead server

    def build(self):
        """Starts the service. Sets `groups`, the lists of servers that have the same keys; `newer`; and `lagging`, the
        servers that may lack an acknowledged write even if they sync every write."""

    def begin_activity(self):
        """Returns at the cell's moment. Sets `targets`, the new servers, and `moved`, the keys that only they own."""

    def send(self, commands):
        """Returns the service's replies to commands on one key each."""

    def deciders(self):
        """Returns the running processes other than the servers."""

    def start_deciders(self):
        pass

    def give_up_newer(self):
        """Does what an operator does to go on while the newer servers are down."""

    def settle(self):
        """Returns when the service serves, and has decided on each server."""

    def reports_loss(self):
        return False

    def start_shards(self, start_pair):
        """The first shard's replica will have the newer file, and the second shard's primary."""
        self.groups = first, second = [start_pair(), start_pair()]
        self.newer, self.lagging = [first[1], second[0]], [second[1]]

    def server(self, *options):
        return self.shard_server(*PERSISTENCE[self.cell.persistence], *options)

    def write_round(self, number, keys):
        replies = self.send([("SET", key, value_of(key, number)) for key in keys])
        self.assertEqual(set(replies), {b"OK"})
        self.acknowledged.update(dict.fromkeys(keys, number))

    def note_logs(self, servers):
        """The present end of each log is what will have reached the disk."""
        for server in servers:
            wait_until(lambda: info(server).get("aof_buffer_length", "0") == "0", "the log to be written")
            self.synced[server] = {path: os.path.getsize(path) for path in self.logs_of(server)}

    @staticmethod
    def logs_of(server):
        return glob.glob(f"{server.folder}/*/*.incr.aof")

    def store(self, servers):
        self.note_logs(servers)
        for server in servers if self.cell.persistence == "snapshots" else ():
            wait_until(lambda: ask(server, "SAVE") == b"OK", "the end of another save")

    def fail_power(self, servers):
        """kill -9 leaves what the kernel has not synced, so this also cuts the logs. A rewritten log was synced."""
        children = [*self.deciders(), *(one.child for one in servers)]
        for child in children:
            child.expects_end = True
            child.signal(signal.SIGKILL)
        for child in children:
            child.kill()
        for server in self.lagging if self.cell.persistence == "always" else servers:
            if set(self.logs_of(server)) == set(self.synced[server]):
                for path, size in self.synced[server].items():
                    os.truncate(path, size)

    def rounds_in_files(self, server):
        if not os.listdir(server.folder):
            return {}
        copy = shutil.copytree(server.folder, server.folder + ".copy")
        plain = self.redis(*PERSISTENCE[self.cell.persistence], "--dir", copy)
        wait_until(lambda: info(plain)["loading"] == "0", "the copy to be loaded")
        rounds = rounds_at(plain)
        plain.kill()
        return with_deletes(rounds)

    def boot(self, servers):
        older = [one for one in servers if one not in self.newer]
        first, last = (self.newer, older) if self.cell.order == "newer_first" else (older, self.newer)

        def start(some):
            for server in some:
                server.start()

        if self.cell.order == "proxies_last":
            start(servers)
            return self.start_deciders()
        self.start_deciders()
        time.sleep(self.gap / 2)  # the pace of the boot
        start(first)
        time.sleep(self.gap)
        if self.cell.order == "newer_given_up":
            self.give_up_newer()
        return start(last)

    def read(self):
        """Returns {key: round} as clients see it, with 0 for a missing key. Returns None while a read fails."""
        try:
            values = dict(zip(KEYS, self.send([("GET", key) for key in KEYS])))
        except (OSError, EOFError) as error:
            values = {"": Error(repr(error).encode())}
        self.read_errors = {value for value in values.values() if isinstance(value, Error)}
        if self.read_errors:
            return None
        rounds = {key: len(value or b"") // ROUND_BYTES for key, value in values.items()}
        self.assertEqual(
            {key: value for key, value in values.items() if value and value != value_of(key, rounds[key])}, {}
        )
        return {key: number or (2 if key in DELETED else 0) for key, number in rounds.items()}

    def measure(self, cell):
        """Runs the scenario, and returns its outcome."""
        self.cell, self.acknowledged, self.synced, self.targets, self.moved = cell, {}, {}, [], set()
        self.build()
        servers = [server for group in self.groups for server in group]
        self.write_round(1, KEYS)
        for first, *others in self.groups:
            wait_until(lambda: all(rounds_at(one) == rounds_at(first) for one in others), "equal copies")
        for server in servers:
            wait_until(
                lambda: (now := info(server))["aof_rewrite_in_progress"] == now["aof_rewrite_scheduled"] == "0", "a log"
            )
        self.store(servers)
        first_keys = {server: set(rounds_at(server)) for server in servers}
        self.begin_activity()
        # A copy that a migration has made too early, or has left behind, does not count.
        owned = {server: keys - self.moved for server, keys in first_keys.items()}
        owned.update(dict.fromkeys(self.targets, self.moved))
        servers += self.targets
        self.note_logs(servers)
        self.assertEqual(self.send([("DEL", key) for key in DELETED]), [1] * len(DELETED))
        self.acknowledged.update(dict.fromkeys(DELETED, 2))
        self.write_round(2, SECOND)
        for server in self.newer:
            wait_until(
                lambda: all(key in self.moved or self.acknowledged[key] == n for key, n in rounds_at(server).items()),
                "round 2 at the newer servers",
            )
        self.store(self.newer)
        self.write_round(3, THIRD)
        self.fail_power(servers)
        self.files = {
            server: {key: number for key, number in self.rounds_in_files(server).items() if key in owned[server]}
            for server in servers
        }
        self.boot(servers)
        self.settle()
        self.served = poll(self.read, "each key to be readable")
        return self.outcome()

    def older_than_files(self, without=()):
        """Returns the keys for which a file has a later write than clients see, or had one before the activity."""
        files = [rounds for server, rounds in self.files.items() if server not in without]
        files.append(dict.fromkeys(KEYS, 0 if self.cell.persistence == "nothing" else 1))
        return [key for key in KEYS if any(rounds.get(key, 0) > self.served[key] for rounds in files)]

    def outcome(self):
        """Each number counts keys."""
        overwritten = set()
        for server, rounds in self.files.items():
            now = with_deletes(rounds_at(server))
            overwritten |= {key for key, number in rounds.items() if number > max(self.served[key], now.get(key, 0))}
        return {
            "lost": sum(self.served[key] < self.acknowledged[key] for key in KEYS),
            "older_than_files": len(self.older_than_files()),
            "overwritten": len(overwritten),
            "is_reported": self.reports_loss(),
        }
