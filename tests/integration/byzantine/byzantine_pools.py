"""Helpers for the tests of consistency = "byzantine"."""

from harness import wait_until
from harness.quorum import MAC_KEY
from harness.resp import Error
from quorum.moves import MovesTest

MODE = b'consistency is "byzantine"'


def scanned(client, *options):
    """Returns the keys of a whole SCAN, sorted."""
    cursor, found = b"0", []
    while True:
        reply = client.ask("SCAN", cursor, *options)
        if isinstance(reply, Error):
            raise AssertionError(f"SCAN: {reply!r}")
        cursor = reply[0]
        found += reply[1]
        if cursor == b"0":
            return sorted(found)


class ByzantineTest(MovesTest):
    def in_front_of(self, servers, proxies="abc", **settings):
        """Returns the members of a new cluster whose pool "p" is byzantine, and ready."""
        members = self.found(
            proxies,
            {"backends": [one.address for one in servers], "consistency": "byzantine", "mac_key": MAC_KEY, **settings},
        )
        wait_until(lambda: all(self.serves(one) for one in members), "the pool to serve", 30)
        self.wait_until_settled(members)
        return members

    def named(self, members):
        """Returns the addresses of the servers that any running member calls faulty."""
        return {
            address
            for member in members
            if member.runs()
            for address, backend in self.replication(member)[1].items()
            if backend.get("damage")
        }
