"""The replayed libraries of Java, .NET and Go work as plain clients of each proxy, and as Sentinel clients."""

import harness
from clients.counting_clients import PASSWORD, SENTINEL, CountingClientsTest, sentinel_port
from clients.replayed_clients import LIBRARIES, Redisson
from harness import slow


@slow
class Replays(CountingClientsTest):
    def check(self, mode, sentinel_password="", **how):
        members = self.start(mode, sentinel_password=sentinel_password, **SENTINEL, **how)
        for kind in LIBRARIES:
            with self.subTest(kind.__name__), kind(PASSWORD, sentinel_password) as library:
                for member in members:
                    self.assertEqual(library.connect(member.proxy.address()).ask("SET", "k", "v"), b"OK")
                    self.assertEqual(
                        library.connect_by_sentinel(sentinel_port(member), "mymaster").ask("GET", "k"), b"v"
                    )
        with Redisson(PASSWORD, sentinel_password) as holder, Redisson() as other:
            client = holder.connect_by_sentinel(sentinel_port(members[1]), "mymaster")
            self.assertTrue(holder.lock(client, "order:1"))
            self.assertTrue(holder.renew(client, "order:1"))
            self.assertFalse(other.lock(client, "order:1"))
            self.assertTrue(holder.unlock(client, "order:1"))
            self.assertTrue(other.lock(client, "order:1"))

    def test_all(self):
        self.check("all")

    def test_quorum_with_append_only_files_and_a_password_for_sentinels(self):
        self.check("quorum", "for-sentinels", options=("--appendonly", "yes"))


if __name__ == "__main__":
    harness.main()
