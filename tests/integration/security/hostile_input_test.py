"""No input from a socket crashes or freezes the process. Servers send absurd numbers and lengths,
and clients send input that could cause quadratic work.

No case measures time. If the reply does not reveal quadratic work, the input is so large that the
client would time out.
"""

import struct

import harness
from harness import connect, effort, slow, wait_until
from harness.fakes import FakeMemcached, FakeRedis
from harness.quorum import QuorumTest
from harness.resp import Error, Resp, encode

LARGEST = 2**63 - 1


def colliding_names(bits):
    """Returns 2 ** bits names with the same std::hash. libstdc++ uses MurmurHash2, where a
    difference in the top bit of one mixed word is cancelled by the same difference in the next
    word."""
    factor, modulus = 0xC6A4A7935BD1E995, 2**64
    inverse = pow(factor, -1, modulus)

    def word_that_mixes_to(value):
        value = value * inverse % modulus
        return struct.pack("<Q", (value ^ value >> 47) * inverse % modulus)

    pair = [word_that_mixes_to(value) * 2 for value in (1, 1 + 2**63)]
    names = [b""]
    for _ in range(bits):
        names = [name + one for name in names for one in pair]
    return names


class Hostile(harness.Test):
    def fake(self, kind, replies):
        """Returns a server that sends `replies[words]` for a command that begins with `words`."""

        class Scripted(kind):
            def execute(self, words):
                for start, reply in replies.items():
                    if b" ".join(words).startswith(start):
                        return reply
                return super().execute(words)

        server = Scripted()
        self.addCleanup(server.close)
        return server

    def before(self, servers, ready=True, **settings):
        pool = {
            "backends": [one.address for one in servers],
            "request_timeout": "60s",
            "probe_interval": "20s",
            "probe_timeout": "20s",
            **settings,
        }
        return self.quorate({"p": pool}, workers=1, ready=ready)

    def client(self, proxy):
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        return client

    def test_seconds_in_stats_that_are_no_seconds_count_as_zero(self):
        stats = b"STAT rusage_user %s\r\nSTAT rusage_system %s\r\nEND\r\n"
        servers = [
            self.fake(FakeMemcached, {b"stats": stats % figures})
            for figures in [(b"-5.5", b"%d.000000" % LARGEST), (b"0.000007", b"1.500000")]
        ]
        with connect(self.before(servers, protocol="memcached").address()) as client:
            client.sendall(b"stats\r\nquit\r\n")
            self.assertEqual(client.makefile("rb").read(), stats % (b"0.000007", b"1.500000"))

    def test_sums_do_not_overflow(self):
        info = b"# Keyspace\r\ndb0:keys=%d\r\n" % LARGEST
        replies = {b"DBSIZE": b":%d\r\n" % LARGEST, b"INFO keyspace": FakeRedis.bulk(info)}
        client = self.client(self.before([self.fake(FakeRedis, replies) for _ in range(2)]))
        self.assertEqual(client.ask("DBSIZE"), LARGEST)
        self.assertEqual(client.ask("INFO", "keyspace"), info)

    @slow
    def test_info_with_very_many_error_codes_is_answered(self):
        def info(codes, count):
            return b"".join(b"errorstat_E%06d:count=%d\r\n" % (code, count) for code in codes)

        n = effort(100_000)
        head = b"# Errorstats\r\n"
        servers = [
            self.fake(FakeRedis, {b"INFO errorstats": FakeRedis.bulk(head + info(codes, 1))})
            for codes in (range(2 * n), range(n, 3 * n))
        ]
        expected = head + info(range(n), 1) + info(range(n, 2 * n), 2) + info(range(2 * n, 3 * n), 1)
        self.assertTrue(self.client(self.before(servers)).ask("INFO", "errorstats") == expected)

    def test_a_pattern_that_takes_too_many_steps_is_refused(self):
        proxy = self.before([self.redis()])
        channel = b"a" * 50_000
        self.client(proxy).ask("SUBSCRIBE", channel)
        client = self.client(proxy)
        for pattern in (b"*" + channel[:25_000] + b"b", b"*[" + b"b" * 25_000 + b"]"):
            self.assertEqual(
                client.ask("PUBSUB", "CHANNELS", pattern), b"ERR the pattern takes too many steps to match"
            )
        self.assertTrue(client.ask("PUBSUB", "CHANNELS", "*[a-z]a") == [channel])

    def test_very_many_channels_that_the_server_refuses_are_answered(self):
        server = self.redis(
            "--user", "default", "on", "nopass", "~*", "resetchannels", "+@all", "--acllog-max-len", "0"
        )
        client = self.client(self.before([server]))
        self.assertRegex(client.ask("SUBSCRIBE", *range(effort(200_000))), b"^NOPERM")

    @slow
    def test_very_many_channels_with_one_hash_are_subscribed(self):
        names = colliding_names(12 if harness.SANITIZED else 17)
        client = self.client(self.before([self.redis()]))
        client.send("SUBSCRIBE", *names)
        self.assertEqual([client.read()[2] for _ in names][-1], len(names))

    @slow
    def test_client_lists_are_made_one_at_a_time(self):
        proxy = self.before([self.redis()])
        name = b"n" * 512
        clients = [self.client(proxy) for _ in range(150)]
        for client in clients:
            for words in ("SETNAME",), ("SETINFO", "lib-name"), ("SETINFO", "lib-ver"):
                self.assertEqual(client.ask("CLIENT", *words, name), b"OK")
                self.assertIn(b"longer than 512 bytes", client.ask("CLIENT", *words, name + b"n"))
        for client in clients:
            client.send("CLIENT", "LIST")
        for client in clients:
            self.assertEqual(client.read().count(name), 3 * len(clients))
        client.send_raw(encode("CLIENT", "LIST") * 300)  # the replies exceed max_client_output
        for _ in range(300):
            self.assertEqual(client.read().count(name), 3 * len(clients))
        self.assertEqual(client.ask("CLIENT", "LIST", "ID", *range(1, 65_537)).count(b"\n"), len(clients))
        self.assertIn(b"too many client ids", client.ask("CLIENT", "LIST", "ID", *range(1, 65_538)))
        queued = client.ask_all([["MULTI"]] + [["CLIENT", "LIST"]] * 17)
        self.assertEqual(queued[-2:], [b"QUEUED", b"ERR too many commands of this kind in a MULTI"])

    def test_a_very_long_answer_about_a_command_does_not_hang_the_client(self):
        server = self.fake(FakeRedis, {b"COMMAND INFO": FakeRedis.bulk(b"x" * 200_000)})
        self.assertIsInstance(self.client(self.before([server])).ask("NOSUCH"), Error)

    @slow
    def test_a_cluster_of_absurd_size_is_not_believed(self):
        def node(port):
            return b"*2\r\n" + FakeRedis.bulk(harness.HOST.encode()) + b":%d\r\n" % port

        for slots, why in [
            (b"*2\r\n" + (b"*3\r\n:0\r\n:16383\r\n" + node(1)) * 2, "more slots"),
            (b"*1\r\n*2102\r\n:0\r\n:16383\r\n" + b"".join(map(node, range(1, 2101))), "more than 2048 servers"),
        ]:
            seed = self.fake(
                FakeRedis, {b"CLUSTER INFO": FakeRedis.bulk(b"cluster_state:ok\r\n"), b"CLUSTER SLOTS": slots}
            )
            proxy = self.before([seed], ready=False, discovery="cluster")
            wait_until(lambda: why in proxy.log(), why)


