"""While one server owns all keys, a script works as on one Redis: also with keys that it does not
declare, and in each state of a migration."""

import contextlib
import threading

import harness
from config.applying import ApplyTest
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.threads import Threads
from migration.migrations import MigrationTest, keys_on

TAKE = "return redis.call('RPUSH', KEYS[1]..':work', redis.call('LPOP', KEYS[1]))"
LIBRARY = f"#!lua name=jobs\nredis.register_function('take', function(KEYS) {TAKE} end)"
USERS = "user default on nopass ~* &* +@all\nuser app on >secret ~q* +@all -@dangerous"


def has_guard(server):
    with Resp(server.address) as client:
        return "quorate's guard" in str(client.ask("FUNCTION", "LIST", "WITHCODE")).replace("\\", "")


class OneOwner(MigrationTest, ApplyTest):
    def client(self, member):
        return self.enterContext(Resp(member.proxy.address()))

    def check_every_way(self, member):
        client, restricted = self.client(member), self.client(member)
        restricted.ask("AUTH", "app", "secret")
        name = client.ask("SCRIPT", "LOAD", TAKE)
        client.ask_all([("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("DEL", "q:work"), ("RPUSH", "q", *range(6))])
        self.assertEqual(
            client.ask_all(
                [
                    ("EVAL", TAKE, 1, "q"),
                    ("EVALSHA", name, 1, "q"),
                    ("FCALL", "take", 1, "q"),
                    ("EVAL", TAKE.replace("KEYS", "ARGV"), 0, "q"),
                    ("MULTI",),
                    ("EVAL", TAKE, 1, "q"),
                    ("EXEC",),
                ]
            ),
            [1, 2, 3, 4, b"OK", b"QUEUED", [5]],
        )
        self.assertEqual(restricted.ask("EVAL", TAKE, 1, "q"), 6)

    @contextlib.contextmanager
    def jobs_are_taken(self, member):
        """A worker moves jobs to a key that it does not declare. No job may be missing afterwards."""
        ends, replies = threading.Event(), []

        def work(client):
            while not ends.wait(0.002):
                client.ask("RPUSH", "jobs", len(replies))
                replies.append(client.ask("EVAL", TAKE, 1, "jobs"))

        with Threads(work, [self.client(member)], ends):
            wait_until(lambda: replies, "the first job")
            yield
        self.assertEqual(replies, list(range(1, len(replies) + 1)))
        self.assertEqual(
            self.client(member).ask("LRANGE", "jobs:work", 0, -1), [b"%d" % n for n in range(len(replies))]
        )

    @slow
    def test_the_undeclared_keys_of_a_replacement_arrive_at_the_new_server(self):
        (old,), (new,) = self.nodes(2)
        (a,) = self.found_with_nodes([[old]], users=USERS, **self.SLOW, **self.PATIENT)
        self.fill(a, 600)
        with self.jobs_are_taken(a):
            self.begin(a, "replace", old.address, new.address, *self.LONG_PAUSE)
            self.check_every_way(a)
            self.wait_for_state(a, "cleaning")
            self.check_every_way(a)
            self.wait_for_end(a)
        self.assertLessEqual({b"q:work", b"jobs:work"}, keys_on(new))
        self.check_every_way(a)

    @slow
    def test_a_second_shard_that_is_cancelled_has_failed_no_script(self):
        first, second = self.nodes(2, "all")
        (a,) = self.found_with_nodes([first], "all", users=USERS, **self.SLOW, **self.PATIENT)
        self.fill(a, 10_000)
        with self.jobs_are_taken(a):
            self.begin(a, "add", *(server.address for server in second), "--allow-refusals")
            self.check_every_way(a)
            self.ok(a.cli("pool", "migration", "--cancel", "--yes", "--no-wait"))
            self.check_every_way(a)
        self.assertEqual(self.client(a).ask_all([("RPUSH", "q", 1), ("FCALL", "take", 1, "q")]), [1, 7])

    def test_a_transaction_that_outlasts_the_cutover_to_two_servers_gets_the_guard(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]], **self.SLOW, **self.PATIENT)
        self.fill(a)
        self.begin(a, "add", second.address, *self.LONG_PAUSE)
        name = self.client(a).ask("SCRIPT", "LOAD", "return redis.call('INCR', ARGV[1])")
        calls = [
            words
            for n in range(8)
            for words in (("EVALSHA", name, 1, f"{{{n}}}", f"{{{n}}}:tagged"), ("EVALSHA", name, 0, f"{{{n}}}:implied"))
        ]
        calls.append(("EVALSHA", name, 1, "k", "elsewhere"))
        clients = [self.client(a) for _ in calls]
        for client, words in zip(clients, calls):
            self.assertEqual(client.ask_all([("MULTI",), words]), [b"OK", b"QUEUED"])
        self.wait_for_state(a, "cleaning")
        *replies, (refusal,) = [client.ask("EXEC") for client in clients]
        self.assertEqual(replies, [[1]] * 16)
        self.assertIn(b"non local key", refusal)
        self.assertEqual(self.client(a).ask("MGET", *(words[-1] for words in calls)), [b"1"] * 16 + [None])

    @slow
    def test_a_second_server_brings_guards_unless_the_file_or_a_full_server_forbids_them(self):
        for checks, maxmemory, guards in (True, 0, [True, True]), (True, 1, [False, True]), (False, 0, [False, False]):
            (first,), (second,) = self.nodes(2)
            (a,) = self.found_with_nodes([[first]], check_script_keys=checks, **self.PATIENT)
            self.client(a).ask("FUNCTION", "LOAD", LIBRARY)
            with Resp(first.address) as server:
                server.ask("CONFIG", "SET", "maxmemory", maxmemory)
            added = a.cli("backend", "add", second.address, "--yes", *self.LONG_PAUSE)
            self.assertEqual([has_guard(first), has_guard(second)], guards)
            for told in self.ok(added) + added.stderr, self.ok(a.cli("pool", "migration")):
                self.assertEqual(told.count(f"old guards, because {first.address} had no free memory"), maxmemory)
            a.end()
            a.lose_disk()

    def test_the_last_server_of_a_pool_has_no_guards_in_its_libraries(self):
        nodes = self.nodes(2)
        (a,) = self.found_with_nodes(nodes, **self.PATIENT)
        client = self.client(a)
        client.ask_all([("FUNCTION", "LOAD", LIBRARY), ("RPUSH", "q", 1, 2)])
        self.assertIsInstance(client.ask("FCALL", "take", 1, "q"), Error)
        self.begin(a, "remove", nodes[0][0].address, *self.LONG_PAUSE)
        wait_until(lambda: not has_guard(nodes[1][0]), "the guard to go")
        self.assertEqual(client.ask("FCALL", "take", 1, "q"), 1)

    def test_the_guards_go_only_after_the_cutover_is_committed(self):
        (leaving,), (staying,) = self.nodes(2)
        (a,) = self.found_with_nodes([[leaving], [staying]], **self.PATIENT)
        self.client(a).ask("FUNCTION", "LOAD", LIBRARY)
        with Resp(staying.address) as server:
            server.ask("ACL", "SETUSER", "default", "-function|load")
            self.begin(a, "remove", leaving.address, "--skip-check", *self.LONG_PAUSE)
            self.wait_for_state(a, "cleaning")
            self.assertTrue(has_guard(staying))
            server.ask("ACL", "SETUSER", "default", "+function|load")
        wait_until(lambda: not has_guard(staying), "the next attempt to remove the guard")

    @slow
    def test_apply_replaces_the_only_server(self):
        (old,), (new,) = self.nodes(2)
        (a,) = self.found_with_nodes([[old]], **self.PATIENT)
        self.edit([a], backends=[new.address])
        with self.jobs_are_taken(a):
            self.assertEqual(
                [step.split(" --")[0] for step in self.applied(a)],
                ["reload", f"backend replace {old.address} {new.address}"],
            )
        self.assertIn(b"jobs:work", keys_on(new))

    @slow
    def test_apply_replaces_the_servers_of_the_only_shard(self):
        old, new, (last, _) = self.nodes(3, "all")
        (a,) = self.found_with_nodes([old], "all", **self.PATIENT)
        name = self.shards(a)[0]["name"]
        with self.jobs_are_taken(a):
            self.edit([a], backends=[[server.address for server in new]])
            self.applied(a)
            self.edit([a], consistency="none", backends=[new[0].address])
            self.applied(a)
            self.edit([a], backends=[last.address])
            self.applied(a)
        self.assertEqual([shard["name"] for shard in self.shards(a)], [name])
        self.assertIn(b"jobs:work", keys_on(last))


del MigrationTest, ApplyTest

if __name__ == "__main__":
    harness.main()
