"""Keys that begin with ~q:d: belong to a drill. Other clients can neither use nor see them."""

import time

import harness
from drill.drills import Drill
from harness import connect, slow, wait_until
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest

OWN = [b"own:%d" % i for i in range(3)]
CANARIES = [b"~q:d:1:%d" % i for i in range(300)]


def scan(client):
    keys, cursor = set(), b"0"
    for _ in range(1000):
        cursor, some = client.ask("SCAN", cursor, "COUNT", "50")
        keys.update(some)
        if cursor == b"0":
            break
    return sorted(keys)


def write(client, *words):
    wait_until(lambda: client.ask(*words) == b"OK", "a write to succeed")


class RedisKeys(ShardsTest):
    def client(self, proxy, *greeting):
        def attempt():
            client = Resp(proxy.address())
            self.addCleanup(client.close)
            return client.ask(*greeting) == b"OK" and client

        return wait_until(attempt, "a login")

    def assert_hidden(self, client):
        def ask(*words):
            def answer():
                reply = client.ask(*words)
                return not isinstance(reply, Error) and [reply]

            return wait_until(answer, f"a reply to {words[0]}")[0]

        self.assertEqual(sorted(ask("KEYS", "*")), OWN)
        self.assertEqual(ask("KEYS", "~q:*"), [])
        self.assertEqual(scan(client), OWN)
        self.assertEqual(ask("DBSIZE"), len(OWN))
        for _ in range(5):
            self.assertIn(ask("RANDOMKEY"), OWN)
        self.assertRegex(ask("INFO", "keyspace"), rb"db\d:keys=%d,expires=0" % len(OWN))

    def check_pool(self, proxy):
        client = self.client(proxy, "AUTH", "word")
        for key in OWN:
            write(client, "SET", key, "v")
        with Drill(proxy) as drill:
            # The same worker serves all connections, so it knows of the drill from here on.
            canary = self.client(proxy, "QUORATE", "DRILL", drill.secret)
            for wrong in ("", "0" * 32, drill.secret[:-1], drill.secret + "0"):
                with connect(proxy.address()) as stranger, stranger.makefile("rb") as replies:
                    stranger.sendall(encode("QUORATE", "DRILL", wrong) + encode("GET", CANARIES[0]))
                    self.assertEqual(replies.read(), b"-ERR no drill with this secret is running\r\n")
            for key in CANARIES:
                write(canary, "SET", key, "v", "EX", "600")
            for words in (
                ["GET", OWN[0]],
                ["DEL", CANARIES[0], OWN[0]],
                ["FLUSHALL"],
                ["KEYS", "*"],
                ["GET", "~q:view"],
                ["EVAL", "return 1", "1", CANARIES[0]],
                ["MONITOR"],
                ["SET", OWN[0], "x" * 200_000],
                ["QUORATE", "STATUS"],
                ["RESET"],
            ):
                self.assertIn(b"NOPERM", canary.ask(*words), words[0])
            many = [word for i in range(20_000) for word in (f"k{i}", "v")]
            for words in (
                ["GET", CANARIES[0]],
                ["MGET", OWN[0], CANARIES[0]],
                ["DEL", CANARIES[0]],
                ["SET", CANARIES[0], "x" * 200_000],
                ["EVAL", "return 1", "1", CANARIES[0]],
                ["MSET", *many, CANARIES[0], "x"],
                ["RENAME", OWN[0], CANARIES[0]],
                ["COPY", OWN[0], CANARIES[0], "REPLACE"],
                ["BLPOP", CANARIES[0], "1"],
                ["SORT", "none", "STORE", CANARIES[0]],
                ["OBJECT", "ENCODING", CANARIES[0]],
                ["BITOP", "NOT", CANARIES[0], OWN[0]],
                ["WATCH", CANARIES[0]],
            ):
                self.assertIsInstance(client.ask(*words), Error, words[0])
            self.assertIsInstance(client.ask_all([("MULTI",), ("DEL", CANARIES[0]), ("EXEC",)])[2], Error)
            wait_until(lambda: canary.ask("GET", CANARIES[0]) == b"v", "the unchanged value")
            self.assert_hidden(client)
        # The drill has ended without deleting its keys, as if it was killed.
        self.assert_hidden(client)
        with Drill(proxy):
            self.assertTrue(canary.at_end())
            self.assertIn(b"no drill", client.ask("QUORATE", "DRILL", drill.secret))

    def test_a_pool_of_one_server(self):
        backend = {"address": self.redis().address, "db": 2}
        self.check_pool(self.quorate({"p": {"backends": [backend], "password": "word"}}, workers=1))

    def test_a_sharded_pool(self):
        self.check_pool(self.redis_pool(3, workers=1, password="word")[0])

    def test_a_pool_with_replicas(self):
        (member,) = self.found_with_shards(self.shard_servers(2, 2), password="word")
        self.check_pool(member.proxy)

    @slow
    def test_a_quorum_pool(self):
        (member,) = self.found(
            "a", {"consistency": "quorum", "password": "word", "backends": [self.redis().address for _ in range(3)]}
        )
        self.check_pool(member.proxy)

    def test_the_last_checks_ask_the_primary_although_replicas_serve_reads(self):
        (shard,) = self.shard_servers(1, 2)
        (member,) = self.found_with_shards([shard], "async", reads="replica")
        (replica,) = (one for one in shard if one is not self.primary_of(member, shard))
        with Drill(member) as drill, Resp(replica.address) as copy:
            canary = self.client(member.proxy, "QUORATE", "DRILL", drill.secret)
            for _ in range(20):
                canary.ask("smembers", CANARIES[0])
            self.assertNotIn(b"smembers", copy.ask("INFO", "commandstats"))
            wait_until(
                lambda: canary.ask("SMEMBERS", CANARIES[0]) == [] and b"smembers" in copy.ask("INFO", "commandstats"),
                "a read from the replica",
            )

    def test_the_second_command_of_a_new_canary_does_not_wait_for_the_first_reply(self):
        server = self.redis()
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        with Drill(proxy) as drill:
            canaries = [self.client(proxy, "QUORATE", "DRILL", drill.secret) for _ in range(8)]
            write(canaries[0], "SET", CANARIES[0], "0")
            server.freeze()
            for canary in canaries:
                canary.send_raw(encode("INCRBY", CANARIES[0], 1) * 2)
            time.sleep(0.05)
            server.thaw()
            pairs = [(canary.read(), canary.read()) for canary in canaries]
            self.assertEqual([second - first for first, second in pairs], [1] * len(canaries))

    def test_a_plain_info_walks_no_keys(self):
        server = self.redis()
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        with Drill(proxy) as drill, Resp(proxy.address()) as client, Resp(server.address) as direct:
            self.client(proxy, "QUORATE", "DRILL", drill.secret)
            self.assertIn(b"# Keyspace", client.ask("INFO"))
            self.assertNotIn(b"cmdstat_keys", direct.ask("INFO", "commandstats"))

    def test_a_server_without_scripts_still_answers(self):
        server = self.redis("--rename-command", "EVAL", "")
        proxy = self.quorate({"p": {"backends": [server.address]}}, workers=1)
        with Drill(proxy) as drill, Resp(proxy.address()) as client:
            write(self.client(proxy, "QUORATE", "DRILL", drill.secret), "SET", CANARIES[0], "v")
            self.assertEqual((client.ask("KEYS", "*"), scan(client)), ([], []))
            self.assertIsNone(client.ask("RANDOMKEY"))
            self.assertEqual(client.ask("DBSIZE"), 1)

    def test_no_listener_hears_the_secret_and_no_subscriber_hears_of_the_keys(self):
        server = self.redis("--notify-keyspace-events", "KEA")
        users = "user default on nopass ~* &* +@all"
        proxy = self.quorate({"p": {"backends": [server.address], "users": users}}, workers=1)
        with Drill(proxy) as drill, Resp(proxy.address()) as monitor, Resp(proxy.address()) as events, Resp(
            proxy.address()
        ) as tracker, Resp(proxy.address()) as client:
            self.assertEqual(monitor.ask("MONITOR"), b"OK")
            events.ask("PSUBSCRIBE", "__key*")
            tracker.ask("HELLO", "3")
            self.assertEqual(tracker.ask("CLIENT", "TRACKING", "ON", "BCAST"), b"OK")
            write(self.client(proxy, "QUORATE", "DRILL", drill.secret), "SET", CANARIES[0], "v")
            write(client, "SET", "own", "v")
            self.assertEqual(events.read()[2], b"__keyspace@0__:own")
            self.assertEqual(tracker.read(), [b"invalidate", [b"own"]])

            def shows_own_write():
                line = monitor.read()
                self.assertNotIn(drill.secret.encode(), line)
                return b'"own"' in line

            wait_until(shows_own_write, "MONITOR to show the client's write")


