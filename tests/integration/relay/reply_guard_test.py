"""A client never gets another client's reply, even if a real server has a bug or a server sends too
many or too few replies. tests/conversation/relay/sync_markers.txt has the exact orders of events."""

import base64
import itertools

import harness
from harness import HOST, Server, free_port, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import encode
from relay.miscounting import FAULTS, Binary, Client, Meta, Miscounting, Redis, Text, Victim, packet

MISMATCHES = "quorate_backend_reply_mismatches_total"


class Guarded(harness.Test):
    def serve(self, protocol, *servers, **settings):
        self.protocol = protocol
        pool = {
            "protocol": protocol.pool,
            "backends": [server.address for server in servers],
            "request_timeout": "60s",
            **settings,
        }
        self.proxy = self.quorate({"p": pool}, workers=1)

    def miscounting(self, protocol, *options):
        server = Miscounting(self.redis(*options) if protocol is Redis else self.memcached(), protocol)
        self.addCleanup(server.close)
        return server

    def client(self, protocol=None):
        return self.enterContext(Client(self.proxy.address(), protocol or self.protocol))

    def victims(self):
        victims = [Victim(self.proxy.address(), self.protocol, number) for number in range(3)]
        for victim in victims:
            self.addCleanup(victim.stop)
        return victims

    def finish(self, victims):
        """Stops each victim after it has received a few more replies or was disconnected."""
        for victim in victims:
            enough = victim.replies + 5
            wait_until(lambda: victim.replies >= enough or victim.was_closed, "replies")
        for victim in victims:
            victim.stop()

    def assert_unharmed(self, victims):
        self.finish(victims)
        self.assertEqual([(victim.wrong[:3], victim.was_closed) for victim in victims], [([], False)] * 3)

    def assert_reported(self):
        self.assertGreater(self.proxy.metric(MISMATCHES), 0)
        wait_until(lambda: self.proxy.events("replies out of step"), "the log line")


