"""Under consistency "all", a failover gives the commands in flight a pause and nothing else."""

import contextlib
import select
import threading
import time

import harness
from harness import effort, slow, wait_until
from harness.resp import Error, Resp, encode
from harness.shard_faults import FaultsTest, ask

INCREMENT = "return redis.call('INCR', KEYS[1])"
LARGE = b"x" * 300_000
LONGEST_TURN = 0.05  # seconds: kLongestTurn of pop_queues.cpp


class SettlementTest(FaultsTest):
    reads_failures = False
    workers = 2

    def start(self, shards=1, options=(), **pool):
        self.groups = self.shard_servers(shards, options=options)
        (self.node,) = self.found_with_shards(self.groups, **pool)
        self.proxy = self.node.proxy
        return self.primary_of(self.node, self.groups[0])

    def client(self):
        client = self.enterContext(Resp(self.proxy.address()))
        # The reply shows that the client's worker has subscribed to the replicas.
        self.assertIsInstance(client.ask("DBSIZE"), int)
        return client

    def blocked(self, *command, client=None):
        def count():
            return self.through(self.node, "CLIENT", "LIST").count(b"flags=b")

        client, before = client or self.client(), count()
        client.send(*command)
        wait_until(lambda: count() > before, f"{command[0]} to block")
        return client

    def wait_for_copies_again(self):
        def are_linked():
            self.readmit(self.node, sum(self.groups, []))
            return self.counting(self.node) >= {one.address for one in sum(self.groups, [])}

        wait_until(are_linked, "every replica to be in sync", 60)


class CommandsInFlight(SettlementTest):
    def send_to_frozen(self, primary, *more):
        """Returns the clients of many kinds of commands, each with the replies that it must get."""
        kinds = [
            ([("INCR", "a"), ("GET", "a"), ("INCR", "a")], [1, b"1", 2]),
            ([("MULTI",), ("INCR", "b"), ("EXEC",), ("INCR", "b")], [b"OK", b"QUEUED", [1], 2]),
            ([("MULTI",), ("INCR", "c"), ("CLIENT", "GETNAME"), ("EXEC",)], [b"OK", b"QUEUED", b"QUEUED", [1, None]]),
            ([("APPEND", "d", LARGE), ("STRLEN", "d")], [len(LARGE), len(LARGE)]),
            ([("SELECT", 3), ("INCR", "a")], [b"OK", 1]),
            *more,
        ]
        clients = [self.client() for _ in kinds]
        self.wait_for_copies_again()
        primary.freeze()
        for client, (commands, _) in zip(clients, kinds):
            client.send_raw(b"".join(encode(*words) for words in commands))
        wait_until(lambda: self.proxy.metric("quorate_backend_in_flight") >= 10, "the commands to be sent")
        return [(client, replies) for client, (_, replies) in zip(clients, kinds)]

    def assert_replies(self, expected):
        for client, replies in expected:
            self.assertEqual([client.read() for _ in replies], replies)
        self.assertGreater(self.proxy.metric("quorate_backend_settled_total"), 0)

    def test_the_commands_of_a_killed_primary_run_once_at_the_next(self):
        primary = self.start(busy_timeout="60s")
        expected = self.send_to_frozen(primary)
        primary.kill()
        self.assert_replies(expected)

    @slow
    def test_with_default_settings_a_frozen_primary_only_delays_commands_and_scripts(self):
        primary = self.start()
        self.assertEqual(self.client().ask("EVAL", INCREMENT, 1, "earlier"), 1)
        self.assert_replies(self.send_to_frozen(primary, ([("EVAL", INCREMENT, 1, "e")], [1])))
        primary.thaw()
        self.wait_for_copies_again()
        self.assertEqual(ask(primary, "MGET", "a", "e"), [b"2", b"1"])

    @slow
    def test_a_script_that_loops_does_not_reach_the_new_primary(self):
        self.start(options=("--busy-reply-threshold", "600000"), busy_timeout="2s")
        client = self.client()
        self.assertIn(b"the script was not executed", client.ask("EVAL", "while true do end", 0))
        self.assertEqual(client.ask("INCR", "a"), 1)

    def test_an_unknown_write_closes_its_client_unless_the_pool_asks_for_an_error(self):
        for pool, is_closed in (({}, True), ({"close_on_failure": False}, False)):
            self.start(consistency="async", request_timeout="1s", names="ab"[is_closed], **pool)
            client = self.client()
            for server in self.groups[0]:
                server.freeze()
            client.send("INCR", "a")
            self.assertTrue(client.at_end() if is_closed else client.read().startswith(b"INDETERMINATE"))

    def test_a_shard_that_is_down_leaves_the_connection_open_for_the_other_shard(self):
        self.start(shards=2, busy_timeout="1s")
        for server in self.groups[0]:
            server.kill()
        keys = [f"{number}k" for number in range(40)]

        def replies():
            with contextlib.suppress(EOFError, OSError), Resp(self.proxy.address()) as client:
                found = client.ask_all([("MGET", *keys), *(("GET", key) for key in keys)])
                return None in found and found

        self.assertIn(b"unavailable", wait_until(replies, "errors beside replies")[0])

    @slow
    def test_under_load_no_write_runs_twice_and_no_reply_is_an_error(self):
        self.start(shards=2)
        stopping, problems, rounds = threading.Event(), [], [0] * 4

        def count(number):
            while not stopping.is_set():
                key, value = f"{number}:{rounds[number]}", 0
                try:
                    with Resp(self.proxy.address()) as client:
                        while not stopping.is_set():
                            rounds[number] += 1
                            replies = client.ask_all(
                                [
                                    ("INCR", key),
                                    ("EVAL", INCREMENT, 1, key),
                                    ("GET", key),
                                    ("MULTI",),
                                    ("INCR", key),
                                    ("EXEC",),
                                ]
                            )
                            if replies != [value + 1, value + 2, b"%d" % (value + 2), b"OK", b"QUEUED", [value + 3]]:
                                return problems.append((value, replies))
                            value += 3
                except (EOFError, OSError):
                    closed.append(key)

        closed = []
        threads = [threading.Thread(target=count, args=(number,), daemon=True) for number in range(len(rounds))]
        self.addCleanup(stopping.set)
        for thread in threads:
            thread.start()
        for kill in range(effort(4)):
            self.wait_for_copies_again()
            victim = self.primary_of(self.node, self.groups[kill % 2])
            victim.kill()
            victim.start()
            wait_until(lambda: self.stage(self.node, victim) != "primary", "the failover")
            before = list(rounds)
            wait_until(
                lambda: problems or all(now > then + 5 for now, then in zip(rounds, before)), "all clients to go on"
            )
        stopping.set()
        for thread in threads:
            thread.join()
        self.assertEqual(problems, [])
        self.assertLessEqual(len(closed), self.proxy.metric("quorate_backend_errors_total", kind="unknown"))


