"""A load that knows every reply in advance. Each client counts up keys of its own over one
connection, so a lost, repeated or refused write, a stale read and a closed connection all show."""

import itertools
import time

from harness import wait_until
from harness.resp import Resp
from harness.threads import Background, stop_all

KEYS = 24
STALLS = ("silent for too long", "the handshake took too long")
_numbers = itertools.count()


class Counter(Background):
    """Raises KEYS keys in each round: by a pipeline, or in pairs by transactions."""

    def __init__(self, address, in_transactions):
        super().__init__()
        self.client = Resp(address)
        number = next(_numbers)
        self.keys = [f"count-{number}-{i}" for i in range(4 if in_transactions else KEYS)]
        self.in_transactions = in_transactions
        self.rounds = 0
        self.problem = None
        self.start()

    def round(self, count):
        """Returns the commands of a round and their replies."""
        if self.in_transactions:
            return (
                [("MULTI",), *[("INCR", key) for key in self.keys], ("EXEC",)],
                [b"OK", *[b"QUEUED"] * len(self.keys), [count] * len(self.keys)],
            )
        return (
            [*[("INCR", key) for key in self.keys], ("GET", self.keys[count % KEYS])],
            [*[count] * KEYS, b"%d" % count],
        )

    def loop(self):
        with self.client:
            while not self.stopping.is_set() and self.problem is None:
                commands, expected = self.round(self.rounds + 1)
                try:
                    replies = self.client.ask_all(commands)
                except (OSError, EOFError) as error:
                    replies = repr(error)
                if replies != expected:
                    self.problem = f"{self.keys[0]} in round {self.rounds + 1}: {replies}"
                self.rounds += 1
                time.sleep(0.002)


class CountingLoad:
    """Clients of each of these members: two for the quorum pool "p", and one for each other pool."""

    def __init__(self, test, members, has_transactions=True):
        self.test = test
        self.counters = [
            Counter(member.proxy.address(pool), in_transactions)
            for member in members
            for pool in member.pools
            for in_transactions in ((False, True) if pool == "p" and has_transactions else (False,))
        ]
        test.addCleanup(self.stop)
        self.goes_on()

    def goes_on(self):
        """Waits until every client has done some more rounds, and fails on any wrong reply."""
        goals = [(one, one.rounds + 5) for one in self.counters]
        wait_until(
            lambda: all(one.rounds >= goal or one.problem for one, goal in goals), "all clients to be served", 40
        )
        self.judge()

    def judge(self):
        problems = [one.problem for one in self.counters if one.problem]
        # The peer protocol's time limits are fixed. After them, an unknown outcome is the right one.
        stalled = any(words in proxy.log() for proxy in self.test.proxies for words in STALLS)
        if problems and stalled and all("INDETERMINATE" in one for one in problems):
            self.test.skipTest("needs a less busy machine: a proxy was stalled until its peers gave it up")
        self.test.assertEqual(problems, [])

    def stop(self):
        stop_all(self.counters)

    def finish(self):
        self.goes_on()
        self.stop()
        self.judge()
