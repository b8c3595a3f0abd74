"""Tests the checks of every_client.py: one Redis passes them, and each kind of client notices a loss."""

import harness
from harness import every_client as kinds
from harness import wait_until
from harness.every_client import EveryClient
from harness.resp import Resp


def losing(word):
    """Returns a load whose connections each lose their first reply or message with `word`."""

    class Losing(Resp):
        has_lost, depth = False, 0

        def read(self):
            self.depth += 1
            reply = super().read()
            self.depth -= 1
            if self.depth or self.has_lost or word not in repr(reply):
                return reply
            self.has_lost = True
            return self.read()

    return type("LosingLoad", (EveryClient,), {"connection_type": Losing})


class Checks(harness.Test):
    def setUp(self):
        super().setUp()
        self.server = self.redis("--notify-keyspace-events", "KEA", "--hz", "100")
        self.addresses = [(self.server.address, None)]

    def load(self, load_type=EveryClient, **options):
        load = load_type(self.addresses, database=0, pause=0.002, **options)
        self.addCleanup(load.stop)
        return load

    def assert_notices(self, load, problem):
        """Both the running and the sleeping client must notice it."""
        found = []

        def have_noticed():
            found.extend(load.check())
            return len({one.startswith("sleeping") for one in found}) == 2

        wait_until(have_noticed, f"the problem {problem}")
        load.stop()
        self.assertRegex(found[0], problem)

    def test_one_redis_passes(self):
        load = self.load()
        self.assertEqual([load.check() for _ in range(2)], [[], []])

    def test_a_change_behind_the_back_of_a_client_is_noticed(self):
        for kind, command, problem in (
            (kinds.pipeline, ("FLUSHALL",), "the counters"),
            (kinds.values, ("FLUSHALL",), "value"),
            (kinds.new_connection, ("FLUSHALL",), "the counter"),
            (kinds.scan, ("FLUSHALL",), "SCAN has missed"),
            (kinds.transaction, ("FLUSHALL",), "EXEC"),
            (kinds.watch, ("FLUSHALL",), "watched|other client"),
            (kinds.script, ("SCRIPT", "FLUSH"), "NOSCRIPT"),
            (kinds.channel, ("CLIENT", "KILL", "TYPE", "pubsub"), "was closed"),
        ):
            with self.subTest(kind.__name__), Resp(self.server.address) as other:
                load = self.load(kinds=[kind])
                self.assertEqual(load.check(), [])
                other.ask(*command)
                self.assert_notices(load, problem)

    def test_a_false_event_is_noticed(self):
        load = self.load(kinds=[kinds.keyspace_events])
        with Resp(self.server.address) as other:
            for client in load.clients:
                other.ask("PUBLISH", b"__keyspace@0__:" + client.key("0:0"), "del")
        self.assert_notices(load, "del.* has happened")

    def test_a_del_for_an_expiry_and_a_rewrite_are_noticed(self):
        for kind, command, problem in (
            (kinds.deletions, lambda key: ("PUBLISH", "__keyevent@0__:del", key + b"expires:0:0"), "is false"),
            (kinds.unchanged_values, lambda key: ("SET", b"value:{%s}s" % key, "v"), "the key of the event"),
        ):
            load = self.load(kinds=[kind])
            with Resp(self.server.address) as other:
                other.ask_all([command(client.key()) for client in load.clients])
            self.assert_notices(load, problem)

    def test_a_lost_job_message_event_or_invalidation_is_noticed(self):
        for kind, word, problem in (
            (kinds.pop, "b'1']", "a job"),
            (kinds.pop_of_several, "b'1']", "a job"),
            (kinds.move, "b'1'", "a job"),
            (kinds.stream, "[[b'1-1'", "an entry"),
            (kinds.channel, "b'3']", "next message"),
            (kinds.pattern, "b'3']", "next message"),
            (kinds.shard_channel, "b'3']", "next message"),
            (kinds.keyspace_events, "b'expired'", "the events"),
            (kinds.tracking, "b'invalidate'", "an invalidation"),
            (kinds.broadcast, "b'invalidate'", "an invalidation"),
            (kinds.redirect, "b'message'", "an invalidation"),
        ):
            with self.subTest(kind.__name__):
                # The clients that wait in vain have a short timeout, so that the case is short.
                timeout = 10 if "message" in problem else 0.3
                load = self.load(losing(word), kinds=[kind], timeout=timeout)
                wait_until(lambda: any(problem in one for one in load.check()), f"the loss of {problem}")
                load.stop()


if __name__ == "__main__":
    harness.main()
