"""One voter is far from the servers. It leaves the slots to the near voters, and no client notices."""

import itertools
import queue
import threading
import time

import harness
from harness import slow, wait_until
from harness.quorum import MAC_KEY
from harness.resp import Resp
from harness.shard_network import has_socket, inode_of_dialer
from harness.tcp import TcpRelay
from harness.threads import Background, stop_all
from quorum.moves import MovesTest


class DelayingRelay(TcpRelay):
    """Delays the requests of the member "c" by `delay` seconds."""

    def __init__(self, test, server, delay):
        self.test, self.delay, self.distant = test, delay, set()
        super().__init__(test, server.address)

    def serve(self, client, number):
        inode = inode_of_dialer(client)
        if any(one.config.endswith("/c.toml") and has_socket(one.pid, inode) for one in self.test.proxies):
            self.distant.add(number)
        super().serve(client, number)

    def requests(self, pieces, number):
        return self.delayed(pieces) if number in self.distant else pieces

    def delayed(self, pieces):
        waiting = queue.SimpleQueue()

        def receive():
            try:
                for piece in pieces:
                    waiting.put((time.monotonic() + self.delay, piece))
            except OSError:
                pass
            waiting.put(None)

        threading.Thread(target=receive, daemon=True).start()
        for due, piece in iter(waiting.get, None):
            time.sleep(max(0, due - time.monotonic()))
            yield piece


class Writer(Background):
    """Sends command(n) for n from 1 on, and notes each reply that is not reply(n)."""

    def __init__(self, stopping, address, command, reply):
        super().__init__(stopping)
        self.address, self.command, self.reply = address, command, reply
        self.count, self.wrong = 0, []

    def loop(self):
        with Resp(self.address, 30) as client:
            for self.count in itertools.count(1):
                if (reply := client.ask(*self.command(self.count))) != self.reply(self.count):
                    self.wrong.append((self.command(self.count), reply))
                if self.stopping.wait(0.05):
                    return


class DistantVoterTest(MovesTest):
    def start(self):
        """Each server has its own delay, so a write of c is on some of its replicas for a long time."""
        self.relays = [DelayingRelay(self, self.redis(), ms / 1000) for ms in (20, 40, 60, 20, 30, 40, 60)]
        backends = [one.address for one in self.relays]
        patient = {"request_timeout": "30s", "busy_timeout": "30s"}
        self.other_pools = {
            "z": {"backends": backends[3:], "consistency": "byzantine", "replicas": 4, "mac_key": MAC_KEY, **patient}
        }
        self.members = self.found("abc", {"backends": backends[:3], "consistency": "quorum", "replicas": 3, **patient})
        self.wait_for_transactions(self.members)
        return self.members

    @staticmethod
    def owned(member):
        """Returns the number of the member's slots in each pool."""
        return [pool["replication"]["owned_slots"] for pool in member.proxy.status()["pools"]]

    def wait_for_shares(self, *owners):
        def have_all():
            return [sum(one) for one in zip(*map(self.owned, owners))] == [4096, 4096]

        wait_until(have_all, f"{[one.name for one in owners]} to own all slots", 60)

    def write(self):
        """Returns running writers: of single keys in both pools, and of several keys."""
        self.stopping = threading.Event()
        self.addCleanup(self.stopping.set)
        writers = []
        for number, member in enumerate(self.members * 4):
            for pool in "pz":
                address = member.pools[pool]["listen"]
                writers.append(Writer(self.stopping, address, lambda _, key=number: ("INCR", key), lambda n: n))
        for member in self.members:
            writers.append(
                Writer(
                    self.stopping,
                    member.pools["p"]["listen"],
                    lambda n: ("MSET", f"x{n}", n, f"y{n}", n),
                    lambda _: b"OK",
                )
            )
        for writer in writers:
            writer.start()
        return writers

    def check(self, writers):
        counts = [one.count for one in writers]
        wait_until(lambda: all(one.count > count + 2 for one, count in zip(writers, counts)), "more writes")
        stop_all(writers)
        self.assertEqual([one.wrong[0] for one in writers if one.wrong], [])


@slow
class DistantVoter(DistantVoterTest):
    def test_it_owns_slots_only_while_the_near_voters_are_down(self):
        a, b, c = self.start()
        self.wait_for_shares(a, b, c)
        writers = self.write()
        self.wait_for_shares(a, b)
        self.check(writers)
        self.assertIn("pool p: voter c is far from the servers", a.cli("status").stderr)
        self.assertRegex(
            a.proxy.log(), r"voters far from the servers of p leave its slots to nearer ones: c \(\d+ ms\)"
        )

        a.end()
        self.wait_for_shares(b)
        b.kill()
        wait_until(lambda: self.serves(c), "the distant voter to take slots over", 60)
        for member in (a, b):
            member.start().wait_until_caught_up()
        self.wait_for_shares(a, b)
        wait_until(lambda: self.owned(c) == [0, 0], "the distant voter to own nothing")


del DistantVoterTest, MovesTest

if __name__ == "__main__":
    harness.main()