class InQuorumPool(QuorumTest):
    def setUp(self):
        super().setUp()
        (self.only,), self.servers = self.quorum(proxies="a", request_timeout="60s")
        self.client = Resp(self.only.proxy.address())
        self.addCleanup(self.client.close)

    def test_very_many_error_codes_do_not_lock_the_servers_out(self):
        for server in self.servers:
            with Resp(server.address) as direct:
                direct.ask("EVAL", "for i = 1, 8000 do ARGV[i] = {err = 'E' .. i .. ' x'} end return ARGV", 0)
                self.assertGreater(len(direct.ask("INFO")), 128 * 1024)
                direct.ask("CLIENT", "KILL", "TYPE", "normal")
        wait_until(lambda: self.serves(self.only), "the pool to serve again")

    def test_absurd_arguments_get_their_replies(self):
        key = b"a" * 50_000
        self.assertEqual(self.client.ask("SET", key, "v", "PXAT", LARGEST), b"OK")
        self.assertEqual(self.client.ask("EXPIRETIME", key), LARGEST // 1000)
        self.assertEqual(self.client.ask("EXPIRE", key, 1, "a\r\n+b"), b"ERR Unsupported option a  +b")
        self.assertIn(b"too many steps", self.client.ask("KEYS", b"*" + key[:25_000] + b"b"))

    def test_deeply_nested_json_is_refused(self):
        port = self.only.admin.rsplit(":", 1)[1]
        with open(self.path(f"quorate/admin-{port}.token")) as file:
            token = file.read().strip()
        body = '{"do":"pool recover","without":' + "[" * 32_000 + "]" * 32_000 + "}"
        with connect(self.only.admin) as admin:
            admin.sendall(
                f"POST /api/v1/change HTTP/1.0\r\nHost: {self.only.admin}\r\n"
                f"Authorization: Bearer {token}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
            )
            self.assertIn(b"not a JSON object", admin.makefile("rb").read())


if __name__ == "__main__":
    harness.main()
