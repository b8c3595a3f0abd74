"""Pools with only one database: SELECT, the setting `database`, and FLUSHDB of quorum pools."""

import harness
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Resp, encode

OUT_OF_RANGE = b"ERR DB index is out of range"


class OneDatabase(QuorumTest):
    def check_select(self, proxy, own, other):
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask_all([("SELECT", own), ("SET", "k", "own")]), [b"OK"] * 2)
            client.send_raw(encode("SELECT", other) + encode("SET", "k", "other"))
            self.assertEqual(client.read(), OUT_OF_RANGE)
            self.assertTrue(client.at_end())
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask("GET", "k"), b"own")
        wait_until(lambda: "limit=database" in "".join(proxy.events("client reached a limit")), "the log")

    def check_flush(self, members, *flush, count=50):
        keys = [f"k{i}" for i in range(count)]
        with Resp(members[0].proxy.address()) as first, Resp(members[-1].proxy.address()) as last:
            replies = first.ask_all([*[("SET", key, 1) for key in keys], flush, ("SET", "later", 1)])
            self.assertEqual(set(replies), {b"OK"})
            self.assertEqual(last.ask_all([("EXISTS", *keys), ("KEYS", "*")]), [0, [b"later"]])

    def test_backends_with_a_db(self):
        for own, other in ((0, 1), (1, 0)):
            proxy = self.quorate({"p": {"backends": [{"address": self.redis().address, "db": 3}], "database": own}})
            self.check_select(proxy, own, other)

    @slow
    def test_a_quorum_pool(self):
        self.other_pools = {"front": {"backends": [self.redis().address], "rule": [{"prefix": "k", "pool": "p"}]}}
        members, servers = self.quorum(database=1)
        self.check_select(members[0].proxy, 1, 2)
        with Resp(members[0].proxy.address("front")) as front:
            self.assertEqual(front.ask_all([("SELECT", 1), ("FLUSHALL",), ("GET", "k")])[2], b"own")
            self.assertRegex(front.ask_all([("SELECT", 2), ("GET", "k")])[1], b"has only database 1")
        self.check_flush(members, "FLUSHDB", count=600)
        servers[2].kill()
        self.check_flush(members, "FLUSHALL", "async")
        servers[1].kill()
        with Resp(members[0].proxy.address()) as client:
            self.assertEqual(client.ask("FLUSHDB", "now"), b"ERR syntax error")
            self.assertRegex(client.ask("FLUSHDB"), b"^(CLUSTERDOWN|INDETERMINATE) ")

    @slow
    def test_a_byzantine_pool(self):
        members, _ = self.byzantine(proxies="a")
        self.check_select(members[0].proxy, 0, 1)
        self.check_flush(members, "FLUSHDB")


if __name__ == "__main__":
    harness.main()
