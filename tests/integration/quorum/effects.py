"""Helpers for the tests of scripts whose effects a quorum pool copies to its other servers."""

from harness import wait_until
from harness.quorum import QuorumTest
from harness.resp import Resp
from quorum.stored_values import values_at


class EffectsTest(QuorumTest):
    def pool_of(self, *programs):
        """Returns (member, servers). Each server trims streams in other steps."""
        servers = [
            self.redis("--stream-node-max-entries", str(i + 1), program=program) for i, program in enumerate(programs)
        ]
        (member,) = self.found(
            "a",
            {
                "backends": [one.address for one in servers],
                "replicas": 3,
                "consistency": "quorum",
                "request_timeout": "30s",
            },
        )
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        return member, servers

    def expect_equal(self, servers, keys):
        def metas_at(server):
            with Resp(server.address) as client:
                return tuple(client.ask("MGET", *["~q:m:" + key for key in keys]))

        wait_until(lambda: len({metas_at(one) for one in servers}) == 1, "the last writes", 60)
        first, *others = [values_at(one, keys) for one in servers]
        for other in others:
            for key in keys:
                if (other[key][1], first[key][1]) != (None, None):  # a tombstone goes at any time
                    self.assertEqual(other[key], first[key], key)
        for server in servers:
            with Resp(server.address) as client:
                self.assertLess(max(client.ask_all([("PTTL", key) for key in keys])), 0)