class RealServers(Guarded):
    def test_keys_in_stats_detail_dump_reach_nobody_as_replies(self):
        for count in (1, 2):
            self.serve(Text, *[self.memcached() for _ in range(count)])
            text, binary, victims = self.client(), self.client(Binary), self.victims()
            version = text.say(b"version\r\n")
            self.assertEqual(text.say(b"stats detail on\r\n"), b"OK\r\n")
            text.say(Text.set(b"fine:k", b"1"))
            self.assertEqual(text.say(b"stats detail dump\r\n"), b"PREFIX fine get 0 hit 0 set 1 del 0\r\nEND\r\n")
            for forged in (b"OK", b"VALUE victim0 0 4\r\nEVIL\r\nEND\r\n", b"VALUE x 0 9999\r\n", version * 14):
                text.say(b"stats reset\r\n")
                binary.say(Binary.set(b"x\r\nEND\r\n%s:k" % forged, b"1"))
                for _ in range(10):
                    self.assertRegex(text.say(b"stats detail dump\r\n"), b"^SERVER_ERROR")
            self.assert_unharmed(victims)
            self.assert_reported()

    def test_meta_commands_do_not_print_a_key_with_line_ends(self):
        self.serve(Meta, self.memcached())
        raw = b"x\r\nVA 4\r\nEVIL"
        client, victims = self.client(), self.victims()
        for command in (
            b"ma %s b k v",
            b"ma %s b k",
            b"ma %s b v",
            b"mg %s b v",
            b"md %s b k",
            b"ms %s 1 b k MA\r\n1",
            b"ms %s 1 b k ME\r\n1",
            b"mg %s b k",
            b"me %s b",
        ):
            self.client(Binary).say(Binary.set(raw, b"1"))
            self.assertNotIn(b"kx\r\n", client.say(command % base64.b64encode(raw) + b"\r\n"), command)
        self.assert_unharmed(victims)
        self.assertEqual(self.proxy.metric(MISMATCHES), 0)

    def test_replies_that_memcached_drops_for_lack_of_memory_shift_nothing(self):
        server = self.memcached("-o", "read_buf_mem_limit=1")
        self.serve(Text, server)
        first, second, too_many = self.client(), self.client(), b"get" + b" a" * 2000 + b"\r\n"
        for key, value in (b"a", 100), (b"b", 200):
            self.assertEqual(second.say(b"set %s 0 0 3\r\n%d\r\n" % (key, value)), b"STORED\r\n")
        # The server runs both increments, and sends one error for all three commands.
        self.assertIn(b"outcome unknown", first.say(b"incr a 1\r\n" * 2 + too_many))
        self.assertIn(b"outcome unknown", first.say(b""))
        self.assertIn(b"out of memory", first.say(b""))
        self.assertEqual(second.say(b"incr b 1\r\n"), b"201\r\n")
        self.assertEqual(second.say(too_many), b"SERVER_ERROR out of memory writing get response\r\n")
        self.assertEqual(second.say(b"incr a 1\r\n"), b"103\r\n")

    def test_an_item_stored_in_base64_is_read_by_its_plain_key(self):
        server = self.memcached()
        self.serve(Meta, server)
        client, direct = self.client(), self.enterContext(Client(server.address, Meta))
        client.say(b"ms YQ== 1 b\r\n1\r\n")
        for request in (b"mg a\r\n", b"mg a v O1\r\n", b"mg a k s\r\n"):
            self.assertEqual(client.say(request), direct.say(request))
        self.assertRegex(client.say(b"me a\r\n"), b"^ME ")

    def test_the_double_reply_of_redis_8_8_shifts_nothing(self):
        port = str(free_port())
        command = [harness.newer_redis("8.8"), "--bind", HOST, "--port", port, "--save", "", "--dir", self.folder]
        self.serve(Redis, Server(self, command, f"{HOST}:{port}").start())
        client, victims = self.client(), self.victims()
        client.ask("SET", "k", "v")
        self.assertEqual(client.ask("SET", "k", "w", "IFEQ", "v", "GET"), b"v")
        twice = ("IFDEQ", "3", "GET")
        for _ in range(20):
            self.assertRegex(client.ask("SET", "k", "v", *twice), b"^INDETERMINATE")
            self.client().say(encode("SET", "k", "v" * 100_000, *twice))
            self.client().say(encode("MULTI") + encode("SET", "k", "v", *twice) + encode("EXEC"))
            self.assertEqual(client.ask_all([["MULTI"], ["GET", "k"], ["EXEC"]]), [b"OK", b"QUEUED", [b"w"]])
        self.assert_unharmed(victims)
        self.assert_reported()

    def test_line_ends_from_a_script_shift_nothing(self):
        self.serve(Redis, self.redis())
        client, victims = self.client(), self.victims()
        for script in (
            "error(ARGV[1], 0)",
            "error({err=ARGV[1]})",
            "error(redis.error_reply(ARGV[1]))",
            "return {err=ARGV[1]}",
            "return {ok=ARGV[1]}",
        ):
            for text in ("x\r\n$4\r\nEVIL\r\n+", "x\r\n-BUSY \r\n$4\r\nEVIL\r\n+" + "y" * 60_000):
                self.assertIsNotNone(client.say(encode("EVAL", script, 0, text)))
                self.assertEqual(client.ask("GET", "victim0"), b"secret0")
        self.assert_unharmed(victims)

    def test_large_replies_pass_between_sync_markers(self):
        self.serve(Redis, self.redis())
        victims = self.victims()
        for command in ("EVAL", "EVAL_RO"):
            for size in (100_000, 3_000_000):
                self.assertEqual(len(self.client().ask(command, f"return string.rep('x', {size})", 0)), size)
        self.assert_unharmed(victims)


class LentConnections(Guarded):
    """The sync marker between two clients of a lent connection is sent with the second client's request.
    The sync marker must not change the server's reply to that request."""

    LARGE = b"v" * 200_000

    def assert_pairs_as_direct(self, protocol, start_server, uses, **settings):
        """Runs every use right after every other. A use is a list of requests."""
        self.serve(protocol, start_server(), **settings)
        reference = start_server()
        for pair in itertools.product(uses, repeat=2):
            answers = []
            for address in (self.proxy.address(), reference.address):
                with Client(address, protocol) as first, Client(address, protocol) as second:
                    answers.append(
                        [client.say(request) for client, name in zip((first, second), pair) for request in uses[name]]
                    )
            self.assertTrue(answers[0] == answers[1], (pair, [reply[:80] for reply in answers[0]]))
        self.assertEqual(self.proxy.metric(MISMATCHES), 0)

    def test_redis_answers_as_without_the_sync_marker(self):
        uses = {
            "upload": [["SET", "large", self.LARGE]],
            "download": [["GET", "large"]],
            "transaction": [["MULTI"], ["INCR", "n"], ["EXEC"]],
            "script": [["MULTI"], ["EVAL", "return 1", "1", "n"], ["EXEC"]],
            "watch": [["WATCH", "n"], ["GET", "n"], ["UNWATCH"]],
            "database": [["SELECT", "1"], ["MULTI"], ["INCR", "n"], ["EXEC"]],
            "blocking": [["RPUSH", "list", "a"], ["BLPOP", "list", "0"]],
            "wait": [["INCR", "n"], ["WAIT", "0", "0"]],
            "tracking": [["CLIENT", "TRACKING", "ON"], ["GET", "n"], ["CLIENT", "TRACKING", "OFF"]],
            "monitor": [["MONITOR"]],
        }
        self.assert_pairs_as_direct(
            Redis,
            self.redis,
            {name: [encode(*words) for words in use] for name, use in uses.items()},
            users="user default on nopass ~* &* +@all",
        )

    def test_memcached_answers_as_without_the_sync_marker(self):
        for protocol in (Text, Meta, Binary):
            self.assert_pairs_as_direct(
                protocol,
                self.memcached,
                {"upload": [protocol.set(b"large", self.LARGE)], "download": [protocol.get(b"large")]},
            )


