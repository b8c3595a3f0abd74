"""The longer cases of byzantine_operations_test.py: the servers drop tombstones, which takes several
sweeps, a pool is recovered, and keys are imported."""

import harness
from byzantine.byzantine_operations import KEYS, OperationsTest
from harness import QUORATE, run, wait_until
from harness.certificates import Authority
from harness.quorum import MAC_KEY
from harness.resp import Resp
from quorum.moves import META


class Tombstones(OperationsTest):
    def test_they_are_dropped_and_a_deleted_key_cannot_be_put_back(self):
        members, servers = self.byzantine()
        self.fill(members[0])
        self.ask(members[0], "SET", "gone", "old")
        self.wait_until_the_same(servers, 4)
        direct = [self.enterContext(Resp(one.address)) for one in servers]
        old_meta = direct[0].ask("GET", META + b"gone")
        with Resp(members[1].proxy.address()) as client:
            client.ask_all([("SET", f"gone{i}", i, "PX", 1 + i % 2 * 10**6) for i in range(2000)])
            client.ask_all([("DEL", "gone"), *(("DEL", f"gone{i}") for i in range(1, 2000, 2))])
        wait_until(lambda: not any(one.ask("KEYS", META + b"gone*") for one in direct), "the tombstones to go", 240)
        self.assertEqual(members[0].proxy.metric("quorate_backend_damaged"), 0)

        direct[0].ask("MSET", "gone", "old", META + b"gone", old_meta)
        servers[1].kill()
        for member in members:
            self.assertIsNone(self.ask(member, "GET", "gone"))
            self.assert_intact(member)


class Recovery(OperationsTest):
    def test_two_of_four_are_no_majority_and_a_recovery_says_what_it_gives_up(self):
        (member,), servers = self.byzantine(4, "a")
        self.wait_until_settled([member])
        self.fill(member)
        self.wait_until_the_same(servers, 4)
        for server in servers[:2]:
            server.kill()
        for server in servers[:2]:
            server.start()
        wait_until(lambda: self.replication(member)[0]["slots"]["frozen"] == 4096, "the slots to freeze")
        recover = ("pool", "recover", "--without", servers[0].address, "--without", servers[1].address)
        self.assertIn("does not hold for these slots", self.ok(member.cli(*recover, "--dry-run")))
        self.ok(member.cli(*recover, "--yes"))
        self.wait_until_settled([member])
        self.assert_intact(member)
        self.assertEqual(member.proxy.metric("quorate_backend_damaged"), 0)


class Import(OperationsTest):
    def test_strings_are_imported_into_servers_with_tls(self):
        authority = Authority(self.folder)
        self.top = {"tls": {"servers": authority.issue("proxy").profile()}}
        source, servers = self.redis(), [self.redis(tls=authority.issue("server")) for _ in range(4)]
        (member,) = self.found(
            "a",
            {
                "consistency": "byzantine",
                "mac_key": MAC_KEY,
                "backend_tls": "servers",
                "backends": [one.address for one in servers],
            },
        )
        self.wait_until_settled([member])
        with Resp(source.address) as client:
            client.ask_all([("SET", key, key) for key in KEYS])
        self.ok(run(QUORATE, "import", "redis", source.address, "--admin", member.admin, stdin="\n", env=self.env))
        self.assert_intact(member)


if __name__ == "__main__":
    harness.main()
