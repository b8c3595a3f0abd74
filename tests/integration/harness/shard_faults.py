"""Helpers for tests of joining and failing over: a client that counts what was acknowledged, and
ways to look at servers and to break them.

On a slow machine a replica can be dropped and join again at any time. So a test waits for the
copies directly before each fault, and checks the data, not the steps.
"""

import contextlib
import glob
import os
import shutil
import time

from harness import wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.threads import Background

VIEW = "~q:view"


def ask(server, *words):
    """Returns the reply of the server itself. The server may have a `login`."""
    with Resp(server.address) as client:
        if hasattr(server, "login"):
            client.ask("AUTH", *server.login)
        return client.ask(*words)


def info(server):
    lines = ask(server, "INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def wait_for_logs(*servers):
    """Returns once the append-only files have all writes. Redis postpones a write behind a slow fsync, and rewrites
    the file after a full resync."""
    fields = "aof_rewrite_in_progress", "aof_rewrite_scheduled", "aof_buffer_length"
    wait_until(lambda: all(now.get(name, "0") == "0" for now in map(info, servers) for name in fields), "the logs")


def setting(server, name):
    return ask(server, "CONFIG", "GET", name)[1].decode()


@contextlib.contextmanager
def busy(server, killer=None):
    """The server answers -BUSY meanwhile. At the end, the client `killer` kills the script."""
    with Resp(server.address) as script, Resp(server.address) as client:
        script.send("EVAL", "while true do end", 0)
        wait_until(lambda: isinstance(client.ask("PING"), Error), "the server to be busy")
        yield
        assert (killer or client).ask("SCRIPT", "KILL") == b"OK"
        script.read()


@contextlib.contextmanager
def loading(server):
    """The server answers -LOADING meanwhile."""
    with Resp(server.address) as loader, Resp(server.address) as client:
        loader.ask_all(
            [
                ("DEBUG", "POPULATE", 3000, "filler"),
                ("CONFIG", "SET", "key-load-delay", 10_000, "loading-process-events-interval-bytes", 1024),
            ]
        )
        loader.send("DEBUG", "RELOAD")
        wait_until(lambda: isinstance(client.ask("PING"), Error), "the server to load")
        yield
        client.ask("CONFIG", "SET", "key-load-delay", 0)
        assert loader.read() == b"OK"


def view_at(server):
    """Returns the view in the server's mark, or 0."""
    return int((ask(server, "GET", VIEW) or b"0").split()[0])


def mark_with_view(server, view):
    """Returns the server's mark with another view."""
    return b"%d %s" % (view, ask(server, "GET", VIEW).split(b" ", 1)[1])


def restart_empty(server):
    server.kill()
    for file in glob.glob(os.path.join(server.folder, "*.rdb")):
        os.remove(file)
    server.start()


class Adder(Background):
    """Adds 0, 1, 2, … to the set `key`, one at a time, until stop()."""

    def __init__(self, address, key="added"):
        super().__init__()
        self.address = address
        self.key = key
        self.acknowledged = []  # (number, time at which it was sent, time of its reply)
        self.errors = []
        self.start()

    def loop(self):
        number = 0
        while not self.stopping.is_set():
            try:
                with Resp(self.address) as client:
                    while not self.stopping.wait(0.002):
                        number += 1
                        sent = time.monotonic()
                        reply = client.ask("SADD", self.key, number)
                        if isinstance(reply, Error):
                            self.errors.append(reply)
                        else:
                            self.acknowledged.append((number, sent, time.monotonic()))
            except (OSError, EOFError) as error:
                self.errors.append(error)
                self.stopping.wait(0.02)

    def goes_on(self):
        """Returns the time of the first reply to a write that is sent from now on."""
        known, now = len(self.acknowledged), time.monotonic()
        return wait_until(
            lambda: next((answered for _, sent, answered in self.acknowledged[known:] if sent > now), None),
            "a write to be acknowledged",
            30,
        )


class FaultsTest(ShardsTest):
    def adder(self, member, key="added"):
        adder = Adder(member.proxy.address(), key)
        self.addCleanup(adder.stop)
        adder.goes_on()
        return adder

    def server_with_file(self):
        """Returns a server that has a configuration file, as CONFIG REWRITE needs."""
        server = self.shard_server()
        server.kill()
        server.command.insert(1, self.write(f"{server.port}.conf", ""))
        return server.start()

    def break_disk(self, server):
        """Makes the server fail to save. A primary then refuses writes."""
        shutil.rmtree(server.folder)
        ask(server, "CONFIG", "SET", "save", "3600 1")
        ask(server, "BGSAVE")
        wait_until(lambda: info(server)["rdb_last_bgsave_status"] == "err", "the save to fail")

    def through(self, member, *words):
        """Returns the first reply of the proxy that is no error."""

        def reply():
            with Resp(member.proxy.address()) as client:
                value = client.ask(*words)
            return None if isinstance(value, Error) else [value]

        return wait_until(reply, f"{words[0]} to succeed")[0]

    def assert_nothing_lost(self, member, adder):
        adder.goes_on()
        adder.stop()
        kept = {int(one) for one in self.through(member, "SMEMBERS", adder.key)}
        self.assertEqual([number for number, *_ in adder.acknowledged if number not in kept], [])

    def fill(self, member, count=100):
        self.through(member, "MSET", *(word for n in range(count) for word in (f"k{n}", n)))

    def assert_filled(self, server, count=100):
        self.assertEqual(ask(server, "MGET", *(f"k{n}" for n in range(count))), [b"%d" % n for n in range(count)])

    def stage(self, member, server):
        """Returns "primary", the stage of a replica, or None."""
        for shard in self.shards(member):
            if shard["primary"] == server.address:
                return "primary"
            for one in shard["replicas"]:
                if one["address"] == server.address:
                    return one["stage"]
        return None

    def wait_for_stage(self, member, server, *stages):
        wait_until(lambda: self.stage(member, server) in stages, f"{server.address} to be one of {stages}", 40)

    def wait_until_replicates(self, member, replica, primary):
        """Waits until the map and the server agree that `replica` has a copy of `primary`."""

        def replicates():
            try:
                seen = info(replica)
            except EOFError:  # the fencing of a former primary may close every connection
                return False
            return (
                seen.get("master_link_status") == "up"
                and seen["master_replid"] == info(primary)["master_replid"]
                and self.stage(member, replica) == "in-sync"
                and self.stage(member, primary) == "primary"
            )

        wait_until(replicates, f"{replica.address} to replicate from {primary.address}", 40)

    def refusal(self, member, server):
        return next(
            (
                one.get("refusal", "")
                for pool in member.proxy.status()["pools"]
                for one in pool["backends"]
                if one["address"] == server.address
            ),
            "",
        )

    def wait_for_refusal(self, member, server, words):
        wait_until(lambda: words in self.refusal(member, server), f"a refusal with {words!r}")

    def found_with_links(self, servers, **pool):
        """Returns (member, links) for one shard whose servers reach each other through `links`.
        links.cut_both("", address) cuts the replicas off from the server at that address."""
        links = Links()
        self.addCleanup(links.close)
        backends = [
            [{"address": one.address, "replicate_from": links.front(one.address, one.address, {})} for one in servers]
        ]
        (member,) = self.found("a", {"consistency": "all", "backends": backends, **pool})
        self.wait_for_copies(member, [servers])
        return member, links
