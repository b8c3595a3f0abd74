"""Sixteen clients that connect, pipeline, block and subscribe, and check every reply. They run in
upgrade_test.py and in `make bench NAME=upgrade`."""

import threading
import time

from harness.resp import Resp
from harness.threads import Threads

PIPELINE = 20


class Load:
    """Four clients of each kind run until stop(). `problems` has each refused or lost connection and
    each wrong reply. `latencies` has the seconds of each round, by kind. A client rests for `pause`
    seconds after a round. `doubled` has a name for each PUBLISH that has counted its subscriber twice, as it
    may while two processes run."""

    KINDS = ("connect", "pipeline", "block", "subscribe")

    def __init__(self, address, pause):
        self.address = address
        self.pause = pause
        self.problems = []
        self.doubled = []
        self.latencies = {kind: [] for kind in self.KINDS}
        self.rounds = {f"{kind}-{number}": 0 for kind in self.KINDS for number in range(4)}
        self.stopping = threading.Event()
        self.threads = Threads(self._run, self.rounds)

    def stop(self):
        self.stopping.set()
        self.threads.join()

    def has_gone_on(self, rounds):
        """Returns True if each client has finished a round since `rounds` was copied, or one has failed."""
        return bool(self.problems) or all(self.rounds[name] > count for name, count in rounds.items())

    def _run(self, name):
        kind = name.split("-")[0]
        try:
            with Resp(self.address) as client, Resp(self.address) as partner:
                expect(client.ask_all([("SELECT", 1), ("CLIENT", "SETNAME", name)]), [b"OK", b"OK"])
                expect(partner.ask_all([("SELECT", 1), ("DEL", name)])[0], b"OK")
                while not self.stopping.wait(self.pause):
                    began = time.perf_counter()
                    getattr(self, "_" + kind)(client, partner, name, self.rounds[name])
                    self.latencies[kind].append(time.perf_counter() - began)
                    self.rounds[name] += 1
                expect(client.ask("CLIENT", "GETNAME"), name.encode())
        except (AssertionError, EOFError, OSError) as problem:
            self.problems.append(f"{name}: {problem!r}")

    def _connect(self, _client, _partner, name, number):
        with Resp(self.address) as client:
            expect(client.ask_all([("SELECT", 1), ("INCR", name)]), [b"OK", number + 1])

    @staticmethod
    def _pipeline(client, _partner, name, number):
        first = number * PIPELINE + 1
        expect(client.ask_all([("INCR", name)] * PIPELINE), list(range(first, first + PIPELINE)))

    @staticmethod
    def _block(client, partner, name, number):
        client.send("BLPOP", name, 0)
        expect(partner.ask("RPUSH", name, number), 1)
        expect(client.read(), [name.encode(), b"%d" % number])

    def _subscribe(self, client, partner, name, number):
        channel = name.encode()
        expect(client.ask("SUBSCRIBE", channel), [b"subscribe", channel, 1])
        count, message = partner.ask("PUBLISH", channel, number), [b"message", channel, b"%d" % number]
        if count == 2:
            self.doubled.append(name)
        else:
            expect(count, 1)
        expect(client.read(), message)
        reply = client.ask("UNSUBSCRIBE")
        expect(client.read() if count == 2 and reply == message else reply, [b"unsubscribe", channel, 0])


def expect(got, wanted):
    if got != wanted:
        raise AssertionError(f"got {got!r}, wanted {wanted!r}")
