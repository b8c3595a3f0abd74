"""The building blocks of locks in a pool with consistency = "quorum": WATCH, scripts and
transactions that publish, and expiry on machines with wrong clocks."""

import time

import harness
from clients.replayed_clients import LOCK, UNLOCK
from harness import HOST, free_port, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp

MODE = b'consistency is "quorum"'


def transact(client, *commands):
    return client.ask_all([("MULTI",), *commands, ("EXEC",)])[-1]


class LocksTest(QuorumTest):
    def connect(self, member):
        return self.enterContext(Resp(member.proxy.address()))


class Watch(LocksTest):
    @slow
    def test_a_key_that_was_made_and_deleted_again_has_changed(self):
        members, _ = self.quorum(proxies="ab")
        one, other = map(self.connect, members)
        for key in ("k", "l", "m", ""):
            both = [("SET", key, 5), ("DEL", key)]
            script = "redis.call('set', KEYS[1], 5) redis.call('del', KEYS[1])"
            for changes in (
                both,
                [("SET", key, 5, "PX", 1)],
                [("RPUSH", key, 5), ("LPOP", key)],
                [("MULTI",), *both, ("EXEC",)],
                [("EVAL", script, 1, key)],
            ):
                for queued in ([("SET", key, 6)], []):
                    with self.subTest(changes=changes, queued=queued):
                        one.ask_all([("DEL", key), ("WATCH", key)])
                        other.ask_all(changes)
                        wait_until(lambda: one.ask("EXISTS", key) == 0, "the key to be gone")
                        self.assertIsNone(transact(one, *queued))
            one.ask("WATCH", key)
            self.assertEqual(transact(one), [])
            one.ask("WATCH", key)
            other.ask_all([("DEL", key), ("LPOP", key), ("EVAL", "return 1", 1, key)])
            self.assertEqual(transact(one, ("SET", key, 6)), [b"OK"])


class Publish(LocksTest):
    @slow
    def test_scripts_and_transactions_publish_once(self):
        members, _ = self.quorum(proxies="ab")
        client, listener = map(self.connect, members)
        listener.ask("SUBSCRIBE", "c")
        listener.ask("SSUBSCRIBE", "c")

        def heard(key):
            """Returns the messages so far. An end marker follows them through the key's owner."""
            self.assertEqual(transact(client, ("TYPE", key), ("PUBLISH", "c", "end"))[1], 0)
            return [(one[0], one[2]) for one in iter(listener.read, [b"message", b"c", b"end"])]

        for key, how, kind in (("k", "PUBLISH", b"message"), ("l", "SPUBLISH", b"smessage")):
            self.assertIsNone(client.ask("EVAL", LOCK, 1, key, "me", 600000))
            self.assertIsNone(client.ask("EVAL", UNLOCK, 2, key, "c", "you", how))
            self.assertEqual(client.ask("EVAL", UNLOCK, 2, key, "c", "me", how), 1)
            self.assertEqual(heard(key), [(kind, b"0")])

            # With a latch, an unlock that is sent twice counts once.
            client.ask_all([("EVAL", LOCK, 1, key, "me", 600000)] * 2)
            for freed in (0, 1, None):
                latch = f"redisson_unlock_latch:{{{key}}}:1"
                unlock = ("EVAL", UNLOCK, 3, key, "c", latch, "me", how)
                self.assertEqual(
                    client.ask_all([unlock, unlock, ("DEL", latch)]), [freed, freed, int(freed is not None)]
                )
            self.assertEqual(heard(key), [(kind, b"0")])

            self.assertEqual(transact(client, (how, "c", "x"), ("INCR", key), (how, "c", "y")), [0, 1, 0])
            client.ask_all([("WATCH", key), ("INCR", key)])
            self.assertIsNone(transact(client, ("INCR", key), (how, "c", "aborted")))
            self.assertEqual(heard(key), [(kind, b"x"), (kind, b"y")])

        channel_first = "redis.call('publish', KEYS[1], ARGV[1]) return {redis.call('get', KEYS[2])}"
        for message in (b"", b"a\r\n\0|b", b"x" * 100_000):
            self.assertEqual(client.ask("EVAL", channel_first, 2, "c", "k", message), [b"2"])
            self.assertEqual(heard("k"), [(b"message", message)])

        # A refused command changes nothing and publishes nothing.
        two_keys = "redis.call('incr', KEYS[1]) redis.call('publish', 'c', 1) redis.pcall('incr', KEYS[2])"
        for key, value in (("k", b"2"), ("absent", None)):
            self.assertIn(MODE, client.ask("EVAL", two_keys, 2, key, "l"))
            self.assertEqual(client.ask("MGET", key, key, key, "l"), [value] * 3 + [b"2"])
        for words in (
            ("EVAL_RO", channel_first, 2, "c", "k", "x"),
            ("EVAL", channel_first, 2, "c", "k"),
            ("EVAL", "redis.call('publish', 'c', string.rep('x', 2 ^ 23))", 1, "k"),
        ):
            self.assertIsInstance(client.ask(*words), Error)
        self.assertEqual(heard("k"), [])

        self.assertEqual(transact(client, ("PUBLISH", "c", "no key")), [0])
        self.assertEqual(listener.read()[2], b"no key")
        self.assertEqual(client.ask("EVAL", "return redis.call('publish', 'c', 2 ^ 52)", 0), 0)
        self.assertEqual(listener.read()[2], b"%d" % 2**52)


