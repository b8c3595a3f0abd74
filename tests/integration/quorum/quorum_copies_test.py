"""Whatever a quorum pool has accepted reaches a server that returns or is added, also through a proxy
with little memory. A copy that cannot finish, and a transaction that cannot, are told as such."""

import random
import statistics

import harness
from harness import MiB, effort, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp

DEBUG = ("--enable-debug-command", "yes")
# Random bytes, because DUMP compresses. The scripts make values that no client could send to the proxy.
NOISE = "local noise = string.rep(ARGV[1], ARGV[2]) "


@slow
class Copies(QuorumTest):
    top = {"max_memory": "48MiB"}

    @staticmethod
    def digests(server, keys):
        with Resp(server.address, 60) as direct:
            return direct.ask("DEBUG", "DIGEST-VALUE", *keys)

    def status(self, member):
        return member.cli("status").stdout

    def wait_for_resync(self, member, server):
        with Resp(server.address) as direct:
            wait_until(lambda: direct.ask("EXISTS", "bits") and member.state(server.address) == "up", "the resync", 60)

    def test_values_that_do_not_fit_into_the_proxy_are_copied_in_pieces(self):
        (member,), servers = self.quorum(proxies="a", options=DEBUG, busy_timeout="30s")
        noise = random.Random(1).randbytes(MiB // 2)
        client = Resp(member.proxy.address(), 60)
        commands = [
            ("SETBIT", "bits", 8 * 30 * MiB, 1),
            *[("XADD", "stream", "*", "f", noise)] * 28,
            ("XGROUP", "CREATE", "stream", "g", 0),
            ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "stream", ">"),
            ("EVAL", NOISE + "redis.call('set', KEYS[1], noise)", 1, "text", noise, 26),
            ("SETRANGE", "text", 14 * MiB, noise),
            ("APPEND", "text", noise),
            ("EVAL", NOISE + "redis.call('hset', KEYS[1], 'small', 1, 'huge', noise)", 1, "hash", noise, 28),
            # MEMORY USAGE does not see the last element.
            ("RPUSH", "list", *[noise[:8000]] * 10),
            ("EVAL", NOISE + "redis.call('rpush', KEYS[1], noise)", 1, "list", noise, 28),
            ("PFADD", "counted", *range(5000)),
            ("PEXPIRE", "bits", 1_000_000),
            *[("SET", f"middling:{i}", noise[:400_000]) for i in range(effort(100))],
        ]
        for command in commands:
            self.assertNotIsInstance(client.ask(*command), Error, command[:2])
        keys = ["bits", "stream", "text", "hash", "list", "counted", "middling:0"]
        # One server may lag behind.
        wanted = [statistics.mode(copies) for copies in zip(*[self.digests(server, keys) for server in servers])]
        self.assertNotIn(b"0" * 40, wanted)

        servers[0].kill()
        servers[0].start()
        self.wait_for_resync(member, servers[0])
        self.assertEqual(self.digests(servers[0], keys), wanted)
        self.assertEqual(Resp(servers[0].address).ask("XPENDING", "stream", "g")[0], 1)

        added = self.redis(*DEBUG)
        self.ok(member.cli("backend", "replace", servers[1].address, added.address, "--yes"))
        self.assertEqual(self.digests(added, keys), wanted)
        for server in servers[0], servers[2], added:
            self.assertEqual(Resp(server.address).ask("KEYS", "~q:s:*"), [])
        self.assertLess(member.proxy.peak(), 48 * MiB * (10 if harness.SANITIZED else 1))

    def test_the_checks_of_plans_leave_no_memory_behind(self):
        (member,), servers = self.quorum(backends=8, proxies="a")
        added, before = self.redis(), member.proxy.resident("RssAnon")
        self.ok(member.cli("backend", "replace", servers[0].address, added.address, "--dry-run"))
        # Each server is checked on a thread, whose heap stays.
        most = 4 * MiB * (100 if harness.SANITIZED else 1)
        wait_until(lambda: member.proxy.resident("RssAnon") < before + most, "the memory to return")

    def test_a_resync_whose_sources_fail_is_not_told_as_a_wait(self):
        (member,), servers = self.quorum(proxies="a")
        self.assertEqual(Resp(member.proxy.address()).ask("SETBIT", "bits", 8 * MiB, 1), 0)
        for server in servers[1:]:
            Resp(server.address).ask("ACL", "SETUSER", "default", "-getrange")
        servers[0].kill()
        servers[0].start()
        wait_until(lambda: "key 'bits'" in self.status(member).split("CLUSTER")[0], "status to name the key")
        self.assertNotIn("ends by itself", self.status(member))
        Resp(servers[1].address).ask("ACL", "SETUSER", "default", "+getrange")
        self.wait_for_resync(member, servers[0])

    def test_a_right_that_is_taken_away_leaves_no_write_without_its_version(self):
        (member,), servers = self.quorum(proxies="a", busy_timeout="200ms", request_timeout="300ms")
        client = Resp(member.proxy.address())
        script = "redis.call('PEXPIRE', KEYS[1], 600000) return redis.call('LPUSH', KEYS[1], 'x')"
        for right in "pexpiretime", "persist", "type", "set":
            wait_until(lambda: isinstance(client.ask("RPUSH", right, "first"), int), "the list")
            for server in servers:
                Resp(server.address).ask("ACL", "SETUSER", "default", "-" + right)
            client.ask("EVAL", script, 1, right)
            for server in servers:
                self.assertNotIn(b"x", Resp(server.address).ask("LRANGE", right, 0, -1), right)
            for server in servers:
                Resp(server.address).ask("ACL", "SETUSER", "default", "+" + right)

    def test_every_member_tells_of_a_key_that_a_committed_transaction_cannot_write(self):
        members, servers = self.quorum(proxies="ab", busy_timeout="1s")
        self.wait_for_transactions(members)
        client = Resp(members[0].proxy.address())
        self.assertEqual(client.ask("RPUSH", "source", "x"), 1)
        for server in servers:
            Resp(server.address).ask("ACL", "SETUSER", "default", "-restore")
        client.ask("RENAME", "source", "target")
        for member in members:
            wait_until(lambda: "key 'target'" in self.status(member), "status to name the key")
        for server in servers:
            Resp(server.address).ask("ACL", "SETUSER", "default", "+restore")
        wait_until(lambda: client.ask("LRANGE", "target", 0, -1) == [b"x"], "the transaction to end")


del QuorumTest

if __name__ == "__main__":
    harness.main()
