"""Only a key's owner speaks for it: copies and their deletion make no keyspace event, and no real event
is lost."""

import collections
import itertools
import random

import harness
from harness import newer_redis, slow, valkey, wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.threads import Background
from migration.migrations import ALL_EVENTS, Listener, MigrationTest, keys_on


def by_key(messages):
    """Returns the messages about each key, in their order."""
    lists = collections.defaultdict(list)
    for channel, payload in messages:
        lists[payload if channel.startswith(b"__keyevent") else channel.split(b":", 1)[1]].append((channel, payload))
    return lists


class Writer(Background):
    """Sends the commands of `choose(number)`, and keeps them."""

    def __init__(self, address, choose):
        super().__init__()
        self.address, self.choose, self.sent = address, choose, []

    def loop(self):
        with Resp(self.address) as client:
            for number in itertools.count():
                if self.stopping.wait(0.001):
                    return
                self.sent.append(self.choose(number))
                reply = client.ask(*self.sent[-1])
                assert not isinstance(reply, Error) or reply == b"ERR no such key", reply


def any_command(number):
    tag = "{%d}" % random.randrange(20)
    return random.choice(
        [
            ("SET", tag, number),
            ("SET", tag, number, "EX", 1000),
            ("GET", tag),
            ("DEL", tag),
            ("PERSIST", tag),
            ("RENAME", tag, tag + "new"),
            ("RPUSH", tag + "list", number),
            ("LPOP", tag + "list", 5),
        ]
    )


