"""Helpers for the tests of the owners of a quorum pool's keys."""

from harness import wait_until
from harness.resp import Resp
from harness.tcp import TcpRelay
from quorum.moves import MovesTest

FENCE = "~q:f:1"
MARK = b"this reply is lost"


class ReplyCutter(TcpRelay):
    """A relay in front of a server. Once for each release() of `cuts`, it closes the connection
    instead of passing on a reply that contains MARK."""

    def __init__(self, test, server, cuts):
        self.server, self.cuts = server, cuts
        super().__init__(test, server.address)

    def replies(self, pieces, number):
        for data in pieces:
            if MARK in data and self.cuts.acquire(blocking=False):
                return
            yield data


class OwnersTest(MovesTest):
    def fences(self, server):
        """Returns {slot: (term number, session, highest counter)}."""
        with Resp(server.address) as client:
            fields = client.ask("HGETALL", FENCE)
        return {
            int(slot): tuple(map(int, text.replace(b"|", b":").split(b":")))
            for slot, text in zip(fields[::2], fields[1::2])
            if slot.isdigit()
        }

    def wait_for_owners(self, members):
        wait_until(
            lambda: sum(self.replication(one)[0]["sweep"]["in_sync"] for one in members) == 4096,
            "all slots to be owned and swept",
            60,
        )

    def write_key(self, client, server, key):
        """Returns the key's slot and term ("T:S") after setting the key to "v"."""
        # This command travels alone, and so leaves its counter in the slot's field.
        self.assertEqual(client.ask("SETRANGE", key, 0, "v"), 1)
        with Resp(server.address) as direct:
            meta = wait_until(lambda: direct.ask("GET", f"~q:m:{key}"), "the server to have it")
        version = tuple(map(int, meta[1 : meta.index(b"|")].split(b":")))
        (slot,) = [slot for slot, fence in self.fences(server).items() if fence == version]
        return slot, "%d:%d" % version[:2]
