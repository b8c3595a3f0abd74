"""What clients see of a migration (docs/internals/migration-relay.md): blocked clients, transactions,
uploads, SCAN, tracking and subscribers across the cutover."""

import itertools
import threading

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp, encode
from harness.threads import Threads
from migration.migrations import MigrationTest, keys_on

# With so many keys, some migrate and some stay, whichever ports the servers have.
KEYS = range(24)


class Clients(MigrationTest):
    def client(self, member, *first):
        client = Resp(member.proxy.address())
        self.addCleanup(client.close)
        for words in first:
            self.assertNotIsInstance(client.ask(*words), Error)
        return client

    def add(self, member, node):
        """Adds a node, and returns after the cutover."""
        self.begin(member, "add", *(server.address for server in node), *self.LONG_PAUSE)
        wait_until(lambda: self.migration(member).get("state") not in ("copying", "paused"), "the cutover", 40)

    def blocked(self, member, server, commands):
        """Returns a client for each command, when all of them are blocked."""
        clients = [self.client(member) for _ in commands]
        for client, words in zip(clients, commands):
            client.send(*words)
        # In an `all` pool, a client that would take an element waits in the proxy.
        is_all = member.pools["p"].get("consistency") == "all"
        at_server = sum(not is_all or words[0] == "XREAD" for words in commands)
        wait_until(lambda: member.proxy.metric("quorate_blocked_clients") == len(clients), "the clients to wait")
        with Resp(server.address) as direct:
            wait_until(
                lambda: b"blocked_clients:%d\r" % at_server in direct.ask("INFO", "clients"), "the clients to block"
            )
        return clients

    def check_blocked_clients(self, consistency):
        first, second = self.nodes(2, consistency)
        (a,) = self.found_with_nodes([first], consistency, **self.PATIENT)
        writer = self.client(
            a,
            *(("XGROUP", "CREATE", f"stream:{n}", "g", "$", "MKSTREAM") for n in KEYS),
            *(("XADD", f"old:{n}", "1-1", "f", 0) for n in KEYS),
        )
        cases = [
            case
            for n in KEYS
            for case in (
                (("BLPOP", f"list:{n}", 0), ("RPUSH", f"list:{n}", "found")),
                (("BRPOP", f"empty:{n}", f"second:{n}", 300), ("RPUSH", f"second:{n}", "found")),
                (("BLMOVE", f"{{{n}}}from", f"{{{n}}}to", "LEFT", "LEFT", 0), ("RPUSH", f"{{{n}}}from", "found")),
                (("XREAD", "BLOCK", 0, "STREAMS", f"old:{n}", "$"), ("XADD", f"old:{n}", "2-1", "f", "found")),
                (
                    ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", f"stream:{n}", ">"),
                    ("XADD", f"stream:{n}", "2-1", "f", "found"),
                ),
            )
        ]
        clients = self.blocked(a, first[0], [waits for waits, _ in cases])
        self.add(a, second)
        writer.ask_all([wakes for _, wakes in cases])
        for client, (waits, _) in zip(clients, cases):
            reply = repr(client.read())
            self.assertTrue("found" in reply and "1-1" not in reply, (waits, reply))
        self.assertTrue(keys_on(second[0]))

    @slow
    def test_blocked_clients_go_on_at_the_new_owner(self):
        self.check_blocked_clients("none")

    @slow
    def test_blocked_clients_go_on_at_the_new_shard(self):
        self.check_blocked_clients("all")

    @slow
    def test_clients_with_state_outlast_the_cutover(self):
        first, second = self.nodes(2)
        (a,) = self.found_with_nodes([first], **self.PATIENT)
        self.fill(a)
        writer = self.client(a, ("SCRIPT", "LOAD", "return redis.call('GET', KEYS[1])"))
        watchers = [self.client(a, ("WATCH", f"key:{n}")) for n in KEYS]
        tracker = self.client(a, ("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "key:0"))
        listener = self.client(a)
        listener.ask_all([(verb, f"channel:{n}") for n in KEYS for verb in ("SUBSCRIBE", "SSUBSCRIBE")])
        cursor, seen = writer.ask("SCAN", 0, "COUNT", 500)

        second[0].freeze()  # so that the migration stays in its first state
        self.begin(a, "add", second[0].address, *self.LONG_PAUSE)
        wait_until(lambda: isinstance(writer.ask("GET", "~q:fence"), Error), "the workers to know the migration")
        queuers = [self.client(a, ("MULTI",), ("INCR", f"counter:{n}")) for n in KEYS]
        uploads = [(self.client(a), encode("SET", f"large:{n}", "x" * 200_000)) for n in KEYS]
        for client, command in uploads:
            client.send_raw(command[:100_000])
        second[0].thaw()
        wait_until(lambda: self.migration(a).get("state") not in ("copying", "paused"), "the cutover", 40)

        self.assertEqual([client.ask("EXEC") for client in queuers], [[1]] * len(KEYS))
        for client, command in uploads:
            client.send_raw(command[100_000:])
            self.assertEqual(client.read(), b"OK")
        self.assertEqual([writer.ask("STRLEN", f"large:{n}") for n in KEYS], [200_000] * len(KEYS))
        for n, client in zip(KEYS, watchers):
            writer.ask("APPEND", f"key:{n}", "!")
            self.assertEqual(client.ask_all([("MULTI",), ("DEL", f"key:{n}"), ("EXEC",)])[-1], None)
            self.assertEqual(
                writer.ask("EVALSHA", "d3c21d0c2b9ca22f82737626a27bcaf5d288f99f", 1, f"key:{n}"), b"%d!" % n
            )
            for verb in "PUBLISH", "SPUBLISH":
                writer.ask(verb, f"channel:{n}", n)
                self.assertEqual(listener.read()[1:], [b"channel:%d" % n, b"%d" % n])
        while cursor != b"0":
            cursor, keys = writer.ask("SCAN", cursor, "COUNT", 100)
            seen += keys
        self.assertLessEqual({b"key:%d" % n for n in range(1000)}, set(seen))
        self.assertEqual(tracker.read(), [b"invalidate", None])

        self.wait_for_end(a)
        moved = min(key for key in keys_on(second[0]) if key.startswith(b"key:"))
        tracker.send("GET", moved)
        while isinstance(tracker.read(), list):  # each state has invalidated everything
            pass
        writer.ask("DEL", moved)
        while (push := tracker.read())[1] is None:
            pass
        self.assertEqual(push, [b"invalidate", [moved]])

    @slow
    def test_the_fence_is_hidden_and_outlasts_a_flush(self):
        first, second = self.nodes(2)
        (a,) = self.found_with_nodes([first], **self.PATIENT)
        self.fill(a, 10)
        self.add(a, second)
        self.wait_for_end(a)
        client = self.client(a)
        self.assertEqual((client.ask("DBSIZE"), len(client.ask("KEYS", "*"))), (10, 10))
        self.assertIsInstance(client.ask("DEL", "~q:fence"), Error)
        with Resp(first[0].address) as direct:
            fence = direct.ask("ZRANGE", "~q:fence", 0, -1, "WITHSCORES")
            self.assertTrue(fence)
            for words in ("SWAPDB", 0, 1), ("FLUSHDB",), ("FLUSHALL",):
                self.assertEqual(client.ask(*words), b"OK")
                self.assertEqual(direct.ask("ZRANGE", "~q:fence", 0, -1, "WITHSCORES"), fence)
        self.assertEqual(client.ask_all([("DBSIZE",), ("RANDOMKEY",), ("KEYS", "*")]), [0, None, []])

    def run_checked_pipelines(self, address, name, ends, problems):
        """Pipelines commands of each kind on keys of its own, and knows each reply in advance."""
        try:
            with Resp(address) as client:
                for turn in itertools.count(1):
                    keys = [f"{name}:{n}" for n in range(6)]
                    tagged = f"{{{name}{turn % 5}}}"
                    steps = [
                        (("MSET", *(word for key in keys for word in (key, turn))), b"OK"),
                        (("INCR", keys[0]), turn + 1),
                        (("MGET", *keys), [b"%d" % (turn + 1)] + [b"%d" % turn] * 5),
                        (("MULTI",), b"OK"),
                        (("RPUSH", tagged, turn), b"QUEUED"),
                        (("EXEC",), [1]),
                        (("BLPOP", tagged, 0), [tagged.encode(), b"%d" % turn]),
                        (("EVAL", "return redis.call('INCR', KEYS[1])", 1, keys[1]), turn + 1),
                        (("SET", keys[2], "x" * 70_000), b"OK"),
                        (("STRLEN", keys[2]), 70_000),
                        (("DEL", *keys[2:]), 4),
                    ]
                    replies = client.ask_all([words for words, _ in steps])
                    problems += [(words[0], reply) for (words, right), reply in zip(steps, replies) if reply != right]
                    if problems or ends.wait(0.005):
                        return
        except (OSError, EOFError) as error:
            problems.append(error)

    def check_pipelines(self, consistency):
        first, second = self.nodes(2, consistency)
        members = self.found_with_nodes([first], consistency, "abc", **self.PATIENT)
        ends, problems = threading.Event(), []
        with Threads(
            lambda one: self.run_checked_pipelines(one.proxy.address(), one.name, ends, problems), members, ends
        ):
            self.add(members[0], second)
            self.assertEqual(self.wait_for_end(members[0])["state"], "done")
        self.assertEqual(problems, [])

    @slow
    def test_pipelines_of_all_kinds_of_commands_get_the_replies_of_one_server(self):
        self.check_pipelines("none")

    @slow
    def test_pipelines_get_the_same_replies_in_a_pool_with_all(self):
        self.check_pipelines("all")


if __name__ == "__main__":
    harness.main()
