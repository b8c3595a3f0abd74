"""Tests consistency = "byzantine" on real servers: its commands, and damage that is done by hand to
one server. byzantine_liar_test.py has a server that lies all the time."""

import base64

import redis

import harness
from byzantine.byzantine_pools import MODE, ByzantineTest, scanned
from harness import MiB, effort, slow, wait_until
from harness.resp import Error, Resp
from harness.threads import Threads

FAR = 4_000_000_000  # seconds since the epoch

SERVED = [
    line.split()
    for line in f"""
    GET k; STRLEN k; TYPE k; TTL k; PTTL k; EXPIRETIME k; EXISTS k; PERSIST k; EXPIRE k 100; GETEX k; GETDEL k
    SET k v XX; SET k v NX; SET k w NX; SET k w GET; SET k x XX GET; SETNX k y; GETSET k value; STRLEN k; TYPE k
    EXPIREAT k {FAR}; EXPIRETIME k; GET k; EXPIREAT k {FAR + 1} LT; PEXPIREAT k {FAR}500 GT; PEXPIRETIME k
    SET k kept KEEPTTL; PEXPIRETIME k; PERSIST k; TTL k; GET k; GETEX k EXAT {FAR}; EXPIRETIME k; GETEX k PERSIST
    TTL k; EXPIRE k 100 XX; PEXPIRE k 100000 NX; GETSET k new; TTL k; EXPIRE k -1; GET k
    SETEX k 100 v; PSETEX k 100000 w; GETDEL k; GET k; SET k v PXAT 1; EXISTS k; SET k v; GETEX k PXAT 1; GET k
    SET k v EX 0; SET k v EX x; SET k v NX XX; SETEX k -1 v; GETEX k FOO; EXPIRE k x; EXPIRE k 1 NX XX
    GET; GET k k; SET k; INCR k 1
    SET a 1; SET b 2; MGET a missing b a; EXISTS a missing a; DEL a missing; UNLINK b; MGET a b
    """.replace(
        "\n", ";"
    ).split(
        ";"
    )
    if line.strip()
]
COUNTERS = [
    line.split()
    for line in f"""
    INCR n; INCRBY n 41; DECR n; DECRBY n -9; GET n; STRLEN n; EXPIREAT n {FAR}; INCR n; EXPIRETIME n
    INCRBY n x; INCRBY n 01; INCRBY n +1; INCRBY n 1.0; DECRBY n {-2 ** 63}; INCRBY n {2 ** 63}
    SET n {2 ** 63 - 2}; INCR n; INCR n; SET n {-2 ** 63}; DECR n; INCR n; SET n 007; INCR n; SET n -0; INCR n
    SET n text; DECR n; GET n; DEL n; DECRBY n 0; GET n
    """.replace(
        "\n", ";"
    ).split(
        ";"
    )
    if line.strip()
]
ABOUT_THE_CONNECTION = [
    line.split()
    for line in """PING; ECHO x; SELECT 0; CLIENT SETNAME me; CLIENT GETNAME
    UNWATCH; COMMAND GETKEYS MGET a b; COMMAND INFO nothing""".replace(
        "\n", ";"
    ).split(
        ";"
    )
]
REFUSED_ON_KEYS = [
    line.split()
    for line in """HSET k f v; LPUSH k v; SADD k v; ZADD k 1 v; XADD k * f v; PFADD k v
    APPEND k v; GETRANGE k 0 1; SETRANGE k 0 v; SETBIT k 0 1; INCRBYFLOAT k 1; TOUCH k; DUMP k; OBJECT ENCODING k
    MEMORY USAGE k; EVAL return 1 k; EVALSHA 0 1 k; FCALL f 1 k; MSET k v; MSETNX k v; RENAME k k; COPY k k
    BLPOP k 1; SORT k; SET k v IFEQ w; WATCH k""".replace(
        "\n", ";"
    ).split(
        ";"
    )
]
REFUSED = [
    line.split()
    for line in """MULTI; EXEC; DISCARD; EVAL return 0; SCRIPT LOAD return; SCRIPT KILL; FUNCTION LIST
    SUBSCRIBE c; PSUBSCRIBE c; SSUBSCRIBE c; PUBLISH c m; PUBSUB CHANNELS; CLIENT TRACKING on; MONITOR; RANDOMKEY
    CONFIG GET save; DEBUG SLEEP 0; LATENCY LATEST; LASTSAVE; COMMAND LIST
    HEXPIRE k 1 FIELDS 1 f; NOSUCH k; OBJECT NOSUCH k""".replace(
        "\n", ";"
    ).split(
        ";"
    )
]