class Events(MigrationTest):
    def servers(self, count, consistency="none", more=()):
        return self.nodes(count, consistency, options=(*ALL_EVENTS, *more))

    def assert_as_one_server(self, messages, commands):
        single = self.redis(*ALL_EVENTS)
        listener = Listener(self, single.address)
        with Resp(single.address) as client:
            client.ask_all(commands)
        heard, expected = by_key(messages), by_key(listener.heard())
        for key in {*heard, *expected}:
            pairs = enumerate(itertools.zip_longest(heard[key], expected[key]))
            self.assertEqual(next(((key, at, pair) for at, pair in pairs if pair[0] != pair[1]), None), None)

    def changes_as_one_server(self, consistency, changes, **pool):
        first, second = self.servers(2, consistency)
        a, b = self.found_with_nodes([first], consistency, "ab", **self.PATIENT, **pool)
        self.fill(a, 200)
        listener = Listener(self, b.proxy.address())
        with Writer(a.proxy.address(), any_command) as writer:
            for change in changes(first, second):
                self.ok(a.cli("backend", *change, *self.LONG_PAUSE, "--yes"))
        self.assert_as_one_server(listener.heard(), writer.sent)

    def test_a_subscriber_hears_what_one_server_would_say(self):
        self.changes_as_one_server("none", lambda _, second: [("add", second[0].address)])

    @slow
    def test_a_subscriber_hears_the_same_through_each_change_of_shards(self):
        self.changes_as_one_server(
            "all",
            lambda first, second: [
                ("add", *(one.address for one in second)),
                ("weight", first[0].address, "3"),
                ("remove", first[0].address, "--whole-shard"),
            ],
        )

    @slow
    def test_a_subscriber_hears_the_same_if_a_server_is_replaced(self):
        self.changes_as_one_server("none", lambda first, second: [("replace", first[0].address, second[0].address)])

    def test_a_copy_says_nothing_whatever_happens_to_it_until_it_is_cancelled(self):
        (first,), (second,) = self.servers(2)
        (a,) = self.found_with_nodes([[first]], **self.SLOW)
        self.fill(a, 10_000)
        listener = Listener(self, a.proxy.address())
        self.begin(a, "add", second.address)
        key = min(wait_until(lambda: keys_on(second), "the first copies"))
        with Resp(second.address) as target:
            target.ask_all([("SET", "~q:part", 1), ("RENAME", "~q:part", key), ("PEXPIRE", key, 1)])
            wait_until(lambda: not target.ask("EXISTS", key), "the copy to expire")
        self.ok(a.cli("pool", "migration", "--cancel", "--yes"))
        self.assertEqual(self.wait_for_end(a)["state"], "cancelled")
        self.assertEqual(listener.heard(), [])

    def test_no_expiry_is_lost_if_the_target_notices_it_first(self):
        ((first,),) = self.servers(1, more=("--enable-debug-command", "yes"))
        ((second,),) = self.servers(1, more=("--hz", "500"))
        with Resp(first.address) as source:
            source.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        (a,) = self.found_with_nodes([[first]], **self.PATIENT)
        listener = Listener(self, a.proxy.address())
        with Writer(a.proxy.address(), lambda number: ("SET", f"k{number}", 1, "PX", 60)) as writer:
            with self.late_proxy(first):  # the copies expire in the pause
                self.ok(a.cli("backend", "add", second.address, "--max-pause", "2s", "--yes"))
        with Resp(a.proxy.address()) as client:
            wait_until(lambda: client.ask("EXISTS", *(one[1] for one in writer.sent)) == 0, "all keys to expire")
        expired = {payload.decode() for channel, payload in listener.heard() if channel.endswith(b":expired")}
        self.assertEqual({one[1] for one in writer.sent} - expired, set())

    def fields_expire(self, program, needs_background):
        ((first,),) = self.nodes(1, options=(*ALL_EVENTS, "--enable-debug-command", "yes"), program=program)
        ((second,),) = self.nodes(1, options=(*ALL_EVENTS, "--hz", "500"), program=program)
        source = self.enterContext(Resp(first.address))
        source.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        (a,) = self.found_with_nodes([[first]], **self.PATIENT)
        listener, client = Listener(self, a.proxy.address()), self.enterContext(Resp(a.proxy.address()))
        keys = [b"h%d" % number for number in range(40)]
        client.ask_all([("HSET", key, "a", 1, "b", 2) for key in keys])
        client.ask_all([("HPEXPIRE", key, 1, "FIELDS", 1, "a") for key in keys])
        with self.late_proxy(first):  # the fields of the copies expire in the pause at the latest
            self.begin(a, "add", second.address)
            if needs_background:
                wait_until(lambda: "expired fields" in str(self.migration(a)), "the status to tell the reason", 60)
                source.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
            self.assertEqual(self.wait_for_end(a)["state"], "done")
        reads = [(read, key) for key in keys for read in ("HRANDFIELD", "HLEN")]
        wait_until(lambda: set(client.ask_all(reads)) == {b"b", 1}, "all fields to expire")
        expired = {payload for channel, payload in listener.heard() if channel.endswith(b":hexpired")}
        self.assertEqual(set(keys) - expired, set())

    @slow
    def test_no_expiry_of_a_field_is_lost_if_the_target_notices_it_first(self):
        self.fields_expire(newer_redis("7.4"), needs_background=False)

    @slow
    def test_the_cutover_waits_until_valkey_has_noticed_the_expiry_of_a_field(self):
        self.fields_expire(valkey(), needs_background=True)

    def with_late_proxy(self, servers):
        """Returns a voter, a subscriber of a proxy that is cut off from it, and the links between them."""
        links = Links()
        self.addCleanup(links.close)
        pool = {"backends": [one.address for one in servers], **self.PATIENT}
        (a,) = self.found("a", pool, links=links)
        late = self.member("late", pool, role="observer", join=[links.front("a", a.peer)])
        late.start()
        late.proxy.wait_until_ready()
        self.fill(a, 200)
        listener = Listener(self, late.proxy.address())
        links.isolate("late", ["a"])
        return a, listener, links

    @slow
    def test_a_proxy_that_misses_a_whole_migration_passes_the_real_events_on_later(self):
        (first,), (second,) = self.servers(2)
        a, listener, links = self.with_late_proxy([first, second])
        with Writer(a.proxy.address(), any_command) as writer:
            self.ok(a.cli("backend", "remove", first.address, "--max-pause", "2s", "--yes"))
        links.heal()
        self.assert_as_one_server(listener.heard(a.proxy.address()), writer.sent)

    @slow
    def test_a_proxy_that_has_not_listened_to_a_new_server_closes_its_subscribers(self):
        (first,), (second,) = self.servers(2)
        a, listener, links = self.with_late_proxy([first])
        self.ok(a.cli("backend", "add", second.address, "--yes"))
        links.heal()
        self.assertTrue(listener.client.at_end())

    def test_orphaned_keys_and_their_deletion_make_no_event(self):
        (first,), (second,) = self.servers(2)
        (a,) = self.found_with_nodes([[first], [second]])
        self.fill(a, 100)
        listener = Listener(self, a.proxy.address())
        with Resp(first.address) as server:
            server.ask_all([("SET", key, "old") for key in keys_on(second)])
        self.ok(a.cli("backend", "orphans", "--delete"))
        self.assert_no_copies(a, [first, second])
        with Resp(a.proxy.address()) as client:
            made_up = [(b"__keyevent@0__:expired", b"key:%d" % n) for n in range(10)]
            client.ask_all([("PUBLISH", *message) for message in made_up])
            self.assertIn(b"belong to quorate", client.ask("PUBLISH", "~q:e:ring:p", 1000))
        self.assertEqual(sorted(listener.heard()), made_up)

    @slow
    def test_only_the_owner_tells_of_the_fields_of_a_hash(self):
        options = ("--notify-keyspace-events", "EASTIV")
        (first,), (second,) = self.nodes(2, options=options, program=newer_redis("8.8"))
        (a,) = self.found_with_nodes([[first], [second]])
        listener = Listener(self, a.proxy.address())
        for server in first, second:
            with Resp(server.address) as client:
                client.ask_all([("HSET", f"a:{n}|b", "field", 1) for n in range(10)])
        self.assertEqual(len(set(heard := listener.heard())), len(heard))
        self.assertEqual(len(heard), 10 * 5)

    @slow
    def test_the_plan_stops_if_a_server_with_events_refuses_the_marker(self):
        (first,), (second,) = self.servers(2)
        (a,) = self.found_with_nodes([[first]])
        with Resp(second.address) as server:
            server.ask("ACL", "SETUSER", "default", "resetchannels", "&__*")
        self.assertIn("refuses PUBLISH", a.cli("backend", "add", second.address, "--yes").stderr)


if __name__ == "__main__":
    harness.main()