class MemcachedKeys(harness.Test):
    def talker(self, proxy):
        """Returns a function that sends bytes, and returns the next line."""
        connection = connect(proxy.address())
        file = connection.makefile("rb")
        self.addCleanup(connection.close)
        self.addCleanup(file.close)

        def ask(request=b""):
            connection.sendall(request)
            return file.readline()

        return ask

    def listing(self, ask, command):
        def whole_list():
            lines = [ask(command)]
            while lines[-1].startswith((b"key=", b"ITEM")):
                lines.append(ask())
            return b"own" in b"".join(lines) and lines[-1] == b"END\r\n" and lines[:-1]

        return wait_until(whole_list, "the server to list its keys")

    def test_only_the_drill_uses_its_keys_and_no_list_has_them(self):
        proxy, _ = self.memcached_pool(2, workers=1, users="user app on >word")
        client = self.talker(proxy)
        self.assertEqual(client(b"set login 0 0 8\r\napp word\r\n"), b"STORED\r\n")
        self.assertEqual(client(b"set own 0 0 1\r\nv\r\n"), b"STORED\r\n")
        with Drill(proxy) as drill:
            login = b"quorate drill %s\r\n" % drill.secret.encode()

            def logged_in():
                ask = self.talker(proxy)
                return ask(login) == b"OK\r\n" and ask

            canary, stranger = wait_until(logged_in, "the proxy to accept the secret"), self.talker(proxy)
            self.assertIn(b"no drill with this secret", stranger(b"quorate drill guess\r\nget ~q:d:1:0\r\n"))
            self.assertEqual(stranger(), b"")
            for key in CANARIES:
                self.assertEqual(canary(b"set %s 0 600 1\r\nv\r\n" % key), b"STORED\r\n")
            for request in (b"get own", b"get ~q:d:1:0 own", b"mg own v", b"flush_all", b"lru_crawler metadump all"):
                self.assertRegex(canary(request + b"\r\n"), rb"_ERROR .*drill", request)
            for request in (
                b"get ~q:d:1:0",
                b"get own ~q:d:1:0",
                b"delete ~q:d:1:0",
                b"md fnE6ZDoxOjA= b",
                b"set ~q:d:1:0 0 0 200000\r\n" + b"x" * 200_000,
            ):
                self.assertRegex(client(request + b"\r\n"), rb"SERVER_ERROR .*drill", request[:20])
            self.assertEqual(len(self.listing(client, b"lru_crawler metadump hash\r\n")), 1)
        with Drill(proxy):
            self.assertEqual(canary(), b"")


if __name__ == "__main__":
    harness.main()