def under(prefix, commands):
    """Returns the commands with a prefix before each key."""
    keys = ("k", "n", "a", "b", "missing")
    return [[prefix + word if word in keys else word for word in words] for words in commands]


class Commands(ByzantineTest):
    def test_the_string_commands_reply_like_a_server_and_all_others_are_refused(self):
        self.other_pools = {"front": {"backends": [self.redis().address], "rule": [{"prefix": "p:", "pool": "p"}]}}
        (member,) = self.in_front_of(
            [self.redis() for _ in range(4)],
            "a",
            compress_prefixes=["z:"],
            encrypt_prefixes=["s:"],
            encrypt_keys=[base64.b64encode(bytes(32 * [7])).decode()],
        )
        self.address, self.front = member.proxy.address(), member.proxy.address("front")
        for check in (
            self.check_replies,
            self.check_refusals,
            self.check_transactions,
            self.check_sizes,
            self.check_expiry,
            self.check_listings,
            self.check_default_clients,
        ):
            with self.subTest(check.__name__):
                check()
        self.assertEqual(self.named([member]), set())

    def assert_refused(self, reply, what=None):
        self.assertIsInstance(reply, Error, what)
        self.assertIn(MODE, reply, what)

    def check_replies(self):
        long = [
            ["SET", "k", "long " * 1000],
            ["STRLEN", "k"],
            ["EXPIREAT", "k", str(FAR)],
            ["GETEX", "k", "PERSIST"],
            ["GETSET", "k", ""],
            ["STRLEN", "k"],
            ["GETDEL", "k"],
        ]
        with Resp(self.redis().address) as server, Resp(self.address) as client:
            for protocol in (2, 3):
                server.ask("HELLO", protocol)
                client.ask("HELLO", protocol)
                commands = [*ABOUT_THE_CONNECTION, ["SET", "k", "v", "FOO"], *under("s:", SERVED + long)]
                for prefix in ("", "z:"):
                    commands += under(prefix, SERVED + long + COUNTERS + [["DEL", "n"]])
                for words in commands:
                    self.assertEqual(client.ask_raw(*words), server.ask_raw(*words), words)
            self.assertIn(b"encrypt_prefixes", client.ask("INCR", "s:n"))

    def check_refusals(self):
        with Resp(self.address) as client:  # phpredis would not throw on ERR
            self.assertRegex(client.ask("EVAL", "return 1", 1, "k"), b"^NOPERM ")
        with Resp(self.address) as client:
            for words in REFUSED + REFUSED_ON_KEYS + under("s:", REFUSED_ON_KEYS):
                self.assert_refused(client.ask(*words), words)
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")  # the client has seen that MULTI failed
        with Resp(self.front) as client:
            for words in under("p:", REFUSED_ON_KEYS) + [["MSET", "own", 1, "p:k", 2]]:
                self.assert_refused(client.ask(*words), words)
            self.assertEqual(
                client.ask_all([("SET", "p:k", 1), ("SET", "own", 2), ("MGET", "p:k", "own"), ("DEL", "p:k")]),
                [b"OK", b"OK", [b"1", b"2"], 1],
            )

    def check_transactions(self):
        with Resp(self.address) as client:
            replies = client.ask_all([("MULTI",), ("SET", "t", 1), ("INCR", "t"), ("EXEC",), ("GET", "t")])
            for reply in replies[:4]:
                self.assert_refused(reply)
            self.assertEqual((replies[3][:9], replies[4]), (b"EXECABORT", None))
        with Resp(self.front) as client:
            replies = client.ask_all(
                [
                    ("MULTI",),
                    ("SET", "p:t", 1),
                    ("EXEC",),
                    ("GET", "p:t"),
                    ("WATCH", "p:t"),
                    ("MULTI",),
                    ("SET", "t", 1),
                    ("EXEC",),
                    ("GET", "t"),
                ]
            )
            self.assert_refused(replies[1])
            self.assert_refused(replies[4])
            self.assertEqual((replies[2][:9], replies[3], replies[7:]), (b"EXECABORT", None, [None, None]))

    def check_sizes(self):
        with Resp(self.address) as client:
            for key in ("large", "z:large", "s:large", "k" * 4096):
                self.assertEqual(client.ask("SET", key, b"x" * MiB), b"OK")
                self.assert_refused(client.ask("SET", key, b"y" * (MiB + 1)))
                self.assertEqual(client.ask("EXPIRE", key, 100), 1)
                self.assertEqual(client.ask("GETDEL", key), b"x" * MiB)
            self.assert_refused(client.ask("MGET", "k", "k" * 4097))
            # The servers' replies to one batch of reads are larger than that for one value may be.
            keys = [f"large {i}" for i in range(12)]
            client.ask_all([("SET", key, b"x" * MiB) for key in keys])
            self.assertTrue(client.ask("MGET", *keys) == [b"x" * MiB] * 12)
            client.ask("DEL", *keys)

    def check_expiry(self):
        with Resp(self.address) as client:
            for key in ("lock", "z:lock", "s:lock"):
                self.assertEqual(client.ask("SET", key, "mine", "NX", "PX", 600_000), b"OK")
                self.assertIsNone(client.ask("SET", key, "yours", "NX", "PX", 600_000))
                self.assertEqual(client.ask("PEXPIRE", key, 10), 1)
                wait_until(lambda: client.ask("SET", key, "yours", "NX", "PX", 600_000), "the lock to expire")

    def check_listings(self):
        keys = sorted(b"p:list:%d" % i for i in range(100))
        with Resp(self.address) as client, Resp(self.front) as front:
            before = client.ask("DBSIZE")
            client.ask_all([("SET", key, 1) for key in keys])
            client.ask("DEL", *keys[90:])
            self.assertEqual(client.ask("DBSIZE"), before + 90)
            for one in (client, front):
                self.assertEqual(sorted(one.ask("KEYS", "p:list:*")), keys[:90])
                self.assertEqual(scanned(one, "MATCH", "p:list:*", "COUNT", 7, "TYPE", "string"), keys[:90])
            self.assertEqual(scanned(client, "TYPE", "hash"), [])
            self.assertEqual(client.ask("SCAN", 0, "MATCH", keys[0], "WITHTYPES"), [b"0", keys[:1], [None]])

    def check_default_clients(self):
        host, port = self.address.rsplit(":", 1)
        with redis.Redis(host, int(port), client_name="me") as client:
            self.assertEqual(client.execute_command("CLIENT", "SETINFO", "LIB-NAME", "test"), b"OK")
            self.assertEqual(client.info()["loading"], 0)
            described = client.command()
            self.assertEqual(len(described), client.command_count())
            self.assertEqual(
                [described["mget"][what] for what in ("arity", "first_key_pos", "last_key_pos")], [-2, 1, -1]
            )
            self.assertNotIn("hset", described)
            with self.assertRaisesRegex(redis.ResponseError, MODE.decode()):
                client.pipeline().set("t", 1).execute()
            self.assertEqual(client.pipeline(transaction=False).incr("t").get("t").execute(), [1, b"1"])


