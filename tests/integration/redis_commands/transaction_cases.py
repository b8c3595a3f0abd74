"""Transactions sent in one write, as client libraries do, over one and three real backends.
transactions_test.py runs these cases in plain text, and tls_unchanged_test.py behind TLS."""

import hashlib

import harness
from harness import effort
from harness.resp import Error, Resp

ABORTED = b"EXECABORT Transaction discarded because of previous errors."


def name_of(script):
    return hashlib.sha1(script.encode()).hexdigest()


class Transactions:
    count = 0

    def setUp(self):
        super().setUp()
        self.proxy, self.servers = self.redis_pool(self.count)
        self.client = Resp(self.proxy.address())
        self.addCleanup(self.client.close)

    def execute(self, *commands):
        """Returns the reply to EXEC after running `commands` in a transaction."""
        return self.client.ask_all([["MULTI"], *commands, ["EXEC"]])[-1]

    def forget_scripts(self):
        """Flushes the scripts directly on the servers, as a restart would."""
        for server in self.servers:
            with Resp(server.address) as direct:
                direct.ask("SCRIPT", "FLUSH")

    def test_reset_behind_a_transaction_takes_nothing_back(self):
        replies = self.client.ask_all(
            [["MULTI"], ["SET", "a", "1"], ["EXEC"], ["RESET"], ["GET", "a"], ["WATCH", "a"], ["RESET"]]
        )
        self.assertEqual(replies, [b"OK", b"QUEUED", [b"OK"], b"RESET", b"1", b"OK", b"RESET"])

    def test_exec_with_an_argument_ends_the_transaction(self):
        replies = self.client.ask_all([["MULTI"], ["SET", "a", "1"], ["EXEC", "x"], ["GET", "a"]])
        self.assertTrue(replies[2].startswith(b"EXECABORT"), replies)
        self.assertIsNone(replies[3])

    def test_thousands_of_commands_without_a_key(self):
        count = effort(5000)
        self.assertEqual(self.execute(*[["PUBLISH", "channel", i] for i in range(count)]), [0] * count)

    def test_scripts_without_keys(self):
        first, second = "return 1", "return 'second'"
        self.client.ask("EVAL", first, 0)
        self.assertEqual(self.execute(["EVALSHA", name_of(first), 0], ["SET", "a", 1]), [1, b"OK"])
        self.assertEqual(self.execute(["EVAL", second, 0]), [b"second"])
        for i in range(10):
            self.assertEqual(self.client.ask("EVALSHA", name_of(second), 1, f"k{i}"), b"second")
            self.assertEqual(self.execute(["EVALSHA", name_of(second), 0], ["GET", f"k{i}"]), [b"second", None])

    def test_a_script_that_is_loaded_in_a_transaction(self):
        script = "return KEYS[1]"
        name = name_of(script)
        self.assertEqual(self.execute(["SCRIPT", "LOAD", script], ["EVALSHA", name, 1, "a"]), [name.encode(), b"a"])
        for i in range(10):
            self.assertEqual(self.client.ask("EVALSHA", name, 1, f"k{i}"), b"k%d" % i)


class OverOneBackend(Transactions, harness.Test):
    count = 1

    def test_what_is_about_the_whole_keyspace_is_queued(self):
        self.assertEqual(self.execute(["SET", "a", 1], ["DBSIZE"], ["FLUSHALL"], ["DBSIZE"]), [b"OK", 1, b"OK", 0])

    def test_script_flush_is_the_proxys_too(self):
        self.client.ask("EVAL", "return 1", 0)
        self.assertEqual(self.execute(["SCRIPT", "FLUSH"]), [b"OK"])
        self.assertTrue(self.client.ask("EVALSHA", name_of("return 1"), 0).startswith(b"NOSCRIPT"))


class OverThreeBackends(Transactions, harness.Test):
    count = 3

    def test_what_is_about_the_whole_keyspace_is_refused(self):
        self.client.ask_all([["SET", f"k{i}", 1] for i in range(20)])
        for words in (
            ["DBSIZE"],
            ["FLUSHDB"],
            ["FLUSHALL"],
            ["KEYS", "*"],
            ["SCAN", 0],
            ["RANDOMKEY"],
            ["SWAPDB", 0, 1],
            ["SCRIPT", "FLUSH"],
            ["FUNCTION", "FLUSH"],
        ):
            with self.subTest(words):
                replies = self.client.ask_all([["MULTI"], ["SET", "k1", 2], words, ["EXEC"]])
                self.assertIsInstance(replies[2], Error)
                self.assertIn(b"about all backends", replies[2])
                self.assertEqual(replies[3], ABORTED)
        self.assertEqual(self.client.ask("DBSIZE"), 20)
        self.assertEqual(self.client.ask("GET", "k1"), b"1")

    def test_scripts_that_the_backends_have_lost(self):
        self.client.ask("EVAL", "return 1", 0)
        self.forget_scripts()
        self.assertEqual(self.execute(["EVALSHA", name_of("return 1"), 0]), [1])