class NewerCommands(LocksTest):
    def test_the_refusal_names_the_mode(self):
        members, _ = self.quorum(proxies="a")
        client = self.connect(members[0])
        for words in (("HEXPIRE", "h", 9, "FIELDS", 1, "f"), ("DELEX", "k"), ("SET", "k", "v", "IFEQ", "w")):
            self.assertIn(MODE, client.ask(*words))
            self.assertIn(b"EXECABORT", transact(client, words))
        self.assertIn(b"unknown command", client.ask("HEX"))


@slow
class Clocks(LocksTest):
    LEASE_MS = 600_000

    def assert_held(self, members, keys):
        for client in map(self.connect, members):
            self.assertAlmostEqual(int(client.ask("TIME")[0]), time.time(), delta=300)
            for key in keys:
                self.assertAlmostEqual(client.ask("PTTL", key), self.LEASE_MS, delta=300_000)
                self.assertIsNone(client.ask("SET", key, "second holder", "NX"))

    def test_locks_hold_whatever_the_clocks_of_proxies_say(self):
        pool = {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum", "replicas": 3}
        listen = {name: f"{HOST}:{free_port()}" for name in "abc"}
        members = [
            self.member(name, pool, listen=listen[name], bootstrap=["=".join(one) for one in listen.items()])
            for name in listen
        ]

        def start(member, seconds):
            self.env = {**self.env, **self.set_clock(member.name, seconds)}
            member.start()

        def wait_for_skew(member, seconds):
            wait_until(
                lambda: abs(member.proxy.metric("quorate_clock_skew_seconds") - seconds) < 300,
                "the metric to tell the skew",
            )

        for member, seconds in zip(members, (0, 3600, -3600)):
            start(member, seconds)
        wait_until(lambda: all(map(self.serves, members)), "the pool to serve", 30)
        keys = [f"k{i}" for i in range(20)]
        self.connect(members[0]).ask_all([("SET", key, "x", "NX", "PX", self.LEASE_MS) for key in keys])
        self.assert_held(members, keys)
        wait_for_skew(members[1], 3600)
        wait_until(lambda: "clock of this machine differs" in members[1].proxy.log(), "a warning")

        self.set_clock("c", -7200)
        wait_for_skew(members[2], -7200)
        members[1].kill()
        start(members[1], 7200)
        wait_until(lambda: all(map(self.serves, members)), "the pool to serve again", 30)
        self.assert_held(members, keys)

    def test_scripts_and_transactions_do_not_go_by_the_clocks_of_servers(self):
        servers = [self.redis() for _ in range(3)]
        for server, seconds in zip(servers, (3600, -3600, 7200)):
            server.kill()
            server.command[:0] = ["env", *map("=".join, self.set_clock(server.port, seconds).items())]
            server.start()
        members = self.found(
            "a", {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        )
        wait_until(lambda: self.serves(members[0]), "the pool to serve", 30)
        client = self.connect(members[0])
        at = int(time.time()) + 600
        ways = (
            lambda *words: transact(client, words)[0],
            lambda *words: client.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "k", *words),
        )
        for run in ways * 3:
            run("SET", "k", "x", "PX", self.LEASE_MS)
            self.assertAlmostEqual(run("PTTL", "k"), self.LEASE_MS, delta=300_000)
            self.assert_held(members, ["k"])
            for words in (
                ("EXPIREAT", "k", at),
                ("PEXPIREAT", "k", at * 1000, "NX"),
                ("SET", "k", "exat", "EXAT", at),
                ("GETEX", "k", "pxat", at * 1000),
            ):
                client.ask("PERSIST", "k")
                run(*words)
                self.assertEqual(
                    [run("EXPIRETIME", "k"), run("PEXPIRETIME", "k"), client.ask("PEXPIRETIME", "k")],
                    [at, at * 1000, at * 1000],
                )
        self.assertAlmostEqual(int(ways[1]("TIME")[0]), time.time(), delta=300)


if __name__ == "__main__":
    harness.main()