class UnknownForms(Guarded):
    def attack(self, request_with, error):
        victims = self.victims()
        client = self.client()
        for fault in FAULTS * 5:
            self.assertIn(error, client.say(request_with(fault)), fault)
        self.assert_unharmed(victims)
        self.assert_reported()

    def test_an_unknown_option_shifts_nothing(self):
        self.serve(Redis, self.miscounting(Redis), self.miscounting(Redis))
        for words in (["SET", "k", "v"], ["SCAN", 0], ["FLUSHALL"], ["ZUNION", 1, "k"]):
            self.attack(lambda fault: encode(*words, fault), b"-INDETERMINATE")

    def test_sync_markers_work_where_echo_is_denied(self):
        for options in (["--rename-command", "ECHO", ""], "--user default on nopass ~* +@all -echo".split()):
            self.serve(Redis, self.miscounting(Redis, *options))
            self.assertEqual(self.client().ask("EVAL", "return 1", 0), 1)
            self.attack(lambda fault: encode("SET", "k", "v", fault), b"-INDETERMINATE")

    def test_an_unknown_topic_of_stats_shifts_nothing(self):
        self.serve(Text, self.miscounting(Text))
        self.attack(lambda fault: b"stats %s\r\n" % fault, b"INDETERMINATE")
        self.serve(Binary, self.miscounting(Binary))
        self.attack(lambda fault: packet(0x80, 0x10, fault), b"INDETERMINATE")

    def test_an_unknown_meta_flag_shifts_nothing(self):
        self.serve(Meta, self.miscounting(Meta))
        victims = self.victims()
        for fault in (b"@twice", b"@invent", b"@late") * 5:
            self.assertNotIn(b"secret", self.client().say(b"mg k v Y%s\r\n" % fault) or b"")
        self.assert_unharmed(victims)
        self.assert_reported()


class PlainCommands(Guarded):
    def each_fault(self, protocol):
        """Yields the victims of each fault, once the proxy has detected the fault."""
        server = self.miscounting(protocol)
        self.serve(protocol, server)
        for fault in FAULTS:
            with Client(server.server.address, protocol) as direct:
                direct.say(protocol.set(fault, b"secret"))
            server.faults_left = 1  # the read may be retried
            before = self.proxy.metric(MISMATCHES)
            victims = self.victims()
            self.client().say(protocol.get(fault))
            wait_until(lambda: self.proxy.metric(MISMATCHES) > before, "the mismatch")
            self.finish(victims)
            yield victims
        self.assert_reported()

    def test_every_redis_client_that_got_a_wrong_value_is_closed(self):
        for victims in self.each_fault(Redis):
            for victim in victims:
                values = [reply for reply in victim.wrong if not reply.startswith(b"-")]
                self.assertTrue(victim.was_closed or not values, values)

    def test_no_memcached_client_gets_a_wrong_value(self):
        for protocol in (Text, Meta, Binary):
            for victims in self.each_fault(protocol):
                for victim in victims:
                    self.assertEqual([reply for reply in victim.wrong if b"unavailable" not in reply], [])


class QuorumPools(Guarded, ClusterTest):
    workers = 1

    @slow
    def test_miscounted_reads_shift_nothing(self):
        servers = [self.miscounting(Redis) for _ in range(3)]
        pool = {
            "backends": [server.address for server in servers],
            "consistency": "quorum",
            "replicas": 3,
            "request_timeout": "60s",
            "connect_timeout": "10s",
        }
        self.proxy, self.protocol = self.found("a", pool)[0].proxy, Redis
        client = self.client()
        for key in ("victim0", "victim1", "victim2", "k"):
            wait_until(lambda: client.ask("SET", key, "v") == b"OK", "the pool to serve", 30)
        victims = self.victims()
        for fault in FAULTS:
            for words in (["GET", fault], ["BITCOUNT", "k", fault]):
                for server in servers:
                    server.faults_left = 1
                self.assertNotRegex(client.ask_raw(*words), b"secret|EVIL")
        self.finish(victims)
        for victim in victims:
            self.assertFalse(victim.was_closed)
            self.assertEqual([reply for reply in victim.wrong if not reply.startswith(b"-")], [])
        self.assert_reported()


if __name__ == "__main__":
    harness.main()
