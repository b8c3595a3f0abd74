"""Helpers for tests of pools with consistency = "quorum" or "byzantine"."""

import time

from harness import wait_until
from harness.cluster import ClusterTest
from harness.histories import Record
from harness.resp import Resp

MAC_KEY = "bWFjIGtleSBvZiB0aGUgdGVzdHMsIDMyIGJ5dGVzLi4="


class QuorumTest(ClusterTest):
    def quorum(self, backends=3, replicas=3, proxies="abc", options=(), **settings):
        """Returns (members, servers) of a new cluster whose quorum pool is ready. In the server
        `options`, "{}" is replaced by the server's number."""
        servers = [self.redis(*[one.format(i) for one in options]) for i in range(backends)]
        pool = {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": replicas, **settings}
        members = self.found(proxies, pool)
        wait_until(lambda: all(self.serves(one) for one in members), "the pool to serve", 30)
        return members, servers

    def byzantine(self, backends=4, proxies="abc", **settings):
        """Like quorum(), for a pool with consistency = "byzantine" and the key MAC_KEY."""
        return self.quorum(backends, 4, proxies, **{"consistency": "byzantine", "mac_key": MAC_KEY, **settings})

    @staticmethod
    def serves(member):
        """Returns True if writes and reads succeed through this proxy, for keys of many slots."""
        try:
            with Resp(member.proxy.address(), 5) as client:
                return all(
                    client.ask("SET", f"~{member.name}{i}", "x") == b"OK"
                    and client.ask("GET", f"~{member.name}{i}") == b"x"
                    for i in range(20)
                )
        except (OSError, EOFError):
            return False

    @staticmethod
    def wait_for_transactions(members):
        """A new cluster serves commands of several keys once it has raised its rules."""
        for member in members:
            with Resp(member.proxy.address()) as client:
                wait_until(lambda: client.ask("MSET", "~1", 1, "~2", 2) == b"OK", "MSET to succeed", 30)

    @staticmethod
    def route(member, key):
        with Resp(member.proxy.address()) as client:
            words = client.ask("QUORATE", "ROUTE", key)
        return dict(zip(words[::2], words[1::2]))

    def transaction_coordinator(self, members):
        """Returns the member that runs the commands of several keys, once all agree on it."""

        def agreed():
            names = {self.route(one, "~q:t:0")[b"owner"].decode() for one in members}
            return next((one for one in members if names == {one.name}), None)

        return wait_until(agreed, "one transaction coordinator that all know")

    def record(self, members, **options):
        record = Record([one.proxy.address() for one in members], **options)
        wait_until(lambda: record.count("acknowledged") > 50 or record.failures, "clients to be served")
        return record

    def go_on(self, record, seconds=1.0):
        """Waits until `seconds` have passed and more operations have been acknowledged."""
        begin, count = time.monotonic(), record.count("acknowledged")
        wait_until(
            lambda: time.monotonic() - begin > seconds
            and (record.count("acknowledged") > count + 20 or record.failures),
            "clients to be served again",
            30,
        )

    def settle(self, record):
        record.stop()
        print(record.judge(self))