def meta(key):
    return "~q:m:" + key


# Each damage gets a server's client, the key, and the meta that the key had with the value "old".
DAMAGES = {
    "changed": lambda server, key, old: server.ask("SET", key, "666"),
    "put back": lambda server, key, old: server.ask("MSET", key, "old", meta(key), old),
    "deleted": lambda server, key, old: server.ask("DEL", key, meta(key)),
    "brought back": lambda server, key, old: server.ask("MSET", key, "old", meta(key), old),
    "no value": lambda server, key, old: server.ask("DEL", key),
    "no meta": lambda server, key, old: server.ask("DEL", meta(key)),
    "garbage meta": lambda server, key, old: server.ask("SET", meta(key), "garbage"),
    "huge version": lambda server, key, old: server.ask(
        "MSET", key, "666", meta(key), b"a4000000000000:1:1" + old[old.index(b"|") :]
    ),
    "other type": lambda server, key, old: server.ask_all([("DEL", key), ("HSET", key, "f", "v")]),
    "meta of a meta": lambda server, key, old: server.ask("HSET", meta(meta(key)), "f", "v"),
    "oversize": lambda server, key, old: server.ask("SET", key, b"x" * (10 * MiB)),
}


@slow
class ByHand(ByzantineTest):
    def setUp(self):
        super().setUp()
        self.servers = [self.redis() for _ in range(4)]
        self.members = self.in_front_of(self.servers)
        self.clients = [self.enterContext(Resp(one.proxy.address())) for one in self.members]
        self.faulty, self.lagging = (self.enterContext(Resp(one.address)) for one in self.servers[:2])

    def write_old(self, name, damages=tuple(DAMAGES)):
        """Returns {key: its meta} of one key for each damage."""
        keys = [f"{name}/{damage}" for damage in damages]
        self.assertEqual(self.clients[0].ask_all([("SET", key, "old") for key in keys]), [b"OK"] * len(keys))
        wait_until(
            lambda: self.faulty.ask("MGET", *keys) == self.lagging.ask("MGET", *keys) == [b"old"] * len(keys),
            "the servers to have the old values",
        )
        return {key: self.faulty.ask("GET", meta(key)) for key in keys}

    @staticmethod
    def right_value(key):
        return None if key.endswith("brought back") else b"100"

    def write_new(self, keys):
        for key in keys:
            value = self.right_value(key)
            self.assertIn(self.clients[1].ask(*(("SET", key, value) if value else ("DEL", key))), (b"OK", 1))
            wait_until(lambda: self.faulty.ask("GET", key) == value, "the server to have the new value")

    def damage(self, keys):
        for key, old in keys.items():
            DAMAGES[key.split("/")[1]](self.faulty, key, old)

    def assert_right(self, keys):
        for key in keys:
            for client in self.clients * 4:  # the server that is asked for the value changes
                self.assertEqual(client.ask("GET", key), self.right_value(key), key)

    def assert_exact_sums(self, keys):
        rounds = effort(10)
        commands = [("INCR", key) for key in keys] * rounds
        replies = []
        Threads(lambda client: replies.extend(zip(commands, client.ask_all(commands))), self.clients).join()
        self.assertEqual({key: reply for (_, key), reply in reversed(replies) if not isinstance(reply, int)}, {})
        for key in keys:
            self.assertEqual(int(self.clients[2].ask("GET", key)), int(self.right_value(key) or 0) + 3 * rounds, key)

    def wait_for_repair(self, keys):
        def unequal():
            states = []
            for server in self.servers:
                with Resp(server.address) as client:
                    states.append(
                        [
                            [client.ask("STRLEN", key), client.ask("GETRANGE", key, 0, 9), client.ask("GET", meta(key))]
                            for key in keys
                        ]
                    )
            self.left = {key: copies for key, *copies in zip(keys, *states) if copies.count(copies[0]) != 4}
            return self.left

        try:
            wait_until(lambda: not unequal(), "the repair", 60)
        except AssertionError:
            self.fail(f"not repaired: {self.left}")

    def test_damage_on_one_server_changes_no_reply_and_is_named_and_repaired(self):
        unread, read, counted = self.write_old("unread"), self.write_old("read"), self.write_old("counted")
        self.write_new({**unread, **read, **counted})
        self.assertEqual(self.named(self.members), set())

        with self.subTest("while a correct server is paused"):
            # Commands may fail if the faulty server's connection is closed meanwhile, as for an oversize value.
            paused = self.write_old("paused", ["changed", "put back", "deleted", "brought back"])
            self.servers[1].freeze()
            try:
                self.write_new(paused)
                self.damage(paused)
                self.assert_right(paused)
                self.assert_exact_sums(paused)
            finally:
                self.servers[1].thaw()
            self.wait_until_settled(self.members)

        self.damage({**unread, **read, **counted})
        self.assert_right(read)
        self.assert_exact_sums(counted)
        self.assertEqual(
            scanned(self.clients[0], "MATCH", "read/*"), sorted(key.encode() for key in read if self.right_value(key))
        )

        with self.subTest("while a correct server has missed the write"):
            missed, missed_counted = self.write_old("missed"), self.write_old("missed and counted")
            self.lagging.ask("CONFIG", "SET", "min-replicas-to-write", 1)
            self.write_new({**missed, **missed_counted})
            self.damage({**missed, **missed_counted})
            self.lagging.ask("CONFIG", "SET", "min-replicas-to-write", 0)
            self.assert_right(missed)
            self.assert_exact_sums(missed_counted)

        self.wait_for_repair([*unread, *read, *counted, *missed, *missed_counted, *paused])
        self.assert_right(unread)
        self.assertEqual(
            wait_until(lambda: self.named(self.members), "the server to be named"), {self.servers[0].address}
        )


if __name__ == "__main__":
    harness.main()