class BlockedClients(SettlementTest):
    def test_each_kind_goes_on_waiting_at_the_new_primary_and_gets_the_reply_of_a_plain_server(self):
        primary = self.start()
        plain = self.redis()
        kinds = [
            (("BLPOP", "none", "K", 0), ("RPUSH", "K", "x", "y")),
            (("BRPOP", "K", 60), ("RPUSH", "K", LARGE)),
            (("BLMOVE", "K", "to", "LEFT", "RIGHT", 0), ("RPUSH", "K", "x")),
            (("BRPOPLPUSH", "K", "to", 0), ("RPUSH", "K", "x")),
            (("BLMPOP", 0, 2, "none", "K", "RIGHT", "COUNT", 2), ("RPUSH", "K", "x", "y", "z")),
            (("BZPOPMAX", "K", 0), ("ZADD", "K", 1.5, "m")),
            (("BZMPOP", 0, 1, "K", "MIN"), ("ZADD", "K", 1, "m")),
            (("XREAD", "BLOCK", 0, "STREAMS", "K", "$"), ("XADD", "K", "1-1", "f", "v")),
            (("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "K", ">"), ("XADD", "K", "1-1", "f", "v")),
        ]
        writer, waiting = self.client(), []
        for protocol in (2, 3):
            for commands in kinds:
                key = f"k{len(waiting)}"
                wait, write = ([key if word == "K" else word for word in words] for words in commands)
                client, model = self.client(), self.enterContext(Resp(plain.address))
                for one in (client, model):
                    one.ask("HELLO", protocol)
                    if wait[0] == "XREADGROUP":
                        one.ask("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
                model.send(*wait)
                waiting.append((self.blocked(*wait, client=client), model, write))
        self.wait_for_copies_again()
        primary.kill()
        for client, model, write in waiting:
            self.assertEqual(writer.ask(*write), ask(plain, *write))
            self.assertEqual(client.read_raw(), model.read_raw())

    def test_a_read_that_blocks_stops_nobody_at_a_replica(self):
        self.start(reads="replica")
        self.blocked("XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        self.assertEqual([self.client().ask("GET", "k") for _ in range(4)], [None] * 4)

    def test_the_clients_of_all_workers_are_served_in_the_order_of_their_arrival(self):
        self.start()
        clients = {one.socket: one for one in (self.blocked("BLPOP", "jobs", 0) for _ in range(40))}
        writer, pushes = self.client(), [time.monotonic()]
        while clients:
            pushes.append(time.monotonic())
            writer.ask("RPUSH", "jobs", "x")
            (served,) = select.select(list(clients), [], [], 30)[0]
            # A stalled worker loses its turn, which may have begun with the pop of the element before.
            if time.monotonic() - pushes[-2] < LONGEST_TURN:
                self.assertEqual(list(clients).index(served), 0)
            self.assertEqual(clients.pop(served).read(), [b"jobs", b"x"])

    def test_a_wait_ends_as_on_a_plain_server_and_a_full_server_is_drained(self):
        primary = self.start()
        other, client = self.client(), self.client()
        self.assertIsNone(client.ask("BLPOP", "jobs", 0.01))
        number = client.ask("CLIENT", "ID")
        client.ask("WATCH", "a")
        self.blocked("BLPOP", "jobs", 0, client=client)
        self.assertEqual(other.ask("CLIENT", "UNBLOCK", number, "ERROR"), 1)
        self.assertIsInstance(client.read(), Error)
        self.blocked("BLPOP", "jobs", 0).close()
        wait_until(lambda: b"flags=b" not in other.ask("CLIENT", "LIST"), "the client to be gone")
        other.ask("RPUSH", "jobs", "x")
        ask(primary, "CONFIG", "SET", "maxmemory", 1)
        self.assertEqual(client.ask("BLPOP", "jobs", 0), [b"jobs", b"x"])


if __name__ == "__main__":
    harness.main()
